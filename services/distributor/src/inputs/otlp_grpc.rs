//! OTLP over gRPC. The HTTP port serves it too, so that other processes can forward it.
//!
//! The message is read and decompressed like any other body, under the same limits.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, StatusCode};
use http_body_util::BodyExt;
use larch_decode::{partial_success, write_frame};
use larch_routes::pushes::OTLP_GRPC;
use larch_runtime::{BoundedBody, Handlers};
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};

use crate::distributor::Distributor;
use crate::error::PushError;
use crate::head::Endpoint;
use crate::outcome::Receipt;
use crate::proto_fields::{bytes_field, number_field};
use crate::response::{ErrorResponse, error_response};

/// Clients accept 8 KiB of headers. These have the text twice: encoded with percent signs, and in base 64.
const MAX_TEXT_BYTES: usize = 1 << 10;
const RETRY_INFO: &str = "type.googleapis.com/google.rpc.RetryInfo";

pub(crate) fn routes(distributor: Arc<Distributor>) -> Router {
    Handlers::new(distributor).add(&OTLP_GRPC, export).into_router()
}

async fn export(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    // The gRPC port has no timeout for bodies.
    let request = request.map(|body| Body::new(BoundedBody::new(body, u64::MAX, distributor.read_timeout)));
    let mut response = answer(distributor.push(request, Endpoint::OtlpGrpc).await);
    response.headers_mut().insert("grpc-accept-encoding", HeaderValue::from_static("gzip,deflate,zstd"));
    response
}

fn answer(result: Result<Receipt, PushError>) -> Response {
    if let Err(error @ PushError::GrpcEncoding(_)) = &result {
        return Status::unimplemented(error.to_string()).into_http();
    }
    let rejected = result.as_ref().ok().map(|receipt| receipt.problems.refused_rows());
    let Some(mut refusal) = error_response(result) else { return success(&[]) };
    refusal.text.truncate(refusal.text.floor_char_boundary(MAX_TEXT_BYTES));
    match rejected {
        Some(rows) if !refusal.is_temporary() => success(&partial_success(rows, &refusal.text)),
        _ => failure(refusal).into_http(),
    }
}

fn success(message: &[u8]) -> Response {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    let data = Body::from_stream(stream::iter([Ok::<_, Infallible>(write_frame(message))]));
    let body = Body::new(data.with_trailers(std::future::ready(Some(Ok(trailers)))));
    ([(CONTENT_TYPE, "application/grpc")], body).into_response()
}

/// OTLP has its own table of codes: exporters retry `OUT_OF_RANGE` but not `INTERNAL`, and `RESOURCE_EXHAUSTED` only if
/// it has a `RetryInfo`.
fn failure(refusal: ErrorResponse) -> Status {
    let code = match refusal.status {
        StatusCode::UNAUTHORIZED => Code::Unauthenticated,
        StatusCode::FORBIDDEN => Code::PermissionDenied,
        StatusCode::TOO_MANY_REQUESTS => Code::ResourceExhausted,
        status if status.is_server_error() => Code::Unavailable,
        _ => Code::InvalidArgument,
    };
    // Without a `RetryInfo`, exporters wait longer with each try, which suits an outage of unknown length.
    if code != Code::ResourceExhausted {
        return Status::new(code, refusal.text);
    }
    let retry_info = bytes_field(1, &number_field(1, refusal.retry));
    let any = [bytes_field(1, RETRY_INFO.as_bytes()), bytes_field(2, &retry_info)].concat();
    let details =
        [number_field(1, code as u64), bytes_field(2, refusal.text.as_bytes()), bytes_field(3, &any)];
    // Python's exporter looks here instead of in the details.
    let mut metadata = MetadataMap::new();
    metadata.insert_bin("google.rpc.retryinfo-bin", MetadataValue::from_bytes(&retry_info));
    Status::with_details_and_metadata(code, refusal.text, details.concat().into(), metadata)
}
