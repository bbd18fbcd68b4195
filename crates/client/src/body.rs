//! The body of a response, read piece by piece.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::upgrade::{OnUpgrade, Upgraded};
use tokio::time::timeout;

use crate::connection::{Connection, Pool};
use crate::error::ClientError;

/// A response body that is still arriving. Dropping it before its end closes the connection.
pub struct Body {
    incoming: Incoming,
    /// `None` after the end of the body.
    connection: Option<Connection>,
    pool: Arc<Pool>,
    /// Limit for each piece.
    timeout: Duration,
}

impl Body {
    pub(crate) fn new(
        incoming: Incoming,
        connection: Connection,
        pool: Arc<Pool>,
        timeout: Duration,
    ) -> Self {
        Self { incoming, connection: Some(connection), pool, timeout }
    }

    /// Returns the next piece, or `None` at the end. Fails if the server is silent for the client's timeout.
    ///
    /// # Cancel safety
    /// No data is lost.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, ClientError> {
        let server = &self.pool.endpoint;
        while let Some(connection) = &mut self.connection {
            let frame = timeout(self.timeout, connection.drive(self.incoming.frame())).await;
            let frame = frame
                .map_err(|_| ClientError::Timeout { server: server.to_string(), limit: self.timeout })?;
            let Some(frame) = frame else { break };
            // Trailers are skipped.
            if let Ok(data) = frame.map_err(|error| ClientError::broken(server, &error))?.into_data() {
                return Ok(Some(data));
            }
        }
        if let Some(connection) = self.connection.take() {
            self.pool.put_back(connection);
        }
        Ok(None)
    }

    /// Reads the rest into memory.
    pub async fn collect(mut self, max_bytes: usize) -> Result<Bytes, ClientError> {
        let mut all = BytesMut::new();
        while let Some(chunk) = self.chunk().await? {
            if all.len() + chunk.len() > max_bytes {
                return Err(ClientError::TooLarge {
                    server: self.pool.endpoint.to_string(),
                    limit: max_bytes,
                });
            }
            all.extend_from_slice(&chunk);
        }
        Ok(all.freeze())
    }

    /// Takes over the socket after the status 101.
    pub(crate) async fn upgrade(self, upgrade: OnUpgrade) -> hyper::Result<Upgraded> {
        match self.connection {
            Some(mut connection) => connection.drive(upgrade).await,
            None => upgrade.await,
        }
    }
}
