//! Calls that create, list and cancel requests to delete lines.

use bytes::Bytes;
use larch_routes::deletes::{CANCEL_DELETE, CREATE_DELETE, LIST_DELETES, ListedDelete};

use super::call::{bare, request};
use super::read::TimeRange;
use crate::client::Client;
use crate::error::ClientError;

/// The server has stored a new request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CreatedDelete {
    /// Older versions of Loki return none.
    pub id: Option<String>,
    /// Set if some processes may still return the lines for a while.
    pub warning: Option<String>,
}

/// The requests that may be cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CancelForce {
    /// Only those within their cancel period.
    None,
    /// Also those whose lines are being removed.
    Started,
    /// All. Only Larch supports this.
    Processed,
}

impl Client {
    /// The range includes its end. The call is not repeated after a failure, because that could store two requests.
    pub async fn create_delete(&self, query: &str, range: &TimeRange) -> Result<CreatedDelete, ClientError> {
        let request = request(&CREATE_DELETE, &range.parameters(), &[("query", Some(query))]);
        let response = self.send(request.body(Bytes::new())?).await?;
        let id =
            response.headers().get("x-delete-request-id").and_then(|id| id.to_str().ok()).map(str::to_owned);
        if response.status().is_success() {
            return Ok(CreatedDelete { id, warning: None });
        }
        match ClientError::status(response.status(), response.body()) {
            ClientError::Status { text, .. } if id.is_some() => Ok(CreatedDelete { id, warning: Some(text) }),
            error => Err(error),
        }
    }

    /// All requests that are not cancelled, oldest first.
    pub async fn deletes(&self) -> Result<Vec<ListedDelete>, ClientError> {
        // Loki may return `null` for an empty list.
        let listed: Option<Vec<ListedDelete>> =
            self.get_json(&LIST_DELETES, bare(&LIST_DELETES)).await?.view().decode()?;
        Ok(listed.unwrap_or_default())
    }

    pub async fn cancel_delete(&self, id: &str, force: CancelForce) -> Result<(), ClientError> {
        let force = match force {
            CancelForce::None => None,
            CancelForce::Started => Some("true"),
            CancelForce::Processed => Some("processed"),
        };
        let request = request(&CANCEL_DELETE, &[], &[("request_id", Some(id)), ("force", force)]);
        self.call(request.body(Bytes::new())?).await.map(drop)
    }
}
