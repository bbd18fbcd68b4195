//! Errors of the sweeper.

use std::time::Duration;

use larch_proto::Partition;
use larch_store::{CatalogError, InvalidKey, ObjectError, StoreError};
use larch_types::{ErrorKind, TenantId};

#[derive(Debug, thiserror::Error)]
pub(crate) enum SweepError {
    #[error(transparent)]
    Object(#[from] ObjectError),
    #[error("invalid name of an object: {0}")]
    InvalidName(InvalidKey),
    #[error(
        "the clocks of this machine and of the object store differ by {difference:?}, more than {most:?}; correct the wrong one"
    )]
    Clock { difference: Duration, most: Duration },
    #[error(
        "{unnamed} of {segments} segments of {tenant} {partition} are missing from the catalog, so parts of it may be lost and \
         nothing of that day is deleted; larchctl catalog rebuild --tenant {tenant} restores them"
    )]
    Unannounced { tenant: TenantId, partition: Partition, unnamed: usize, segments: usize },
}

impl SweepError {
    /// Label value for the failure metric.
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Self::Object(error) => error.kind().name(),
            Self::InvalidName(_) => ErrorKind::Invalid.name(),
            Self::Clock { .. } => ErrorKind::Unavailable.name(),
            Self::Unannounced { .. } => "unannounced",
        }
    }
}

impl From<StoreError> for SweepError {
    fn from(error: StoreError) -> Self {
        Self::Object(error.into())
    }
}

impl From<CatalogError> for SweepError {
    fn from(error: CatalogError) -> Self {
        Self::Object(error.into())
    }
}
