//! Numbers the streams of all planned chunks, and records which streams and times each source covers.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_engine::{ChunkRows, Coverage, KnownStream, Overlaps, StreamRows, StreamTable};
use larch_proto::{ChunkStream, Direction, PlannedChunk};
use larch_rpc::CallError;
use larch_types::{SegmentId, StreamId, TenantId, Timestamp};

use crate::counts::UncountedRanges;
use crate::rows::{
    Budget, PlannedUnits, QueryContext, Reader, Stream, TenantSegments, Unit, group_chunks, identify,
    invalid_plan,
};

/// Source number of the rows of ingesters. Segments and chunks count up from 0.
pub(super) const INGESTERS: u32 = u32::MAX;

/// Which unit counts as one source. Rows of different sources may be copies of each other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum SourceUnit {
    /// A segment has no row twice.
    #[default]
    Segment,
    /// A chunk also has the rows of one stream and time in the order of their pushes.
    Chunk,
}

/// Memory of a stream without its labels, including its first entry in a plan.
const STREAM_BYTES: usize = 192;

/// All streams of a query.
pub(crate) struct KnownStreams {
    pub(crate) table: StreamTable,
    /// By `KnownStream::place`.
    tenants: Vec<TenantId>,
    has_several_tenants: bool,
    budget: Budget,
}

impl KnownStreams {
    pub(super) fn new(context: &QueryContext) -> Self {
        let (has_several_tenants, budget) = (context.has_several_tenants(), context.budget());
        Self { table: StreamTable::default(), tenants: Vec::new(), has_several_tenants, budget }
    }

    /// The tenant and the stored labels of a stream.
    pub(crate) fn find(&self, id: StreamId) -> Option<(&TenantId, &str)> {
        self.table.find(id).map(|known| (&self.tenants[known.place as usize], known.text()))
    }

    /// For streams of ingesters, whose memory is counted with their rows.
    pub(super) fn find_or_add(&mut self, stream: &Stream) -> Arc<KnownStream> {
        if let Some(known) = self.table.find(stream.id) {
            return Arc::clone(known);
        }
        self.tenants.push(stream.tenant.clone());
        self.table.add(stream.id, stream.text.to_string(), stream.parsed_labels().cloned())
    }

    /// Finds or adds streams by their canonical labels.
    pub(super) fn add_all(
        &mut self,
        tenant: &TenantId,
        texts: Vec<String>,
    ) -> Result<Vec<Arc<KnownStream>>, CallError> {
        let (mut all, mut bytes) = (Vec::with_capacity(texts.len()), 0);
        for text in texts {
            let (id, labels) = identify(self.has_several_tenants, tenant, &text)?;
            let known = self.table.add(id, text, labels);
            if known.place as usize == self.tenants.len() {
                // Counts the text twice, because the labels may be parsed later.
                bytes += STREAM_BYTES + 2 * known.text().len();
                self.tenants.push(tenant.clone());
            }
            all.push(known);
        }
        self.budget.take(bytes)?;
        Ok(all)
    }
}

/// Chunks that are fetched together, and their reader.
pub(super) struct PlannedUnit {
    pub(super) reader: Arc<Reader>,
    pub(super) unit: Unit,
    /// Streams of the segment, as the plan numbers them.
    streams: Arc<Vec<Arc<KnownStream>>>,
}

/// The planned chunks of one read.
#[derive(Default)]
pub(super) struct ReadPlan {
    pub(super) units: Vec<PlannedUnit>,
    pub(super) covered: Vec<Coverage>,
    source_unit: SourceUnit,
    /// Number of sources so far.
    sources: u32,
}

impl ReadPlan {
    pub(super) fn new(source_unit: SourceUnit) -> Self {
        Self { source_unit, ..Self::default() }
    }

    pub(super) fn add(
        &mut self,
        planned: TenantSegments,
        streams: &mut KnownStreams,
    ) -> Result<(), CallError> {
        let TenantSegments { tenant, reader, segments } = planned;
        let reader = Arc::new(reader);
        let PlannedUnits { streams: texts_by_segment, units } = group_chunks(segments, Direction::Forward)?;
        let mut streams_by_segment = Vec::with_capacity(texts_by_segment.len());
        streams.table.reserve(texts_by_segment.iter().map(Vec::len).sum());
        for texts in texts_by_segment {
            streams_by_segment.push(Arc::new(streams.add_all(&tenant, texts)?));
        }
        let mut sources: BTreeMap<SegmentId, u32> = BTreeMap::new();
        // The unit to read first is last.
        for unit in units.into_iter().rev() {
            let streams = streams_by_segment.get(unit.segment).ok_or_else(invalid_plan)?;
            for (place, chunk) in &unit.chunks {
                let source = match self.source_unit {
                    SourceUnit::Segment => *sources.entry(place.entry.id).or_insert(self.sources),
                    SourceUnit::Chunk => self.sources,
                };
                self.sources += u32::from(source == self.sources);
                self.cover(chunk, streams, source)?;
            }
            let (reader, streams) = (Arc::clone(&reader), Arc::clone(streams));
            self.units.push(PlannedUnit { reader, unit, streams });
        }
        Ok(())
    }

    fn cover(
        &mut self,
        chunk: &PlannedChunk,
        streams: &[Arc<KnownStream>],
        source: u32,
    ) -> Result<(), CallError> {
        for run in &chunk.streams {
            let stream = streams.get(run.stream as usize).ok_or_else(invalid_plan)?.place;
            self.covered.push(Coverage { stream, source, first: run.first.nanos(), last: run.last.nanos() });
        }
        Ok(())
    }
}

impl PlannedUnit {
    /// Whether another source may have a copy of a selected row of the chunk.
    pub(super) fn is_contested(&self, chunk: &PlannedChunk, overlaps: &Overlaps) -> bool {
        chunk.streams.iter().any(|rows| {
            let stream = self.streams.get(rows.stream as usize);
            stream.is_some_and(|stream| overlaps.touches(stream.place, rows.first.nanos(), rows.last.nanos()))
        })
    }

    /// The selected rows of a chunk, for the engine. With `only`, these are the rows that no histogram has counted.
    pub(super) fn rows(
        &self,
        chunk: &PlannedChunk,
        overlaps: &Overlaps,
        (start, end): (Timestamp, Timestamp),
        only: Option<&UncountedRanges>,
    ) -> Result<ChunkRows, CallError> {
        let mut streams = Vec::with_capacity(chunk.streams.len());
        for ChunkStream { stream, first_row, rows, first, last, line_bytes } in chunk.streams.iter().copied()
        {
            let stream = Arc::clone(self.streams.get(stream as usize).ok_or_else(invalid_plan)?);
            let (contested, first, last) = (overlaps.of_stream(stream.place), first.nanos(), last.nanos());
            let all =
                StreamRows { stream, first_row, rows, first, last, is_cut: false, line_bytes, contested };
            let Some(only) = only else {
                streams.push(all);
                continue;
            };
            for (from, to) in only.within(all.stream.id, (first, last)) {
                streams.push(StreamRows {
                    first: from,
                    last: to,
                    is_cut: (from, to) != (first, last),
                    ..all.clone()
                });
            }
        }
        Ok(ChunkRows { streams, order: chunk.number, start, end })
    }
}
