//! Turns the plans of a read into rows for the engine, and records which streams and times each source covers.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use larch_engine::{ChunkRows, Coverage, Overlaps, StreamRows};
use larch_proto::{ChunkStream, PlannedChunk, PlannedSegment, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::Column;
use larch_types::{SegmentId, Timestamp};

use super::streams::{KnownStreams, Texts};
use crate::rows::{Budget, ChunkPlace, Read, Reader, TenantSegments, check_format};

/// Source number of the rows of ingesters. Segments and chunks count up from 0.
pub(super) const INGESTERS: u32 = u32::MAX;

/// A larger table of streams grows as needed, because many spans may belong to few streams.
const MAX_RESERVED: usize = 14_000;

/// Which unit counts as one source. Rows of different sources may be copies of each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SourceUnit {
    /// A segment has no row twice.
    Segment,
    /// A chunk also has the rows of one stream and time in the order of their pushes.
    Chunk,
}

/// The planned chunks of one read.
pub(super) struct ReadPlan {
    pub(super) parts: Vec<PlanPart>,
    pub(super) covered: Vec<Coverage>,
    /// Holds the memory of the rows in the parts.
    pub(super) budget: Budget,
}

/// Planned chunks of one segment, in their order.
pub(super) struct PlanPart {
    pub(super) reader: Arc<Reader>,
    pub(super) entry: Arc<SegmentEntry>,
    pub(super) chunks: Vec<PartChunk>,
}

#[derive(Clone)]
pub(super) struct PartChunk {
    pub(super) rows: ChunkRows,
    /// Time range of the selected rows. Includes both ends.
    pub(super) first: Timestamp,
    pub(super) last: Timestamp,
    pub(super) has_metadata: bool,
    /// Size of all its pages.
    pub(super) bytes: u64,
    directory: Bytes,
}

impl ReadPlan {
    pub(super) fn new(
        planned: Vec<TenantSegments>,
        read: &Read,
        unit: SourceUnit,
        streams: &mut KnownStreams,
        budget: Budget,
    ) -> Result<Self, CallError> {
        let mut plan = Self { parts: Vec::new(), covered: Vec::new(), budget };
        let mut sources: BTreeMap<SegmentId, u32> = BTreeMap::new();
        let mut next_source = 0;
        for TenantSegments { tenant, reader, segments } in planned {
            let reader = Arc::new(reader);
            let spans =
                |segment: &PlannedSegment| segment.chunks.iter().map(|one| one.streams.len()).sum::<usize>();
            let all_spans: usize = segments.iter().map(spans).sum();
            plan.budget.take(all_spans * size_of::<StreamRows>())?;
            plan.covered.reserve(all_spans);
            streams.table.reserve(all_spans.min(MAX_RESERVED));
            for segment in segments {
                check_format(&segment)?;
                let mut texts = Texts::new(&tenant, segment.streams);
                let mut chunks = Vec::new();
                let of_segment = *sources.entry(segment.entry.id).or_insert(next_source);
                chunks.reserve_exact(segment.chunks.len());
                for chunk in segment.chunks {
                    let chunk = PartChunk::new(chunk, read, &mut texts, streams)?;
                    let source = if unit == SourceUnit::Segment { of_segment } else { next_source };
                    next_source += 1;
                    for StreamRows { stream, first, last, .. } in &chunk.rows.streams {
                        plan.covered.push(Coverage {
                            stream: stream.place,
                            source,
                            first: *first,
                            last: *last,
                        });
                    }
                    chunks.push(chunk);
                }
                next_source += 1;
                streams.charge()?;
                plan.parts.push(PlanPart {
                    reader: Arc::clone(&reader),
                    entry: Arc::new(segment.entry),
                    chunks,
                });
            }
        }
        Ok(plan)
    }
}

impl PlanPart {
    pub(super) fn set_contested(&mut self, overlaps: &Overlaps) {
        for one in self.chunks.iter_mut().flat_map(|chunk| &mut chunk.rows.streams) {
            let contested = overlaps.of_stream(one.stream.place);
            one.contested = contested.filter(|times| times.touches(one.first, one.last)).cloned();
        }
    }
}

impl PartChunk {
    fn new(
        chunk: PlannedChunk,
        read: &Read,
        texts: &mut Texts<'_>,
        known: &mut KnownStreams,
    ) -> Result<Self, CallError> {
        let mut streams = Vec::with_capacity(chunk.streams.len());
        for ChunkStream { stream, id, first_row, rows, first, last, line_bytes } in chunk.streams {
            let stream = known.of_text(id, texts, stream as usize)?.clone();
            let first = first.nanos();
            let last = last.nanos();
            streams.push(StreamRows {
                stream,
                first_row,
                rows,
                first,
                last,
                is_cut: false,
                line_bytes,
                contested: None,
            });
        }
        Ok(Self {
            rows: ChunkRows { streams, order: chunk.number, start: read.start, end: read.end },
            first: chunk.first,
            last: chunk.last,
            has_metadata: chunk.pages.iter().any(|page| u64::from(page.column) == Column::Shapes.code()),
            bytes: chunk.pages.iter().map(|page| u64::from(page.bytes)).sum(),
            directory: chunk.directory,
        })
    }

    pub(super) fn place(&self, entry: &Arc<SegmentEntry>) -> Result<Arc<ChunkPlace>, CallError> {
        ChunkPlace::of(entry, &self.directory)
    }
}
