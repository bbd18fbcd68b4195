//! Errors of an upload.

use larch_rpc::CallError;
use larch_segment::Corrupt;
use larch_store::{CatalogError, StoreError};
use larch_types::ErrorKind;

use super::rewrite::RewriteError;
use crate::shared::log::LogError;

#[derive(Debug, thiserror::Error)]
pub(super) enum UploadError {
    #[error("read the segment file")]
    File(#[source] CallError),
    #[error("read the segment's footer")]
    Segment(#[from] Corrupt),
    #[error("rewrite the segment under another id")]
    Rewrite(#[from] RewriteError),
    #[error("upload the segment")]
    Put(#[from] StoreError),
    #[error("search the catalog for the segment")]
    Find(#[source] CatalogError),
    #[error("add the segment to the catalog")]
    Add(#[source] CatalogError),
    #[error("write to the log")]
    Log(#[from] LogError),
    #[error("the segment needs a new id, and rewrites are paused because the store refused the last one")]
    RewritesPaused,
    #[error("the upload took longer than ingester.flush_op_timeout")]
    Timeout,
}

impl UploadError {
    pub(super) fn kind(&self) -> ErrorKind {
        match self {
            Self::File(error) => error.kind(),
            Self::Segment(error) => error.kind(),
            Self::Rewrite(error) => error.kind(),
            Self::Put(error) => error.kind(),
            Self::Find(error) | Self::Add(error) => error.kind(),
            Self::Log(error) => error.kind(),
            Self::RewritesPaused => ErrorKind::Unavailable,
            Self::Timeout => ErrorKind::Timeout,
        }
    }

    /// Whether a retry may succeed without an intervention.
    pub(super) fn is_transient(&self) -> bool {
        self.kind().row().retryable
    }

    /// The error with its direct cause. The cause of a failed request includes the store's answer.
    pub(super) fn text(&self) -> String {
        match std::error::Error::source(self) {
            Some(cause) => format!("{self}: {cause}"),
            None => self.to_string(),
        }
    }

    /// For clients that wait for the upload. It is never the client's fault.
    pub(super) fn into_call_error(self) -> CallError {
        let kind = if self.is_transient() { ErrorKind::Unavailable } else { ErrorKind::Internal };
        CallError::new(kind, self.text())
    }
}
