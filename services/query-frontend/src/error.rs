//! Errors of the query API, with the messages that Loki's clients expect.

use larch_api::{Denial, ParamError, TenantError};
use larch_logql::{BudgetError, EvalError, ParseError};
use larch_rpc::CallError;
use larch_types::ErrorKind;

use crate::engines::SqlError;
use crate::limits::LimitError;
use crate::queue::QueueError;

/// A querier that stops at its limit of bytes begins its error with this text of Loki.
const PIECE_TOO_LARGE: &str = "query too large to execute on a single querier";

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub(crate) enum ReadError {
    #[error(transparent)]
    Tenant(#[from] TenantError),
    /// The caller's daily budget is used up.
    #[error(transparent)]
    Budget(Denial),
    #[error("http: request body too large")]
    BodyTooLarge,
    #[error("the client disconnected while sending the request body")]
    BodyBroken,
    #[error(
        "support for Parquet encoded responses is disabled. Enable with \
         -frontend.support-parquet-encoding=true"
    )]
    Parquet,
    #[error(transparent)]
    Param(#[from] ParamError),
    #[error(transparent)]
    Parse(#[from] ParseError),
    #[error("legacy endpoints only support streams result type")]
    LegacyMetric,
    #[error("the parts of a query cannot select different tenants")]
    TenantsDiffer,
    #[error(transparent)]
    Limit(#[from] LimitError),
    #[error(transparent)]
    Evaluation(#[from] EvalError),
    #[error(transparent)]
    Queue(#[from] QueueError),
    #[error(transparent)]
    Sql(#[from] SqlError),
    #[error(
        "request timed out, decrease the duration of the request or add more label matchers (prefer exact \
         match over regex match) to reduce the amount of data processed"
    )]
    TimedOut,
    /// A timeout for which another party is to blame, not the size of the query.
    #[error("request timed out: {0}")]
    Waited(String),
    #[error("the request was cancelled by the client")]
    Cancelled,
    /// Queriers disconnected repeatedly while they ran the piece.
    #[error("queriers disconnected {0} times while running a piece of the query")]
    Lost(u32),
    /// Error returned by a querier.
    #[error(transparent)]
    Piece(CallError),
    #[error("a querier returned an invalid result: {0}")]
    Malformed(String),
    #[error("merging the results failed; the log of the query-frontend has details")]
    Panicked,
    #[error("not found")]
    VolumeDisabled,
}

impl ReadError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Tenant(error) => error.kind(),
            Self::Budget(denial) => denial.kind,
            Self::BodyTooLarge => ErrorKind::TooLarge,
            Self::Param(error) => error.kind(),
            Self::Parse(error) => error.kind(),
            Self::Limit(error) => error.kind(),
            Self::Evaluation(error) => error.kind(),
            Self::Queue(error) => error.kind(),
            Self::Sql(error) => error.kind(),
            Self::Piece(error) => error.kind(),
            Self::BodyBroken | Self::Parquet | Self::LegacyMetric | Self::TenantsDiffer => ErrorKind::Invalid,
            Self::TimedOut | Self::Waited(_) => ErrorKind::Timeout,
            Self::Cancelled => ErrorKind::Cancelled,
            Self::Lost(_) => ErrorKind::Unavailable,
            Self::Malformed(_) | Self::Panicked => ErrorKind::Internal,
            Self::VolumeDisabled => ErrorKind::NotFound,
        }
    }

    /// The error for a caller with a label policy. Sizes of reads depend on hidden streams.
    pub(crate) fn without_sizes(self) -> Self {
        match self {
            Self::Limit(
                LimitError::QueryBytes { .. }
                | LimitError::PieceBytes { .. }
                | LimitError::UnshardableBytes { .. }
                | LimitError::ShardBytes { .. },
            ) => LimitError::Bytes.into(),
            Self::Piece(error) if error.text().starts_with(PIECE_TOO_LARGE) => LimitError::Bytes.into(),
            other => other,
        }
    }
}

impl From<BudgetError> for ReadError {
    fn from(error: BudgetError) -> Self {
        Self::Evaluation(error.into())
    }
}

impl From<CallError> for ReadError {
    fn from(error: CallError) -> Self {
        match error.kind() {
            ErrorKind::Timeout if error.names_wait() => Self::Waited(error.text().to_owned()),
            ErrorKind::Timeout => Self::TimedOut,
            ErrorKind::Cancelled => Self::Cancelled,
            _ => Self::Piece(error),
        }
    }
}
