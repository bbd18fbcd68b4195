//! Calls that create, list and cancel requests to delete lines.

use bytes::Bytes;
use http::{Method, Request};
use serde::Deserialize;

use super::read::{TimeRange, request};
use crate::client::Client;
use crate::error::ClientError;

const PATH: &str = "/loki/api/v1/delete";

/// A stored request. Times are seconds since 1970.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct DeleteRequest {
    #[serde(rename = "request_id")]
    pub id: String,
    pub query: String,
    /// `received`, `40% Complete` or `processed`.
    pub status: String,
    pub created_at: f64,
    pub start_time: f64,
    /// Included in the range.
    pub end_time: f64,
    /// Start and end without rounding, in RFC 3339. Only Larch returns this and the following fields.
    pub exact_range: Option<[String; 2]>,
    pub report: Option<DeleteReport>,
    /// Why the request cannot be applied.
    pub problem: Option<String>,
}

/// The result of a processed request.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct DeleteReport {
    pub rows_removed: u64,
}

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
        let request = request(PATH, &range.parameters(), &[("query", Some(query))]).method(Method::POST);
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
    pub async fn deletes(&self) -> Result<Vec<DeleteRequest>, ClientError> {
        // Loki may return `null` for an empty list.
        let listed: Option<Vec<DeleteRequest>> = self.get_json(Request::get(PATH)).await?.decode()?;
        Ok(listed.unwrap_or_default())
    }

    pub async fn cancel_delete(&self, id: &str, force: CancelForce) -> Result<(), ClientError> {
        let force = match force {
            CancelForce::None => None,
            CancelForce::Started => Some("true"),
            CancelForce::Processed => Some("processed"),
        };
        let request =
            request(PATH, &[], &[("request_id", Some(id)), ("force", force)]).method(Method::DELETE);
        self.call(request.body(Bytes::new())?).await.map(drop)
    }
}
