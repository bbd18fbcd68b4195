//! Plans one segment from its footer.

use foldhash::HashMap;
use larch_proto::{ChunkStream, CountedLabels, PageRange, PlannedChunk, PlannedSegment, SegmentEntry};
use larch_segment::{Corrupt, OrdinalSet, RowFinder, Segment, SeriesSpan, SpanPlace, StreamWalk};
use larch_types::{TenantId, Timestamp};

use super::error::{SegmentError, named};
use crate::catalog::SegmentPlace;

/// Approximate size of a message with a part of a plan, far below the limit.
const PART_BYTES: usize = 1 << 20;

/// Message sizes of a stream and of a page.
const ITEM_BYTES: usize = 48;

/// Parts of selected streams that may have rows in a time range. Only the rows at the borders tell for certain.
pub struct Overlap<'a> {
    segment: &'a Segment,
    /// Sorted by chunk and stream.
    spans: Vec<(u32, SeriesSpan)>,
}

impl<'a> Overlap<'a> {
    /// Rows from `start` up to, but not including, `end`.
    pub fn new(
        segment: &'a Segment,
        streams: &OrdinalSet,
        (start, end): (Timestamp, Timestamp),
    ) -> Result<Self, Corrupt> {
        let mut found = Vec::with_capacity(streams.len());
        let mut walk = segment.index().walk();
        let mut spans = Vec::new();
        for stream in streams.iter() {
            walk.spans(stream, &mut spans)?;
            let in_range = spans.iter().filter(|span| span.first_time < end && span.last_time >= start);
            found.extend(in_range.map(|span| (stream, *span)));
        }
        // After a merge, several chunks may cover the same streams at different times.
        found.sort_by_key(|(_, span)| span.chunk);
        Ok(Self { segment, spans: found })
    }

    /// The chunks with their streams and parts.
    pub fn chunks(&self) -> impl Iterator<Item = (u32, &[(u32, SeriesSpan)])> {
        self.spans.chunk_by(|one, next| one.1.chunk == next.1.chunk).map(|spans| (spans[0].1.chunk, spans))
    }

    /// Plans the given chunks, in messages of limited size. The texts of streams have only these labels.
    pub fn plan(
        &self,
        tenant: &TenantId,
        entry: &SegmentEntry,
        possible: &OrdinalSet,
        labels: &CountedLabels,
    ) -> Result<Vec<PlannedSegment>, SegmentError> {
        let place = SegmentPlace::of(tenant, entry);
        let named = named(place.key.as_str());
        let mut parts = Vec::new();
        let mut part = Part::default();
        let index = self.segment.index();
        let names = (*labels != CountedLabels::All).then(|| index.names_where(|name| labels.has(name)));
        let names = names.transpose().map_err(&named)?;
        let mut finder = RowFinder::new(self.segment);
        let mut walk = index.walk();
        walk.expect_streams(self.spans.iter().filter(|(_, span)| possible.contains(span.chunk)).count());
        for (number, spans) in self.chunks().filter(|(number, _)| possible.contains(*number)) {
            let mut streams = Vec::with_capacity(spans.len());
            for (ordinal, span) in spans {
                let SpanPlace { first_row, line_bytes } = finder.place(*ordinal, span).map_err(&named)?;
                let stream = part.stream(*ordinal, names.as_ref(), &mut walk).map_err(&named)?;
                let id = index.stream_id(*ordinal).map_err(&named)?;
                let rows = span.rows;
                let first = span.first_time;
                let last = span.last_time;
                streams.push(ChunkStream { stream, id, first_row, rows, first, last, line_bytes });
            }
            part.add(self.chunk(number, spans, streams));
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
        let mut pages = Vec::with_capacity(directory.all_pages().len());
        for page in directory.all_pages() {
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
            directory: directory.encoded(),
            streams,
            pages,
        }
    }
}

/// A part of a plan under construction.
#[derive(Default)]
struct Part {
    streams: Vec<String>,
    /// Symbols and index of the last text. Neighbouring streams mostly share it.
    last: Option<(Vec<(u32, u32)>, u32)>,
    /// Indexes by symbols, if the texts lack some labels.
    places: HashMap<Vec<(u32, u32)>, u32>,
    /// Indexes by ordinal, if the texts have all labels.
    places_of_streams: HashMap<u32, u32>,
    chunks: Vec<PlannedChunk>,
    bytes: usize,
}

impl Part {
    /// Index of the stream's text in this part.
    fn stream(
        &mut self,
        ordinal: u32,
        names: Option<&OrdinalSet>,
        walk: &mut StreamWalk<'_>,
    ) -> Result<u32, Corrupt> {
        let selected = walk.select_labels(ordinal, names)?;
        if let Some((_, place)) = self.last.as_ref().filter(|(symbols, _)| symbols == selected) {
            return Ok(*place);
        }
        // Cannot exceed the number of streams in the segment.
        let next = self.streams.len() as u32;
        let (symbols, place) = self.last.get_or_insert_default();
        selected.clone_into(symbols);
        *place = if names.is_some() {
            *self.places.entry(symbols.clone()).or_insert(next)
        } else {
            *self.places_of_streams.entry(ordinal).or_insert(next)
        };
        if *place == next {
            let text = walk.selected_text()?;
            self.bytes += text.len();
            self.streams.push(text);
        }
        Ok(*place)
    }

    fn add(&mut self, chunk: PlannedChunk) {
        self.bytes += chunk.directory.len() + ITEM_BYTES * (chunk.streams.len() + chunk.pages.len());
        self.chunks.push(chunk);
    }

    fn finish(self, entry: &SegmentEntry) -> PlannedSegment {
        PlannedSegment { entry: entry.clone(), streams: self.streams, chunks: self.chunks }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use larch_segment::{Effort, Provenance, Row, SegmentWriter};
    use larch_types::{NodeId, SegmentId};

    use super::*;

    #[test]
    fn chunks_that_cover_the_same_streams_are_listed_once() {
        let provenance = Provenance::fresh(SegmentId::from_u128(1), NodeId::from_u128(1));
        let mut writer = SegmentWriter::new(provenance, Effort::Fresh);
        let row =
            |second| Row { timestamp: Timestamp::from_secs(second), line: b"x", metadata: &[], level: None };
        for labels in [r#"{app="a"}"#, r#"{app="b"}"#] {
            writer.start_resumable_stream(&labels.parse().unwrap(), true).unwrap();
            writer.push(&row(1), None).unwrap();
        }
        for stream in [0, 1] {
            writer.resume_stream(stream).unwrap();
            writer.push(&row(2), None).unwrap();
        }
        let object = Bytes::from(writer.finish().bytes);
        let segment = larch_segment::verify(&object).unwrap();
        let overlap = Overlap::new(&segment, &OrdinalSet::all(2), (Timestamp::MIN, Timestamp::MAX)).unwrap();
        let mut finder = RowFinder::new(&segment);
        let mut found = Vec::new();
        for (chunk, spans) in overlap.chunks() {
            for (stream, span) in spans {
                found.push((chunk, *stream, finder.place(*stream, span).unwrap().first_row));
            }
        }
        assert_eq!(found, [(0, 0, 0), (0, 1, 1), (1, 0, 0), (1, 1, 1)]);
    }
}
