//! Counts the fields of the rows that a log query selects, and their most frequent values.
//!
//! The stages of the query only select rows. The fields are those of the stored row: its labels, its metadata, its level,
//! and the labels that `json` extracts from its line, or else `logfmt`.

mod columns;
mod counter;
mod parsers;

use std::collections::BTreeSet;
use std::sync::Arc;

use larch_logql::stage::{Category, Pipeline, Row};
use larch_logql::{
    Direction, EvalError, EvalLimits, LogExpr, LogParams, QueryBudget, Stage, build_pipeline, front_filters,
    run_order,
};
use larch_segment::{Chunk, Decoder};
use larch_types::{Span, Timestamp};

use crate::collectors::logs::LogQuery;
use crate::operators::label_needles::NeedlePages;
use crate::operators::selector::{RowSelector, up_to_last_filter};
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::chunk_rows::LooseRow;
use crate::scan::dedup::Deduplicator;
use crate::scan::error::ReadFailure;
use crate::scan::stored_rows::StoredRows;
use columns::count_columns;
use parsers::Parsers;

pub use counter::{CountedField, FieldCounter, FieldCounts};

/// All threads of a query share it.
#[derive(Debug)]
pub struct FieldQuery {
    /// Runs the first line filters over chunks.
    logs: LogQuery,
    /// The same filters, for other rows.
    line_filters: Pipeline,
    /// The other stages, up to the last one that can drop a row.
    stages: Pipeline,
    selector: RowSelector,
    stages_read_line: bool,
    parsers: Parsers,
    /// Empty counts all fields.
    names: Arc<BTreeSet<String>>,
    now: Timestamp,
    seen: Deduplicator,
    budget: Arc<QueryBudget>,
}

impl FieldQuery {
    /// Fails if the query can never run, for example because of an invalid regex. Without `names`, it counts all fields.
    pub fn new(
        expr: &LogExpr,
        names: BTreeSet<String>,
        now: Timestamp,
        budget: &Arc<QueryBudget>,
    ) -> Result<Self, EvalError> {
        let start = Timestamp::MIN;
        let end = Timestamp::MAX;
        let direction = Direction::Forward;
        let params = LogParams { start, end, direction, limit: usize::MAX, interval: Span::ZERO, now };
        let limits = EvalLimits { max_series: 0, max_range: None, max_memory: budget.limit() };
        let logs = LogQuery::new(expr, params, &limits)?.within(budget);
        let ordered = run_order(&expr.pipeline);
        let (line_filters, others) = ordered.split_at(front_filters(&ordered));
        let stages = up_to_last_filter(others);
        Ok(Self {
            logs,
            line_filters: build_pipeline(line_filters)?,
            stages: build_pipeline(stages)?,
            selector: RowSelector::new(stages, false, now)?,
            stages_read_line: stages.iter().any(|stage| !matches!(stage, Stage::LabelFilter(_))),
            parsers: Parsers::new(budget),
            names: Arc::new(names),
            now,
            seen: Deduplicator::default(),
            budget: Arc::clone(budget),
        })
    }

    /// Creates the empty partial result of one thread.
    pub fn new_counter(&self) -> FieldCounter {
        FieldCounter::new(Arc::clone(&self.names), &self.budget)
    }

    /// Counts rows that are not stored in chunks. They must not contain copies of each other.
    pub fn read_rows(&self, rows: &[LooseRow<'_>], counter: &mut FieldCounter) -> Result<(), EvalError> {
        let mut selected = Vec::new();
        let mut contested = Vec::new();
        let mut work = Row::within(self.now, &self.budget);
        for LooseRow { row, is_contested, .. } in rows {
            row.load_into(&mut work);
            if self.line_filters.run(&mut work) && self.stages.run(&mut work) {
                if *is_contested { contested.push(*row) } else { selected.push(*row) }
            }
            work.check()?;
        }
        let is_new = self.seen.enter_rows(&contested, &self.budget)?;
        selected.extend(contested.into_iter().zip(is_new).filter(|(_, is_new)| *is_new).map(|(row, _)| row));
        counter.add_rows(selected.len());
        self.parsers.count(&selected, Category::Stream, counter)?;
        Ok(counter.charge()?)
    }

    /// Counts the selected rows of a chunk, and returns the number of its rows in the time range. The chunk needs times,
    /// lines, metadata and levels.
    pub fn read_chunk(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        counter: &mut FieldCounter,
    ) -> Result<u64, ReadFailure> {
        let survivors = self.logs.survivors(rows, chunk, decoder)?;
        let examined = survivors.rows_examined();
        if survivors.is_empty() {
            return Ok(examined);
        }
        let pages = (rows, NeedlePages { lines: chunk, metadata: chunk });
        let stored = StoredRows::new(rows, &survivors.rows, chunk, decoder)?;
        let mut selection =
            self.selector.select(survivors.rows, pages, &mut counter.readings, &self.budget, decoder)?;
        let undecided = std::mem::take(&mut selection.undecided);
        let passed = stored.filter(
            undecided,
            &self.stages,
            self.stages_read_line,
            (self.now, &self.budget),
            decoder,
        )?;
        let selected = selection.passed_and(passed);
        let selected = stored.remove_copies(selected, &self.seen, &self.budget, decoder)?;
        counter.add_rows(selected.len());
        let unparsed = count_columns(&stored, &selected, &self.parsers, decoder, counter)?;
        stored.read(&unparsed, true, decoder, |rows| self.parsers.count(rows, Category::Parsed, counter))?;
        counter.charge().map_err(EvalError::from)?;
        Ok(examined)
    }
}
