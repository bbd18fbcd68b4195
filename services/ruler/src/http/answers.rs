//! Responses and errors of the API.

use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::request::Parts;
use larch_api::{Authority, TenantAccess, TenantError};
use larch_logql::Memory;
use larch_routes::JsonRoute;
use larch_routes::rules::PrometheusAnswer;
use larch_rules::RuleGroup;
use larch_runtime::{json, plain, success};
use larch_types::TenantId;
use serde::Serialize;
use tracing::warn;

use crate::ruler::Ruler;
use crate::store::RuleStoreError;
use crate::work::{FairQueue, Turn, WorkError};

/// Limits the wait for a turn, and the time that a client may take to send a group.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(30);

/// The text of a response, which counts against its tenant's memory until the client has read it.
struct PaidText {
    text: String,
    _memory: Memory,
}

/// A refused request.
#[derive(Debug)]
pub(super) enum Refusal {
    /// Plain text with a line feed.
    Text(StatusCode, String),
    /// In the form of Prometheus.
    Json { status: StatusCode, kind: &'static str, text: String },
}

impl Refusal {
    pub(super) fn not_found(text: &str) -> Self {
        Self::Text(StatusCode::NOT_FOUND, text.to_owned())
    }

    pub(super) fn invalid(text: impl Into<String>) -> Self {
        Self::Text(StatusCode::BAD_REQUEST, text.into())
    }
}

impl From<RuleStoreError> for Refusal {
    fn from(error: RuleStoreError) -> Self {
        match error {
            RuleStoreError::ReadOnly(_) | RuleStoreError::Name(_) => Self::invalid(error.to_string()),
            _ => {
                warn!(%error, "cannot access the rules");
                Self::Text(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
            }
        }
    }
}

impl From<WorkError> for Refusal {
    fn from(error: WorkError) -> Self {
        Self::Text(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
    }
}

impl AsRef<[u8]> for PaidText {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        match self {
            Self::Text(status, text) => plain(status, format!("{text}\n")),
            Self::Json { status, kind, text } => {
                let answer = PrometheusAnswer { status: "error", data: (), error_type: kind, error: text };
                json(status, &serde_json::json!(answer))
            }
        }
    }
}

/// The tenant of a request to the rules, with errors as plain text. Rules read all streams, so the caller needs all.
pub(super) fn access(ruler: &Ruler, head: &Parts) -> Result<TenantAccess, Refusal> {
    let access = ruler.tenancy.whole_tenant(&head.headers, &head.extensions);
    access.map_err(|error| Refusal::Text(status(&error), error.to_string()))
}

/// A group's queries and alerts reveal the logs of its source tenants, so the caller needs all streams of these too.
pub(super) fn check_source_grants(authority: &dyn Authority, group: &RuleGroup) -> Result<(), Refusal> {
    let granted = group.source_tenants.iter().try_for_each(|source| authority.require_whole(source));
    granted.map_err(|denial| {
        Refusal::Text(StatusCode::FORBIDDEN, format!("the group has source_tenants: {denial}"))
    })
}

pub(super) fn status(error: &TenantError) -> StatusCode {
    StatusCode::from_u16(error.kind().http()).unwrap_or(StatusCode::BAD_REQUEST)
}

pub(super) async fn turn(queue: &FairQueue, tenant: &TenantId) -> Result<Turn, Refusal> {
    let text = "too many requests for rules are waiting; try again later";
    let turn = tokio::time::timeout(MAX_WAIT, queue.turn(tenant)).await;
    turn.map_err(|_| Refusal::Text(StatusCode::TOO_MANY_REQUESTS, text.to_owned()))
}

pub(super) fn yaml(text: String, memory: Memory) -> Result<Response, Refusal> {
    paid(text, "application/yaml", memory)
}

/// The answer to a change.
pub(super) fn accepted(route: &JsonRoute<PrometheusAnswer<()>>) -> Response {
    success(route, &PrometheusAnswer::success(()))
}

pub(super) fn listing<T: Serialize>(
    _: &JsonRoute<PrometheusAnswer<T>>,
    data: T,
    memory: Memory,
) -> Result<Response, Refusal> {
    let text = serde_json::to_string(&PrometheusAnswer::success(data));
    paid(
        text.map_err(|error| Refusal::Text(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?,
        "application/json",
        memory,
    )
}

fn paid(text: String, content_type: &'static str, mut memory: Memory) -> Result<Response, Refusal> {
    if memory.take(text.len()).is_err() {
        let text = "the unread responses of the tenant exceed ruler.max_memory_per_tenant; try again later";
        return Err(Refusal::Text(StatusCode::TOO_MANY_REQUESTS, text.to_owned()));
    }
    let mut response = Response::new(Body::from(Bytes::from_owner(PaidText { text, _memory: memory })));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    Ok(response)
}
