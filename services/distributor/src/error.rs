//! Errors that reject a whole push, with the messages that clients expect.

use http::StatusCode;
use larch_api::{Denial, TenantError};
use larch_ingest_rules::{InvalidRule, RuleError};
use larch_logql::InvalidName;
use larch_rpc::CallError;
use larch_types::{ErrorKind, quoted};

use crate::decode::DecodeError;
use crate::decompress::DecompressError;
use crate::import::ImportRefusal;
use crate::inflight::InflightLimitReached;
use crate::labels::LabelError;
use crate::media_type::InvalidMediaType;
use crate::oversize::Oversize;
use crate::rate::RateExceeded;

/// Reason for rejecting a push. Nothing is stored, or not reliably.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PushError {
    #[error("The server cannot accept more requests at this time.")]
    Busy,
    #[error(transparent)]
    Tenant(#[from] TenantError),
    #[error(transparent)]
    Denied(#[from] Denial),
    #[error(transparent)]
    ContentType(#[from] InvalidMediaType),
    #[error("Content-Encoding {} not supported", quoted(.0))]
    ContentEncoding(String),
    #[error("content type: {0} is not supported")]
    OtlpContentType(String),
    #[error("unsupported content encoding {0}: only gzip, lz4 and zstd are supported")]
    OtlpContentEncoding(String),
    #[error("unsupported grpc-encoding {}: use gzip, deflate or zstd", quoted(.0))]
    GrpcEncoding(String),
    #[error("invalid parameter: {0}")]
    Parameter(String),
    #[error("invalid X-Loki-Backfill-Shard header: value length {0} exceeds limit of {MAX_SHARD_BYTES}")]
    LongShard(usize),
    #[error("invalid X-Loki-Backfill-Shard header: value is not a valid label value")]
    InvalidShard,
    #[error("request body too large: message size too large than max ({size} vs {max})")]
    BodyTooLarge { size: u64, max: u64 },
    #[error("request body too large: {0}")]
    Decompressed(DecompressError),
    #[error("request body too large: {0}")]
    TooManyElements(DecodeError),
    #[error("timed out reading the request body")]
    BodyLate,
    #[error("the client disconnected while sending the request body")]
    BodyBroken,
    #[error("{0}")]
    Undecodable(String),
    #[error("snappy: corrupt input (set Content-Type: application/json)")]
    JsonWithoutType,
    #[error(transparent)]
    Labels(#[from] LabelError),
    #[error("error at least one valid stream is required for ingestion")]
    NoStreams,
    #[error(transparent)]
    MetadataName(#[from] InvalidName),
    #[error(transparent)]
    InvalidRule(#[from] InvalidRule),
    /// The rules ran out of time, or failed for the labels of a stream.
    #[error("the push cannot pass the ingest rules, because {0}")]
    Rules(#[from] RuleError),
    #[error(transparent)]
    Rate(#[from] RateExceeded),
    #[error(transparent)]
    Oversize(#[from] Oversize),
    #[error("an import must be protobuf in a snappy block: send Content-Type: application/x-protobuf")]
    ImportFormat,
    #[error(transparent)]
    Import(#[from] ImportRefusal),
    /// Error of the ingesters for the last failed stream, or the lack of ingesters.
    #[error("{0}")]
    Ingester(CallError),
}

/// Maximum length of the backfill header.
pub(crate) const MAX_SHARD_BYTES: usize = 128;

/// Maximum value of `Retry-After`. Rates change within a minute anyway.
const MAX_RETRY_SECONDS: u64 = 60;

impl PushError {
    /// Returns true for errors that operators should look at.
    pub(crate) fn is_failure(&self) -> bool {
        self.kind().http() >= 500 && !matches!(self, Self::Busy | Self::BodyLate)
    }

    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Busy | Self::InvalidRule(_) | Self::Rules(RuleError::Stopped) => ErrorKind::Unavailable,
            Self::Tenant(error) => error.kind(),
            Self::Denied(denial) => denial.kind,
            Self::BodyTooLarge { .. }
            | Self::Decompressed(_)
            | Self::Oversize(_)
            | Self::Labels(LabelError::TooLarge { .. })
            | Self::TooManyElements(_) => ErrorKind::TooLarge,
            Self::BodyLate => ErrorKind::Timeout,
            Self::BodyBroken => ErrorKind::Cancelled,
            Self::NoStreams => ErrorKind::Unprocessable,
            Self::MetadataName(error) => error.kind(),
            Self::Rate(_) => ErrorKind::TooMany,
            Self::Import(error) => error.kind(),
            Self::Ingester(error) => error.kind(),
            Self::ContentType(_)
            | Self::ContentEncoding(_)
            | Self::OtlpContentType(_)
            | Self::OtlpContentEncoding(_)
            | Self::GrpcEncoding(_)
            | Self::Parameter(_)
            | Self::LongShard(_)
            | Self::InvalidShard
            | Self::Undecodable(_)
            | Self::JsonWithoutType
            | Self::ImportFormat
            | Self::Rules(_)
            | Self::Labels(_) => ErrorKind::Invalid,
        }
    }

    /// Whether the text may contain parts of the push, which no ingest rule has seen.
    pub(crate) fn quotes_push(&self) -> bool {
        matches!(self, Self::Undecodable(_) | Self::Parameter(_) | Self::Labels(_) | Self::MetadataName(_))
    }

    /// Returns the value for `Retry-After` in seconds.
    pub(crate) fn retry_seconds(&self) -> u64 {
        let wait = match self {
            Self::Rate(error) => error.wait,
            Self::Import(ImportRefusal::Rate { wait, .. }) => Some(*wait),
            _ => return 1,
        };
        // Clients retry even a push that can never fit.
        wait.map_or(MAX_RETRY_SECONDS, |wait| {
            wait.as_nanos().div_ceil(1_000_000_000).clamp(1, MAX_RETRY_SECONDS.into()) as u64
        })
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.kind().http()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

impl From<InflightLimitReached> for PushError {
    fn from(_: InflightLimitReached) -> Self {
        Self::Busy
    }
}

impl From<DecompressError> for PushError {
    fn from(error: DecompressError) -> Self {
        match error {
            DecompressError::InflightLimitReached => Self::Busy,
            DecompressError::TooLarge { .. } => Self::Decompressed(error),
            DecompressError::Snappy | DecompressError::Stream(_) => Self::Undecodable(error.to_string()),
        }
    }
}

impl From<DecodeError> for PushError {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::Invalid(text) => Self::Undecodable(text),
            DecodeError::InflightLimitReached => Self::Busy,
            DecodeError::TooMany { .. } | DecodeError::TooLong | DecodeError::TooManyCopies => {
                Self::TooManyElements(error)
            }
        }
    }
}
