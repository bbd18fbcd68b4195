//! Forwards OTLP over gRPC. The call travels to the HTTP port of a distributor like any other push.

use axum::body::Body;
use axum::response::Response;
use http::{HeaderMap, HeaderValue, StatusCode};
use http_body_util::BodyExt;

const GRPC_STATUS: &str = "grpc-status";

/// Restores the end of a call, which HTTP/1.1 has not carried.
///
/// A distributor reports errors in the headers, so a complete message means success. gRPC clients understand the
/// statuses of HTTP, and retry after 503.
pub(crate) fn end_call(response: Response) -> Response {
    if response.status() != StatusCode::OK {
        return response;
    }
    if response.headers().contains_key(GRPC_STATUS) {
        return response.map(|_| Body::empty());
    }
    let mut trailers = HeaderMap::new();
    trailers.insert(GRPC_STATUS, HeaderValue::from_static("0"));
    response.map(|body| Body::new(body.with_trailers(std::future::ready(Some(Ok(trailers))))))
}
