//! Merges segments into one: streams in segment order, rows by time, each row once. Expired and deleted rows are left
//! out.
//!
//! Large chunks whose rows all stay, and overlap with no other input, are copied page by page. All other rows are decoded and
//! written again.
//!
//! Inputs and output are in memory in their compressed form. So are their indexes and filters. One chunk per input is
//! decoded at a time, and up to [`MAX_KEPT_BYTES`] of others.
//!
//! This crate does no I/O. It must never return a segment that lacks a row which the caller did not ask to leave out.
//!
//! ```
//! use larch_merge::{MergeInput, merge};
//! use larch_segment::{Effort, Provenance, Row, SegmentWriter};
//! use larch_types::{NodeId, SegmentId, Timestamp};
//!
//! let provenance = |id| Provenance::fresh(SegmentId::from_u128(id), NodeId::from_u128(1));
//! // Two replicas have stored the same row.
//! let mut inputs = Vec::new();
//! for id in [1, 2] {
//!     let mut writer = SegmentWriter::new(provenance(id), Effort::Fresh);
//!     writer.start_stream(&r#"{app="shop"}"#.parse()?)?;
//!     writer.push(&Row { timestamp: Timestamp::EPOCH, line: b"paid", metadata: &[], level: None }, None)?;
//!     let id = SegmentId::from_u128(id);
//!     let bytes = writer.finish().bytes.into();
//!     inputs.push(MergeInput { id, bytes, applied: Vec::new(), skipped_chunks: Default::default() });
//! }
//!
//! let hidden = std::sync::Arc::new(larch_engine::HiddenRows::default());
//! let output = merge(&inputs, &hidden, provenance(3), &larch_logql::StopFlag::default())?;
//! assert_eq!((output.counts.written, output.counts.duplicates), (1, 1));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod cursor;
mod input;
mod plan;
mod proof;
mod schedule;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use larch_engine::{HiddenRows, RowHider};
use larch_logql::{EvalError, MemoryPool, QueryBudget, StopFlag};
use larch_segment::{
    BuiltSegment, CopySource, Decoder, Effort, OpenError, OrdinalSet, Provenance, ReadError, Row,
    SegmentWriter, WriteError,
};
use larch_types::{ByteSize, DeleteRequestId, ErrorKind, SegmentId, StreamId, Timestamp};

pub use cursor::MAX_KEPT_BYTES;
use cursor::{Cursor, RowRef};
use input::OpenInput;
use plan::{InputChunk, PlannedStream};
use proof::{Original, RowSum};
use schedule::Step;

/// Memory for the row that a delete request works on. Ingesters and planners allow the same.
const FILTER_MEMORY: ByteSize = ByteSize::mib(128);

/// A segment to merge.
#[derive(Debug, Clone)]
pub struct MergeInput {
    pub id: SegmentId,
    pub bytes: Bytes,
    /// Delete requests whose rows are not in the segment any more, sorted.
    pub applied: Vec<DeleteRequestId>,
    /// Damaged chunks whose rows a repair gives up.
    pub skipped_chunks: BTreeSet<u32>,
}

/// The result of a merge.
#[derive(Debug)]
pub struct MergeOutput {
    /// `None` if no rows are left.
    pub segment: Option<BuiltSegment>,
    pub counts: RowCounts,
    /// Rows that each delete request removed.
    pub deleted: Vec<(DeleteRequestId, u64)>,
}

/// Every row of the inputs, except those of skipped chunks, is in exactly one of these counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RowCounts {
    pub written: u64,
    pub duplicates: u64,
    /// Expired and deleted rows.
    pub hidden: u64,
}

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum MergeError {
    #[error("open segment {0}: {1}")]
    Open(SegmentId, #[source] OpenError),
    #[error("read segment {0}: {1}")]
    Read(SegmentId, #[source] ReadError),
    #[error("the object of segment {wanted} contains segment {found}")]
    Other { wanted: SegmentId, found: SegmentId },
    /// The filter of this request failed, or was the last to run before a stop.
    #[error("apply delete request {0}: {1}")]
    Delete(DeleteRequestId, #[source] EvalError),
    #[error(transparent)]
    Write(#[from] WriteError),
    /// A bug or a memory error. The output is discarded.
    #[error("the merged segment does not contain the rows of its inputs: {0}")]
    Unequal(&'static str),
    #[error("the merge was stopped")]
    Stopped,
}

impl MergeError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Open(_, error) => error.kind(),
            Self::Read(_, error) => error.kind(),
            Self::Other { .. } => ErrorKind::Corrupt,
            Self::Delete(_, error) => error.kind(),
            Self::Write(error) => error.kind(),
            Self::Unequal(_) => ErrorKind::Internal,
            Self::Stopped => ErrorKind::Cancelled,
        }
    }

    /// The damaged input, if there is one.
    pub fn damaged(&self) -> Option<SegmentId> {
        match self {
            Self::Open(id, _) | Self::Read(id, _) | Self::Other { wanted: id, .. } => Some(*id),
            _ => None,
        }
    }
}

/// Merges the inputs. The output is read back and compared with them, because they will be deleted.
pub fn merge(
    inputs: &[MergeInput],
    hidden: &Arc<HiddenRows>,
    provenance: Provenance,
    stop: &StopFlag,
) -> Result<MergeOutput, MergeError> {
    let writer = SegmentWriter::new(provenance, Effort::Merged);
    let budget =
        QueryBudget::of_pool(FILTER_MEMORY, &MemoryPool::new(ByteSize::bytes(u64::MAX)), stop.clone());
    let mut hider = RowHider::new(Arc::clone(hidden)).within(&budget);
    let mut open = Vec::with_capacity(inputs.len());
    let mut decoder = Decoder::new();
    let mut hidden_rows = 0;
    for input in inputs {
        let mut input = OpenInput::new(input)?;
        hidden_rows += input.hide_rows(hidden, &mut hider, &mut decoder)?;
        open.push(input);
    }
    let deleted: Vec<_> = hider.deleted_rows().filter(|(_, rows)| *rows > 0).collect();
    let streams = plan::list_streams(&open)?;
    let mut merge = Merge::new(&open, &streams, writer, stop);
    for step in schedule::interleave(&streams, &mut merge.copied) {
        merge.check_stop()?;
        match step {
            Step::Rows { stream, spans } => merge.merge_spans(stream, spans)?,
            Step::Copy { chunk, streams } => merge.copy_chunk(chunk, &streams)?,
        }
    }
    let Merge { writer, sum, originals, counts, cursors, sources, .. } = merge;
    drop((cursors, sources));
    let counts = RowCounts { hidden: hidden_rows, ..counts };
    if counts.written + counts.duplicates + counts.hidden != open.iter().map(OpenInput::rows).sum::<u64>() {
        return Err(MergeError::Unequal("the numbers of rows differ"));
    }
    if counts.written == 0 {
        return Ok(MergeOutput { segment: None, counts, deleted });
    }
    let segment = proof::check(writer.finish(), sum, &originals)?;
    Ok(MergeOutput { segment: Some(segment), counts, deleted })
}

struct Merge<'a> {
    inputs: &'a [OpenInput<'a>],
    streams: &'a [PlannedStream],
    stop: &'a StopFlag,
    /// This and the next two are by input.
    cursors: Vec<Cursor<'a>>,
    sources: Vec<Option<CopySource<'a>>>,
    copied: Vec<OrdinalSet>,
    /// The unused part of [`MAX_KEPT_BYTES`].
    free_bytes: u64,
    writer: SegmentWriter,
    /// Number of streams that the writer knows.
    started: u32,
    decoder: Decoder,
    /// Of the rows that are not copied.
    sum: RowSum,
    /// By number of the copy in the output.
    originals: BTreeMap<u32, Original<'a>>,
    counts: RowCounts,
}

impl<'a> Merge<'a> {
    fn new(
        inputs: &'a [OpenInput<'a>],
        streams: &'a [PlannedStream],
        writer: SegmentWriter,
        stop: &'a StopFlag,
    ) -> Self {
        let mut copied = plan::unchanged_chunks(inputs, streams);
        let mut sources = Vec::with_capacity(inputs.len());
        for (open, chunks) in inputs.iter().zip(&mut copied) {
            let source =
                if chunks.is_empty() { None } else { CopySource::new(&open.segment, &open.input.bytes) };
            if source.is_none() {
                *chunks = OrdinalSet::none(0);
            }
            sources.push(source);
        }
        let mut cursors: Vec<Cursor<'a>> = inputs.iter().map(Cursor::new).collect();
        for span in streams.iter().flat_map(|stream| &stream.spans) {
            cursors[span.input].expect_span(span);
        }
        Self {
            inputs,
            streams,
            stop,
            cursors,
            sources,
            copied,
            free_bytes: MAX_KEPT_BYTES,
            writer,
            started: 0,
            decoder: Decoder::new(),
            sum: RowSum::default(),
            originals: BTreeMap::new(),
            counts: RowCounts::default(),
        }
    }

    fn check_stop(&self) -> Result<(), MergeError> {
        if self.stop.is_set() { Err(MergeError::Stopped) } else { Ok(()) }
    }

    fn copy_chunk(&mut self, chunk: InputChunk, streams: &[u32]) -> Result<(), MergeError> {
        let InputChunk { input, number } = chunk;
        let inputs = self.inputs;
        let open = &inputs[input];
        let source = self.sources[input].as_ref().ok_or(WriteError::Copy)?;
        let written = self.writer.copy_chunk(source, &self.copied[input], number, streams, &mut self.decoder);
        let copy = written.map_err(|error| match error {
            WriteError::Read(error) => open.damaged(error),
            error => MergeError::Write(error),
        })?;
        self.counts.written += open.segment.directory(number).info().rows as u64;
        self.originals.insert(copy, Original { segment: &open.segment, object: &open.input.bytes, number });
        Ok(())
    }

    /// Writes the rows of some spans of a stream.
    fn merge_spans(&mut self, ordinal: u32, spans: Range<usize>) -> Result<(), MergeError> {
        let streams = self.streams;
        let stream = &streams[ordinal as usize];
        if ordinal < self.started {
            self.writer.resume_stream(ordinal)?;
        } else if spans.end < stream.spans.len() {
            self.writer.start_resumable_stream(&stream.labels, stream.is_dense())?;
        } else {
            self.writer.start_stream(&stream.labels)?;
        }
        self.started = self.started.max(ordinal + 1);
        let mut inputs = Vec::new();
        for span in &stream.spans[spans] {
            self.cursors[span.input].add_span(*span);
            inputs.push(span.input);
        }
        inputs.sort_unstable();
        inputs.dedup();
        // The next row of each input, and their order: by time, then by stamp, then by input.
        let mut heads = Vec::with_capacity(inputs.len());
        let mut order = BinaryHeap::with_capacity(inputs.len());
        for (index, input) in inputs.iter().enumerate() {
            let head = self.cursors[*input].next_row(&mut self.free_bytes, &mut self.decoder)?;
            order.extend(head.as_ref().map(|row| Reverse((row.time, row.stamp, index))));
            heads.push(head);
        }
        let id = StreamId::of(&stream.labels);
        let mut tied = Vec::new();
        while let Some(Reverse((time, _, index))) = order.pop() {
            let next = self.cursors[inputs[index]].next_row(&mut self.free_bytes, &mut self.decoder)?;
            order.extend(next.as_ref().map(|row| Reverse((row.time, row.stamp, index))));
            tied.extend(std::mem::replace(&mut heads[index], next));
            if order.peek().is_some_and(|Reverse((next, _, _))| *next == time) {
                continue;
            }
            self.check_stop()?;
            self.write(id, &mut tied)?;
        }
        Ok(())
    }

    /// Writes rows with the same time, sorted by stamp. Of duplicates, the first stays.
    fn write(&mut self, id: StreamId, rows: &mut Vec<RowRef>) -> Result<(), MergeError> {
        // A client with coarse timestamps sends many thousand rows with the same one.
        let mut written = BTreeSet::new();
        for row in rows.iter() {
            let line = row.line(&mut self.decoder)?;
            let metadata = row.metadata(&mut self.decoder)?;
            if rows.len() > 1 && !written.insert((line, metadata.clone())) {
                self.counts.duplicates += 1;
                continue;
            }
            let level = row.level(&mut self.decoder)?;
            let timestamp = Timestamp::from_nanos(row.time);
            self.writer.push(&Row { timestamp, line, metadata: &metadata, level }, row.stamp)?;
            self.sum.add(id, timestamp, line, &metadata);
            self.counts.written += 1;
        }
        drop(written);
        rows.clear();
        Ok(())
    }
}
