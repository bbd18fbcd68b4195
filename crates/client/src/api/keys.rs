//! Calls that create, list and revoke keys, and `whoami`. Only Larch has them.

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use larch_routes::keys::{CREATE_KEY, Caller, IssuedKey, LIST_KEYS, ListedKey, NewKey, REVOKE_KEY, WHOAMI};
use larch_types::Secret;

use super::call::{JSON, Json, bare, request};
use crate::client::Client;
use crate::error::ClientError;

/// The server shows a key only this once.
#[derive(Debug, Clone)]
pub struct CreatedKey {
    pub id: String,
    pub key: Secret,
}

impl Client {
    /// The call is not repeated after a failure, because that could leave a valid key that nobody knows of.
    pub async fn create_key(&self, key: &NewKey) -> Result<CreatedKey, ClientError> {
        let request = bare(&CREATE_KEY).header(CONTENT_TYPE, JSON).body(serde_json::to_vec(key)?.into())?;
        let response = self.send(request).await?;
        if !response.status().is_success() {
            return Err(ClientError::status(response.status(), response.body()));
        }
        let IssuedKey { listed, key } = serde_json::from_slice(response.body())?;
        Ok(CreatedKey { id: listed.id, key: Secret::new(key) })
    }

    /// All keys, including revoked and expired ones.
    pub async fn keys(&self) -> Result<Vec<ListedKey>, ClientError> {
        Ok(self.get_json(&LIST_KEYS, bare(&LIST_KEYS)).await?.decode()?.keys)
    }

    pub async fn revoke_key(&self, id: &str) -> Result<(), ClientError> {
        let request = request(&REVOKE_KEY, &[], &[("id", Some(id))]);
        self.call(request.body(Bytes::new())?).await.map(drop)
    }

    pub async fn whoami(&self) -> Result<Json<Caller>, ClientError> {
        self.get_json(&WHOAMI, bare(&WHOAMI)).await
    }
}
