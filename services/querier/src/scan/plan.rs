//! Numbers the streams of all planned chunks, and records which streams and times each source covers.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use larch_engine::{ChunkRows, Coverage, KnownStream, Overlaps, StreamRows, StreamTable};
use larch_proto::{Direction, PlannedChunk};
use larch_rpc::CallError;
use larch_types::{SegmentId, StreamId, Timestamp};

use crate::rows::{
    Budget, PlannedUnits, Reader, Stream, Streams, TenantSegments, Unit, group_chunks, invalid_plan,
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

/// All streams of a query.
pub(super) struct KnownStreams {
    pub(super) streams: Streams,
    pub(super) table: StreamTable,
    by_id: HashMap<StreamId, Arc<KnownStream>>,
}

impl KnownStreams {
    pub(super) fn new(has_several_tenants: bool) -> Self {
        let streams = Streams::new(has_several_tenants);
        Self { streams, table: StreamTable::default(), by_id: HashMap::new() }
    }

    pub(super) fn find_or_add(&mut self, stream: &Stream) -> Arc<KnownStream> {
        let table = &mut self.table;
        let known = self.by_id.entry(stream.id).or_insert_with(|| match stream.parsed_labels() {
            Some(labels) => table.add(stream.id, labels.clone()),
            None => table.add_text(stream.id, Arc::clone(&stream.text)),
        });
        Arc::clone(known)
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
        budget: &mut Budget,
    ) -> Result<(), CallError> {
        let TenantSegments { tenant, reader, segments } = planned;
        let reader = Arc::new(reader);
        let PlannedUnits { streams: texts_by_segment, units } = group_chunks(segments, Direction::Forward)?;
        let mut streams_by_segment = Vec::with_capacity(texts_by_segment.len());
        for texts in texts_by_segment {
            let mut known = Vec::with_capacity(texts.len());
            for text in texts {
                let stream = streams.streams.intern(&tenant, &text, budget)?;
                known.push(streams.find_or_add(&stream));
            }
            streams_by_segment.push(Arc::new(known));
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
    /// The selected rows of a chunk, for the engine.
    pub(super) fn rows(
        &self,
        chunk: &PlannedChunk,
        overlaps: &Overlaps,
        (start, end): (Timestamp, Timestamp),
    ) -> Result<ChunkRows, CallError> {
        let mut streams = Vec::with_capacity(chunk.streams.len());
        for run in &chunk.streams {
            let stream = Arc::clone(self.streams.get(run.stream as usize).ok_or_else(invalid_plan)?);
            let contested = overlaps.of_stream(stream.place);
            streams.push(StreamRows { stream, first_row: run.first_row, rows: run.rows, contested });
        }
        Ok(ChunkRows { streams, order: chunk.number, start, end })
    }
}
