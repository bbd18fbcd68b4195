//! Runs the scans of SQL statements: returns the values of rows, or of groups of rows, as columns.
//!
//! Conditions run one after the other. Each reads its column only for the rows that are left, and tests each distinct value
//! once. Then the outputs are read for the remaining rows.

mod chunk;
mod condition;
mod cutoff;
mod line;
mod measure;
mod partial;
mod selection;
mod values;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use larch_logql::stage::{Pipeline, Row};
use larch_logql::{
    EvalError, Expr, Flavor, LabelNeed, LogExpr, QueryBudget, Regex, build_pipeline, check_stages,
    front_filters, run_order,
};
use larch_proto::sql::{
    MAX_COLUMNS, MAX_PIECE_BYTES, PIECE_TOO_LARGE, Source, SourceKind, TableBatch, TableQuestion,
};
use larch_segment::{Chunk, Decoder, LinePages, Section};
use larch_types::Timestamp;
use parking_lot::Mutex;

use crate::operators::label_needles::NeedlePages;
use crate::operators::selector::{RowSelector, up_to_last_filter};
use crate::plan::line_filter::LineFilters;
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::chunk_rows::LooseRow;
use crate::scan::column_set::ColumnSet;
use crate::scan::dedup::Deduplicator;
use crate::scan::error::ReadFailure;
use crate::scan::span::{count_rows, find_spans, time_range};
use crate::scan::stored_rows::StoredRows;
use chunk::ChunkValues;
use condition::Test;
use cutoff::Cutoff;
use values::{LooseValues, RowValues, Selected};

pub use partial::PartialTable;
pub use selection::{parse_filter, table_selection};

/// All threads of a query share it.
#[derive(Debug)]
pub struct TableQuery {
    question: TableQuestion,
    /// Those of the filter and of the conditions. They run over whole chunks.
    line_filters: LineFilters,
    /// The stages of the filter, up to the last one that can drop a row.
    stages: Pipeline,
    selector: RowSelector,
    /// By column.
    extracts: Vec<Option<Regex>>,
    /// Cheapest first.
    tests: Vec<Test>,
    cutoff: Cutoff,
    /// By column: whether a row had a value.
    found: Vec<AtomicBool>,
    /// The pages that earlier chunks turned out to need.
    columns: Mutex<ColumnSet>,
    /// The size of the results of all threads.
    bytes: AtomicUsize,
    now: Timestamp,
    seen: Deduplicator,
    budget: Arc<QueryBudget>,
}

impl TableQuery {
    /// `filter` is the parsed filter of the question. Fails if the question can never run.
    pub fn new(
        question: TableQuestion,
        filter: &LogExpr,
        now: Timestamp,
        budget: &Arc<QueryBudget>,
    ) -> Result<Self, EvalError> {
        check_indexes(&question)?;
        check_stages(&Expr::Log(filter.clone()))?;
        let mut tests = Vec::new();
        for condition in &question.conditions {
            tests.push(Test::new(condition, &question.columns[condition.column as usize])?);
        }
        tests.sort_by_key(Test::cost);
        let mut used: BTreeSet<u32> = output_columns(&question).collect();
        tests.iter_mut().rev().for_each(|test| test.is_last_use = used.insert(test.column));
        let mut extracts = Vec::new();
        for column in &question.columns {
            let regex = column.extract.as_ref().map(|regex| Regex::with_groups(regex, Flavor::Search));
            extracts.push(regex.transpose().map_err(|error| EvalError::Filter(error.to_string()))?);
        }
        let ordered = run_order(&filter.pipeline);
        let stages = build_pipeline(up_to_last_filter(&ordered))?;
        let line_filters = LineFilters::new(&table_selection(&question, filter))?;
        Ok(Self {
            columns: Mutex::new(first_columns(&question, &stages, &line_filters)),
            cutoff: Cutoff::new(question.order(), question.limit),
            found: question.columns.iter().map(|_| AtomicBool::new(false)).collect(),
            bytes: AtomicUsize::new(0),
            seen: Deduplicator::default(),
            budget: Arc::clone(budget),
            selector: RowSelector::new(&ordered[front_filters(&ordered)..], false, now)?,
            question,
            line_filters,
            stages,
            extracts,
            tests,
            now,
        })
    }

    /// The labels that streams need to have.
    pub fn labels_to_read(&self) -> LabelNeed {
        if !self.stages.is_empty() || sources(&self.question, SourceKind::AllLabels).next().is_some() {
            return LabelNeed::All;
        }
        let names: BTreeSet<String> =
            sources(&self.question, SourceKind::Label).map(|one| one.name.clone()).collect();
        LabelNeed::Only(names)
    }

    /// Creates the empty partial result of one thread.
    pub fn new_partial(&self) -> PartialTable {
        PartialTable::new(&self.question, &self.budget)
    }

    /// The place of a chunk in the order in which chunks are best read. `None` if the limit leaves out all of its rows.
    pub fn rank(&self, rows: &ChunkRows) -> Option<i64> {
        let ranks =
            rows.streams.iter().flat_map(|one| [one.first, one.last]).map(|time| self.cutoff.rank(time));
        ranks.min().filter(|rank| *rank <= self.cutoff.last_rank())
    }

    pub fn columns_to_read(&self, rows: &ChunkRows) -> ColumnSet {
        if rows.is_contested() { ColumnSet::ROWS } else { *self.columns.lock() }
    }

    /// The columns to fetch if `fetched` lacked a page of this section. `None` if there are no more.
    pub fn more_columns(
        &self,
        fetched: ColumnSet,
        missing: Section,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Option<ColumnSet> {
        let mut more = fetched;
        match missing {
            Section::Lines => more.lines = more.lines.union(chunk.missed_pages()),
            Section::Levels => more.levels = true,
            _ => {
                let is_needed =
                    |name: &str| sources(&self.question, SourceKind::Metadata).any(|one| one.name == name);
                let columns = chunk.metadata_columns(is_needed, decoder).unwrap_or_default();
                more.metadata =
                    columns.into_iter().fold(more.metadata, |bits, one| bits | ColumnSet::metadata_bit(one));
            }
        }
        let mut known = self.columns.lock();
        *known = known.union(more);
        [more, ColumnSet::ROWS].into_iter().map(|more| more.union(*known)).find(|more| *more != fetched)
    }

    /// Adds rows that are not stored in chunks. They must not contain copies of each other.
    pub fn read_rows(&self, rows: &[LooseRow<'_>], partial: &mut PartialTable) -> Result<(), EvalError> {
        let mut passed = Vec::new();
        let mut work = Row::within(self.now, &self.budget);
        for (number, LooseRow { row, .. }) in (0..).zip(rows) {
            if !self.stages.is_empty() {
                row.load_into(&mut work);
            }
            passed.extend(self.stages.run(&mut work).then_some(number));
            work.check()?;
        }
        let mut values = LooseValues::new(rows);
        let mut selected = self.select(passed, &mut values, self.tests.iter())?;
        let loose = selected.rows.iter().map(|row| &rows[*row as usize]);
        let contested: Vec<_> = loose.clone().filter(|one| one.is_contested).map(|one| one.row).collect();
        let mut is_new = self.seen.enter_rows(&contested, &self.budget)?.into_iter();
        let is_kept: Vec<bool> =
            loose.map(|one| !one.is_contested || is_new.next().unwrap_or(true)).collect();
        selected.retain(&is_kept);
        self.read_outputs(&mut selected, &mut values)?;
        self.add(&selected, values.times(), partial)
    }

    /// Adds the rows of a chunk, and returns the number of its rows in the time range.
    ///
    /// Fails with [`larch_segment::ReadError::NotFetched`] if it needs a page that was not fetched. No row has been added
    /// then, and the caller repeats the call with [more](Self::more_columns).
    pub fn read_chunk(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        partial: &mut PartialTable,
    ) -> Result<u64, ReadFailure> {
        let times = chunk.times()?;
        let spans = find_spans(&rows.streams, times, time_range(rows))?;
        let mut passed = self.line_filters.select_rows(&spans, chunk, decoder, &self.budget)?;
        if !self.stages.is_empty() && !passed.is_empty() {
            let pages = (rows, NeedlePages { lines: chunk, metadata: chunk });
            let mut selection =
                self.selector.select(passed, pages, &mut partial.readings, &self.budget, decoder)?;
            let undecided = std::mem::take(&mut selection.undecided);
            let stored = StoredRows::new(rows, &undecided, chunk, decoder)?;
            passed = selection.passed_and(stored.filter(
                undecided,
                &self.stages,
                true,
                (self.now, &self.budget),
                decoder,
            )?);
        }
        let places = &mut partial.places;
        let budget = &*self.budget;
        let mut values = ChunkValues { rows, chunk, times, decoder, places, budget };
        let mut selected =
            self.select(passed, &mut values, self.tests.iter().filter(|test| !test.is_line_filter))?;
        if rows.is_contested() && !selected.rows.is_empty() {
            let stored = StoredRows::new(rows, &selected.rows, chunk, values.decoder)?;
            let new =
                stored.remove_copies(selected.rows.clone(), &self.seen, &self.budget, values.decoder)?;
            let is_kept: Vec<bool> = selected.rows.iter().map(|row| new.binary_search(row).is_ok()).collect();
            selected.retain(&is_kept);
        }
        self.read_outputs(&mut selected, &mut values)?;
        self.add(&selected, times, partial)?;
        Ok(count_rows(&spans))
    }

    /// Returns the batches of all threads, and one that describes the whole piece.
    pub fn finish(&self, partials: &mut [PartialTable]) -> Vec<TableBatch> {
        let mut batches: Vec<TableBatch> = partials.iter_mut().flat_map(PartialTable::take_batches).collect();
        let found = (0..).zip(&self.found).filter(|(_, is_found)| is_found.load(Ordering::Relaxed));
        let found = found.map(|(column, _)| column).collect();
        batches.push(TableBatch { found, cutoff_ns: self.cutoff.time(), ..TableBatch::default() });
        batches
    }

    /// Runs tests on ascending rows.
    fn select<'t, V: RowValues>(
        &self,
        rows: Vec<u32>,
        values: &mut V,
        tests: impl Iterator<Item = &'t Test>,
    ) -> Result<Selected, V::Error> {
        let mut selected = Selected::new(rows, self.question.columns.len(), &self.budget);
        self.cutoff.apply(&mut selected, values.times());
        for test in tests {
            self.read_column(test.column, &mut selected, values)?;
            let is_kept = test.run(selected.column(test.column), &self.budget)?;
            if test.is_last_use {
                selected.forget(test.column);
            }
            selected.retain(&is_kept);
        }
        Ok(selected)
    }

    fn read_outputs<V: RowValues>(&self, selected: &mut Selected, values: &mut V) -> Result<(), V::Error> {
        self.cutoff.count(selected, values.times());
        self.cutoff.apply(selected, values.times());
        for column in output_columns(&self.question) {
            self.read_column(column, selected, values)?;
        }
        Ok(())
    }

    fn read_column<V: RowValues>(
        &self,
        column: u32,
        selected: &mut Selected,
        values: &mut V,
    ) -> Result<(), V::Error> {
        let index = column as usize;
        selected.read(column, &self.question.columns[index], self.extracts[index].as_ref(), values)?;
        // The entries may include values of rows that a test has dropped.
        if !self.found[index].load(Ordering::Relaxed)
            && selected.column(column).codes.iter().any(|code| *code != 0)
        {
            self.found[index].store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    fn add(&self, selected: &Selected, times: &[i64], partial: &mut PartialTable) -> Result<(), EvalError> {
        let added = partial.add(&self.question, selected, times)?;
        if self.bytes.fetch_add(added, Ordering::Relaxed) + added > MAX_PIECE_BYTES {
            return Err(EvalError::Filter(PIECE_TOO_LARGE.to_owned()));
        }
        Ok(())
    }
}

fn sources(question: &TableQuestion, kind: SourceKind) -> impl Iterator<Item = &Source> {
    question.columns.iter().flat_map(|column| &column.sources).filter(move |source| source.kind() == kind)
}

fn output_columns(question: &TableQuestion) -> impl Iterator<Item = u32> {
    let measures = question.grouping.iter().flat_map(|grouping| &grouping.measures);
    question.outputs.iter().copied().chain(measures.map(|measure| measure.column))
}

fn check_indexes(question: &TableQuestion) -> Result<(), EvalError> {
    let mut used = output_columns(question).chain(question.conditions.iter().map(|one| one.column));
    if question.columns.len() > MAX_COLUMNS || used.any(|column| column as usize >= question.columns.len()) {
        return Err(EvalError::Filter(
            "the scan has too many columns, or uses one that it does not have".to_owned(),
        ));
    }
    Ok(())
}

/// The pages that are certain to be read. Labels and metadata may make the lines unnecessary.
fn first_columns(question: &TableQuestion, stages: &Pipeline, line_filters: &LineFilters) -> ColumnSet {
    let has = |kind| sources(question, kind).next().is_some();
    if !stages.is_empty() || has(SourceKind::AllMetadata) {
        return ColumnSet::ROWS;
    }
    let mut first_sources = question.columns.iter().filter_map(|column| column.sources.first());
    let lines = !line_filters.is_empty() || first_sources.any(|source| source.kind() == SourceKind::Line);
    let metadata_names = has(SourceKind::Metadata);
    let levels = has(SourceKind::Level);
    let lines = if lines { LinePages::ALL } else { LinePages::NONE };
    ColumnSet { times: true, lines, metadata_names, levels, ..ColumnSet::default() }
}
