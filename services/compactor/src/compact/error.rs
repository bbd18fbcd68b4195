//! Errors of compaction.

use larch_merge::MergeError;
use larch_store::{CareError, CatalogError, SegmentError, StoreError};
use larch_types::{ErrorKind, SegmentId, TombstoneId};

use crate::sweep::SweepError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CompactError {
    #[error(transparent)]
    Care(#[from] CareError),
    #[error("{1}")]
    Segment(SegmentId, #[source] SegmentError),
    #[error(transparent)]
    Merge(#[from] MergeError),
    #[error(transparent)]
    Clock(#[from] SweepError),
    #[error("delete request {0} cannot be applied: {1}")]
    Delete(TombstoneId, String),
    #[error("merging panicked")]
    Panic,
}

impl CompactError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Care(error) => error.kind(),
            Self::Segment(_, error) => error.kind(),
            Self::Merge(error) => error.kind(),
            Self::Clock(_) => ErrorKind::Unavailable,
            Self::Delete(..) | Self::Panic => ErrorKind::Internal,
        }
    }

    /// The segment that is damaged or missing, if that is the problem.
    pub(crate) fn broken_segment(&self) -> Option<SegmentId> {
        match self {
            Self::Merge(error) => error.damaged(),
            Self::Segment(_, SegmentError::Fetch(_)) => None,
            Self::Segment(id, _) => Some(*id),
            _ => None,
        }
    }
}

impl From<StoreError> for CompactError {
    fn from(error: StoreError) -> Self {
        Self::Care(error.into())
    }
}

impl From<CatalogError> for CompactError {
    fn from(error: CatalogError) -> Self {
        Self::Care(error.into())
    }
}
