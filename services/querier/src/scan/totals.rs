//! Counts the rows of chunks that a query has examined, over all its threads.

use std::sync::atomic::{AtomicU64, Ordering};

use larch_segment::Chunk;

use crate::rows::RowTotals;

#[derive(Default)]
pub(super) struct ChunkTotals {
    rows: AtomicU64,
    bytes: AtomicU64,
}

impl ChunkTotals {
    /// Adds some rows of a chunk, and their share of its bytes.
    pub(super) fn add(&self, chunk: &Chunk, rows: u64) {
        let bytes = chunk.info().raw_bytes * rows / (chunk.rows() as u64).max(1);
        self.rows.fetch_add(rows, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(super) fn add_to(&self, totals: &mut RowTotals) {
        totals.rows += self.rows.load(Ordering::Relaxed);
        totals.line_bytes += self.bytes();
    }
}
