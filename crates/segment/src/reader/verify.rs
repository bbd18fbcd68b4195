//! Verifies a segment: its checksums, and whether rows, index and totals agree.

use std::collections::{BTreeSet, HashMap, VecDeque};

use bytes::Bytes;
use larch_types::{StreamId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::compress::Decoder;
use crate::error::{Corrupt, OpenError, ReadError, Section};
use crate::format::{ChunkEntry, HEADER, section};
use crate::histogram::{HistogramBuilder, Histograms, RowBytes, StreamCounts, StreamHistogram};
use crate::index::SeriesSpan;
use crate::metadata_names::MetadataNames;
use crate::page::stamps::RowStamp;
use crate::reader::chunk::Chunk;
use crate::reader::placement::RowFinder;
use crate::reader::{Columns, Segment};
use crate::row::{Row, RowIdentity, level_of};
use crate::set::OrdinalSet;

const SPANS_DIFFER: Corrupt = Corrupt::new(Section::Series, "entry of a stream does not match its rows");

/// Verifies the checksums of a complete segment. They cover every byte, so this detects all damage that happened after
/// the segment was written. It decodes no rows.
pub fn verify_checksums(object: &Bytes) -> Result<Segment, OpenError> {
    let segment = Segment::open(object, object.len() as u64)?;
    if !object.starts_with(&HEADER) {
        return Err(Corrupt::new(Section::Header, "magic bytes do not match").into());
    }
    check_layout(&segment, object)?;
    for chunk in &segment.chunks {
        check_pages(chunk, object)?;
    }
    Ok(segment)
}

/// Numbers of the chunks that have a page with a wrong checksum. The rows of all other chunks are readable.
pub fn damaged_chunks(segment: &Segment, object: &Bytes) -> BTreeSet<u32> {
    let numbered = (0..).zip(&segment.chunks);
    numbered.filter(|(_, chunk)| check_pages(chunk, object).is_err()).map(|(number, _)| number).collect()
}

/// Like [`verify_checksums`], and decodes all rows. This also detects mistakes of the writer.
pub fn verify(object: &Bytes) -> Result<Segment, OpenError> {
    let segment = verify_checksums(object)?;
    segment.index.verify()?;
    let mut checker = Checker::new(&segment);
    for number in 0..segment.chunks.len() as u32 {
        let chunk = segment.chunk_of(object, number, Columns::ALL)?;
        checker.check(number, &chunk).map_err(|error| match error {
            ReadError::Corrupt(corrupt) => corrupt,
            ReadError::NotFetched(section) => Corrupt::new(section, "page was not fetched"),
        })?;
    }
    checker.finish()?;
    Ok(segment)
}

fn check_pages(chunk: &ChunkEntry, object: &Bytes) -> Result<(), Corrupt> {
    for page in &chunk.pages {
        let bytes = object.get(page.offset as usize..(page.offset + page.len) as usize);
        if bytes.map(xxh3_64) != Some(page.checksum) {
            return Err(Corrupt::new(page.column.section(), "the checksum does not match"));
        }
    }
    Ok(())
}

/// Checks that pages and sections are contiguous, and verifies the pages of the filter.
fn check_layout(segment: &Segment, object: &Bytes) -> Result<(), Corrupt> {
    let mut pages: Vec<(u64, u64)> = Vec::new();
    for chunk in &segment.chunks {
        pages.extend(chunk.pages.iter().map(|page| (page.offset, page.len)));
    }
    pages.sort_unstable();
    let mut at = HEADER.len() as u64;
    for (offset, len) in pages {
        if offset != at {
            return Err(Corrupt::new(Section::Pages, "gap between pages"));
        }
        at += len;
    }
    let mut sections: Vec<_> = segment.footer.sections.iter().collect();
    sections.sort_by_key(|entry| entry.offset);
    let mut section_at = HEADER.len() as u64;
    for entry in sections {
        if entry.offset != section_at || (entry.code == section::PAGES && entry.offset + entry.len != at) {
            return Err(Corrupt::new(Section::Footer, "sections are not contiguous"));
        }
        section_at += entry.len;
    }
    for (range, checksum) in segment.filter.iter().flat_map(|filter| filter.page_checks()) {
        if xxh3_64(&object[range.start as usize..range.end as usize]) != checksum {
            return Err(Corrupt::new(Section::FilterPages, "the checksum does not match"));
        }
    }
    Ok(())
}

/// Collects statistics from the rows, chunk by chunk, and compares them with index, histograms and totals.
struct Checker<'a> {
    segment: &'a Segment,
    decoder: Decoder,
    /// Streams that continue in a later chunk.
    open: HashMap<u32, StreamCheck>,
    histograms: HistogramBuilder,
    rows: u64,
    raw_bytes: u64,
    times: Option<(i64, i64)>,
}

struct StreamCheck {
    id: StreamId,
    /// Time and stamp of its last row.
    last: Option<(i64, Option<RowStamp>)>,
    /// Spans of the index whose rows have not come yet.
    spans: VecDeque<SeriesSpan>,
    histogram: StreamHistogram,
}

impl<'a> Checker<'a> {
    fn new(segment: &'a Segment) -> Self {
        Self {
            segment,
            decoder: Decoder::new(),
            open: HashMap::new(),
            histograms: HistogramBuilder::keeping_all(),
            rows: 0,
            raw_bytes: 0,
            times: None,
        }
    }

    fn check(&mut self, number: u32, chunk: &Chunk) -> Result<(), ReadError> {
        let runs = chunk.streams(&mut self.decoder)?;
        let mut raw_bytes = 0;
        let mut finder = RowFinder::new(self.segment);
        for run in runs {
            let mut stream = self.take_stream(run.stream)?;
            let before = self.raw_bytes;
            for row in run.range() {
                self.check_row(chunk, &mut stream, row)?;
            }
            let times = chunk.times()?;
            let span = SeriesSpan {
                chunk: number,
                rows: run.rows,
                raw_bytes: self.raw_bytes - before,
                first_time: Timestamp::from_nanos(times[run.start as usize]),
                last_time: Timestamp::from_nanos(times[run.range().end - 1]),
            };
            let line_bytes: u64 = chunk.lengths()?[run.range()].iter().map(|len| u64::from(*len)).sum();
            if finder.place(run.stream, &span)?.line_bytes.is_some_and(|recorded| recorded != line_bytes) {
                return Err(
                    Corrupt::new(Section::LineBytes, "bytes of a stream do not match its lines").into()
                );
            }
            self.end_span(run.stream, stream, span)?;
            raw_bytes += self.raw_bytes - before;
        }
        let info = chunk.info();
        let streams = (runs.first().map(|run| run.stream), runs.last().map(|run| run.stream));
        if streams != (Some(info.first_stream), Some(info.last_stream)) || raw_bytes != info.raw_bytes {
            return Err(directory("streams or size of a chunk do not match its rows").into());
        }
        check_names(self.segment.names.as_ref(), number, chunk, &mut self.decoder)?;
        let times = chunk.times()?;
        let range = (times.iter().min().copied(), times.iter().max().copied());
        if range != (Some(info.first_time.nanos()), Some(info.last_time.nanos())) {
            return Err(directory("time range of a chunk does not match its rows").into());
        }
        Ok(())
    }

    fn check_row(&mut self, chunk: &Chunk, stream: &mut StreamCheck, row: usize) -> Result<(), ReadError> {
        let time = chunk.times()?[row];
        if stream.last.is_some_and(|(last, _)| last > time) {
            return Err(Corrupt::new(Section::Times, "rows of a stream are not sorted by time").into());
        }
        let stamp = chunk.stamps(&mut self.decoder)?.get(row);
        let tied_stamp = stream.last.filter(|(last, _)| *last == time).and_then(|(_, stamp)| stamp);
        if tied_stamp.zip(stamp).is_some_and(|(last, next)| last > next) {
            return Err(
                Corrupt::new(Section::Stamps, "rows with equal times are not sorted by push stamp").into()
            );
        }
        stream.last = Some((time, stamp));
        let line = chunk.lines(&mut self.decoder)?.get(row);
        if chunk.lengths()?[row] as usize != line.len() {
            return Err(Corrupt::new(Section::Lengths, "a length does not match its line").into());
        }
        let metadata = chunk.row_metadata(row, &mut self.decoder)?;
        let level = chunk.levels(&mut self.decoder)?.get(row);
        let timestamp = Timestamp::from_nanos(time);
        let identity = RowIdentity::of(stream.id, timestamp, line, metadata.iter().copied());
        let row = Row { timestamp, line, metadata: &metadata, level };
        let bytes = RowBytes::new(line.len(), row.raw_bytes());
        self.histograms.add(&mut stream.histogram, timestamp, identity, bytes, level_of(&metadata, level));
        self.rows += 1;
        self.raw_bytes += bytes.line + bytes.metadata;
        let (first, last) = self.times.unwrap_or((time, time));
        self.times = Some((first.min(time), last.max(time)));
        Ok(())
    }

    fn take_stream(&mut self, ordinal: u32) -> Result<StreamCheck, Corrupt> {
        if let Some(stream) = self.open.remove(&ordinal) {
            return Ok(stream);
        }
        let id = self.segment.index.stream_id(ordinal)?;
        let spans = self.segment.index.spans(ordinal)?;
        Ok(StreamCheck { id, last: None, spans: spans.into(), histogram: StreamHistogram::default() })
    }

    fn end_span(&mut self, ordinal: u32, mut stream: StreamCheck, span: SeriesSpan) -> Result<(), Corrupt> {
        if stream.spans.pop_front() != Some(span) {
            return Err(SPANS_DIFFER);
        }
        if stream.spans.is_empty() {
            self.histograms.finish_stream(ordinal, &stream.histogram);
        } else {
            self.open.insert(ordinal, stream);
        }
        Ok(())
    }

    fn finish(self) -> Result<(), Corrupt> {
        if !self.open.is_empty() {
            return Err(SPANS_DIFFER);
        }
        let totals = &self.segment.footer.totals;
        let (first, last) = self.times.unwrap_or_default();
        let times = (totals.first_time.nanos(), totals.last_time.nanos());
        if (self.rows, self.raw_bytes) != (totals.rows, totals.raw_bytes) || times != (first, last) {
            return Err(Corrupt::new(Section::Footer, "totals do not match the rows"));
        }
        let Some(stored) = &self.segment.histograms else { return Ok(()) };
        let counted = self.histograms.finish().map(|bytes| Histograms::new(bytes.into()));
        let all = OrdinalSet::all(totals.streams);
        let counted = counted.map_or(Ok(StreamCounts::default()), |counted| counted.of(&all))?;
        let counted: HashMap<u32, _> = by_level(counted).into_iter().collect();
        for (stream, minutes) in by_level(stored.of(&all)?) {
            if counted.get(&stream) != Some(&minutes) {
                return Err(Corrupt::new(Section::Histograms, "histogram does not match the rows"));
            }
        }
        Ok(())
    }
}

/// End, digest and levels of a minute. Levels are sorted by name, because their numbers and order depend on the writer.
type Minute = (i64, u64, Vec<(String, u64, u64, u64)>);

fn by_level(counts: StreamCounts) -> Vec<(u32, Vec<Minute>)> {
    let mut streams = Vec::with_capacity(counts.streams.len());
    for (stream, minutes) in counts.streams {
        let mut named: Vec<Minute> = Vec::with_capacity(minutes.len());
        for minute in minutes {
            let level = |place: u32| counts.levels.get(place as usize).cloned().unwrap_or_default();
            let levels = minute.levels.iter();
            let levels = levels.map(|one| (level(one.level), one.rows, one.line_bytes, one.metadata_bytes));
            let mut levels: Vec<_> = levels.collect();
            levels.sort_unstable();
            named.push((minute.end.nanos(), minute.digest, levels));
        }
        streams.push((stream, named));
    }
    streams
}

/// Checks the recorded metadata names of a chunk.
fn check_names(
    names: Option<&MetadataNames>,
    number: u32,
    chunk: &Chunk,
    decoder: &mut Decoder,
) -> Result<(), ReadError> {
    let Some(recorded) = names.and_then(|names| names.of_chunk(number)) else { return Ok(()) };
    let recorded: BTreeSet<&str> = recorded.collect();
    let found: BTreeSet<&str> = chunk.metadata_names(decoder)?.iter().map(|name| &**name).collect();
    if recorded == found {
        return Ok(());
    }
    Err(Corrupt::new(Section::MetadataNames, "names of a chunk do not match its rows").into())
}

const fn directory(what: &'static str) -> Corrupt {
    Corrupt::new(Section::Directory, what)
}
