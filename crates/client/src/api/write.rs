//! Calls that store lines.

use bytes::Bytes;
use larch_routes::pushes::{IMPORT, IMPORT_LIMITS, ImportLimits, LOKI_PUSH};

use super::call::{JSON, Json, bare};
use crate::client::Client;
use crate::error::ClientError;

const PROTOBUF: &str = "application/x-protobuf";

/// Encoding of a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PushFormat {
    Json,
    /// Protobuf in a snappy block, as agents send it.
    Protobuf,
}

impl Client {
    /// Sends an encoded push. A retry doubles no line, because the server merges equal rows.
    pub async fn push(&self, format: PushFormat, body: impl Into<Bytes>) -> Result<(), ClientError> {
        let content_type = match format {
            PushFormat::Json => JSON,
            PushFormat::Protobuf => PROTOBUF,
        };
        self.post(bare(&LOKI_PUSH), content_type, body.into()).await
    }

    /// Sends history in the encoding [`PushFormat::Protobuf`]. It is stored as it is, whatever its age.
    pub async fn import(&self, body: impl Into<Bytes>) -> Result<(), ClientError> {
        self.post(bare(&IMPORT), PROTOBUF, body.into()).await
    }

    /// The limits that decide what the tenant can import, by their names in `limits_config`.
    pub async fn import_limits(&self) -> Result<Json<ImportLimits>, ClientError> {
        self.get_json(&IMPORT_LIMITS, bare(&IMPORT_LIMITS)).await
    }
}
