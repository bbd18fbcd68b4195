//! Input row, its size limits, and the hash that identifies it.

use larch_types::{ErrorKind, Labels, StreamId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

/// Maximum length of a line. A page decodes to at most 64 MiB, so a chunk can hold four such lines.
pub const MAX_LINE_BYTES: usize = 16 << 20;

/// Maximum size of a row's metadata: names, values, and one byte for each pair.
pub const MAX_METADATA_BYTES: usize = 1 << 20;

/// Maximum size of a stream's label names and values together.
pub const MAX_LABELS_BYTES: usize = 1 << 20;

/// Room for the 10 to 20 pairs of a record of OpenTelemetry, with their lengths.
const USUAL_METADATA_BYTES: usize = 1 << 10;

/// Borrowed row of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Row<'a> {
    pub timestamp: Timestamp,
    pub line: &'a [u8],
    /// Structured metadata in the order of the push.
    pub metadata: &'a [(&'a str, &'a str)],
    /// `detected_level`, if Larch derived it. Queries show it with the metadata, but it is not part of the
    /// row's identity.
    pub level: Option<&'a str>,
}

/// Reasons why a row cannot be stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    #[error("line has {0} bytes, the limit is {MAX_LINE_BYTES}")]
    LineTooLong(usize),
    #[error("structured metadata has {0} bytes, the limit is {MAX_METADATA_BYTES}")]
    MetadataTooLarge(usize),
    #[error("stream labels have {0} bytes, the limit is {MAX_LABELS_BYTES}")]
    LabelsTooLarge(usize),
}

impl RowError {
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::TooLarge
    }
}

impl Row<'_> {
    /// Billable size: bytes of the line and of the pushed metadata.
    pub fn raw_bytes(&self) -> usize {
        self.line.len() + metadata_bytes(self.metadata)
    }

    /// Checks that a segment can hold the row.
    pub fn check(&self) -> Result<(), RowError> {
        if self.line.len() > MAX_LINE_BYTES {
            return Err(RowError::LineTooLong(self.line.len()));
        }
        let metadata = metadata_bytes(self.metadata) + self.metadata.len() + self.level.map_or(0, str::len);
        if metadata > MAX_METADATA_BYTES {
            return Err(RowError::MetadataTooLarge(metadata));
        }
        Ok(())
    }
}

pub(crate) fn check_labels(labels: &Labels) -> Result<(), RowError> {
    let bytes = label_bytes(labels);
    if bytes > MAX_LABELS_BYTES { Err(RowError::LabelsTooLarge(bytes)) } else { Ok(()) }
}

pub(crate) fn label_bytes(labels: &Labels) -> usize {
    labels.iter().map(|label| label.name.len() + label.value.len()).sum()
}

/// Level for the histograms: the derived one, or else the pushed `detected_level`.
pub(crate) fn level_of<'a>(metadata: &[(&'a str, &'a str)], derived: Option<&'a str>) -> &'a str {
    let pushed =
        || metadata.iter().rev().find(|(name, _)| *name == "detected_level").map(|(_, level)| *level);
    derived.or_else(pushed).unwrap_or_default()
}

fn metadata_bytes(metadata: &[(&str, &str)]) -> usize {
    metadata.iter().map(|(name, value)| name.len() + value.len()).sum()
}

/// Hash of stream, timestamp, line and pushed metadata. Rows with equal identities are duplicates.
/// Stored histograms contain sums of these hashes, so the algorithm must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RowIdentity(pub u64);

impl RowIdentity {
    /// Line and metadata are hashed separately. A row without metadata, the common case, then needs one pass
    /// over its line and one over a block of fixed size.
    pub fn of<'m>(
        stream: StreamId,
        timestamp: Timestamp,
        line: &[u8],
        metadata: impl Iterator<Item = (&'m str, &'m str)>,
    ) -> Self {
        let mut block = [0_u8; 40];
        block[..16].copy_from_slice(&stream.as_u128().to_le_bytes());
        block[16..24].copy_from_slice(&timestamp.nanos().to_le_bytes());
        block[24..32].copy_from_slice(&xxh3_64(line).to_le_bytes());
        // Joining the texts is faster than a streaming hash of many short pieces.
        let mut joined = Vec::new();
        for (name, value) in metadata {
            if joined.is_empty() {
                joined.reserve(USUAL_METADATA_BYTES);
            }
            for text in [name, value] {
                joined.extend_from_slice(&(text.len() as u64).to_le_bytes());
                joined.extend_from_slice(text.as_bytes());
            }
        }
        if joined.is_empty() {
            return Self(xxh3_64(&block[..32]));
        }
        block[32..].copy_from_slice(&xxh3_64(&joined).to_le_bytes());
        Self(xxh3_64(&block))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(stream: u128, nanos: i64, line: &str, metadata: &[(&str, &str)]) -> u64 {
        let stream = StreamId::from_u128(stream);
        let timestamp = Timestamp::from_nanos(nanos);
        RowIdentity::of(stream, timestamp, line.as_bytes(), metadata.iter().copied()).0
    }

    /// Stored histograms depend on these values: they must never change.
    #[test]
    fn identities_are_frozen() {
        assert_eq!(identity(1, 2, "line", &[]), IDENTITY_PLAIN);
        assert_eq!(identity(1, 2, "line", &[("a", "b"), ("c", "")]), IDENTITY_METADATA);
    }

    const IDENTITY_PLAIN: u64 = 15_149_616_918_352_779_536;
    const IDENTITY_METADATA: u64 = 17_091_013_014_152_929_092;

    #[test]
    fn every_field_changes_the_identity() {
        let all = [
            identity(1, 2, "line", &[]),
            identity(2, 2, "line", &[]),
            identity(1, 3, "line", &[]),
            identity(1, 2, "lines", &[]),
            identity(1, 2, "line", &[("a", "b")]),
            identity(1, 2, "line", &[("ab", "")]),
            identity(1, 2, "line", &[("a", "b"), ("a", "b")]),
        ];
        for (index, one) in all.iter().enumerate() {
            assert!(!all[..index].contains(one), "row {index}");
        }
    }

    #[test]
    fn metadata_limit_counts_pairs() {
        let long = "x".repeat(MAX_METADATA_BYTES);
        let row = Row { timestamp: Timestamp::EPOCH, line: b"", metadata: &[("a", &long)], level: None };
        assert_eq!(row.check(), Err(RowError::MetadataTooLarge(MAX_METADATA_BYTES + 2)));
        assert_eq!(row.raw_bytes(), MAX_METADATA_BYTES + 1);
        let empty_pairs = vec![("", ""); MAX_METADATA_BYTES + 1];
        assert!(Row { metadata: &empty_pairs, ..row }.check().is_err());
    }
}
