//! Reads one chunk for a metric query, in the cheapest way that the query allows.
//!
//! Line filters run first. If no later stage reads the line, the columns of metadata and levels decide. Otherwise the forms
//! of the lines do, and the remaining rows pass through the pipeline one by one.

use std::sync::atomic::Ordering;

use larch_segment::{Chunk, Decoder};

use crate::accumulator::{MetricAccumulator, RangeAccumulator};
use crate::chunk_reader::ChunkReader;
use crate::chunk_rows::ChunkRows;
use crate::dedup::Deduplicator;
use crate::error::ReadFailure;
use crate::label_needles::NeedlePages;
use crate::metadata::MetadataUse;
use crate::query::MetricQuery;
use crate::range::Accumulation;
use crate::span::{RowSpan, count_rows, find_spans, list_rows, time_range};

/// Parsing one line takes about as long as searching this many.
const SEARCHES_PER_PARSE: usize = 16;

impl MetricQuery {
    /// Adds the rows of a chunk to the accumulator, for some of the query's ranges. Returns the number of
    /// rows in the time range of the read.
    ///
    /// Fails with [`larch_segment::ReadError::NotFetched`] if the query turns out to need a page that was not
    /// fetched. The accumulator is unchanged then, and the caller repeats the call with [more](Self::more_columns).
    pub fn read_chunk(
        &self,
        ranges: &[usize],
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        accumulator: &mut MetricAccumulator,
        seen: &Deduplicator,
    ) -> Result<u64, ReadFailure> {
        let mut reads = Vec::with_capacity(ranges.len());
        for range in ranges {
            let plan = &self.ranges[*range];
            let uses = MetadataUse::new(plan, chunk, decoder)?;
            // These fail if a page is missing, before the accumulator changes.
            uses.decode(chunk, decoder)?;
            if plan.accumulation == Accumulation::LineBytes && !plan.reads_line {
                chunk.lengths(decoder)?;
            }
            reads.push((*range, uses));
        }
        let (times, (start, end)) = (chunk.times()?, time_range(rows));
        for (range, uses) in reads {
            let (plan, budget, out) = (&self.ranges[range], &self.budget, &mut accumulator.ranges[range]);
            let (first, last) = plan.windows.bounds();
            let spans = find_spans(&rows.streams, times, (first.max(start), last.min(end)))?;
            let (range, now, decoder) = (range as u32, self.now, &mut *decoder);
            read(
                ChunkReader { plan, range, now, rows, chunk, times, uses, decoder, budget, seen },
                &spans,
                out,
            )?;
            if out.has_unexpected_error {
                self.has_unexpected_error.store(true, Ordering::Relaxed);
            }
            out.charge(budget)?;
        }
        Ok(count_rows(&find_spans(&rows.streams, times, (start, end))?))
    }
}

fn read(
    mut reader: ChunkReader<'_>,
    spans: &[RowSpan],
    out: &mut RangeAccumulator,
) -> Result<(), ReadFailure> {
    let (plan, chunk) = (reader.plan, reader.chunk);
    if spans.is_empty() {
        return Ok(());
    }
    if !plan.needs_lines() && !spans.iter().any(|span| reader.is_contested(span)) {
        return reader.read_columns(spans, None, out);
    }
    let mut rows = if plan.filters.is_empty() {
        list_rows(spans)
    } else {
        plan.filters.select_rows(spans, chunk, reader.decoder, reader.budget)?
    };
    if !rows.is_empty() {
        rows = reader.read_contested(spans, rows, out)?;
    }
    if !plan.reads_line {
        return reader.read_columns(spans, Some(&rows), out);
    }
    let mut rows = reader.read_by_form(spans, rows, out)?;
    // Forms are cheaper than a search of the lines, and this search is cheaper than parsing them.
    if rows.len() * SEARCHES_PER_PARSE >= chunk.rows() {
        let pages = NeedlePages { lines: chunk, metadata: chunk };
        rows = plan.label_needles.select_planned(rows, reader.rows, pages, reader.decoder)?;
    }
    if rows.is_empty() { Ok(()) } else { reader.sample_rows(spans, &rows, out) }
}
