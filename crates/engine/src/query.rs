//! A metric query, ready to read chunks.

use std::sync::Arc;

use larch_logql::{EvalError, EvalLimits, MetricExpr, MetricProgram, QueryBudget, Steps};
use larch_types::Timestamp;

use crate::accumulator::MetricAccumulator;
use crate::chunk_rows::ChunkRows;
use crate::column_set::ColumnSet;
use crate::outcome::Evaluator;
use crate::range::RangePlan;

/// All threads of a query share it.
#[derive(Debug)]
pub struct MetricQuery {
    pub(crate) program: MetricProgram,
    /// One for each range aggregation, in the order of the query text. Their indexes are the `ranges` that
    /// methods take.
    pub(crate) ranges: Vec<RangePlan>,
    pub(crate) steps: Steps,
    /// For templates that use the current time.
    pub(crate) now: Timestamp,
    /// The memory limit of all threads together.
    pub(crate) budget: Arc<QueryBudget>,
}

impl MetricQuery {
    /// Fails if the query can never run, for example because of an invalid regex.
    pub fn new(
        expr: &MetricExpr,
        steps: Steps,
        now: Timestamp,
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        let program = MetricProgram::new(expr, steps, limits)?;
        let mut ranges = Vec::with_capacity(program.ranges().len());
        let max_series = if program.shows_its_range() { limits.max_series } else { usize::MAX };
        for range in program.ranges() {
            ranges.push(RangePlan::new(range, steps, max_series)?);
        }
        Ok(Self { program, ranges, steps, now, budget: QueryBudget::new(limits.max_memory) })
    }

    /// Replaces the memory budget, so that several queries can share one.
    #[must_use]
    pub fn within(mut self, budget: &Arc<QueryBudget>) -> Self {
        self.budget = Arc::clone(budget);
        self
    }

    /// Creates the accumulator of one thread.
    pub fn new_accumulator(&self) -> MetricAccumulator {
        MetricAccumulator::new(self.ranges.len())
    }

    pub(crate) fn evaluator(&self, range: usize) -> Evaluator<'_> {
        Evaluator { plan: &self.ranges[range], now: self.now, budget: &self.budget }
    }

    /// Whether these ranges read the lines of every chunk.
    pub fn needs_lines(&self, ranges: &[usize]) -> bool {
        ranges.iter().any(|range| self.ranges[*range].needs_lines())
    }

    /// The columns to fetch for these ranges and rows of a chunk.
    pub fn columns_to_read(&self, ranges: &[usize], rows: &ChunkRows) -> ColumnSet {
        let mut columns = ColumnSet::default();
        for range in ranges {
            columns = columns.union(self.ranges[*range].columns(rows));
        }
        columns
    }
}
