//! Read requests to ingesters, and the head of their responses.

use std::num::NonZeroU32;

use bytes::Bytes;
use larch_types::{DeleteRequestId, NodeId};

use crate::check::{delete_ids, list, minutes_per_cell, node_id, required, to_delete_ids, to_id, to_list};
use crate::matching::{direction, to_direction};
use crate::{
    Comparison, CountedLabels, Direction, InvalidMessage, LabelsQuery, NeedleGroup, PlannedSegment,
    RingDigest, RowBatch, SegmentEntry, Selection, WalPosition, wire,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadRequest {
    pub selection: Selection,
    /// Groups of alternatives. A line must match every group.
    pub needles: Vec<NeedleGroup>,
    pub direction: Direction,
    /// Maximum number of rows. Further rows with the same time as the last one are returned, too. 0 means no
    /// limit.
    pub limit: u64,
    pub deletes_known: Vec<DeleteRequestId>,
    /// Lets the node send encoded chunks instead of their rows, with so many bytes of pages in the whole response. Use it
    /// only without a limit.
    pub max_chunk_bytes: u64,
}

/// A part of the response to a read. All chunks come before the first rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadBatch {
    Rows(RowBatch),
    Chunks(Box<ChunkBatch>),
}

impl ReadBatch {
    /// For callers that did not offer to read chunks, or have taken them already.
    pub fn into_rows(self) -> Result<RowBatch, InvalidMessage> {
        match self {
            Self::Rows(rows) => Ok(rows),
            Self::Chunks(_) => Err(InvalidMessage::new("chunks", "expected rows")),
        }
    }
}

/// Chunks of a segment that is not in the object store. The caller must still apply the time range and the needles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChunkBatch {
    pub plan: PlannedSegment,
    /// The contents of [`PlannedSegment::pages`].
    pub pages: Vec<Bytes>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LabelsRequest {
    pub selection: Selection,
    pub query: LabelsQuery,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistogramRequest {
    pub selection: Selection,
    pub minutes_per_cell: NonZeroU32,
    pub deletes_known: Vec<DeleteRequestId>,
    /// Rows whose metadata contain one of these labels are reported as gaps.
    pub labels: CountedLabels,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EstimateRequest {
    pub selection: Selection,
    /// Chunks that cannot have these needles do not count.
    pub needles: Vec<NeedleGroup>,
}

/// The state of the node that a response was read from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadHead {
    pub node: NodeId,
    pub ring_digest: RingDigest,
    /// All rows up to this position are in the response or in the segments of `handed_over`.
    pub wal_position: WalPosition,
    /// Segments that the node has announced recently.
    pub handed_over: Vec<SegmentEntry>,
    /// Delete requests that were applied to the rows.
    pub deletes_applied: Vec<DeleteRequestId>,
    /// Why rows may be missing from the answer.
    pub warnings: Vec<String>,
    /// Open and recent comparisons of a node that has restarted.
    pub comparisons: Vec<Comparison>,
}

// === conversions ===

impl From<ReadRequest> for wire::ingest::ReadRequest {
    fn from(request: ReadRequest) -> Self {
        Self {
            selection: Some(request.selection.into()),
            needles: to_list(request.needles),
            direction: to_direction(request.direction),
            limit: request.limit,
            deletes_known: to_delete_ids(&request.deletes_known),
            max_chunk_bytes: request.max_chunk_bytes,
        }
    }
}

impl TryFrom<wire::ingest::ReadRequest> for ReadRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::ReadRequest) -> Result<Self, InvalidMessage> {
        Ok(Self {
            selection: required("selection", request.selection)?,
            needles: list("needles", request.needles)?,
            direction: direction("direction", request.direction)?,
            limit: request.limit,
            deletes_known: delete_ids("deletes_known", &request.deletes_known)?,
            max_chunk_bytes: request.max_chunk_bytes,
        })
    }
}

impl From<LabelsRequest> for wire::ingest::LabelsRequest {
    fn from(request: LabelsRequest) -> Self {
        Self { selection: Some(request.selection.into()), query: Some(request.query.into()) }
    }
}

impl TryFrom<wire::ingest::LabelsRequest> for LabelsRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::LabelsRequest) -> Result<Self, InvalidMessage> {
        Ok(Self {
            selection: required("selection", request.selection)?,
            query: required("query", request.query)?,
        })
    }
}

impl From<HistogramRequest> for wire::ingest::HistogramRequest {
    fn from(request: HistogramRequest) -> Self {
        Self {
            selection: Some(request.selection.into()),
            minutes_per_cell: request.minutes_per_cell.get(),
            deletes_known: to_delete_ids(&request.deletes_known),
            labels: Some(request.labels.into()),
        }
    }
}

impl TryFrom<wire::ingest::HistogramRequest> for HistogramRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::HistogramRequest) -> Result<Self, InvalidMessage> {
        Ok(Self {
            selection: required("selection", request.selection)?,
            minutes_per_cell: minutes_per_cell(request.minutes_per_cell)?,
            deletes_known: delete_ids("deletes_known", &request.deletes_known)?,
            labels: request.labels.map(Into::into).unwrap_or_default(),
        })
    }
}

impl From<EstimateRequest> for wire::ingest::EstimateRequest {
    fn from(request: EstimateRequest) -> Self {
        Self { selection: Some(request.selection.into()), needles: to_list(request.needles) }
    }
}

impl TryFrom<wire::ingest::EstimateRequest> for EstimateRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::EstimateRequest) -> Result<Self, InvalidMessage> {
        Ok(Self {
            selection: required("selection", request.selection)?,
            needles: list("needles", request.needles)?,
        })
    }
}

impl From<ReadHead> for wire::ingest::ReadHead {
    fn from(head: ReadHead) -> Self {
        Self {
            node_id: to_id(head.node.as_u128()),
            ring_digest: head.ring_digest.0,
            wal_position: head.wal_position.0,
            handed_over: to_list(head.handed_over),
            deletes_applied: to_delete_ids(&head.deletes_applied),
            comparisons: to_list(head.comparisons),
            warnings: head.warnings,
        }
    }
}

impl TryFrom<wire::ingest::ReadHead> for ReadHead {
    type Error = InvalidMessage;

    fn try_from(head: wire::ingest::ReadHead) -> Result<Self, InvalidMessage> {
        Ok(Self {
            node: node_id("node_id", &head.node_id)?,
            ring_digest: RingDigest(head.ring_digest),
            wal_position: WalPosition(head.wal_position),
            handed_over: list("handed_over", head.handed_over)?,
            deletes_applied: delete_ids("deletes_applied", &head.deletes_applied)?,
            comparisons: list("comparisons", head.comparisons)?,
            warnings: head.warnings,
        })
    }
}
