//! Calls that store lines and rules.

use bytes::Bytes;

use super::call::JSON;
use crate::client::Client;
use crate::error::ClientError;
use crate::target::percent_encode;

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
            PushFormat::Protobuf => "application/x-protobuf",
        };
        self.post("/loki/api/v1/push", content_type, body.into()).await
    }

    /// Creates or replaces a group of rules, given as YAML or JSON.
    pub async fn set_rule_group(&self, namespace: &str, group: String) -> Result<(), ClientError> {
        let path = format!("/loki/api/v1/rules/{}", percent_encode(namespace));
        self.post(&path, "application/yaml", group.into()).await
    }
}
