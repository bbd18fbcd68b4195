//! Calls that create, list and revoke keys, and `whoami`. Only Larch has them.

use bytes::Bytes;
use http::Request;
use http::header::CONTENT_TYPE;
use larch_types::{ByteSize, Secret};
use serde::{Deserialize, Serialize};

use super::call::{JSON, Json};
use crate::client::Client;
use crate::error::ClientError;
use crate::target::percent_encode;

const KEYS: &str = "/larch/api/v1/keys";

/// Roles for some tenants.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Grant {
    /// `*` means all. The roles `monitor` and `admin` need none.
    pub tenants: Vec<String>,
    pub roles: Vec<String>,
    /// A stream must match one of them. Empty for all streams.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub selectors: Vec<String>,
}

/// A request for a key.
#[derive(Debug, Clone, Default, Serialize)]
pub struct NewKey {
    pub name: String,
    pub grants: Vec<Grant>,
    /// RFC 3339.
    pub expires: Option<String>,
    pub daily_scanned_bytes: Option<ByteSize>,
}

/// The server shows a key only this once.
#[derive(Debug, Clone)]
pub struct CreatedKey {
    pub id: String,
    pub key: Secret,
}

/// The description of a key. Times are in RFC 3339.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ListedKey {
    pub id: String,
    pub name: String,
    /// `file` or `store`.
    pub source: String,
    pub grants: Vec<Grant>,
    pub creator: Option<String>,
    pub created: Option<String>,
    pub expires: Option<String>,
    pub daily_scanned_bytes: Option<u64>,
    pub revoked: bool,
}

/// The holder of the client's credential.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Caller {
    pub name: String,
    /// The kind of the credential, such as `key`.
    pub credential: String,
    pub id: String,
    pub expires: Option<String>,
    pub grants: Vec<Grant>,
    #[serde(default)]
    pub groups: Vec<String>,
    pub daily_scanned_bytes: Option<u64>,
    pub scanned_bytes_today: Option<u64>,
}

impl Client {
    /// The call is not repeated after a failure, because that could leave a valid key that nobody knows of.
    pub async fn create_key(&self, key: &NewKey) -> Result<CreatedKey, ClientError> {
        #[derive(Deserialize)]
        struct Answer {
            id: String,
            key: String,
        }
        let request = Request::post(KEYS).header(CONTENT_TYPE, JSON).body(serde_json::to_vec(key)?.into())?;
        let response = self.send(request).await?;
        if !response.status().is_success() {
            return Err(ClientError::status(response.status(), response.body()));
        }
        let Answer { id, key } = serde_json::from_slice(response.body())?;
        Ok(CreatedKey { id, key: Secret::new(key) })
    }

    /// All keys, including revoked and expired ones.
    pub async fn keys(&self) -> Result<Vec<ListedKey>, ClientError> {
        #[derive(Deserialize)]
        struct Answer {
            keys: Vec<ListedKey>,
        }
        Ok(self.get_json::<Answer>(Request::get(KEYS)).await?.decode()?.keys)
    }

    pub async fn revoke_key(&self, id: &str) -> Result<(), ClientError> {
        let request = Request::delete(format!("{KEYS}/{}", percent_encode(id)));
        self.call(request.body(Bytes::new())?).await.map(drop)
    }

    pub async fn whoami(&self) -> Result<Json<Caller>, ClientError> {
        self.get_json(Request::get("/larch/api/v1/whoami")).await
    }
}
