//! Groups neighbouring chunks of a segment into units, which are fetched together.

use std::sync::Arc;

use larch_proto::{Direction, PlannedChunk, PlannedSegment};
use larch_rpc::CallError;
use larch_segment::{FORMAT_VERSION, OpenError};
use larch_types::Timestamp;

use super::reader::ChunkPlace;

/// The writer stores pages of one column next to each other for about 4 MiB of chunks.
const UNIT_BYTES: u64 = 4 << 20;
const UNIT_CHUNKS: usize = 16;

/// Neighbouring chunks, and their time range.
#[derive(Debug)]
pub(crate) struct ReadUnit {
    /// Index of the segment in the plan.
    pub(crate) segment: usize,
    pub(crate) chunks: Vec<(Arc<ChunkPlace>, PlannedChunk)>,
    pub(crate) first: Timestamp,
    pub(crate) last: Timestamp,
    bytes: u64,
}

/// The chunks of a plan in units.
pub(crate) struct PlannedUnits {
    /// Labels of the streams of each segment.
    pub(crate) streams: Vec<Vec<String>>,
    /// The unit to read first is last.
    pub(crate) units: Vec<ReadUnit>,
}

pub(crate) fn group_chunks(
    segments: Vec<PlannedSegment>,
    direction: Direction,
) -> Result<PlannedUnits, CallError> {
    let mut streams = Vec::with_capacity(segments.len());
    let mut units = Vec::new();
    for (number, segment) in segments.into_iter().enumerate() {
        check_format(&segment)?;
        let entry = Arc::new(segment.entry);
        let mut unit: Option<ReadUnit> = None;
        for chunk in segment.chunks {
            let place = ChunkPlace::of(&entry, &chunk.directory)?;
            let bytes: u64 = chunk.pages.iter().map(|page| u64::from(page.bytes)).sum();
            match &mut unit {
                Some(unit) if !is_unit_full(unit.chunks.len(), unit.bytes + bytes) => {
                    unit.add(place, chunk, bytes)
                }
                _ => units.extend(unit.replace(ReadUnit::new(number, place, chunk, bytes))),
            }
        }
        units.extend(unit);
        streams.push(segment.streams);
    }
    match direction {
        Direction::Forward => units.sort_by_key(|unit| std::cmp::Reverse(unit.first)),
        Direction::Backward => units.sort_by_key(|unit| unit.last),
    }
    Ok(PlannedUnits { streams, units })
}

/// The planner may run another build, which reads another format.
pub(crate) fn check_format(segment: &PlannedSegment) -> Result<(), CallError> {
    let found = segment.entry.format_version;
    if found == FORMAT_VERSION {
        return Ok(());
    }
    let error = OpenError::Version { found, supported: FORMAT_VERSION };
    Err(CallError::new(error.kind(), format!("read segment {}: {error}", segment.entry.id)))
}

/// Whether a unit with this many chunks must end before the next one, with which it would have these bytes.
pub(crate) const fn is_unit_full(chunks: usize, bytes: u64) -> bool {
    chunks >= UNIT_CHUNKS || bytes > UNIT_BYTES
}

impl ReadUnit {
    fn new(segment: usize, place: Arc<ChunkPlace>, chunk: PlannedChunk, bytes: u64) -> Self {
        let first = chunk.first;
        let last = chunk.last;
        Self { segment, chunks: vec![(place, chunk)], first, last, bytes }
    }

    fn add(&mut self, place: Arc<ChunkPlace>, chunk: PlannedChunk, bytes: u64) {
        self.first = self.first.min(chunk.first);
        self.last = self.last.max(chunk.last);
        self.bytes += bytes;
        self.chunks.push((place, chunk));
    }
}
