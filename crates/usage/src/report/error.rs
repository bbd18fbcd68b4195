//! The reasons why a report fails.

use larch_api::{InvalidForm, TenantError};
use larch_store::{ObjectError, StoreError};
use larch_types::ErrorKind;
use tokio::task::JoinError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReportError {
    #[error(transparent)]
    Tenant(#[from] TenantError),
    #[error("usage covers all streams of a tenant, so it needs a grant without selectors")]
    Restricted,
    #[error(transparent)]
    Form(#[from] InvalidForm),
    #[error("{0}")]
    Parameter(String),
    #[error("the report has more than {0} rows; ask for fewer days, or for fewer columns in `by`")]
    TooManyRows(usize),
    #[error("too many reports of usage are running; try again")]
    Busy,
    #[error("cannot list the usage: {0}")]
    List(#[from] ObjectError),
    #[error("cannot read the usage: {0}")]
    Store(#[from] StoreError),
    #[error("cannot write the report: {0}")]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

impl ReportError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Tenant(error) => error.kind(),
            Self::Restricted => ErrorKind::Forbidden,
            Self::Form(_) | Self::Parameter(_) | Self::TooManyRows(_) => ErrorKind::Invalid,
            Self::Busy => ErrorKind::TooMany,
            // Also an object that has expired since the listing: the next try does not list it.
            Self::List(_) | Self::Store(_) => ErrorKind::Unavailable,
            Self::Json(_) | Self::Thread(_) => ErrorKind::Internal,
        }
    }
}
