//! Copies chunks of other segments page by page, without decoding their lines.
//!
//! A chunk has several streams, so the rows of a stream arrive in parts, between those of other streams:
//!
//! ```text
//! start_resumable_stream(a)  push(a, 1)   start_resumable_stream(b)      chunk 0: a 1
//! copy_chunk([a, b])                                                     chunk 1: a 2..5, b 1..4
//! resume_stream(b)  push(b, 5)                                           chunk 2: b 5
//! ```

use std::collections::HashMap;

use bytes::Bytes;
use larch_types::{Labels, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, ReadError, Section};
use crate::filter::DecodedFilter;
use crate::format::{ChunkEntry, Column};
use crate::histogram::{HistogramBuilder, MinuteCount, RowBytes, StreamCounts, StreamHistogram};
use crate::index::SeriesSpan;
use crate::page::runs::{self, StreamRun};
use crate::reader::chunk::Chunk;
use crate::reader::{Columns, Segment};
use crate::row::{Row, RowIdentity, level_of};
use crate::set::OrdinalSet;
use crate::writer::chunk::Page;
use crate::writer::{CurrentStream, SegmentWriter, WriteError};

/// Segment in memory whose chunks can be copied.
pub struct CopySource<'a> {
    segment: &'a Segment,
    object: &'a Bytes,
    filter: DecodedFilter,
    levels: Vec<String>,
    histograms: HashMap<u32, Vec<MinuteCount>>,
}

impl<'a> CopySource<'a> {
    /// Returns `None` if the filter or the histograms of the segment are missing or damaged. Its rows must then be pushed.
    pub fn new(segment: &'a Segment, object: &'a Bytes) -> Option<Self> {
        let filter = segment.filter()?.decode(object)?;
        let StreamCounts { levels, streams } = match segment.histograms() {
            Some(histograms) => histograms.of(&OrdinalSet::all(segment.index().streams())).ok()?,
            None => StreamCounts::default(),
        };
        Some(Self { segment, object, filter, levels, histograms: streams.into_iter().collect() })
    }
}

/// A chunk to copy, with the chunks of its segment that are copied as well.
struct ChunkCopy<'a> {
    source: &'a CopySource<'a>,
    copied: &'a OrdinalSet,
    number: u32,
    chunk: Chunk,
}

impl SegmentWriter {
    /// Like [`SegmentWriter::start_stream`], for a stream that gets more rows after those of other streams. Ordinals
    /// count the started streams from 0.
    ///
    /// If the stream has a histogram and a source lacks it, the lines of those chunks must be decoded.
    pub fn start_resumable_stream(&mut self, labels: &Labels, has_histogram: bool) -> Result<(), WriteError> {
        self.start_stream(labels)?;
        let current = self.current.as_mut().ok_or(WriteError::NoStream)?;
        current.is_resumable = true;
        if !has_histogram {
            current.histogram = StreamHistogram::dropped();
        }
        Ok(())
    }

    /// Makes a resumable stream the current one again. Its rows must still be sorted by time.
    pub fn resume_stream(&mut self, ordinal: u32) -> Result<(), WriteError> {
        if self.current.as_ref().is_none_or(|current| current.ordinal != ordinal) {
            let stream = self.paused.remove(&ordinal).ok_or(WriteError::NoStream)?;
            self.enter_stream(stream);
        }
        Ok(())
    }

    /// Appends a chunk of the source, and returns its new number. Panics if the chunk does not exist.
    ///
    /// `ordinals` are those of its streams in this segment, ascending. `copied` has all chunks of the source that this
    /// segment gets. [`WriteError::Read`] means that the source is damaged. After an error, the writer is unusable.
    pub fn copy_chunk(
        &mut self,
        source: &CopySource<'_>,
        copied: &OrdinalSet,
        number: u32,
        ordinals: &[u32],
        decoder: &mut Decoder,
    ) -> Result<u32, WriteError> {
        self.end_stream();
        self.end_chunk();
        let chunk = source.segment.chunk_of(source.object, number, Columns::ALL).map_err(ReadError::from)?;
        let copy = ChunkCopy { source, copied, number, chunk };
        let info = *copy.chunk.info();
        let old_runs = copy.chunk.streams(decoder)?;
        let is_ascending = ordinals.is_sorted_by(|one, next| one < next);
        if old_runs.len() != ordinals.len() || !is_ascending {
            return Err(WriteError::Copy);
        }
        if self.rows + info.rows as u64 > u64::from(u32::MAX) {
            return Err(WriteError::Full);
        }
        let mut runs = Vec::with_capacity(old_runs.len());
        for (run, ordinal) in old_runs.iter().zip(ordinals) {
            self.copy_span(&copy, run, *ordinal, decoder)?;
            runs.push(StreamRun { stream: *ordinal, ..*run });
        }
        let names = copy.chunk.metadata_names(decoder)?;
        let mut line_bytes = Vec::new();
        if !names.is_empty() {
            let lengths = copy.chunk.lengths()?;
            for run in &runs {
                line_bytes.push(lengths[run.range()].iter().copied().map(u64::from).sum::<u64>());
            }
        }
        let entry = ChunkEntry {
            first_stream: runs.first().ok_or(WriteError::Copy)?.stream,
            last_stream: runs.last().ok_or(WriteError::Copy)?.stream,
            pages: Vec::new(),
            encoded: Bytes::new(),
            ..*source.segment.directory(number).entry()
        };
        let pages = copy.pages(&runs, &mut self.encoder).map_err(ReadError::from)?;
        self.pages.add_encoded(entry, pages, names, &line_bytes);
        self.filter.copy_chunk(&source.filter, number);
        self.rows += info.rows as u64;
        self.raw_bytes = self.raw_bytes.saturating_add(info.raw_bytes);
        let (first, last) = self.times.unwrap_or((info.first_time, info.last_time));
        self.times = Some((first.min(info.first_time), last.max(info.last_time)));
        Ok(self.pages.chunks() - 1)
    }

    /// Adds a run of the copied chunk to the index and the histogram of the stream with this ordinal.
    fn copy_span(
        &mut self,
        copy: &ChunkCopy<'_>,
        run: &StreamRun,
        ordinal: u32,
        decoder: &mut Decoder,
    ) -> Result<(), WriteError> {
        let index = copy.source.segment.index();
        let spans = index.spans(run.stream).map_err(ReadError::from)?;
        let span = spans.iter().find(|span| span.chunk == copy.number && span.rows == run.rows);
        let differs = Corrupt::new(Section::Series, "entry of a stream does not match its rows");
        let span = *span.ok_or(ReadError::from(differs))?;
        let stream = self.paused.get_mut(&ordinal).ok_or(WriteError::NoStream)?;
        if index.stream_id(run.stream).map_err(ReadError::from)? != stream.id {
            return Err(WriteError::Copy);
        }
        if stream.last.is_some_and(|last| last > span.first_time) {
            return Err(WriteError::RowOrder);
        }
        stream.last = Some(span.last_time);
        self.index.add_span(ordinal, SeriesSpan { chunk: self.pages.chunks(), ..span });
        if stream.histogram.is_dropped() {
            return Ok(());
        }
        // A histogram covers all chunks of its stream, so it is carried over whole, with the first, or not at all.
        let is_whole = spans.iter().all(|span| copy.copied.contains(span.chunk));
        match copy.source.histograms.get(&run.stream).filter(|_| is_whole) {
            Some(minutes) if spans.first() == Some(&span) => {
                self.histograms.add_minutes(&mut stream.histogram, minutes, &copy.source.levels);
            }
            Some(_) => {}
            None => count_rows(&copy.chunk, run, stream, &mut self.histograms, decoder)?,
        }
        Ok(())
    }
}

impl ChunkCopy<'_> {
    /// The pages of the chunk, with their checksums verified. Only the page of streams is encoded again.
    fn pages(&self, runs: &[StreamRun], encoder: &mut Encoder) -> Result<Vec<Page>, Corrupt> {
        let streams = runs::encode(runs, encoder);
        let mut pages = vec![Page { column: Column::Streams, checksum: xxh3_64(&streams), bytes: streams }];
        let directory = self.source.segment.directory(self.number);
        for page in directory.entry().pages.iter().filter(|page| page.column != Column::Streams) {
            let bytes = self.source.object.get(page.offset as usize..(page.offset + page.len) as usize);
            let bytes = bytes.filter(|bytes| xxh3_64(bytes) == page.checksum);
            let bytes = bytes.ok_or(Corrupt::new(page.column.section(), "the checksum does not match"))?;
            pages.push(Page { column: page.column, bytes: bytes.to_vec(), checksum: page.checksum });
        }
        Ok(pages)
    }
}

/// Adds the rows of a run to the histogram of their stream. This decodes the lines of the chunk.
fn count_rows(
    chunk: &Chunk,
    run: &StreamRun,
    stream: &mut CurrentStream,
    histograms: &mut HistogramBuilder,
    decoder: &mut Decoder,
) -> Result<(), ReadError> {
    let times = chunk.times()?;
    let lines = chunk.lines(decoder)?;
    let levels = chunk.levels(decoder)?;
    for place in run.range() {
        let timestamp = Timestamp::from_nanos(times[place]);
        let line = lines.get(place);
        let metadata = chunk.row_metadata(place, decoder)?;
        let row = Row { timestamp, line, metadata: &metadata, level: levels.get(place) };
        let identity = RowIdentity::of(stream.id, timestamp, line, metadata.iter().copied());
        let bytes = RowBytes::new(line.len(), row.raw_bytes());
        histograms.add(&mut stream.histogram, timestamp, identity, bytes, level_of(&metadata, row.level));
    }
    Ok(())
}
