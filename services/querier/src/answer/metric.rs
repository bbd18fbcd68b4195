//! Answers metric queries: from histograms if the query only counts, else by scanning rows.

use larch_engine::{MetricAccumulator, MetricQuery};
use larch_logql::{Expr, LabelNeedle, Scan, Steps, parse, scans};
use larch_proto::AnswerPath;
use larch_rpc::CallError;
use larch_types::{ErrorKind, Span, Timestamp};

use super::output::Output;
use super::{Execution, counts, invalid_stage, samples, statistics, unused_needles};
use crate::counts::CountRefusal;
use crate::rows::{Read, metric_reads, nanos};
use crate::scan::scan_metric;
use crate::task::Task;

/// Length of a span id, the shortest common id. Histograms cannot tell rows apart by metadata, so they would leave all
/// rows with that name to be read.
const MIN_ID_BYTES: usize = 16;

/// A step of zero means an instant query at `start`.
pub(super) async fn answer(
    task: &Task,
    query: &str,
    start: Timestamp,
    end: Timestamp,
    step: Span,
    output: &Output,
) -> Result<Execution, CallError> {
    let invalid = |text: String| CallError::new(ErrorKind::Invalid, text);
    let expr = parse(query).map_err(|error| invalid(error.to_string()))?;
    let Expr::Metric(metric) = &expr else {
        return Err(invalid("expected a metric query, but got a log query".to_owned()));
    };
    let steps = if step.is_zero() { Some(Steps::at(start)) } else { Steps::range(start, end, step) };
    let steps = steps.ok_or_else(|| invalid("invalid start, end or step".to_owned()))?;
    let scans = scans(&expr);
    let counted = if !scans.is_empty() && scans.iter().all(searches_id) {
        Err(CountRefusal::Id)
    } else {
        counts::answer(task, metric, steps, output).await?
    };
    let refusal = match counted {
        Ok(statistics) => return Ok(Execution::new(AnswerPath::Histograms, statistics)),
        Err(refusal) => refusal,
    };
    let built = task.build_metric(metric, steps, MetricQuery::new).await?;
    let reads = metric_reads(&expr, steps, task.range);
    let engine = match built {
        Ok(engine) => engine.within(&task.context.memory),
        Err(error) => {
            let reads: Vec<Read> = reads.into_iter().map(|one| one.read).collect();
            let statistics = invalid_stage::answer(task, &reads, &error).await?;
            let execution = Execution::new(AnswerPath::Rows, statistics).with_reason("histograms", refusal);
            return Ok(execution.with_reason("columns", error));
        }
    };
    // Without reads, as for `vector(1)`, this asks no other node.
    let mut scanned = scan_metric(task, engine, reads).await?;
    let clock = &*task.context.deps.env.clock;
    let begun = clock.monotonic();
    let passed = scanned.accumulators.iter().map(MetricAccumulator::sample_count).sum();
    let accumulators = std::mem::take(&mut scanned.accumulators);
    let (finished, scanned) = task
        .scan(scanned.rows.line_bytes, move |stop| {
            let goes_on = || !stop.is_set();
            let answer = scanned.query.finish(accumulators, &scanned.streams, goes_on);
            (answer, scanned)
        })
        .await?;
    let finish_ns = nanos(clock.monotonic().since(begun));
    samples::send_answer(finished, steps, output).await?;
    let statistics = statistics::of_metric_scan(&scanned, passed, finish_ns);
    let mut execution = Execution::new(AnswerPath::Columns, statistics).with_reason("histograms", refusal);
    execution.reasons.extend(unused_needles::explain(scans.iter().map(|scan| scan.pipeline)));
    Ok(execution)
}

fn searches_id(scan: &Scan<'_>) -> bool {
    let is_id = |needle: &LabelNeedle| needle.value.len() >= MIN_ID_BYTES;
    scan.label_needles.iter().any(|group| group.iter().all(is_id))
}
