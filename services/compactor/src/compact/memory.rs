//! The memory budget of parallel merges.

use std::sync::Arc;

use larch_merge::MAX_KEPT_BYTES;
use larch_proto::SegmentEntry;
use larch_segment::full_chunk_bytes;
use larch_types::ByteSize;
use tokio::sync::{Semaphore, SemaphorePermit};

const MIB: u64 = 1 << 20;

/// The inputs, the output, and the spare capacity of its buffer.
const COPIES_OF_STORED_BYTES: u64 = 3;

/// The chunk that is being written, in its raw and encoded forms, and the tables of zstd.
const WRITER_CHUNKS: u64 = 4;

/// The limit of a merge for the filters of delete requests.
const FILTER_BYTES: u64 = 128 * MIB;

/// Memory for the merges of the main lane. Clones share it.
#[derive(Clone)]
pub(crate) struct MergeMemory {
    /// One permit for each MiB.
    free: Arc<Semaphore>,
    total_mib: u32,
}

impl MergeMemory {
    pub(crate) fn new(total: ByteSize) -> Self {
        let total_mib = u32::try_from(total.as_u64().div_ceil(MIB)).unwrap_or(u32::MAX);
        Self { free: Arc::new(Semaphore::new(total_mib as usize)), total_mib }
    }

    /// Waits for running merges to free the memory. Merges get it in the order of their arrival, so small ones cannot starve
    /// a large one. A merge that exceeds the whole budget runs alone.
    ///
    /// # Cancel safety
    /// Dropping the future leaves the queue.
    pub(super) async fn reserve(&self, bytes: u64) -> Option<SemaphorePermit<'_>> {
        let mib = u32::try_from(bytes.div_ceil(MIB)).unwrap_or(u32::MAX);
        // This cannot fail, because nobody closes the semaphore.
        self.free.acquire_many(mib.min(self.total_mib)).await.ok()
    }
}

/// Estimates the peak memory of a merge from the catalog.
pub(super) fn estimate_memory(entries: &[SegmentEntry], has_deletes: bool) -> u64 {
    // A merge decodes one chunk of each input at a time, and keeps up to `MAX_KEPT_BYTES` of others.
    let chunk_bytes =
        |entry: &SegmentEntry| full_chunk_bytes(entry.rows as usize, entry.raw_bytes as usize) as u64;
    let mut bytes = WRITER_CHUNKS * entries.iter().map(chunk_bytes).max().unwrap_or(0)
        + if has_deletes { FILTER_BYTES } else { 0 };
    let mut other_chunks = 0_u64;
    for entry in entries {
        let stored = entry.object_bytes.saturating_mul(COPIES_OF_STORED_BYTES);
        bytes = bytes.saturating_add(stored).saturating_add(entry.raw_bytes.min(chunk_bytes(entry)));
        other_chunks = other_chunks.saturating_add(entry.raw_bytes.saturating_sub(chunk_bytes(entry)));
    }
    bytes.saturating_add(other_chunks.min(MAX_KEPT_BYTES))
}
