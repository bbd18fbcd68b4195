//! Errors of compaction.

use std::sync::Weak;
use std::time::Duration;

use larch_engine::request_id;
use larch_merge::MergeError;
use larch_store::{CatalogError, ObjectError, SegmentError, StoreError};
use larch_types::{DeleteRequestId, ErrorKind, SegmentId};

use crate::sweep::SweepError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CompactError {
    #[error(transparent)]
    Object(#[from] ObjectError),
    #[error("{1}")]
    Segment(SegmentId, #[source] SegmentError),
    #[error(transparent)]
    Merge(#[from] MergeError),
    #[error(transparent)]
    Clock(#[from] SweepError),
    #[error("delete request {} is set aside: {}", request_id(*.0), .1)]
    SetAside(DeleteRequestId, String),
    /// `requests` shared the time. They are sorted. `thread` is alive until the work has noticed its stop.
    #[error("applying delete requests to segments took more than {}s; use cheaper filters", .limit.as_secs())]
    Slow { limit: Duration, requests: Vec<DeleteRequestId>, thread: Weak<()> },
    #[error("compiling delete requests took more than {}s; use cheaper filters", .limit.as_secs())]
    SlowCompilation { limit: Duration },
    /// The policy is out of date.
    #[error("a delete request was cancelled during the merge")]
    Cancelled,
    #[error("merging panicked")]
    Panic,
}

impl CompactError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Object(error) => error.kind(),
            Self::Segment(_, error) => error.kind(),
            Self::Merge(error) => error.kind(),
            Self::Clock(_) => ErrorKind::Unavailable,
            Self::SetAside(..) | Self::Slow { .. } | Self::SlowCompilation { .. } => ErrorKind::Invalid,
            Self::Cancelled => ErrorKind::Cancelled,
            Self::Panic => ErrorKind::Internal,
        }
    }

    /// The delete request that has exceeded its time or memory alone, if that is the problem.
    pub(crate) fn failed_request(&self) -> Option<DeleteRequestId> {
        match self {
            Self::Merge(MergeError::Delete(id, _)) => Some(*id),
            Self::Slow { requests, .. } if requests.len() == 1 => requests.first().copied(),
            _ => None,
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
        Self::Object(error.into())
    }
}

impl From<CatalogError> for CompactError {
    fn from(error: CatalogError) -> Self {
        Self::Object(error.into())
    }
}
