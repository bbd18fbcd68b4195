//! Runs log queries.
//!
//! Line filters select rows of a chunk ([`LogQuery::survivors`]). Then only those rows that may have the values
//! of label filters, and can still be in the answer, are decoded and go through the other stages
//! ([`LogQuery::read_survivors`]). Once a thread has as many rows as the limit allows, all threads skip rows that
//! come later in the answer. So chunks are best read in the order of the answer.

mod read;
mod survivors;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use larch_logql::{
    EvalError, EvalLimits, InputRow, LogEvaluation, LogExpr, LogParams, QueryBudget, front_filters,
    pipeline_needles, run_order,
};
use larch_types::Timestamp;

use crate::operators::label_needles::LabelNeedles;
use crate::operators::marked::Readings;
use crate::operators::selector::RowSelector;
use crate::plan::line_filter::LineFilters;

pub use read::ChunkPages;
pub use survivors::Survivors;

/// All threads of a query share it.
#[derive(Debug)]
pub struct LogQuery {
    params: LogParams,
    filters: LineFilters,
    label_needles: LabelNeedles,
    selector: RowSelector,
    /// Whether all rows get their push stamp, and not only those whose order depends on it.
    has_all_stamps: bool,
    /// Cloned for each thread.
    empty: LogEvaluation,
    /// Rows with a greater rank cannot be in the answer, because some thread already has enough rows. Ranks
    /// follow the order of the answer.
    last_rank: AtomicI64,
    /// The memory limit of all threads together.
    budget: Arc<QueryBudget>,
}

/// The partial result of one thread.
#[derive(Debug)]
pub struct LogEntries {
    evaluation: LogEvaluation,
    readings: Readings,
}

impl LogQuery {
    /// Fails if the query can never run, for example because of an invalid regex.
    pub fn new(expr: &LogExpr, params: LogParams, limits: &EvalLimits) -> Result<Self, EvalError> {
        let budget = QueryBudget::new(limits.max_memory);
        let empty = LogEvaluation::new(expr, params, limits)?.within(&budget);
        let stages = run_order(&expr.pipeline);
        let last_rank = AtomicI64::new(empty.last_rank());
        let filters = LineFilters::new(expr)?;
        let (_, label_needles) = pipeline_needles(&expr.pipeline);
        let label_needles = LabelNeedles::new(label_needles);
        let selector = RowSelector::new(&stages[front_filters(&stages)..], true, params.now)?;
        Ok(Self { params, filters, label_needles, selector, has_all_stamps: false, empty, last_rank, budget })
    }

    /// Replaces the memory budget, so that several queries can share one.
    #[must_use]
    pub fn within(mut self, budget: &Arc<QueryBudget>) -> Self {
        self.budget = Arc::clone(budget);
        self.empty = self.empty.within(budget);
        self
    }

    /// Reads the push stamp of every row. A cursor needs it, because a later push can tie with any row.
    #[must_use]
    pub fn with_all_stamps(self) -> Self {
        Self { has_all_stamps: true, ..self }
    }

    pub fn has_all_stamps(&self) -> bool {
        self.has_all_stamps
    }

    /// Creates the empty partial result of one thread.
    pub fn entries(&self) -> LogEntries {
        LogEntries { evaluation: self.empty.clone_empty(), readings: Readings::new(1) }
    }

    pub fn budget(&self) -> &Arc<QueryBudget> {
        &self.budget
    }

    /// Whether a row with a time from `first` to `last`, both inclusive, can still be in the answer.
    pub fn wants(&self, first: Timestamp, last: Timestamp) -> bool {
        self.params.rank(first).min(self.params.rank(last)) <= self.last_rank()
    }

    /// Whether the query has line filters. If not, every row survives, so callers fetch all pages of a chunk
    /// at once.
    pub fn has_filters(&self) -> bool {
        !self.filters.is_empty()
    }

    /// Reads rows that are not stored in chunks, such as recent rows from ingesters.
    pub fn read_rows<'r>(
        &self,
        rows: impl IntoIterator<Item = InputRow<'r>>,
        entries: &mut LogEntries,
    ) -> Result<(), EvalError> {
        entries.evaluation.add(rows)?;
        self.publish_rank(entries);
        Ok(())
    }

    /// Merges the partial results of all threads.
    pub fn merge(&self, entries: Vec<LogEntries>) -> Result<LogEvaluation, EvalError> {
        let mut entries = entries.into_iter();
        let Some(first) = entries.next() else { return Ok(self.empty.clone_empty()) };
        let mut all = first.evaluation;
        for one in entries {
            all.absorb(one.evaluation)?;
        }
        Ok(all)
    }

    fn last_rank(&self) -> i64 {
        self.last_rank.load(Ordering::Relaxed)
    }

    /// Lets the other threads skip rows that cannot be in the answer any more.
    fn publish_rank(&self, entries: &LogEntries) {
        self.last_rank.fetch_min(entries.evaluation.last_rank(), Ordering::Relaxed);
    }
}

impl LogEntries {
    /// Whether a row after this time, in the direction of the query, can still be in the answer.
    pub fn wants_behind(&self, time: Timestamp) -> bool {
        self.evaluation.wants_behind(time)
    }
}
