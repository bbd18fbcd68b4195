//! A metric query, ready to read chunks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use larch_logql::{EvalError, EvalLimits, LabelNeed, MetricExpr, MetricProgram, QueryBudget, Steps};
use larch_segment::{Chunk, Decoder, LinePages};
use larch_types::Timestamp;
use parking_lot::Mutex;

use super::accumulator::MetricAccumulator;
use super::outcome::Evaluator;
use super::range::RangePlan;
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::column_set::ColumnSet;

/// The rows of this many ranges wait in memory until no page of the chunk turns out to be missing. Each takes up to 3 MB. For
/// more ranges, all pages are fetched.
pub(crate) const WAITING_RANGES: usize = 4;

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
    /// The pages of lines and metadata that earlier chunks needed. Most chunks number them alike.
    known_columns: Mutex<ColumnSet>,
    pub(crate) has_unexpected_error: AtomicBool,
}

impl MetricQuery {
    /// Fails if the query can never run, for example because of an invalid regex.
    pub fn new(
        expr: &MetricExpr,
        steps: Steps,
        now: Timestamp,
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        let program = MetricProgram::new(expr, steps, limits)?.simplified();
        let mut ranges = Vec::with_capacity(program.ranges().len());
        let max_series = if program.shows_its_range() { limits.max_series } else { usize::MAX };
        for range in program.ranges() {
            ranges.push(RangePlan::new(range, steps, max_series)?);
        }
        Ok(Self {
            program,
            ranges,
            steps,
            now,
            budget: QueryBudget::new(limits.max_memory),
            known_columns: Mutex::default(),
            has_unexpected_error: AtomicBool::new(false),
        })
    }

    /// Replaces the memory budget, so that several queries can share one.
    #[must_use]
    pub fn within(mut self, budget: &Arc<QueryBudget>) -> Self {
        self.budget = Arc::clone(budget);
        self
    }

    /// Makes the query read all labels of streams and rows, because a row with an error keeps them all.
    #[must_use]
    pub fn expecting_errors(mut self) -> Self {
        self.ranges.iter_mut().for_each(|plan| plan.expects_errors = true);
        self
    }

    /// Whether a row had an error and its other labels were not read. The accumulators are then incomplete, and the caller
    /// must start again with a query that is [`expecting_errors`](Self::expecting_errors).
    pub fn has_unexpected_error(&self) -> bool {
        self.has_unexpected_error.load(Ordering::Relaxed)
    }

    /// The labels that streams need to have. The order of samples depends on all labels.
    pub fn labels_to_read(&self) -> LabelNeed {
        let mut all = BTreeSet::new();
        for plan in &self.ranges {
            match plan.stream_labels().filter(|_| !plan.expects_errors && !plan.accumulation.keeps_samples())
            {
                Some(names) => all.extend(names.iter().cloned()),
                None => return LabelNeed::All,
            }
        }
        LabelNeed::Only(all)
    }

    /// Creates the accumulator of one thread.
    pub fn new_accumulator(&self) -> MetricAccumulator {
        MetricAccumulator::new(self.ranges.len())
    }

    pub(crate) fn evaluator(&self, range: usize) -> Evaluator<'_> {
        Evaluator { plan: &self.ranges[range], now: self.now, budget: &self.budget }
    }

    /// Whether one of these ranges rebuilds or searches the lines of every chunk.
    pub fn needs_whole_lines(&self, ranges: &[usize]) -> bool {
        ranges.iter().any(|range| self.ranges[*range].needs_whole_lines())
    }

    /// The columns to fetch for these ranges and rows of a chunk.
    pub fn columns_to_read(&self, ranges: &[usize], rows: &ChunkRows) -> ColumnSet {
        let mut columns = if ranges.len() > WAITING_RANGES { ColumnSet::ALL } else { ColumnSet::default() };
        for range in ranges {
            columns = columns.union(self.ranges[*range].columns(rows));
        }
        columns
    }

    /// Adds the columns that earlier chunks turned out to need.
    pub fn with_known_columns(&self, columns: ColumnSet) -> ColumnSet {
        let known = *self.known_columns.lock();
        // Other ranges of the query may need no lines.
        columns.union(if columns.lines == LinePages::NONE {
            ColumnSet { lines: columns.lines, ..known }
        } else {
            known
        })
    }

    /// The columns to fetch if `fetched` were not enough for the chunk. `None` if there are no more.
    pub fn more_columns(
        &self,
        ranges: &[usize],
        fetched: ColumnSet,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Option<ColumnSet> {
        let is_needed = |name: &str| ranges.iter().any(|range| self.ranges[*range].needs_metadata(name));
        // If the names are unreadable, the next read reports it.
        let columns = chunk.metadata_columns(is_needed, decoder).unwrap_or_default();
        let metadata = columns.into_iter().fold(0, |bits, column| bits | ColumnSet::metadata_bit(column));
        let missed = ColumnSet { metadata, lines: chunk.missed_pages(), ..ColumnSet::default() };
        let mut known = self.known_columns.lock();
        *known = known.union(missed);
        let all_metadata = ColumnSet { metadata: u64::MAX, levels: true, ..fetched };
        [fetched.union(missed), all_metadata, ColumnSet::ALL].into_iter().find(|more| *more != fetched)
    }
}
