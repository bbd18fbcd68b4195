//! Adds rows that were counted before the query: by histograms, or in the index.

use larch_logql::EvalError;

use super::accumulator::{MetricAccumulator, RangeAccumulator, RowCount};
use super::outcome::{Evaluator, RowInput};
use super::outcome_key::{RowKey, RowOutcome};
use super::query::MetricQuery;
use super::range::{Accumulation, RangePlan};
use super::windows::StepRange;
use crate::scan::chunk_rows::{ChunkRows, StreamRows};
use crate::scan::span::time_range;
use crate::scan::streams::KnownStream;

/// Rows of one stream and level that are all in the same windows.
#[derive(Debug, Clone, Copy)]
pub struct CountedRows {
    /// A time in these windows and no others.
    pub time: i64,
    pub rows: u64,
    pub line_bytes: u64,
}

impl MetricQuery {
    /// Adds counts of one stream and level. The ranges must be [countable](larch_logql::countable), or a volume.
    pub fn add_counted(
        &self,
        ranges: &[usize],
        stream: &KnownStream,
        level: Option<&str>,
        counts: &[CountedRows],
        accumulator: &mut MetricAccumulator,
    ) -> Result<(), EvalError> {
        self.budget.check()?;
        for range in ranges {
            let evaluator = self.evaluator(*range);
            let out = &mut accumulator.ranges[*range];
            let mut steps = StepRange::INVALID;
            let mut known = None;
            for count in counts {
                evaluator.add_count(
                    RowInput { stream, metadata: &[], level },
                    *count,
                    &mut steps,
                    &mut known,
                    out,
                )?;
            }
            out.charge_large(&self.budget)?;
        }
        Ok(())
    }

    /// Adds the rows of a chunk by their sizes in the index. Returns false if these are not enough, and adds nothing then.
    pub fn read_index(
        &self,
        ranges: &[usize],
        rows: &ChunkRows,
        has_metadata: bool,
        accumulator: &mut MetricAccumulator,
    ) -> Result<bool, EvalError> {
        if !ranges.iter().all(|range| is_index_enough(&self.ranges[*range], rows, has_metadata)) {
            return Ok(false);
        }
        for range in ranges {
            let evaluator = self.evaluator(*range);
            let out = &mut accumulator.ranges[*range];
            let mut steps = StepRange::INVALID;
            for alike in rows.streams.chunk_by(|one, next| one.stream.shares_labels(&next.stream)) {
                let mut known = None;
                for StreamRows { stream, first, rows, line_bytes, .. } in alike {
                    let count = CountedRows {
                        time: *first,
                        rows: (*rows).into(),
                        line_bytes: line_bytes.unwrap_or(0),
                    };
                    let labels = RowInput { stream, metadata: &[], level: None };
                    evaluator.add_count(labels, count, &mut steps, &mut known, out)?;
                }
            }
            out.charge_large(&self.budget)?;
        }
        Ok(true)
    }
}

/// The rows of each stream must all be in the same windows, and have no copies.
fn is_index_enough(plan: &RangePlan, rows: &ChunkRows, has_metadata: bool) -> bool {
    if !plan.only_counts() || (has_metadata && plan.volume.is_none()) {
        return false;
    }
    let (start, end) = time_range(rows);
    let mut steps = StepRange::INVALID;
    rows.streams.iter().all(|one| {
        if !steps.is_valid_at(one.first) {
            steps = plan.windows.steps_at(one.first);
        }
        let is_sized = plan.accumulation == Accumulation::Rows || one.line_bytes.is_some();
        let is_inside = start <= one.first && one.last <= end.min(steps.to);
        is_sized && is_inside && !one.is_cut && !one.is_contested()
    })
}

impl Evaluator<'_> {
    /// `steps` are those of the previous count, and `known` is the outcome of these labels once it was needed.
    fn add_count(
        self,
        labels: RowInput<'_>,
        CountedRows { time, rows, line_bytes }: CountedRows,
        steps: &mut StepRange,
        known: &mut Option<RowOutcome>,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        if !steps.is_valid_at(time) {
            *steps = self.plan.windows.steps_at(time);
        }
        // A series without rows in any window must not count towards the series limit.
        let Some(steps) = steps.steps.filter(|_| rows > 0) else { return Ok(()) };
        if known.is_none() {
            let class = RowKey(self.class(labels.stream));
            let key = labels.level.map_or(class, |level| class.with(level.as_bytes()));
            *known = Some(out.outcome(key, |out| self.evaluate(labels, out))?);
        }
        if let Some(RowOutcome::Sample { series, .. }) = *known {
            out.add_count(self.plan, labels.stream.place, series, steps, RowCount { rows, line_bytes });
        }
        Ok(())
    }
}
