//! The secret that the processes of a cluster share if none is configured.
//!
//! | object in `.nodes/` | written when | content |
//! |---|---|---|
//! | `secret` | a process finds it missing | the secret, as text |
//! | `closed` | no process without a secret is left; never deleted | a line break |
//!
//! Several processes may create the secret at once. The last write wins, and the others notice that as a rotation.

use bytes::Bytes;
use larch_types::Secret;

use crate::error::StoreError;
use crate::key::Key;
use crate::store::Store;

/// Created secrets have 64 bytes.
const MAX_SECRET_BYTES: u64 = 4096;

impl Store {
    /// Returns `None` if the object is missing or empty.
    pub async fn cluster_secret(&self) -> Result<Option<Secret>, StoreError> {
        let bytes = match self.get(&Key::node_fact("secret"), MAX_SECRET_BYTES).await {
            Err(error) if error.is_missing() => return Ok(None),
            bytes => bytes?,
        };
        Ok(Some(Secret::new(String::from_utf8_lossy(&bytes).trim())).filter(|secret| !secret.is_empty()))
    }

    pub async fn put_cluster_secret(&self, secret: &Secret) -> Result<(), StoreError> {
        self.put(&Key::node_fact("secret"), Bytes::from(secret.reveal().to_owned())).await
    }

    /// Whether all processes need a secret.
    pub async fn is_cluster_closed(&self) -> Result<bool, StoreError> {
        match self.get(&Key::node_fact("closed"), MAX_SECRET_BYTES).await {
            Err(error) if error.is_missing() => Ok(false),
            found => found.map(|_| true),
        }
    }

    pub async fn close_cluster(&self) -> Result<(), StoreError> {
        self.put(&Key::node_fact("closed"), Bytes::from_static(b"\n")).await
    }
}
