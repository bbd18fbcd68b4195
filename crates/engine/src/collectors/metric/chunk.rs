//! Reads one chunk for a metric query.
//!
//! Line filters run first. Then the columns decide as many rows as they can. The remaining rows are rebuilt, and pass through
//! the pipeline one by one.

use std::sync::atomic::Ordering;

use larch_segment::{Chunk, Decoder};

use super::accumulator::{MetricAccumulator, RangeAccumulator};
use super::chunk_reader::ChunkReader;
use super::query::{MetricQuery, WAITING_RANGES};
use super::runs::ColumnSamples;
use crate::operators::label_needles::NeedlePages;
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::dedup::Deduplicator;
use crate::scan::error::ReadFailure;
use crate::scan::rebuilt::RebuildReason;
use crate::scan::span::{RowSpan, count_rows, find_spans, list_rows, time_range};

/// Parsing one line takes about as long as searching this many.
const SEARCHES_PER_PARSE: usize = 16;

/// The rows that one range is about to add.
struct Selection<'c> {
    reader: ChunkReader<'c>,
    spans: Vec<RowSpan>,
    by_columns: Option<ColumnSamples<'c>>,
    by_rows: Vec<u32>,
}

impl MetricQuery {
    /// Adds the rows of a chunk to the accumulator, for some of the query's ranges. Returns the number of
    /// rows in the time range of the read.
    ///
    /// Fails with [`larch_segment::ReadError::NotFetched`] if the query turns out to need a page that was not
    /// fetched. No row has been added then, and the caller repeats the call with [more](Self::more_columns).
    pub fn read_chunk(
        &self,
        ranges: &[usize],
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        accumulator: &mut MetricAccumulator,
        seen: &Deduplicator,
    ) -> Result<u64, ReadFailure> {
        for ranges in ranges.chunks(WAITING_RANGES) {
            self.read_ranges(ranges, rows, chunk, decoder, accumulator, seen)?;
        }
        Ok(count_rows(&find_spans(&rows.streams, chunk.times()?, time_range(rows))?))
    }

    fn read_ranges(
        &self,
        ranges: &[usize],
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        accumulator: &mut MetricAccumulator,
        seen: &Deduplicator,
    ) -> Result<(), ReadFailure> {
        let times = chunk.times()?;
        let (start, end) = time_range(rows);
        let mut selections = Vec::with_capacity(ranges.len());
        for range in ranges {
            let plan = &self.ranges[*range];
            let budget = &self.budget;
            let out = &mut accumulator.ranges[*range];
            let (first, last) = plan.windows.bounds();
            let spans = find_spans(&rows.streams, times, (first.max(start), last.min(end)))?;
            let range = *range as u32;
            let now = self.now;
            let uses = plan.metadata_use(chunk, decoder)?;
            let reader = ChunkReader { plan, range, now, rows, chunk, times, uses, budget, seen };
            selections.push(select(reader, spans, decoder, out)?);
        }
        for Selection { reader, spans, by_columns, by_rows } in selections {
            let out = &mut accumulator.ranges[reader.range as usize];
            if reader.plan.reads_line {
                let reason =
                    if by_columns.is_some() { RebuildReason::Error } else { reader.plan.rebuild_reason() };
                out.rebuilt.add(reason, by_rows.len());
            }
            if let Some(found) = by_columns {
                out.rebuilt.add(RebuildReason::Parser, found.rebuilt_rows);
                reader.add_columns(&found, out)?;
            }
            if !by_rows.is_empty() {
                reader.sample_rows(&spans, &by_rows, decoder, out)?;
            }
            if out.has_unexpected_error {
                self.has_unexpected_error.store(true, Ordering::Relaxed);
            }
            out.charge(&self.budget)?;
        }
        Ok(())
    }
}

/// Does everything that can fail for lack of a page. It adds only contested rows, for which all pages are fetched.
fn select<'c>(
    reader: ChunkReader<'c>,
    spans: Vec<RowSpan>,
    decoder: &mut Decoder,
    out: &mut RangeAccumulator,
) -> Result<Selection<'c>, ReadFailure> {
    let plan = reader.plan;
    let chunk = reader.chunk;
    let mut listed = None;
    if spans.is_empty() {
        listed = Some(Vec::new());
    } else if !plan.filters.is_empty() || spans.iter().any(|span| reader.is_contested(span)) {
        let rows = plan.filters.select_rows(&spans, chunk, decoder, reader.budget)?;
        listed = Some(reader.read_contested(&spans, rows, decoder, out)?);
    }
    let is_empty = listed.as_ref().is_some_and(Vec::is_empty);
    let by_columns =
        if is_empty { None } else { reader.read_columns(&spans, listed.as_deref(), decoder, out)? };
    let mut by_rows = match &by_columns {
        Some(found) => found.failed.clone(),
        None => listed.unwrap_or_else(|| list_rows(&spans)),
    };
    if plan.reads_line && by_rows.len() * SEARCHES_PER_PARSE >= chunk.rows() {
        let pages = NeedlePages { lines: chunk, metadata: chunk };
        by_rows = plan.label_needles.select_planned(by_rows, reader.rows, pages, decoder)?;
    }
    if !by_rows.is_empty() {
        reader.require_pages(decoder)?;
    }
    Ok(Selection { reader, spans, by_columns, by_rows })
}
