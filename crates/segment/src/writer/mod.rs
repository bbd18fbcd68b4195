//! Writes segments front to back. Streams and their rows must arrive in segment order.

mod assemble;
mod builder;
mod chunk;
mod copy;
mod input;
mod pages;
mod sections;

use std::collections::BTreeMap;
use std::ops::Range;

use larch_types::{ErrorKind, Labels, StreamId, Timestamp};

pub(crate) use assemble::assemble;
pub use builder::{BuilderStream, SegmentBuilder};
pub use copy::CopySource;
pub(crate) use input::Input;

use crate::batch::{Batch, metadata_bytes, read_extras};
use crate::compress::Encoder;
use crate::error::{OpenError, ReadError};
use crate::filter::FilterBuilder;
use crate::footer::{Provenance, Totals};
use crate::format::{HEADER, MAX_CHUNK_ROWS};
use crate::histogram::{HistogramBuilder, RowBytes, StreamHistogram};
use crate::index::{IndexBuilder, MAX_LABEL_BYTES, SeriesSpan};
use crate::page::stamps::RowStamp;
use crate::row::{Row, RowError, RowIdentity, check_labels, label_bytes, level_of};
use crate::streams::StreamRank;
use chunk::ChunkEncoder;
use pages::PageWriter;

/// CPU time spent on compression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effort {
    /// For small segments that stay in memory until their rows are flushed.
    Sealed,
    /// For segments that an ingester flushes: keeps up with the arrival of rows.
    Fresh,
    /// For merged segments: they are written once and kept long.
    Merged,
}

impl Effort {
    /// zstd levels. On request logs and system logs, level 1 is smaller and faster than 3, level 9 saves
    /// another tenth, and higher levels take several times as long to save 2 % more.
    const fn zstd_level(self) -> i32 {
        match self {
            Self::Sealed | Self::Fresh => 1,
            Self::Merged => 9,
        }
    }

    /// At the end of a service, a chunk closes at this size, so that a query for one service decodes few rows of others.
    /// Each chunk costs a few kilobytes in the filter and the head, and some 50 µs in each query.
    const fn chunk_bytes_at_service(self) -> usize {
        match self {
            Self::Sealed => 128 << 10,
            Self::Fresh | Self::Merged => 512 << 10,
        }
    }
}

/// A chunk closes at this size. With 1 MiB, real logs take up to 31 % more; 16 MiB save less than 1 %.
const CHUNK_BYTES: usize = 4 << 20;

/// Wide lines get more: each chunk repeats their skeletons and dictionaries, and each query reads its skeletons.
const CHUNK_ROWS: usize = 4096;
const MAX_CHUNK_BYTES: usize = 12 << 20;

/// The size at which a chunk closes, if this many rows have these bytes.
pub fn full_chunk_bytes(rows: usize, bytes: usize) -> usize {
    (bytes / rows.max(1)).saturating_mul(CHUNK_ROWS).clamp(CHUNK_BYTES, MAX_CHUNK_BYTES)
}

fn is_full(rows: usize, bytes: usize) -> bool {
    bytes >= CHUNK_BYTES && (rows >= CHUNK_ROWS || bytes >= MAX_CHUNK_BYTES)
}

/// Complete segment in memory.
#[derive(Debug, Clone)]
pub struct BuiltSegment {
    pub bytes: Vec<u8>,
    pub totals: Totals,
}

/// Reasons why the writer refuses a stream or row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    #[error(transparent)]
    Row(#[from] RowError),
    #[error("streams are not in segment order")]
    StreamOrder,
    #[error("rows of a stream are not sorted by time")]
    RowOrder,
    #[error("a row was written before any stream was started")]
    NoStream,
    #[error("the segment has reached its maximum number of rows or streams")]
    Full,
    #[error("a copied chunk does not fit the streams of the segment")]
    Copy,
    #[error("open sealed rows")]
    Open(#[from] OpenError),
    #[error("read sealed rows")]
    Read(#[from] ReadError),
}

impl WriteError {
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Row(error) => error.kind(),
            Self::Full => ErrorKind::TooLarge,
            Self::StreamOrder
            | Self::RowOrder
            | Self::NoStream
            | Self::Copy
            | Self::Open(_)
            | Self::Read(_) => ErrorKind::Internal,
        }
    }
}

/// Stream that is being written.
struct CurrentStream {
    rank: StreamRank,
    id: StreamId,
    ordinal: u32,
    last: Option<Timestamp>,
    /// Its rows in the open chunk.
    span: Option<SeriesSpan>,
    histogram: StreamHistogram,
    /// Whether more rows may follow after those of other streams.
    is_resumable: bool,
}

/// Streaming writer. It keeps one chunk, the index and the filter entries in memory, and the pages that it has
/// finished.
pub struct SegmentWriter {
    provenance: Provenance,
    effort: Effort,
    encoder: Encoder,
    pages: PageWriter,
    index: IndexBuilder,
    histograms: HistogramBuilder,
    filter: FilterBuilder,
    chunk: Batch,
    current: Option<CurrentStream>,
    /// Resumable streams by ordinal, except the current one.
    paused: BTreeMap<u32, CurrentStream>,
    /// Of the stream that was started last.
    last_rank: Option<StreamRank>,
    rows: u64,
    raw_bytes: u64,
    times: Option<(Timestamp, Timestamp)>,
}

impl SegmentWriter {
    pub fn new(provenance: Provenance, effort: Effort) -> Self {
        let filter = FilterBuilder::new(provenance.id);
        Self {
            provenance,
            effort,
            encoder: Encoder::new(effort.zstd_level()),
            pages: PageWriter::new(HEADER.to_vec()),
            index: IndexBuilder::default(),
            histograms: HistogramBuilder::default(),
            filter,
            chunk: Batch::default(),
            current: None,
            paused: BTreeMap::new(),
            last_rank: None,
            rows: 0,
            raw_bytes: 0,
            times: None,
        }
    }

    /// Starts the next stream. Streams must arrive in the order of their [`StreamRank`].
    pub fn start_stream(&mut self, labels: &Labels) -> Result<(), WriteError> {
        let id = StreamId::of(labels);
        let rank = StreamRank::of(labels, id);
        if self.last_rank.as_ref().is_some_and(|last| *last >= rank) {
            return Err(WriteError::StreamOrder);
        }
        let ordinal = self.index.len();
        check_labels(labels)?;
        let bytes = label_bytes(labels);
        if ordinal == u32::MAX || self.index.label_bytes() + bytes > MAX_LABEL_BYTES {
            return Err(WriteError::Full);
        }
        self.index.add_stream(id, labels.clone());
        self.last_rank = Some(rank.clone());
        let histogram = StreamHistogram::default();
        self.enter_stream(CurrentStream {
            rank,
            id,
            ordinal,
            last: None,
            span: None,
            histogram,
            is_resumable: false,
        });
        Ok(())
    }

    /// Ends the current stream, and the open chunk if it is large enough or has a later stream.
    fn enter_stream(&mut self, stream: CurrentStream) {
        let is_same_service =
            self.current.as_ref().is_some_and(|current| current.rank.has_same_service(&stream.rank));
        // A few more pages cost less than reading rows of two streams when a query needs one.
        let half = full_chunk_bytes(self.chunk.len(), self.chunk.buffer_bytes()) / 2;
        let enough = if is_same_service { half } else { self.effort.chunk_bytes_at_service() };
        self.end_stream();
        let is_passed = !self.chunk.is_empty() && self.chunk.stream(self.chunk.len() - 1) >= stream.ordinal;
        if is_passed || self.chunk.buffer_bytes() >= enough {
            self.end_chunk();
        }
        self.current = Some(stream);
    }

    /// Appends a row to the current stream. Rows must be sorted by time, and by stamp if their times are
    /// equal.
    ///
    /// Every row keeps its stamp, even if its time is unique in this segment: another segment, of an earlier
    /// flush or of another replica, may have a row with the same time, or a copy of this row. Stamps then
    /// decide the order, and which copy stays.
    pub fn push(&mut self, row: &Row<'_>, stamp: Option<RowStamp>) -> Result<(), WriteError> {
        row.check()?;
        let current = self.current.as_ref().ok_or(WriteError::NoStream)?;
        let id = current.id;
        let identity = RowIdentity::of(id, row.timestamp, row.line, row.metadata.iter().copied());
        let bytes = RowBytes::new(row.line.len(), row.raw_bytes());
        let level = level_of(row.metadata, row.level);
        self.end_full_chunk();
        let ordinal = self.prepare(row.timestamp, identity, bytes, level)?;
        self.chunk.push(ordinal, row, identity, stamp);
        Ok(())
    }

    /// Appends rows that were validated and hashed before.
    fn push_rows(&mut self, batch: &Batch, mut rows: Range<usize>) -> Result<(), WriteError> {
        let mut metadata = Vec::new();
        while !rows.is_empty() {
            self.end_full_chunk();
            let start = rows.start;
            let mut ordinal = 0;
            let mut size = self.chunk.buffer_bytes();
            let end = rows.end.min(start + MAX_CHUNK_ROWS - self.chunk.len());
            while rows.start < end && !is_full(self.chunk.len() + rows.start - start, size) {
                let row = batch.row(rows.start);
                let level = read_extras(row.extras, &mut metadata);
                let bytes =
                    RowBytes { line: row.line.len() as u64, metadata: metadata_bytes(row.extras) as u64 };
                ordinal = self.prepare(row.timestamp, row.identity, bytes, level_of(&metadata, level))?;
                size += row.line.len() + 1 + row.extras.len();
                rows.start += 1;
            }
            self.chunk.extend(ordinal, batch, start..rows.start);
        }
        Ok(())
    }

    /// Checks and counts the next row of the open chunk. Returns the ordinal of its stream.
    fn prepare(
        &mut self,
        time: Timestamp,
        identity: RowIdentity,
        bytes: RowBytes,
        level: &str,
    ) -> Result<u32, WriteError> {
        let current = self.current.as_ref().ok_or(WriteError::NoStream)?;
        let ordinal = current.ordinal;
        let last = current.last;
        if last.is_some_and(|last| last > time) {
            return Err(WriteError::RowOrder);
        }
        if self.rows == u64::from(u32::MAX) {
            return Err(WriteError::Full);
        }
        self.count(time, bytes.line + bytes.metadata);
        if let Some(current) = &mut self.current {
            self.histograms.add(&mut current.histogram, time, identity, bytes, level);
        }
        Ok(ordinal)
    }

    fn count(&mut self, time: Timestamp, raw_bytes: u64) {
        self.rows += 1;
        self.raw_bytes += raw_bytes;
        let (first, last) = self.times.unwrap_or((time, time));
        self.times = Some((first.min(time), last.max(time)));
        let Some(current) = &mut self.current else { return };
        current.last = Some(time);
        let chunk = self.pages.chunks();
        let span = current.span.get_or_insert(SeriesSpan {
            chunk,
            rows: 0,
            raw_bytes: 0,
            first_time: time,
            last_time: time,
        });
        span.rows += 1;
        span.raw_bytes += raw_bytes;
        span.last_time = time;
    }

    fn end_stream(&mut self) {
        self.end_span();
        let Some(current) = self.current.take() else { return };
        if current.is_resumable {
            self.paused.insert(current.ordinal, current);
        } else {
            self.histograms.finish_stream(current.ordinal, &current.histogram);
        }
    }

    fn end_span(&mut self) {
        if let Some(current) = &mut self.current
            && let Some(span) = current.span.take()
        {
            self.index.add_span(current.ordinal, span);
        }
    }

    fn end_full_chunk(&mut self) {
        if self.chunk.len() >= MAX_CHUNK_ROWS || is_full(self.chunk.len(), self.chunk.buffer_bytes()) {
            self.end_chunk();
        }
    }

    fn end_chunk(&mut self) {
        self.end_span();
        if self.chunk.is_empty() {
            return;
        }
        let words = self.filter.next_chunk(&self.chunk);
        let with = ChunkEncoder { encoder: &mut self.encoder, words };
        self.pages.add(&self.chunk, with);
        self.chunk.clear();
    }

    /// Passes final bytes to `put`, once there are enough of them.
    fn drain<E>(&mut self, put: &mut impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        self.pages.drain(put)
    }

    fn end_pages(&mut self) {
        self.end_stream();
        for (ordinal, stream) in std::mem::take(&mut self.paused) {
            self.histograms.finish_stream(ordinal, &stream.histogram);
        }
        self.end_chunk();
        self.pages.write_group();
    }

    /// Completes the segment and returns its last bytes.
    pub fn finish(mut self) -> BuiltSegment {
        self.end_pages();
        let (first_time, last_time) = self.times.unwrap_or_default();
        let totals = Totals {
            rows: self.rows,
            raw_bytes: self.raw_bytes,
            streams: self.index.len(),
            chunks: self.pages.chunks(),
            first_time,
            last_time,
        };
        let bytes = sections::finish(self, &totals);
        BuiltSegment { bytes, totals }
    }
}

#[cfg(test)]
mod tests;
