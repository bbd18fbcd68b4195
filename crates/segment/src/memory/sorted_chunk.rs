//! Full chunk of an arena: sorted rows whose contents no longer change.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::Timestamp;

use crate::batch::{Batch, RowView};
use crate::page::stamps::RowStamp;
use crate::reader::chunk::{Chunk, ChunkInfo};

/// Batch sorted by stream, time and stamp, which can still be addressed in order of arrival.
pub(crate) struct SortedChunk {
    batch: Arc<Batch>,
    chunk: Arc<Chunk>,
    /// Sorted position of each row, by order of arrival. Chunks are small enough for 16 bits.
    places: Box<[u16]>,
    /// Newer stamps of rows, by sorted position, that are not in the batch yet.
    stamp_overrides: BTreeMap<u16, RowStamp>,
}

impl SortedChunk {
    pub(crate) fn new(unsorted: &Batch) -> Self {
        let order = sorted_order(unsorted);
        let mut places = vec![0_u16; order.len()].into_boxed_slice();
        for (place, row) in order.iter().enumerate() {
            places[*row as usize] = place as u16;
        }
        let batch = Arc::new(unsorted.permuted(&order));
        let chunk = Arc::new(chunk_of(&batch));
        Self { batch, chunk, places, stamp_overrides: BTreeMap::new() }
    }

    pub(crate) const fn batch(&self) -> &Arc<Batch> {
        &self.batch
    }

    pub(crate) const fn chunk(&self) -> &Arc<Chunk> {
        &self.chunk
    }

    /// The n-th row in order of arrival.
    pub(crate) fn row_by_arrival(&self, row: usize) -> RowView<'_> {
        let place = self.places[row];
        let mut view = self.batch.row(usize::from(place));
        view.stamp = self.stamp_overrides.get(&place).copied().or(view.stamp);
        view
    }

    /// Changes the stamp of the n-th row in order of arrival, because an older copy of it has arrived.
    pub(crate) fn set_stamp(&mut self, row: usize, stamp: RowStamp) {
        self.stamp_overrides.insert(self.places[row], stamp);
    }

    /// Writes all changed stamps into the batch and restores the sort order. Changed stamps come in large
    /// numbers, so this is done once, before the chunk is read.
    pub(crate) fn apply_stamp_overrides(&mut self) -> &Self {
        if !self.stamp_overrides.is_empty() {
            let mut batch = Batch::clone(&self.batch);
            for (place, stamp) in &self.stamp_overrides {
                batch.set_stamp(usize::from(*place), *stamp);
            }
            let mut sorted = Self::new(&batch);
            for place in &mut self.places {
                *place = sorted.places[usize::from(*place)];
            }
            sorted.places = std::mem::take(&mut self.places);
            *self = sorted;
        }
        self
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.batch.memory_bytes() + self.places.len() * size_of::<u16>()
    }
}

fn sorted_order(batch: &Batch) -> Vec<u32> {
    // Stream, time and row in one number sort faster than rows that are looked up for each comparison.
    let mut keys: Vec<u128> = Vec::with_capacity(batch.len());
    for (row, time) in batch.times().iter().enumerate() {
        let time = time.abs_diff(i64::MIN);
        keys.push((u128::from(batch.stream(row)) << 96) | (u128::from(time) << 32) | row as u128);
    }
    keys.sort();
    for tied in keys.chunk_by_mut(|one, next| (*one >> 32) == (*next >> 32)) {
        tied.sort_by_key(|key| batch.stamp(*key as u32 as usize));
    }
    keys.iter().map(|key| *key as u32).collect()
}

/// Makes a batch readable as a chunk. It must not be empty.
pub(crate) fn chunk_of(batch: &Arc<Batch>) -> Chunk {
    let (first, last) = batch.time_range(0..batch.len());
    let rows = batch.len();
    let info = ChunkInfo {
        rows,
        raw_bytes: batch.raw_bytes() as u64,
        first_time: Timestamp::from_nanos(first),
        last_time: Timestamp::from_nanos(last),
        first_stream: batch.stream(0),
        last_stream: batch.stream(rows - 1),
    };
    Chunk::in_memory(Arc::clone(batch), info)
}
