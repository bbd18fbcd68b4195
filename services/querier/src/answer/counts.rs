//! Answers metric queries that only count rows or bytes, such as `sum by (app)
//! (count_over_time({env="prod"}[5m]))`.
//!
//! It uses the histograms of ingesters and segments, and reads only the rows that no histogram covers.

use larch_logql::{CountedRows, EvalError, LabelNeed, MetricEvaluation, MetricExpr, Steps, countable};
use larch_proto::{CountedLabels, QueryStatistics, Selector};
use larch_rpc::CallError;
use larch_types::Timestamp;

use super::output::Output;
use super::{samples, statistics};
use crate::counts::{
    Borders, CountQuery, CountRefusal, CountResult, CountedStream, Counts, UncountedRanges, count,
};
use crate::feed::{Evaluation, feed};
use crate::rows::{InputRows, nanos, result_labels, to_call_error};
use crate::task::Task;

/// Returns the reason if the query must be answered from rows.
pub(super) async fn answer(
    task: &Task,
    metric: &MetricExpr,
    steps: Steps,
    output: &Output,
) -> Result<Result<QueryStatistics, CountRefusal>, CallError> {
    let Some(query) = count_query(metric, steps, task.range) else { return Ok(Err(CountRefusal::Query)) };
    let has_several_tenants = task.context.has_several_tenants();
    let built = task.build_metric(metric, steps, MetricEvaluation::new).await?;
    // Answering from rows reports errors of the query.
    let Ok(evaluation) = built else { return Ok(Err(CountRefusal::Query)) };
    let evaluation = evaluation.within(&task.context.memory);
    let CountResult { counts, mut rows, ranges, heads } = match count(&task.context, &query).await? {
        Ok(result) => result,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let clock = &*task.context.deps.env.clock;
    let begun = clock.monotonic();
    let counted_streams = counts.streams() as u64;
    let evaluation = task.cpu.run(move |_| add_counts(evaluation, &counts, has_several_tenants)).await??;
    let UncountedRows { evaluation, .. } =
        feed(&task.cpu, &mut rows, UncountedRows { evaluation, ranges }).await?;
    let passed = evaluation.passed();
    let finished = task.cpu.run(move |stop| evaluation.finish_while(|| !stop.is_set())).await?;
    let run_ns = nanos(clock.monotonic().since(begun));
    samples::send_answer(finished, steps, output).await?;
    let mut statistics = statistics::of_rows(&rows, &heads, passed, run_ns);
    statistics.streams = statistics.streams.max(counted_streams);
    Ok(Ok(statistics))
}

/// `None` if the query needs more than counts.
fn count_query(metric: &MetricExpr, steps: Steps, range: (Timestamp, Timestamp)) -> Option<CountQuery> {
    let countable = countable(metric)?;
    let windows = countable.ranges.iter().map(|range| (range.range, range.offset));
    let borders = Borders::of_windows(windows, steps, range);
    let mut any_of: Vec<Selector> = Vec::new();
    for range in &countable.ranges {
        let selector = Selector { matchers: range.matchers.to_vec() };
        if !any_of.contains(&selector) {
            any_of.push(selector);
        }
    }
    let labels = match countable.labels {
        LabelNeed::All => CountedLabels::All,
        LabelNeed::Only(names) => CountedLabels::Only(names),
    };
    Some(CountQuery { any_of, borders, labels })
}

fn add_counts(
    mut evaluation: MetricEvaluation,
    counts: &Counts,
    has_several_tenants: bool,
) -> Result<MetricEvaluation, CallError> {
    let mut level_counts = Vec::new();
    for (CountedStream { tenant, text, id }, cells) in counts.by_stream() {
        let labels = result_labels(has_several_tenants, tenant, text)?;
        for cells in cells.chunk_by(|one, other| one.level == other.level) {
            level_counts.clear();
            level_counts.extend(cells.iter().map(|one| (one.cell.time, one.cell.rows, one.cell.line_bytes)));
            let rows = CountedRows {
                stream: *id,
                labels: &labels,
                level: cells[0].level.as_deref(),
                counts: &level_counts,
            };
            evaluation.add_counted(&rows).map_err(|error| to_call_error(&error))?;
        }
    }
    Ok(evaluation)
}

/// Passes only uncounted rows to the evaluation.
struct UncountedRows {
    evaluation: MetricEvaluation,
    ranges: UncountedRanges,
}

impl Evaluation for UncountedRows {
    fn add_rows(&mut self, rows: &InputRows<'_>) -> Result<(), EvalError> {
        let ranges = &self.ranges;
        self.evaluation.add(rows.iter().filter(|row| ranges.contains(row.stream, row.order.timestamp)))
    }

    fn wants_behind(&self, _: Timestamp) -> bool {
        true
    }
}
