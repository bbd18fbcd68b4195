//! Rows for a new segment, stream by stream in segment order. They come from batches or from a segment in memory.

use std::iter::Peekable;
use std::ops::Range;
use std::sync::Arc;
use std::vec::IntoIter;

use bytes::Bytes;
use larch_types::{Labels, Timestamp};

use crate::batch::Batch;
use crate::compress::Decoder;
use crate::error::ReadError;
use crate::reader::{Columns, Segment};
use crate::row::{Row, RowIdentity};
use crate::streams::{StreamRank, StreamTable};
use crate::writer::WriteError;

pub(crate) struct Input<'a> {
    source: Source<'a>,
    /// Sorted by the rank of their streams.
    runs: Peekable<IntoIter<Run>>,
    /// The stream of the next run.
    next: Option<(StreamRank, Labels)>,
}

enum Source<'a> {
    Batches {
        streams: &'a StreamTable,
        batches: &'a [Arc<Batch>],
    },
    Segment {
        segment: &'a Segment,
        object: &'a Bytes,
        /// The last decoded chunk and its number. The next stream usually begins in it.
        decoded: Option<(u32, Arc<Batch>)>,
    },
}

/// Adjacent rows of one stream in a batch or chunk.
pub(super) struct Run {
    stream: u32,
    pub(super) batch: u32,
    pub(super) rows: Range<u32>,
    /// Time range; both ends are inclusive.
    pub(super) first: i64,
    pub(super) last: i64,
}

impl<'a> Input<'a> {
    /// Batches refer to streams by their ordinals in `streams`.
    pub(crate) fn of_batches(
        streams: &'a StreamTable,
        batches: &'a [Arc<Batch>],
    ) -> Result<Self, WriteError> {
        let mut runs = Vec::new();
        for (number, batch) in (0..).zip(batches) {
            for run in batch.runs() {
                let (first, last) = batch.time_range(run.range());
                runs.push(Run {
                    stream: run.stream,
                    batch: number,
                    rows: run.start..run.start + run.rows,
                    first,
                    last,
                });
            }
        }
        let mut ranks = vec![0_u32; streams.len()];
        for (rank, stream) in (0..).zip(streams.ranked()) {
            ranks[stream as usize] = rank;
        }
        runs.sort_by_key(|run| ranks[run.stream as usize]);
        Self::new(Source::Batches { streams, batches }, runs)
    }

    pub(crate) fn of_segment(segment: &'a Segment, object: &'a Bytes) -> Result<Self, WriteError> {
        let mut runs = Vec::<Run>::new();
        let mut spans = Vec::new();
        let mut walk = segment.index().walk();
        // The next row of each chunk.
        let mut starts = vec![0_u32; segment.chunks().len()];
        for stream in 0..segment.index().streams() {
            walk.spans(stream, &mut spans).map_err(ReadError::from)?;
            for span in &spans {
                let start = starts[span.chunk as usize];
                starts[span.chunk as usize] += span.rows;
                let first = span.first_time.nanos();
                let last = span.last_time.nanos();
                runs.push(Run { stream, batch: span.chunk, rows: start..start + span.rows, first, last });
            }
        }
        Self::new(Source::Segment { segment, object, decoded: None }, runs)
    }

    fn new(source: Source<'a>, runs: Vec<Run>) -> Result<Self, WriteError> {
        let mut input = Self { source, runs: runs.into_iter().peekable(), next: None };
        input.next = input.read_next()?;
        Ok(input)
    }

    /// `None` after the last stream.
    pub(super) fn next_rank(&self) -> Option<&StreamRank> {
        self.next.as_ref().map(|(rank, _)| rank)
    }

    /// Passes the runs of the next stream to `each`, and returns its labels.
    pub(super) fn take_stream(&mut self, mut each: impl FnMut(Run)) -> Result<Option<Labels>, WriteError> {
        let stream = self.runs.peek().map(|run| run.stream);
        while let Some(run) = self.runs.next_if(|run| Some(run.stream) == stream) {
            each(run);
        }
        let next = self.read_next()?;
        Ok(std::mem::replace(&mut self.next, next).map(|(_, labels)| labels))
    }

    pub(super) fn batch(&mut self, number: u32) -> Result<Arc<Batch>, WriteError> {
        Ok(Arc::clone(match &mut self.source {
            Source::Batches { batches, .. } => &batches[number as usize],
            Source::Segment { decoded: Some((chunk, batch)), .. } if *chunk == number => batch,
            Source::Segment { segment, object, decoded } => {
                &decoded.insert((number, Arc::new(decode(segment, object, number)?))).1
            }
        }))
    }

    fn read_next(&mut self) -> Result<Option<(StreamRank, Labels)>, ReadError> {
        let Some(&Run { stream, .. }) = self.runs.peek() else { return Ok(None) };
        let (id, labels) = match &self.source {
            Source::Batches { streams, .. } => (streams.id(stream), streams.labels(stream)),
            Source::Segment { segment, .. } => {
                (segment.index().stream_id(stream)?, segment.index().labels(stream)?)
            }
        };
        Ok(Some((StreamRank::of(&labels, id), labels)))
    }
}

fn decode(segment: &Segment, object: &Bytes, number: u32) -> Result<Batch, ReadError> {
    let chunk = segment.chunk_of(object, number, Columns::ALL)?;
    let decoder = &mut Decoder::new();
    let times = chunk.times()?;
    let lines = chunk.lines(decoder)?;
    let levels = chunk.levels(decoder)?;
    let stamps = chunk.stamps(decoder)?;
    let mut batch = Batch::with_capacity(chunk.rows(), lines.buffer().len(), 0);
    for run in chunk.streams(decoder)? {
        let id = segment.index().stream_id(run.stream)?;
        for place in run.range() {
            let timestamp = Timestamp::from_nanos(times[place]);
            let line = lines.get(place);
            let metadata = chunk.row_metadata(place, decoder)?;
            let identity = RowIdentity::of(id, timestamp, line, metadata.iter().copied());
            let row = Row { timestamp, line, metadata: &metadata, level: levels.get(place) };
            batch.push(run.stream, &row, identity, stamps.get(place));
        }
    }
    Ok(batch)
}
