//! Calls of operators: metrics, flushes and the ring.

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Request, StatusCode};
use serde::Deserialize;
use serde_json::Value;

use super::call::JSON;
use crate::client::Client;
use crate::error::ClientError;
use crate::target::with_query;

/// The ingesters that a server knows.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Ring {
    /// Objects with `id`, `name`, `zone`, `state`, `address`, `version` and more.
    #[serde(rename = "shards")]
    pub ingesters: Vec<Value>,
    /// The reasons why no zone may be stopped. `None` if the server is not part of a cluster.
    #[serde(rename = "stop_blockers")]
    pub blockers: Option<Vec<String>>,
    #[serde(default = "no_replication")]
    pub replication_factor: u64,
}

impl Client {
    /// The server's own metrics, in the text format of Prometheus.
    pub async fn metrics(&self) -> Result<String, ClientError> {
        self.call(Request::get("/metrics").body(Bytes::new())?).await
    }

    /// Starts a flush of all tenants, and does not wait for it.
    pub async fn start_flush(&self) -> Result<(), ClientError> {
        self.post("/flush", JSON, Bytes::new()).await
    }

    /// Returns when the rows of all tenants are in the store.
    pub async fn flush_all(&self) -> Result<(), ClientError> {
        self.post("/flush/all", JSON, Bytes::new()).await
    }

    /// Returns when the rows of the client's tenant are in the store.
    pub async fn flush_tenant(&self) -> Result<(), ClientError> {
        self.post("/flush/tenant", JSON, Bytes::new()).await
    }

    /// Tells an ingester to leave the ring at its next stop.
    pub async fn prepare_shutdown(&self) -> Result<(), ClientError> {
        self.post("/ingester/prepare_shutdown", JSON, Bytes::new()).await
    }

    pub async fn ring(&self) -> Result<Ring, ClientError> {
        self.get_json(Request::get("/ring")).await?.decode()
    }

    /// Declares an ingester lost. Without `accepts_loss`, the server refuses if rows may exist only there.
    pub async fn forget_ingester(&self, id: &str, accepts_loss: bool) -> Result<(), ClientError> {
        let target = with_query("/ring", [("forget", id), ("accept_loss", &accepts_loss.to_string())]);
        let response =
            self.send(Request::post(target).header(CONTENT_TYPE, JSON).body(Bytes::new())?).await?;
        let status = response.status();
        // The ring page confirms a change with a redirect to itself.
        if status.is_success() || status == StatusCode::FOUND {
            Ok(())
        } else {
            Err(ClientError::status(status, response.body()))
        }
    }
}

fn no_replication() -> u64 {
    1
}
