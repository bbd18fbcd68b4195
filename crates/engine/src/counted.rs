//! Adds rows that were counted before the query: by histograms, or in the index.

use larch_logql::EvalError;

use crate::accumulator::{MetricAccumulator, RangeAccumulator, RowCount};
use crate::chunk_rows::ChunkRows;
use crate::outcome::{Evaluator, RowLabels};
use crate::outcome_cache::RowOutcome;
use crate::query::MetricQuery;
use crate::streams::KnownStream;
use crate::windows::StepRange;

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
            let (labels, mut steps) = (RowLabels { stream, metadata: &[], level }, StepRange::INVALID);
            self.evaluator(*range).add_counts(labels, counts, &mut steps, &mut accumulator.ranges[*range])?;
        }
        Ok(())
    }
}

impl Evaluator<'_> {
    /// Adds a chunk for which [`RangePlan::counts_by_index`](crate::range::RangePlan::counts_by_index) holds.
    pub(crate) fn add_index_sizes(
        self,
        rows: &ChunkRows,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        let mut steps = StepRange::INVALID;
        for one in rows.streams.iter().filter(|one| one.rows > 0) {
            let count = CountedRows {
                time: one.first,
                rows: one.rows.into(),
                line_bytes: one.line_bytes.unwrap_or(0),
            };
            let labels = RowLabels { stream: &one.stream, metadata: &[], level: None };
            self.add_counts(labels, &[count], &mut steps, out)?;
        }
        Ok(())
    }

    /// `steps` are those of the previous count.
    fn add_counts(
        self,
        labels: RowLabels<'_>,
        counts: &[CountedRows],
        steps: &mut StepRange,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        let mut known = None;
        for CountedRows { time, rows, line_bytes } in counts.iter().copied() {
            if !steps.is_valid_at(time) {
                *steps = self.plan.windows.steps_at(time);
            }
            // A series without rows in any window must not count towards the series limit.
            let Some(steps) = steps.steps else { continue };
            let outcome = match known {
                Some(outcome) => outcome,
                None => *known.insert(self.outcome(self.class(labels.stream), labels, out)?),
            };
            let RowOutcome::Sample { series, .. } = outcome else { break };
            out.add_count(self.plan, labels.stream.place, series, steps, RowCount { rows, line_bytes });
        }
        out.charge_large(self.budget)
    }
}
