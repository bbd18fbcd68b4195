//! Answers metric queries: from histograms if the query only counts, else by scanning rows.

use larch_engine::{MetricAccumulator, RebuiltRows};
use larch_logql::{Expr, LabelNeed, LabelNeedle, Scan, Steps, countable, parse, scans};
use larch_proto::{AnswerPath, CountedLabels};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Span, Timestamp};

use super::output::Output;
use super::{Execution, invalid_stage, samples, statistics, unused_needles};
use crate::counts::{Borders, CountQuery, CountRefusal};
use crate::rows::{RangeRead, Read, metric_reads, nanos, to_call_error};
use crate::scan::{MetricRead, scan_metric};
use crate::task::Task;

/// Length of a span id, the shortest common id. Histograms cannot tell rows apart by metadata, so they would leave all
/// rows with that name to be read.
const MIN_ID_BYTES: usize = 16;

/// Each read asks for its histograms by itself, and keeps a list of its windows. Most queries have one or two.
const MAX_COUNTED_READS: usize = 8;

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
    let built = task.build_metric(metric, steps).await?;
    let reads = metric_reads(&expr, steps, task.range);
    let engine = match built {
        Ok(engine) => engine.within(&task.context.memory),
        Err(error) => {
            let reads: Vec<Read> = reads.into_iter().map(|one| one.read).collect();
            let statistics = invalid_stage::answer(task, &reads, &error).await?;
            return Ok(Execution::new(AnswerPath::Rows, statistics).with_reason("columns", error));
        }
    };
    let scans = scans(&expr);
    let countable = countable(metric);
    let count = |read: &RangeRead| match reads.len() {
        ..=MAX_COUNTED_READS => count_query(read, &scans, countable.as_ref(), steps),
        _ => Err(CountRefusal::Selectors),
    };
    let with_counts =
        || reads.iter().map(|read| MetricRead { read: read.clone(), count: count(read) }).collect();
    // Without reads, as for `vector(1)`, this asks no other node.
    let used_before = task.context.memory.used();
    let mut scanned = scan_metric(task, engine, with_counts()).await?;
    if scanned.query.has_unexpected_error() {
        drop(scanned);
        task.context.memory.give_back(task.context.memory.used().saturating_sub(used_before));
        let engine = task.build_metric(metric, steps).await?.map_err(|error| to_call_error(&error))?;
        scanned =
            scan_metric(task, engine.within(&task.context.memory).expecting_errors(), with_counts()).await?;
    }
    let clock = &*task.context.deps.env.clock;
    let begun = clock.monotonic();
    let passed = scanned.accumulators.iter().map(MetricAccumulator::sample_count).sum();
    let mut rebuilt = RebuiltRows::default();
    scanned.accumulators.iter().for_each(|one| rebuilt.merge(&one.rebuilt_rows()));
    let accumulators = std::mem::take(&mut scanned.accumulators);
    let (finished, scanned) = task
        .scan(scanned.rows.line_bytes, move |stop| {
            let goes_on = || !stop.is_set();
            let answer = scanned.query.finish(accumulators, &scanned.streams.table, goes_on);
            (answer, scanned)
        })
        .await?;
    let finish_ns = nanos(clock.monotonic().since(begun));
    samples::send_answer(finished, steps, output).await?;
    let statistics = statistics::of_metric_scan(&scanned, passed, finish_ns);
    let Some(refusal) = scanned.refusal.or(countable.is_none().then_some(CountRefusal::Query)) else {
        return Ok(Execution::new(AnswerPath::Histograms, statistics));
    };
    let mut execution = Execution::new(AnswerPath::Columns, statistics).with_reason("histograms", refusal);
    for (reason, rows) in rebuilt.by_reason() {
        execution =
            execution.with_reason("columns", format_args!("{rows} lines were rebuilt, because {reason}"));
    }
    execution.reasons.extend(unused_needles::explain(scans.iter().map(|scan| scan.pipeline)));
    Ok(execution)
}

fn count_query(
    RangeRead { read, ranges }: &RangeRead,
    scans: &[Scan<'_>],
    labels: Option<&LabelNeed>,
    steps: Steps,
) -> Result<CountQuery, CountRefusal> {
    let scans = ranges.iter().map(|range| &scans[*range]);
    let labels = match labels.ok_or(CountRefusal::Query)? {
        _ if scans.clone().all(searches_id) => return Err(CountRefusal::Id),
        LabelNeed::All => CountedLabels::All,
        LabelNeed::Only(names) => CountedLabels::Only(names.clone()),
    };
    let borders =
        Borders::of_windows(scans.map(|scan| (scan.range, scan.offset)), steps, (read.start, read.end));
    Ok(CountQuery { any_of: read.any_of.clone(), borders, labels })
}

fn searches_id(scan: &Scan<'_>) -> bool {
    let is_id = |needle: &LabelNeedle| !needle.is_part && needle.value.len() >= MIN_ID_BYTES;
    scan.label_needles.iter().any(|group| group.iter().all(is_id))
}
