//! The rows that an evaluation takes.

use larch_types::{Labels, RowOrder, StreamId, Timestamp};
use xxhash_rust::xxh3::Xxh3;

use crate::stage::Row;

/// A stored row. Sources may give rows in any order and the same row several times.
#[derive(Debug, Clone, Copy)]
pub struct InputRow<'a> {
    /// The id of `labels`, so that labels need not be compared.
    pub stream: StreamId,
    pub labels: &'a Labels,
    pub order: RowOrder,
    pub line: &'a [u8],
    /// Structured metadata, as pushed.
    pub metadata: &'a [(&'a str, &'a str)],
    /// The detected level. It is shown with the metadata, but is not part of the row's identity.
    pub level: Option<&'a str>,
}

/// Two rows with the same time and identity are the same row. Larch stores no identity, but cursors contain half of one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Identity(u128);

impl Identity {
    /// Sorts like the identity.
    pub const fn upper_half(self) -> u64 {
        (self.0 >> 64) as u64
    }
}

impl<'a> InputRow<'a> {
    pub fn timestamp(&self) -> Timestamp {
        self.order.timestamp
    }

    /// Loads the row into a pipeline.
    pub fn load_into(&self, work: &mut Row<'a>) {
        work.load(self.labels, self.order.timestamp, self.line);
        for (name, value) in self.metadata {
            work.add_metadata(name, value.as_bytes());
        }
        if let Some(level) = self.level {
            work.add_metadata("detected_level", level.as_bytes());
        }
    }

    /// A 128-bit hash of stream, line and metadata. Collisions are practically impossible.
    pub fn identity(&self) -> Identity {
        let mut hash = Xxh3::new();
        hash.update(&self.stream.as_u128().to_le_bytes());
        hash.update(&(self.line.len() as u64).to_le_bytes());
        hash.update(self.line);
        for (name, value) in self.metadata {
            for text in [name, value] {
                hash.update(&(text.len() as u64).to_le_bytes());
                hash.update(text.as_bytes());
            }
        }
        Identity(hash.digest128())
    }
}
