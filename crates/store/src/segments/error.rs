//! Errors of reading segments.

use std::sync::Arc;

use larch_proto::SegmentEntry;
use larch_segment::{Corrupt, OpenError, ReadError};
use larch_types::{ErrorKind, SegmentId, TenantId};

use crate::catalog::{CatalogError, SegmentPlace};
use crate::error::{StoreError, advice_if_damaged, repair_advice};

/// Cheap to clone, because several callers can wait for the same footer.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SegmentError {
    #[error(transparent)]
    Fetch(Arc<CatalogError>),
    /// The object is missing or truncated.
    #[error("{0}; {advice}", advice = repair_advice(.0.key()))]
    Incomplete(StoreError),
    #[error("open {key}: {source}{}", advice_if_damaged(key, source.is_other_format()))]
    Open {
        key: Arc<str>,
        #[source]
        source: OpenError,
    },
    #[error("read {key}: {source}; {}", repair_advice(key))]
    Read {
        key: Arc<str>,
        #[source]
        source: ReadError,
    },
    #[error("{key} should be segment {wanted}, but is {found}; {}", repair_advice(key))]
    Other { key: Arc<str>, wanted: SegmentId, found: SegmentId },
    #[error("{key} has an invalid footer size of {bytes} bytes; {}", repair_advice(key))]
    LongFooter { key: Arc<str>, bytes: u64 },
}

impl SegmentError {
    /// Adds the name of the object to an error in a page of a stored segment.
    pub fn in_page(tenant: &TenantId, entry: &SegmentEntry, source: impl Into<ReadError>) -> Self {
        Self::read(SegmentPlace::of(tenant, entry).key.as_str(), source)
    }

    pub(super) fn read(key: &str, source: impl Into<ReadError>) -> Self {
        Self::Read { key: key.into(), source: source.into() }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Fetch(error) => error.kind(),
            Self::Incomplete(error) => error.kind(),
            Self::Open { source, .. } => source.kind(),
            Self::Read { source, .. } => source.kind(),
            Self::Other { .. } | Self::LongFooter { .. } => ErrorKind::Corrupt,
        }
    }
}

impl From<CatalogError> for SegmentError {
    fn from(error: CatalogError) -> Self {
        match error {
            CatalogError::Store(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Corrupt) =>
            {
                Self::Incomplete(error)
            }
            error => Self::Fetch(Arc::new(error)),
        }
    }
}

/// Adds the name of the object to an error in a chunk or footer.
pub(super) fn named(key: &str) -> impl Fn(Corrupt) -> SegmentError {
    move |corrupt| SegmentError::read(key, corrupt)
}
