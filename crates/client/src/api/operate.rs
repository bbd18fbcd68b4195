//! Calls of operators: metrics, flushes and the ring.

use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use larch_routes::cluster::{FORGET_INGESTER, RING, RingMember};
use larch_routes::operations::{FLUSH, FLUSH_ALL, FLUSH_TENANT, METRICS, PREPARE_SHUTDOWN};

use super::call::{JSON, bare, request};
use crate::client::Client;
use crate::error::ClientError;

/// The ingesters that a server knows.
#[derive(Debug, Clone, PartialEq)]
pub struct Ring {
    pub ingesters: Vec<RingMember>,
    /// The reasons why no zone may be stopped. `None` if the server is not part of a cluster.
    pub blockers: Option<Vec<String>>,
    pub replication_factor: u64,
}

impl Client {
    /// The server's own metrics, in the text format of Prometheus.
    pub async fn metrics(&self) -> Result<String, ClientError> {
        self.call(bare(&METRICS).body(Bytes::new())?).await
    }

    /// Starts a flush of all tenants, and does not wait for it.
    pub async fn start_flush(&self) -> Result<(), ClientError> {
        self.post(bare(&FLUSH), JSON, Bytes::new()).await
    }

    /// Returns when the rows of all tenants are in the store.
    pub async fn flush_all(&self) -> Result<(), ClientError> {
        self.post(bare(&FLUSH_ALL), JSON, Bytes::new()).await
    }

    /// Returns when the rows of the client's tenant are in the store.
    pub async fn flush_tenant(&self) -> Result<(), ClientError> {
        self.post(bare(&FLUSH_TENANT), JSON, Bytes::new()).await
    }

    /// Tells an ingester to leave the ring at its next stop.
    pub async fn prepare_shutdown(&self) -> Result<(), ClientError> {
        self.post(bare(&PREPARE_SHUTDOWN), JSON, Bytes::new()).await
    }

    pub async fn ring(&self) -> Result<Ring, ClientError> {
        let page = self.get_json(&RING, bare(&RING)).await?.decode()?;
        let replication_factor = page.replication_factor.unwrap_or(1);
        Ok(Ring { ingesters: page.members, blockers: page.stop_blockers, replication_factor })
    }

    /// Declares an ingester lost. Without `accepts_loss`, the server refuses if rows may exist only there.
    pub async fn forget_ingester(&self, id: &str, accepts_loss: bool) -> Result<(), ClientError> {
        let accepts_loss = accepts_loss.to_string();
        let request =
            request(&FORGET_INGESTER, &[], &[("forget", Some(id)), ("accept_loss", Some(&accepts_loss))]);
        let response = self.send(request.header(CONTENT_TYPE, JSON).body(Bytes::new())?).await?;
        let status = response.status();
        // The ring page confirms a change with a redirect to itself.
        if status.is_success() || status == StatusCode::FOUND {
            Ok(())
        } else {
            Err(ClientError::status(status, response.body()))
        }
    }
}
