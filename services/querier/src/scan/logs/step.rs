//! Processes the chunks of a log query in two steps: filters lines, then reads the other columns of matching
//! rows.

use std::sync::Arc;

use larch_engine::{ChunkPages, LogEntries, LogQuery, ReadFailure, Survivors};
use larch_logql::EvalError;
use larch_proto::SegmentEntry;
use larch_segment::{Chunk, Column, Columns, PageRef, ReadError};
use larch_types::SegmentId;

use super::chunks::LogChunk;
use crate::rows::{ChunkPlace, Pages, Reader};
use crate::scan::threads::Thread;
use crate::scan::totals::ChunkTotals;

/// A chunk, and the pages that have been fetched.
pub(super) struct LogChunkWork {
    chunk: LogChunk,
    /// The chunk with its lines, and the matching rows. `None` until the lines are filtered.
    filtered: Option<(Chunk, Survivors)>,
    next_columns: Vec<Column>,
    pages: Pages,
}

/// An error, and the chunk that it occurred in.
pub(super) struct StepFailure {
    pub(super) reader: Arc<Reader>,
    pub(super) place: Arc<ChunkPlace>,
    pub(super) failure: ReadFailure,
}

/// Processes chunks until the query is cancelled. Returns those that need more columns.
pub(super) fn process_chunks(
    works: Vec<LogChunkWork>,
    query: &LogQuery,
    thread: &mut Thread<LogEntries>,
    totals: &ChunkTotals,
    is_stopped: impl Fn() -> bool,
) -> Result<Vec<LogChunkWork>, StepFailure> {
    let mut incomplete = Vec::new();
    for work in works {
        // The query was cancelled, so its partial results are not needed.
        if is_stopped() {
            return Ok(Vec::new());
        }
        let reader = Arc::clone(&work.chunk.reader);
        let place = Arc::clone(&work.chunk.place);
        let next = work.step(query, thread, totals);
        incomplete.extend(next.map_err(|failure| StepFailure { reader, place, failure })?);
    }
    Ok(incomplete)
}

impl LogChunkWork {
    /// With line filters, most chunks have no matching row. So only their lines and times are fetched first.
    pub(super) fn new(chunk: LogChunk, query: &LogQuery) -> Self {
        let columns = chunk.place.directory.all_pages().map(|page| page.column);
        let next_columns =
            columns.filter(|column| *column == Column::Times || column.is_of_lines()).collect();
        let mut work = Self { chunk, filtered: None, next_columns, pages: Vec::new() };
        if !query.has_filters() {
            work.want_details(query);
        }
        work
    }

    pub(super) fn raw_bytes(&self) -> u64 {
        self.chunk.place.directory.info().raw_bytes
    }

    pub(super) fn segment(&self) -> SegmentId {
        self.chunk.place.entry.id
    }

    pub(super) fn place(&self) -> (Arc<Reader>, Arc<SegmentEntry>) {
        (Arc::clone(&self.chunk.reader), Arc::clone(&self.chunk.place.entry))
    }

    pub(super) fn next_pages(&self) -> Vec<PageRef> {
        let mut pages = self.chunk.place.directory.pages(Columns::ALL);
        pages.retain(|page| self.next_columns.contains(&page.column));
        pages
    }

    pub(super) fn add(&mut self, pages: Pages) {
        self.pages.extend(pages);
    }

    /// Requests metadata and levels, and stamps if every row needs them.
    fn want_details(&mut self, query: &LogQuery) {
        for page in self.chunk.place.directory.pages(Columns::ALL) {
            let is_detail = matches!(
                page.column,
                Column::Shapes | Column::Metadata(_) | Column::MetadataRest | Column::Levels
            ) || (page.column == Column::Stamps && query.has_all_stamps());
            if is_detail && !self.next_columns.contains(&page.column) {
                self.next_columns.push(page.column);
            }
        }
    }

    /// Returns `None` when the chunk is done.
    fn step(
        mut self,
        query: &LogQuery,
        thread: &mut Thread<LogEntries>,
        totals: &ChunkTotals,
    ) -> Result<Option<Self>, ReadFailure> {
        let memory = query.budget();
        let (chunk, survivors) = match self.filtered.take() {
            Some(filtered) => filtered,
            None => {
                let first = self.chunk.place.directory.chunk(self.pages.clone());
                let raw_bytes = first.info().raw_bytes;
                memory.take(raw_bytes).map_err(EvalError::from)?;
                let survivors = query.survivors(&self.chunk.rows, &first, &mut thread.decoder)?;
                self.count(&first, &survivors, totals);
                if survivors.is_empty() || !query.wants(self.chunk.first, self.chunk.last) {
                    self.chunk.reader.count_decompressed(&first);
                    memory.give_back(raw_bytes);
                    return Ok(None);
                }
                if query.has_filters() {
                    self.want_details(query);
                    self.next_columns
                        .retain(|column| !self.pages.iter().any(|(page, _)| page.column == *column));
                    self.filtered = Some((first, survivors));
                    return Ok(Some(self));
                }
                (first, survivors)
            }
        };
        let details = self.chunk.place.directory.chunk(self.pages.clone());
        let pages = ChunkPages { first: &chunk, rest: &details };
        let Thread { result, decoder } = thread;
        match query.read_survivors(&self.chunk.rows, &survivors, pages, decoder, result) {
            Ok(()) => {
                self.chunk.reader.count_decompressed(&chunk);
                memory.give_back(chunk.info().raw_bytes);
                Ok(None)
            }
            Err(ReadFailure::Chunk(ReadError::NotFetched(_))) if self.next_columns != [Column::Stamps] => {
                self.next_columns = vec![Column::Stamps];
                self.filtered = Some((chunk, survivors));
                Ok(Some(self))
            }
            Err(failure) => Err(failure),
        }
    }

    fn count(&self, chunk: &Chunk, survivors: &Survivors, totals: &ChunkTotals) {
        self.chunk.reader.count_chunk();
        totals.add(chunk, survivors.rows_examined());
    }
}
