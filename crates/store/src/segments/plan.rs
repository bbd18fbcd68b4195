//! Plans one segment from its footer.

use std::collections::BTreeMap;

use larch_proto::{ChunkStream, PageRange, PlannedChunk, PlannedSegment, SegmentEntry};
use larch_segment::{
    Columns, Corrupt, FORMAT_VERSION, OrdinalSet, RowFinder, Segment, SeriesSpan, SpanPlace, StreamWalk,
};
use larch_types::{TenantId, Timestamp};

use super::error::{SegmentError, named};
use crate::catalog::SegmentPlace;

/// Approximate size of a message with a part of a plan, far below the limit.
const PART_BYTES: usize = 1 << 20;

/// Message sizes of a stream and of a page.
const ITEM_BYTES: usize = 32;

/// Parts of selected streams that may have rows in a time range. Only the rows at the borders tell for certain.
pub struct Overlap<'a> {
    segment: &'a Segment,
    /// By chunk, with sorted streams.
    by_chunk: BTreeMap<u32, Vec<(u32, SeriesSpan)>>,
}

impl<'a> Overlap<'a> {
    /// Rows from `start` up to, but not including, `end`.
    pub fn new(
        segment: &'a Segment,
        streams: &OrdinalSet,
        (start, end): (Timestamp, Timestamp),
    ) -> Result<Self, Corrupt> {
        let mut by_chunk: BTreeMap<u32, Vec<(u32, SeriesSpan)>> = BTreeMap::new();
        let (mut walk, mut spans) = (segment.index().walk(), Vec::new());
        for stream in streams.iter() {
            walk.spans(stream, &mut spans)?;
            for span in &spans {
                if span.first_time < end && span.last_time >= start {
                    by_chunk.entry(span.chunk).or_default().push((stream, *span));
                }
            }
        }
        Ok(Self { segment, by_chunk })
    }

    /// The chunks with their streams and parts.
    pub fn chunks(&self) -> impl ExactSizeIterator<Item = (u32, &[(u32, SeriesSpan)])> {
        self.by_chunk.iter().map(|(chunk, spans)| (*chunk, spans.as_slice()))
    }

    /// Plans the given chunks, in messages of limited size.
    pub fn plan(
        &self,
        tenant: &TenantId,
        entry: &SegmentEntry,
        possible: &OrdinalSet,
    ) -> Result<Vec<PlannedSegment>, SegmentError> {
        let place = SegmentPlace::of(tenant, entry);
        let named = named(place.key.as_str());
        let (mut parts, mut part) = (Vec::new(), Part::default());
        let (mut finder, mut walk) = (RowFinder::new(self.segment), self.segment.index().walk());
        for (number, spans) in self.by_chunk.iter().filter(|(number, _)| possible.contains(**number)) {
            let mut streams = Vec::with_capacity(spans.len());
            for (ordinal, span) in spans {
                let SpanPlace { first_row, line_bytes } = finder.place(*ordinal, span).map_err(&named)?;
                let stream = part.stream(*ordinal, &mut walk).map_err(&named)?;
                let (rows, first, last) = (span.rows, span.first_time, span.last_time);
                streams.push(ChunkStream { stream, first_row, rows, first, last, line_bytes });
            }
            part.add(self.chunk(*number, spans, streams));
            if part.bytes >= PART_BYTES {
                parts.push(std::mem::take(&mut part).finish(entry));
            }
        }
        if !part.chunks.is_empty() {
            parts.push(part.finish(entry));
        }
        Ok(parts)
    }

    fn chunk(&self, number: u32, spans: &[(u32, SeriesSpan)], streams: Vec<ChunkStream>) -> PlannedChunk {
        let directory = self.segment.directory(number);
        let info = directory.info();
        let first = spans.iter().map(|(_, span)| span.first_time).min();
        let last = spans.iter().map(|(_, span)| span.last_time).max();
        let mut pages = Vec::new();
        for page in directory.pages(Columns::ALL) {
            pages.push(PageRange {
                column: u32::try_from(page.column.code()).unwrap_or(u32::MAX),
                offset: page.range.start,
                bytes: u32::try_from(page.range.end - page.range.start).unwrap_or(u32::MAX),
            });
        }
        pages.sort_by_key(|page| page.offset);
        PlannedChunk {
            number,
            // Readers accept 65,536.
            rows: info.rows as u32,
            first: first.unwrap_or(info.first_time),
            last: last.unwrap_or(info.last_time),
            directory: directory.encode(),
            streams,
            pages,
        }
    }
}

/// A part of a plan under construction.
#[derive(Default)]
struct Part {
    streams: Vec<String>,
    /// Ordinal of the last stream. Rows are sorted by stream, so only that one can continue in the next chunk.
    last: Option<u32>,
    chunks: Vec<PlannedChunk>,
    bytes: usize,
}

impl Part {
    /// Index of the stream in this part.
    fn stream(&mut self, ordinal: u32, walk: &mut StreamWalk<'_>) -> Result<u32, Corrupt> {
        if self.last.replace(ordinal) != Some(ordinal) {
            let text = walk.canonical(ordinal)?;
            self.bytes += text.len();
            self.streams.push(text);
        }
        // Cannot exceed the number of streams in the segment.
        Ok(self.streams.len() as u32 - 1)
    }

    fn add(&mut self, chunk: PlannedChunk) {
        self.bytes += chunk.directory.len() + ITEM_BYTES * (chunk.streams.len() + chunk.pages.len());
        self.chunks.push(chunk);
    }

    fn finish(self, entry: &SegmentEntry) -> PlannedSegment {
        PlannedSegment {
            entry: entry.clone(),
            format_version: u32::from(FORMAT_VERSION),
            streams: self.streams,
            chunks: self.chunks,
        }
    }
}
