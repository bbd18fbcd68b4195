//! Sorts the chunks of a log query in the order of the result.

use std::sync::Arc;

use larch_engine::{ChunkRows, LogQuery, Overlaps};
use larch_proto::Direction;
use larch_rpc::CallError;
use larch_types::Timestamp;

use crate::rows::{ChunkPlace, Reader};
use crate::scan::plan::PlanPart;

/// A batch ends at this many raw bytes. Each running batch holds them of the memory of the query.
const MAX_BATCH_BYTES: u64 = 8 << 20;

pub(super) struct LogChunk {
    pub(super) reader: Arc<Reader>,
    pub(super) place: Arc<ChunkPlace>,
    pub(super) rows: ChunkRows,
    /// Time range of the selected rows. Includes both ends.
    pub(super) first: Timestamp,
    pub(super) last: Timestamp,
}

/// The next chunk is last.
pub(super) struct LogChunks(Vec<LogChunk>);

impl LogChunks {
    pub(super) fn new(
        parts: Vec<PlanPart>,
        overlaps: &Overlaps,
        direction: Direction,
    ) -> Result<Self, CallError> {
        let mut chunks = Vec::new();
        for mut part in parts {
            part.set_contested(overlaps);
            for chunk in part.chunks {
                let reader = Arc::clone(&part.reader);
                let place = chunk.place(&part.entry)?;
                chunks.push(LogChunk {
                    reader,
                    place,
                    rows: chunk.rows,
                    first: chunk.first,
                    last: chunk.last,
                });
            }
        }
        // Chunks with the same time stay in the order of their pages, so that they are fetched together.
        chunks.sort_by_key(|chunk| {
            let place = (chunk.place.entry.id, chunk.rows.order);
            std::cmp::Reverse((rank(chunk, direction), place))
        });
        Ok(Self(chunks))
    }

    /// Returns up to `max` chunks that can still have a row of the result. Empty if no more chunk can.
    pub(super) fn next(&mut self, max: usize, query: &LogQuery) -> Vec<LogChunk> {
        let mut batch = Vec::with_capacity(max.min(self.0.len()));
        let mut bytes = 0;
        while batch.len() < max
            && bytes < MAX_BATCH_BYTES
            && let Some(chunk) = self.0.pop()
        {
            if !query.wants(chunk.first, chunk.last) {
                // All later chunks are behind this one.
                self.0.clear();
                break;
            }
            bytes += chunk.place.directory.info().raw_bytes;
            batch.push(chunk);
        }
        batch
    }
}

/// Sort key: chunks with a smaller rank are read first.
fn rank(chunk: &LogChunk, direction: Direction) -> i128 {
    match direction {
        Direction::Forward => i128::from(chunk.first.nanos()),
        Direction::Backward => -i128::from(chunk.last.nanos()),
    }
}
