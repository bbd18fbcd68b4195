//! Merges segments into one: streams in segment order, rows by time, each row once. Expired and deleted rows are left
//! out.
//!
//! Inputs and output are in memory in their compressed form. Only one chunk per input is decoded at a time, so memory
//! does not depend on the number of rows.
//!
//! This crate does no I/O. It must never return a segment that lacks a row which the caller did not ask to leave out.
//!
//! ```
//! use larch_merge::{MergeInput, merge};
//! use larch_segment::{Effort, FormatVersion, Provenance, Row, SegmentWriter};
//! use larch_types::{NodeId, SegmentId, Timestamp};
//!
//! let provenance = |id| Provenance::fresh(SegmentId::from_u128(id), NodeId::from_u128(1));
//! // Two replicas have stored the same row.
//! let mut inputs = Vec::new();
//! for id in [1, 2] {
//!     let mut writer = SegmentWriter::new(provenance(id), Effort::Fresh);
//!     writer.start_stream(&r#"{app="shop"}"#.parse()?)?;
//!     writer.push(&Row { timestamp: Timestamp::EPOCH, line: b"paid", metadata: &[], level: None }, None)?;
//!     let (id, bytes) = (SegmentId::from_u128(id), writer.finish().bytes.into());
//!     inputs.push(MergeInput { id, bytes, applied: Vec::new(), skipped_chunks: Default::default() });
//! }
//!
//! let hidden = std::sync::Arc::new(larch_engine::HiddenRows::default());
//! let output = merge(&inputs, &hidden, provenance(3), FormatVersion::NEWEST, &larch_logql::StopFlag::default())?;
//! assert_eq!((output.counts.written, output.counts.duplicates), (1, 1));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod cursor;
mod proof;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::sync::Arc;

use bytes::Bytes;
use larch_engine::{HiddenRows, ReadFailure, RowHider};
use larch_logql::{EvalError, MemoryPool, QueryBudget, StopFlag};
use larch_segment::{
    BuiltSegment, Decoder, Effort, FormatVersion, OpenError, Provenance, ReadError, Row, Segment,
    SegmentWriter, WriteError,
};
use larch_types::{ByteSize, DeleteRequestId, ErrorKind, SegmentId, StreamId, Timestamp};

use cursor::{Cursor, RowRef};
use proof::RowSum;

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
    version: FormatVersion,
    stop: &StopFlag,
) -> Result<MergeOutput, MergeError> {
    let budget =
        QueryBudget::of_pool(FILTER_MEMORY, &MemoryPool::new(ByteSize::bytes(u64::MAX)), stop.clone());
    let mut merge = Merge {
        writer: SegmentWriter::new(provenance, Effort::Merged).in_version(version),
        hider: RowHider::new(Arc::clone(hidden)).within(&budget),
        decoder: Decoder::new(),
        sum: RowSum::default(),
        counts: RowCounts::default(),
    };
    let mut segments = Vec::with_capacity(inputs.len());
    let mut total = 0;
    for input in inputs {
        let opened = Segment::open(&input.bytes, input.bytes.len() as u64);
        let segment = opened.map_err(|error| MergeError::Open(input.id, error))?;
        if segment.provenance().id != input.id {
            return Err(MergeError::Other { wanted: input.id, found: segment.provenance().id });
        }
        let skipped = (0..).zip(segment.chunks()).filter(|(number, _)| input.skipped_chunks.contains(number));
        total += segment.totals().rows.saturating_sub(skipped.map(|(_, chunk)| chunk.rows as u64).sum());
        segments.push(segment);
    }
    let mut cursors = Vec::with_capacity(inputs.len());
    for (input, segment) in inputs.iter().zip(&segments) {
        cursors.push(Cursor::new(input, segment)?);
    }
    while let Some(rank) = cursors.iter().filter_map(Cursor::rank).min().cloned() {
        if stop.is_set() {
            return Err(MergeError::Stopped);
        }
        let mut having: Vec<&mut Cursor<'_>> =
            cursors.iter_mut().filter(|cursor| cursor.rank() == Some(&rank)).collect();
        merge.stream(&mut having)?;
        for cursor in having {
            cursor.next_stream()?;
        }
    }
    let Merge { writer, sum, counts, hider, .. } = merge;
    let deleted: Vec<_> = hider.deleted_rows().filter(|(_, rows)| *rows > 0).collect();
    if counts.written + counts.duplicates + counts.hidden != total {
        return Err(MergeError::Unequal("the numbers of rows differ"));
    }
    if counts.written == 0 {
        return Ok(MergeOutput { segment: None, counts, deleted });
    }
    drop(cursors);
    let segment = writer.finish();
    let segment = proof::check(segment, sum)?;
    Ok(MergeOutput { segment: Some(segment), counts, deleted })
}

struct Merge {
    writer: SegmentWriter,
    hider: RowHider,
    decoder: Decoder,
    sum: RowSum,
    counts: RowCounts,
}

impl Merge {
    /// Writes the rows of one stream, which all cursors stand at.
    fn stream(&mut self, cursors: &mut [&mut Cursor<'_>]) -> Result<(), MergeError> {
        let Some(first) = cursors.first() else { return Ok(()) };
        let labels = first.labels()?;
        let id = StreamId::of(&labels);
        let rules = self.hider.stream(id, || Ok::<_, MergeError>(labels.clone()))?;
        // The next row of each cursor, and their order: by time, then by stamp, then by cursor.
        let mut heads = Vec::with_capacity(cursors.len());
        let mut order = BinaryHeap::with_capacity(cursors.len());
        for (index, cursor) in cursors.iter_mut().enumerate() {
            cursor.start_rows(&rules);
            let head = self.next_row(cursor)?;
            order.extend(head.as_ref().map(|row| Reverse((row.time, row.stamp, index))));
            heads.push(head);
        }
        let (mut is_started, mut tied) = (false, Vec::new());
        while let Some(Reverse((time, _, index))) = order.pop() {
            let next = self.next_row(cursors[index])?;
            order.extend(next.as_ref().map(|row| Reverse((row.time, row.stamp, index))));
            tied.extend(std::mem::replace(&mut heads[index], next));
            if order.peek().is_some_and(|Reverse((next, _, _))| *next == time) {
                continue;
            }
            if !is_started {
                self.writer.start_stream(&labels)?;
                is_started = true;
            }
            self.write(id, &mut tied)?;
        }
        Ok(())
    }

    fn next_row(&mut self, cursor: &mut Cursor<'_>) -> Result<Option<RowRef>, MergeError> {
        cursor.next_row(&mut self.hider, &mut self.decoder, &mut self.counts.hidden)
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

/// Converts the error of [`RowHider`] for rows of a segment.
fn hide_error(id: SegmentId, hider: &RowHider, failure: ReadFailure) -> MergeError {
    match failure {
        ReadFailure::Query(error) => {
            hider.last_request().map_or(MergeError::Stopped, |request| MergeError::Delete(request, error))
        }
        ReadFailure::Chunk(error) => MergeError::Read(id, error),
        ReadFailure::Plan => MergeError::Unequal("a chunk has fewer rows than its streams"),
    }
}
