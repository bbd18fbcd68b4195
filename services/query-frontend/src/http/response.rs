//! Builds HTTP responses from answers and errors.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue, RETRY_AFTER};
use larch_api::JsonBody;
use larch_logql::QueryBudget;
use larch_runtime::plain;
use larch_types::ErrorKind;

use crate::compute::hold_answer;
use crate::engines::SqlError;
use crate::error::ReadError;

/// Clients compare this value, including the upper case.
const JSON: HeaderValue = HeaderValue::from_static("application/json; charset=UTF-8");

/// A whole body, which counts until the server has written it.
struct HeldBody {
    bytes: Bytes,
    _memory: Option<Arc<QueryBudget>>,
}

impl AsRef<[u8]> for HeldBody {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Builds a JSON response. A short body is sent with its length. A longer one is streamed, so that only the
/// parts that the client reads are serialized. `memory` is released when the client has read everything or has
/// disconnected. It is also an extension of the response, for its compression.
pub(super) fn json_response(mut parts: JsonBody, memory: Option<Arc<QueryBudget>>) -> Response {
    let first = parts.next().unwrap_or_default();
    let body = if parts.is_done() {
        if let Some(Err(error)) = memory.as_ref().map(|memory| hold_answer(memory, first.len())) {
            return error_response(&error);
        }
        Body::from(Bytes::from_owner(HeldBody { bytes: first, _memory: memory.clone() }))
    } else {
        let state = (std::iter::once(first).chain(parts), memory.clone());
        Body::from_stream(stream::unfold(state, async |(mut parts, held)| {
            // Lets other tasks run between parts.
            tokio::task::yield_now().await;
            let part = parts.next()?;
            Some((Ok::<Bytes, Infallible>(part), (parts, held)))
        }))
    };
    let mut response = Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    if let Some(memory) = memory {
        response.extensions_mut().insert(memory);
    }
    response
}

/// Builds an error response. Like in Loki, only the message for a missing tenant ends with a newline.
pub(super) fn error_response(error: &ReadError) -> Response {
    let status = match error {
        ReadError::Sql(SqlError::NotInstalled) => StatusCode::NOT_IMPLEMENTED,
        _ => StatusCode::from_u16(error.kind().http()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
    };
    let end = if error.kind() == ErrorKind::Unauthenticated { "\n" } else { "" };
    let mut response = plain(status, format!("{error}{end}"));
    // A budget does not return within a second.
    if error.kind() == ErrorKind::TooMany && !matches!(error, ReadError::Budget(_)) {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    response
}
