//! The body of a response, read piece by piece.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::time::timeout;

use crate::endpoint::Endpoint;
use crate::error::ClientError;

/// A response body that is still arriving. Dropping it before its end closes the connection.
pub struct Body {
    inner: larch_http::Body,
    server: Arc<Endpoint>,
    /// Limit for each piece.
    timeout: Duration,
}

impl Body {
    pub(crate) fn new(inner: larch_http::Body, server: Arc<Endpoint>, timeout: Duration) -> Self {
        Self { inner, server, timeout }
    }

    /// Returns the next piece, or `None` at the end. Fails if the server is silent for the client's timeout.
    ///
    /// # Cancel safety
    /// No data is lost.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, ClientError> {
        match timeout(self.timeout, self.inner.chunk()).await {
            Ok(chunk) => chunk.map_err(|error| ClientError::from_http(&self.server, error)),
            Err(_) => Err(ClientError::Timeout { server: self.server.to_string(), limit: self.timeout }),
        }
    }

    /// Reads the rest into memory.
    pub async fn collect(mut self, max_bytes: usize) -> Result<Bytes, ClientError> {
        let mut all = BytesMut::new();
        while let Some(chunk) = self.chunk().await? {
            if all.len() + chunk.len() > max_bytes {
                return Err(ClientError::TooLarge { server: self.server.to_string(), limit: max_bytes });
            }
            all.extend_from_slice(&chunk);
        }
        Ok(all.freeze())
    }

    pub(crate) fn into_inner(self) -> larch_http::Body {
        self.inner
    }
}
