//! Decides whether the bytes of an object are intact.

use bytes::Bytes;
use larch_proto::{Partition, SegmentEntry};
use larch_types::SegmentId;

use crate::catalog::{CatalogSets, DecodeError, Fact, MAX_FACT_BYTES, embedding_add};
use crate::deletes::{DeleteDocument, InvalidDeleteDocument};
use crate::error::{Failure, StoreError};
use crate::key::{FactKind, FactName, Key};
use crate::listing::ObjectError;
use crate::store::Store;

/// A problem with one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Key of the object.
    pub object: String,
    pub problem: Problem,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// The catalog names it, but it does not exist.
    Missing,
    /// The content is damaged.
    Corrupt(String),
    /// It was a damaged fact. It was renamed and no longer hides its partition.
    SetAside(String),
    /// It was a damaged or missing fact. The catalog no longer needs it, and the rows that it embedded are lost.
    GivenUp(String),
    /// It exists, but the catalog does not name it. An unfinished upload leaves such objects, and the sweeper deletes
    /// them after two days.
    Orphan,
}

impl Problem {
    /// Whether queries may fail or miss rows because of it.
    pub const fn is_damage(&self) -> bool {
        matches!(self, Self::Missing | Self::Corrupt(_))
    }
}

/// The way in which the bytes of an object differ from its [`Content`].
#[derive(Debug, thiserror::Error)]
pub enum Corruption {
    #[error(transparent)]
    Segment(#[from] larch_segment::OpenError),
    #[error("it is segment {found}, but the catalog names {expected}")]
    OtherSegment { found: SegmentId, expected: SegmentId },
    #[error("its rows differ from the catalog entry")]
    OtherRows,
    #[error(transparent)]
    Fact(#[from] DecodeError),
    #[error("it belongs to another partition")]
    OtherPartition,
    #[error(transparent)]
    Delete(#[from] InvalidDeleteDocument),
    #[error("it is truncated")]
    Truncated,
    #[error("it is too large")]
    TooLarge,
}

impl Corruption {
    /// The damage of the object. One that another build has written may be intact, so that is an error.
    pub(super) fn into_problem(self, key: &Key) -> Result<Problem, ObjectError> {
        let is_other_format = match &self {
            Self::Segment(error) => error.is_other_format(),
            Self::Fact(DecodeError::Version(_)) | Self::Delete(InvalidDeleteDocument::Version(_)) => true,
            _ => false,
        };
        if is_other_format {
            return Err(ObjectError::OtherFormat { key: key.to_string(), problem: self.to_string() });
        }
        Ok(Problem::Corrupt(self.to_string()))
    }
}

/// How thoroughly a segment is verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    /// Detects all damage that happened after the segment was written.
    Checksums,
    /// Also decodes the rows, to detect mistakes of the writer.
    Rows,
}

/// The expected content of an object.
#[derive(Debug, Clone)]
pub enum Content {
    /// A segment with an object of its own.
    Segment(SegmentEntry),
    /// A fact, and the live segments that it embeds.
    Fact {
        partition: Partition,
        name: FactName,
        embedded: Vec<SegmentEntry>,
    },
    Delete(DeleteDocument),
    /// Any other document.
    Any,
}

impl Content {
    pub fn of_fact(partition: Partition, name: FactName, sets: &CatalogSets) -> Self {
        let is_embedded =
            |entry: &&SegmentEntry| name.kind == FactKind::Add && embedding_add(entry) == Some(name.id);
        Self::Fact { partition, name, embedded: sets.live().filter(is_embedded).cloned().collect() }
    }

    pub(super) fn of_document(key: &Key) -> Self {
        DeleteDocument::of_key(key.as_str()).map_or(Self::Any, Self::Delete)
    }

    /// Maximum size of an intact object. Documents are far smaller than facts.
    pub fn max_bytes(&self) -> u64 {
        match self {
            Self::Segment(entry) => entry.object_bytes,
            Self::Fact { .. } | Self::Delete(_) | Self::Any => MAX_FACT_BYTES,
        }
    }

    pub fn check(&self, bytes: &Bytes, depth: Depth) -> Result<(), Corruption> {
        match self {
            Self::Segment(entry) => check_bytes(bytes, entry, depth),
            Self::Fact { partition, name, embedded } => {
                if Fact::decode(*name, bytes)?.partition != *partition {
                    return Err(Corruption::OtherPartition);
                }
                for entry in embedded {
                    let start = entry.embedded.map_or(0, |place| place.offset) as usize;
                    let segment = bytes.get(start..start.saturating_add(entry.object_bytes as usize));
                    check_bytes(&bytes.slice_ref(segment.ok_or(Corruption::Truncated)?), entry, depth)?;
                }
                Ok(())
            }
            Self::Delete(document) => Ok(document.check(bytes)?),
            Self::Any => Ok(()),
        }
    }

    /// Reads an object and verifies its checksums. The outer error means that nothing is known about the object.
    pub(super) async fn read(&self, store: &Store, key: &Key) -> Result<Result<Bytes, Problem>, ObjectError> {
        let read = match self {
            Self::Segment(entry) => store.get_range(key, 0..entry.object_bytes).await,
            _ => store.get(key, self.max_bytes()).await,
        };
        Ok(match read {
            Ok(bytes) => match self.check(&bytes, Depth::Checksums) {
                Ok(()) => Ok(bytes),
                Err(corruption) => Err(corruption.into_problem(key)?),
            },
            Err(error) => Err(problem_of(error)?),
        })
    }
}

/// The damage that a failed read proves. Returns the error if it proves none.
pub(super) fn problem_of(error: StoreError) -> Result<Problem, StoreError> {
    match error.failure() {
        Failure::Missing => Ok(Problem::Missing),
        Failure::Short => Ok(Problem::Corrupt(Corruption::Truncated.to_string())),
        Failure::TooLarge => Ok(Problem::Corrupt(Corruption::TooLarge.to_string())),
        _ => Err(error),
    }
}

/// Checks that the bytes are the complete segment of the entry.
pub(super) fn check_bytes(bytes: &Bytes, entry: &SegmentEntry, depth: Depth) -> Result<(), Corruption> {
    let segment = match depth {
        Depth::Checksums => larch_segment::verify_checksums(bytes)?,
        Depth::Rows => larch_segment::verify(bytes)?,
    };
    let found = segment.provenance().id;
    let totals = segment.totals();
    if found != entry.id {
        return Err(Corruption::OtherSegment { found, expected: entry.id });
    }
    let times = (totals.first_time, totals.last_time);
    if totals.rows != entry.rows || times != (entry.first, entry.last) {
        return Err(Corruption::OtherRows);
    }
    Ok(())
}
