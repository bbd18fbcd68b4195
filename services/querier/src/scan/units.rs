//! Prepares the planned chunks of a metric query: counts those for which the index is enough, and groups the others into
//! units, which are fetched together.

use std::sync::Arc;

use larch_engine::{ChunkRows, ColumnSet, MetricAccumulator, StreamRows};
use larch_rpc::CallError;

use super::ingester_rows::RowTarget;
use super::plan::PlanPart;
use crate::counts::UncountedRanges;
use crate::rows::{Budget, ChunkPlace, Reader, is_unit_full, to_call_error};

/// With fewer batches, one thread would often finish long before the other.
const BATCHES_PER_THREAD: usize = 4;

/// Times, lengths and levels of this many units take about as many bytes as the lines of one.
const MAX_BATCH_UNITS: usize = 8;

/// Neighbouring chunks of one segment.
pub(super) struct Unit {
    pub(super) reader: Arc<Reader>,
    pub(super) chunks: Vec<ChunkWork>,
}

impl Unit {
    pub(super) fn is_light(&self) -> bool {
        self.chunks.iter().all(|chunk| chunk.needed.is_light())
    }
}

/// A chunk, and the columns that the query needs of it.
pub(super) struct ChunkWork {
    pub(super) place: Arc<ChunkPlace>,
    pub(super) rows: ChunkRows,
    pub(super) needed: ColumnSet,
}

/// Restricts the chunks to the rows that no histogram has counted.
pub(super) fn keep_uncounted(
    part: &mut PlanPart,
    only: &UncountedRanges,
    budget: &mut Budget,
) -> Result<(), CallError> {
    for chunk in &mut part.chunks {
        let mut kept = Vec::new();
        for all in &chunk.rows.streams {
            let ranges = only.within(all.stream.id, (all.first, all.last));
            budget.take(ranges.len().saturating_sub(1) * size_of::<StreamRows>())?;
            for (first, last) in ranges {
                kept.push(StreamRows {
                    first,
                    last,
                    is_cut: (first, last) != (all.first, all.last),
                    ..all.clone()
                });
            }
        }
        chunk.rows.streams = kept;
    }
    part.chunks.retain(|chunk| !chunk.rows.streams.is_empty());
    Ok(())
}

/// Adds the chunks for which the index is enough to the accumulator, and the others to `units`.
pub(super) fn prepare(
    part: PlanPart,
    target: &RowTarget,
    accumulator: &mut MetricAccumulator,
    units: &mut Vec<Unit>,
) -> Result<(), CallError> {
    let RowTarget { query, ranges, .. } = target;
    let mut chunks = Vec::new();
    let mut bytes = 0;
    for chunk in part.chunks {
        let is_counted = query.read_index(ranges, &chunk.rows, chunk.has_metadata, accumulator);
        if is_counted.map_err(|error| to_call_error(&error))? {
            continue;
        }
        bytes += chunk.bytes;
        if !chunks.is_empty() && is_unit_full(chunks.len(), bytes) {
            units.push(Unit { reader: Arc::clone(&part.reader), chunks: std::mem::take(&mut chunks) });
            bytes = chunk.bytes;
        }
        let needed = query.columns_to_read(ranges, &chunk.rows);
        chunks.push(ChunkWork { place: chunk.place(&part.entry)?, rows: chunk.rows, needed });
    }
    if !chunks.is_empty() {
        units.push(Unit { reader: part.reader, chunks });
    }
    Ok(())
}

/// Groups units into the batches that one thread scans at a time. Without lines, a unit takes hardly longer than a change
/// of thread.
pub(super) fn batch_units(units: Vec<Unit>, threads: usize) -> Vec<Vec<Unit>> {
    let max_units = (units.len() / (BATCHES_PER_THREAD * threads)).clamp(1, MAX_BATCH_UNITS);
    let mut batches: Vec<Vec<Unit>> = Vec::new();
    let mut is_open: bool = false;
    for unit in units {
        let is_light = unit.is_light();
        match batches.last_mut() {
            Some(batch) if is_open && is_light && batch.len() < max_units => batch.push(unit),
            _ => batches.push(vec![unit]),
        }
        is_open = is_light;
    }
    batches
}
