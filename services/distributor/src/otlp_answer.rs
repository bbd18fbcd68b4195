//! Responses for OTLP. Errors are a `google.rpc.Status`, with status codes that make collectors retry when it
//! can help.

use axum::body::Body;
use axum::response::Response;
use http::header::{CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderMap, StatusCode};
use larch_runtime::plain;
use larch_types::ErrorKind;
use serde_json::json;

use crate::error::PushError;
use crate::head::{BodyFormat, otlp_format};
use crate::outcome::Receipt;
use crate::proto_fields::bytes_field;
use crate::response::{ErrorResponse, error_response, no_content, with_retry};

/// Encoding of the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StatusForm {
    Json,
    Protobuf,
}

impl StatusForm {
    pub(crate) fn from_headers(headers: &HeaderMap) -> Self {
        match otlp_format(headers) {
            Ok(BodyFormat::OtlpJson) => Self::Json,
            _ => Self::Protobuf,
        }
    }
}

pub(crate) fn otlp_answer(outcome: Result<Receipt, PushError>, form: StatusForm) -> Response {
    // A missing tenant is reported in plain text.
    let is_stranger = matches!(&outcome, Err(error) if error.kind() == ErrorKind::Unauthenticated);
    let Some(ErrorResponse { status, text, retry }) = error_response(outcome) else { return no_content() };
    if is_stranger {
        return plain(status, format!("{text}\n"));
    }
    // Exporters retry after a 503 but not after a 500.
    let status = match status {
        StatusCode::INTERNAL_SERVER_ERROR => StatusCode::SERVICE_UNAVAILABLE,
        other => other,
    };
    let (body, content_type) = match form {
        StatusForm::Json => (json!({ "message": text }).to_string().into_bytes(), "application/json"),
        StatusForm::Protobuf => (status_message(&text), "application/x-protobuf"),
    };
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    with_retry(response, retry)
}

/// Encodes a `google.rpc.Status` with only field 2, `message`. Like Loki, it leaves the code at 0.
fn status_message(text: &str) -> Vec<u8> {
    bytes_field(2, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;
    use crate::tests::wire::WireStatus;

    #[test]
    fn prost_decodes_the_status() {
        for length in [0, 1, 127, 128, 300, 1 << 20] {
            let text = "x".repeat(length);
            let status = WireStatus::decode(status_message(&text).as_slice()).unwrap();
            assert_eq!(status, WireStatus { code: 0, message: text });
        }
    }
}
