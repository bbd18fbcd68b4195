//! Builds a segment from rows of any streams in any order.

use std::sync::Arc;

use larch_types::{Labels, StreamId};

use crate::batch::Batch;
use crate::footer::Provenance;
use crate::page::stamps::RowStamp;
use crate::row::{Row, RowError, RowIdentity};
use crate::streams::StreamTable;
use crate::writer::{BuiltSegment, Effort, Input, SegmentWriter, WriteError, assemble};

/// A new batch begins at this size. Its columns grow by doubling, and its 32-bit offsets stay valid even if
/// the last row has the maximum size.
const BATCH_BYTES: usize = 8 << 20;

/// Collects rows in memory and writes them as one segment. Servers use an [`Arena`](crate::Arena) instead, which can be
/// read while it fills.
#[derive(Default)]
pub struct SegmentBuilder {
    streams: StreamTable,
    batches: Vec<Batch>,
}

/// Handle of a stream in a [`SegmentBuilder`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BuilderStream {
    place: u32,
    id: StreamId,
}

impl SegmentBuilder {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a stream, or finds the existing one with these labels.
    pub fn stream(&mut self, labels: &Labels) -> Result<BuilderStream, RowError> {
        let id = StreamId::of(labels);
        Ok(BuilderStream { place: self.streams.insert(id, labels)?, id })
    }

    pub fn push(
        &mut self,
        stream: BuilderStream,
        row: &Row<'_>,
        stamp: Option<RowStamp>,
    ) -> Result<(), RowError> {
        row.check()?;
        let identity = RowIdentity::of(stream.id, row.timestamp, row.line, row.metadata.iter().copied());
        if self.batches.last().is_none_or(|batch| batch.buffer_bytes() >= BATCH_BYTES) {
            self.batches.push(Batch::default());
        }
        if let Some(batch) = self.batches.last_mut() {
            batch.push(stream.place, row, identity, stamp);
        }
        Ok(())
    }

    pub fn finish(self, provenance: Provenance, effort: Effort) -> Result<BuiltSegment, WriteError> {
        self.write(SegmentWriter::new(provenance, effort))
    }

    /// Like [`SegmentBuilder::finish`], with a writer that has no rows yet.
    pub fn write(self, writer: SegmentWriter) -> Result<BuiltSegment, WriteError> {
        let batches: Vec<Arc<Batch>> = self.batches.into_iter().map(Arc::new).collect();
        let mut bytes = Vec::new();
        let totals = assemble(
            vec![Input::of_batches(&self.streams, &batches)?],
            |_| true,
            writer,
            |piece| {
                bytes.extend_from_slice(piece);
                Ok::<(), WriteError>(())
            },
        )?;
        Ok(BuiltSegment { bytes, totals })
    }
}
