//! Parts of the responses to all clients.

use axum::body::Body;
use axum::response::Response;
use http::StatusCode;
use http::header::{HeaderValue, RETRY_AFTER};
use larch_runtime::plain;

use crate::error::PushError;
use crate::outcome::{PushOutcome, Receipt};

/// Size limit for a response, which can repeat parts of the push.
const MAX_TEXT_BYTES: usize = 1 << 20;

/// Builds the 204 response, which Loki also uses for OTLP.
pub(crate) fn no_content() -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}

/// Status and message for a push that was not fully accepted.
pub(crate) struct ErrorResponse {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
    /// Value of `Retry-After` in seconds, if the status allows it.
    pub(crate) retry: u64,
}

impl ErrorResponse {
    fn new(status: StatusCode, mut text: String, retry: u64) -> Self {
        text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
        Self { status, text, retry }
    }

    /// Whether the client should send the same push again.
    pub(crate) fn is_temporary(&self) -> bool {
        self.status == StatusCode::TOO_MANY_REQUESTS || self.status.is_server_error()
    }
}

impl From<PushError> for ErrorResponse {
    fn from(error: PushError) -> Self {
        Self::new(error.status(), error.to_string(), error.retry_seconds())
    }
}

/// Returns the response for a push that was not fully accepted, or `None` for success.
pub(crate) fn error_response(result: Result<Receipt, PushError>) -> Option<ErrorResponse> {
    match result.map(|receipt| receipt.outcome) {
        Ok(PushOutcome::All) => None,
        Ok(PushOutcome::Partly(text)) => Some(ErrorResponse::new(StatusCode::BAD_REQUEST, text, 1)),
        Ok(PushOutcome::Blocked { status, text }) => {
            Some(ErrorResponse::new(StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST), text, 1))
        }
        Err(error) => Some(error.into()),
    }
}

/// Builds the response for Loki's endpoints. Messages end with a newline.
pub(crate) fn loki_answer(result: Result<Receipt, PushError>) -> Response {
    match error_response(result) {
        None => no_content(),
        Some(ErrorResponse { status, text, retry }) => with_retry(plain(status, format!("{text}\n")), retry),
    }
}

pub(crate) fn with_retry(mut response: Response, seconds: u64) -> Response {
    if matches!(response.status(), StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
    }
    response
}
