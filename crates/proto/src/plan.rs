//! Requests to planners (index gateways) and their responses.

use std::num::{NonZeroU32, NonZeroU64};
use std::time::Duration;

use bytes::Bytes;
use larch_types::{DeleteRequestId, StreamId, Timestamp, for_each_canonical_pair};

use crate::check::{
    delete_ids, id, list, minutes_per_cell, required, to_delete_ids, to_id, to_list, to_nanos,
};
use crate::matching::{direction, to_direction};
use crate::{
    CountedLabels, Direction, InvalidMessage, LabelsQuery, NeedleGroup, PlannedDelete, SegmentEntry,
    Selection, wire,
};

/// Data that a request is about, and how recent the planner's view of the catalog must be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanScope {
    pub selection: Selection,
    /// Segments that ingesters reported as announced in the same query. The planner may not know them yet.
    pub announced: Vec<SegmentEntry>,
    pub max_view_age: Duration,
    pub deletes_known: Vec<DeleteRequestId>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanRequest {
    pub scope: PlanScope,
    /// Groups of alternatives. A line must match every group.
    pub needles: Vec<NeedleGroup>,
    pub of: PlanTarget,
    /// The labels of streams that the caller needs. The plan may have more.
    pub labels: CountedLabels,
}

/// Extent of a plan. The planner may return more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanTarget {
    AllRows,
    /// The first `limit` rows in this direction, and further rows with the same time as the last one. All
    /// selected rows that contain the needles count.
    FirstRows {
        direction: Direction,
        limit: NonZeroU64,
    },
    /// Only the segments that may contain selected rows, without their chunks.
    Segments,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanLabelsRequest {
    pub scope: PlanScope,
    pub query: LabelsQuery,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanHistogramRequest {
    pub scope: PlanScope,
    pub minutes_per_cell: NonZeroU32,
    /// Rows whose metadata may contain one of these labels are reported as gaps.
    pub labels: CountedLabels,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanEstimateRequest {
    pub scope: PlanScope,
    /// Chunks that cannot have these needles do not count.
    pub needles: Vec<NeedleGroup>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanHead {
    /// Maximum age of the catalog view that was used.
    pub view_age: Duration,
    /// All delete requests of the tenant that affect the time range.
    pub deletes: Vec<PlannedDelete>,
    /// Number of segments, including those without chunks to read.
    pub segments_in_range: u64,
    /// Number of chunks, including those ruled out.
    pub chunks_in_range: u64,
    /// Number of all chunks in these segments, and of those that overlap the time range. Only set in plans
    /// for rows.
    pub chunks_of_segments: u64,
    pub chunks_in_time: u64,
    /// Why rows may be missing from the answer.
    pub warnings: Vec<String>,
}

/// Rows of one stream in a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChunkStream {
    /// Index into the segment's streams.
    pub stream: u32,
    pub id: StreamId,
    pub first_row: u32,
    pub rows: u32,
    /// No row is outside of these times. Both are inclusive.
    pub first: Timestamp,
    pub last: Timestamp,
    /// Bytes of the lines, if they are known without reading the rows.
    pub line_bytes: Option<u64>,
}

/// Byte range of a page within its segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageRange {
    /// Column number in the segment format.
    pub column: u32,
    pub offset: u64,
    pub bytes: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedChunk {
    pub number: u32,
    pub rows: u32,
    /// Time of the oldest row of the selected streams.
    pub first: Timestamp,
    /// Time of the newest row of the selected streams, inclusive.
    pub last: Timestamp,
    /// Directory entry of the chunk, encoded as in the segment's footer.
    pub directory: Bytes,
    pub streams: Vec<ChunkStream>,
    pub pages: Vec<PageRange>,
}

/// Segment with its chunks to read. All indexes and byte ranges are validated when the message is decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedSegment {
    pub entry: SegmentEntry,
    /// Canonical label texts of the selected streams. If the request names labels, streams may share a text that has only
    /// those.
    pub streams: Vec<String>,
    pub chunks: Vec<PlannedChunk>,
}

impl PlannedSegment {
    /// The pages of all chunks.
    pub fn pages(&self) -> impl Iterator<Item = &PageRange> {
        self.chunks.iter().flat_map(|chunk| &chunk.pages)
    }
}

// === conversions ===

impl From<PlanScope> for wire::plan::PlanScope {
    fn from(scope: PlanScope) -> Self {
        Self {
            selection: Some(scope.selection.into()),
            announced: to_list(scope.announced),
            max_view_age_ns: to_nanos(scope.max_view_age),
            deletes_known: to_delete_ids(&scope.deletes_known),
        }
    }
}

impl TryFrom<wire::plan::PlanScope> for PlanScope {
    type Error = InvalidMessage;

    fn try_from(scope: wire::plan::PlanScope) -> Result<Self, InvalidMessage> {
        Ok(Self {
            selection: required("selection", scope.selection)?,
            announced: list("announced", scope.announced)?,
            max_view_age: Duration::from_nanos(scope.max_view_age_ns),
            deletes_known: delete_ids("deletes_known", &scope.deletes_known)?,
        })
    }
}

impl From<PlanRequest> for wire::plan::PlanRequest {
    fn from(request: PlanRequest) -> Self {
        let (limit, direction) = match request.of {
            PlanTarget::FirstRows { direction, limit } => (limit.get(), to_direction(direction)),
            PlanTarget::AllRows | PlanTarget::Segments => (0, wire::types::Direction::Unspecified.into()),
        };
        Self {
            scope: Some(request.scope.into()),
            needles: to_list(request.needles),
            limit,
            direction,
            only_segments: request.of == PlanTarget::Segments,
            labels: Some(request.labels.into()),
        }
    }
}

impl TryFrom<wire::plan::PlanRequest> for PlanRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::plan::PlanRequest) -> Result<Self, InvalidMessage> {
        let of = match NonZeroU64::new(request.limit) {
            _ if request.only_segments => PlanTarget::Segments,
            Some(limit) => {
                PlanTarget::FirstRows { direction: direction("direction", request.direction)?, limit }
            }
            None => PlanTarget::AllRows,
        };
        Ok(Self {
            scope: required("scope", request.scope)?,
            needles: list("needles", request.needles)?,
            of,
            labels: request.labels.map_or(CountedLabels::All, Into::into),
        })
    }
}

impl From<PlanLabelsRequest> for wire::plan::LabelsRequest {
    fn from(request: PlanLabelsRequest) -> Self {
        Self { scope: Some(request.scope.into()), query: Some(request.query.into()) }
    }
}

impl TryFrom<wire::plan::LabelsRequest> for PlanLabelsRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::plan::LabelsRequest) -> Result<Self, InvalidMessage> {
        Ok(Self { scope: required("scope", request.scope)?, query: required("query", request.query)? })
    }
}

impl From<PlanHistogramRequest> for wire::plan::HistogramRequest {
    fn from(request: PlanHistogramRequest) -> Self {
        Self {
            scope: Some(request.scope.into()),
            minutes_per_cell: request.minutes_per_cell.get(),
            labels: Some(request.labels.into()),
        }
    }
}

impl TryFrom<wire::plan::HistogramRequest> for PlanHistogramRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::plan::HistogramRequest) -> Result<Self, InvalidMessage> {
        Ok(Self {
            scope: required("scope", request.scope)?,
            minutes_per_cell: minutes_per_cell(request.minutes_per_cell)?,
            labels: request.labels.map(Into::into).unwrap_or_default(),
        })
    }
}

impl From<PlanEstimateRequest> for wire::plan::EstimateRequest {
    fn from(request: PlanEstimateRequest) -> Self {
        Self { scope: Some(request.scope.into()), needles: to_list(request.needles) }
    }
}

impl TryFrom<wire::plan::EstimateRequest> for PlanEstimateRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::plan::EstimateRequest) -> Result<Self, InvalidMessage> {
        Ok(Self { scope: required("scope", request.scope)?, needles: list("needles", request.needles)? })
    }
}

impl From<PlanHead> for wire::plan::PlanHead {
    fn from(head: PlanHead) -> Self {
        Self {
            view_age_ns: to_nanos(head.view_age),
            deletes: to_list(head.deletes),
            segments_in_range: head.segments_in_range,
            chunks_in_range: head.chunks_in_range,
            chunks_of_segments: head.chunks_of_segments,
            chunks_in_time: head.chunks_in_time,
            warnings: head.warnings,
        }
    }
}

impl TryFrom<wire::plan::PlanHead> for PlanHead {
    type Error = InvalidMessage;

    fn try_from(head: wire::plan::PlanHead) -> Result<Self, InvalidMessage> {
        Ok(Self {
            view_age: Duration::from_nanos(head.view_age_ns),
            deletes: list("deletes", head.deletes)?,
            segments_in_range: head.segments_in_range,
            chunks_in_range: head.chunks_in_range,
            chunks_of_segments: head.chunks_of_segments,
            chunks_in_time: head.chunks_in_time,
            warnings: head.warnings,
        })
    }
}

fn to_chunk(chunk: PlannedChunk) -> wire::plan::PlannedChunk {
    let to_stream = |rows: ChunkStream| wire::plan::ChunkStream {
        stream: rows.stream,
        id: to_id(rows.id.as_u128()),
        first_row: rows.first_row,
        rows: rows.rows,
        first_ns: rows.first.nanos(),
        last_ns: rows.last.nanos(),
        line_bytes: rows.line_bytes,
    };
    let to_page = |page: PageRange| wire::plan::PageRange {
        column: page.column,
        offset: page.offset,
        bytes: page.bytes,
    };
    wire::plan::PlannedChunk {
        number: chunk.number,
        rows: chunk.rows,
        first_ns: chunk.first.nanos(),
        last_ns: chunk.last.nanos(),
        directory: chunk.directory,
        streams: chunk.streams.into_iter().map(to_stream).collect(),
        pages: chunk.pages.into_iter().map(to_page).collect(),
    }
}

/// Checks that all rows are within the chunk and all pages within the segment, so that readers can slice
/// safely.
fn chunk(
    chunk: wire::plan::PlannedChunk,
    streams: &[String],
    object_bytes: u64,
) -> Result<PlannedChunk, InvalidMessage> {
    let mut checked = PlannedChunk {
        number: chunk.number,
        rows: chunk.rows,
        first: Timestamp::from_nanos(chunk.first_ns),
        last: Timestamp::from_nanos(chunk.last_ns),
        directory: chunk.directory,
        streams: Vec::with_capacity(chunk.streams.len()),
        pages: Vec::with_capacity(chunk.pages.len()),
    };
    if checked.last < checked.first {
        return Err(InvalidMessage::new("last_ns", "before first_ns"));
    }
    for (index, rows) in chunk.streams.into_iter().enumerate() {
        let invalid = |problem: &str| InvalidMessage::new(&format!("streams[{index}]"), problem);
        if rows.stream as usize >= streams.len() {
            return Err(invalid(&format!("index {} in a list of {}", rows.stream, streams.len())));
        }
        let id = StreamId::from_u128(id("id", &rows.id)?);
        if rows.first_row.checked_add(rows.rows).is_none_or(|end| end > checked.rows) {
            return Err(invalid("rows exceed the chunk"));
        }
        let first = Timestamp::from_nanos(rows.first_ns);
        let last = Timestamp::from_nanos(rows.last_ns);
        let wire::plan::ChunkStream { stream, first_row, rows, line_bytes, .. } = rows;
        checked.streams.push(ChunkStream { stream, id, first_row, rows, first, last, line_bytes });
    }
    for (index, page) in chunk.pages.into_iter().enumerate() {
        if page.offset.checked_add(page.bytes.into()).is_none_or(|end| end > object_bytes) {
            return Err(InvalidMessage::new(&format!("pages[{index}]"), "page exceeds the segment"));
        }
        checked.pages.push(PageRange { column: page.column, offset: page.offset, bytes: page.bytes });
    }
    Ok(checked)
}

impl From<PlannedSegment> for wire::plan::PlannedSegment {
    fn from(segment: PlannedSegment) -> Self {
        Self {
            entry: Some(segment.entry.into()),
            streams: segment.streams,
            chunks: segment.chunks.into_iter().map(to_chunk).collect(),
        }
    }
}

impl TryFrom<wire::plan::PlannedSegment> for PlannedSegment {
    type Error = InvalidMessage;

    fn try_from(segment: wire::plan::PlannedSegment) -> Result<Self, InvalidMessage> {
        let entry: SegmentEntry = required("entry", segment.entry)?;
        for text in &segment.streams {
            for_each_canonical_pair(text, |_, _| {})
                .map_err(|_| InvalidMessage::new("streams", "invalid labels"))?;
        }
        let mut chunks = Vec::with_capacity(segment.chunks.len());
        for (index, one) in segment.chunks.into_iter().enumerate() {
            let one = chunk(one, &segment.streams, entry.object_bytes);
            chunks.push(one.map_err(|error| error.inside(&format!("chunks[{index}]")))?);
        }
        Ok(Self { entry, streams: segment.streams, chunks })
    }
}
