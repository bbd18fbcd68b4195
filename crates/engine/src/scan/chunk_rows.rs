//! The rows of one chunk that a query reads.

use std::sync::Arc;

use larch_logql::InputRow;
use larch_types::Timestamp;

use crate::scan::overlap::ContestedTimes;
use crate::scan::streams::KnownStream;

#[derive(Debug, Clone)]
pub struct ChunkRows {
    /// In the order of their rows.
    pub streams: Vec<StreamRows>,
    /// The position of the chunk in its segment: greater than that of every earlier chunk.
    pub order: u32,
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
}

impl ChunkRows {
    /// Whether another source may have a copy of some row.
    pub fn is_contested(&self) -> bool {
        self.streams.iter().any(StreamRows::is_contested)
    }

    /// The position of a row in its segment. Chunks have at most 2^16 rows, and segments have far fewer chunks.
    pub(crate) const fn place(&self, row: u32) -> u32 {
        self.order << 16 | row
    }
}

/// The rows of one stream in a chunk. They are adjacent and sorted by time.
#[derive(Debug, Clone)]
pub struct StreamRows {
    pub stream: KnownStream,
    pub first_row: u32,
    pub rows: u32,
    /// Only rows with times from `first` to `last`, both inclusive, are read.
    pub first: i64,
    pub last: i64,
    /// Whether some rows may have other times. The same rows can then appear again, with later times.
    pub is_cut: bool,
    /// Bytes of the lines of all rows, if the index knows them.
    pub line_bytes: Option<u64>,
    /// Times at which another source may have a copy of a row.
    pub contested: Option<Arc<ContestedTimes>>,
}

impl StreamRows {
    pub fn is_contested(&self) -> bool {
        self.is_contested_in(self.first, self.last)
    }

    /// Whether a time from `first` to `last`, both inclusive, is contested.
    pub(crate) fn is_contested_in(&self, first: i64, last: i64) -> bool {
        self.contested.as_ref().is_some_and(|contested| contested.touches(first, last))
    }
}

/// A row outside of a chunk.
#[derive(Debug, Clone, Copy)]
pub struct LooseRow<'a> {
    /// `KnownStream::place` of the stream.
    pub stream: u32,
    pub row: InputRow<'a>,
    /// Whether a chunk may have a copy of the row.
    pub is_contested: bool,
    /// Whether another row may have the same stream and time, so that the order of pushes matters.
    pub is_tied: bool,
}
