//! Handles a request from parsing to the response.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::Response;
use http::{HeaderName, HeaderValue};
use larch_api::JsonBody;
use tracing::Span;

use super::endpoint::Endpoint;
use super::request::{RawRequest, ReadRequest, read_tenants};
use super::response::{error_response, json_response};
use super::{detected, index, labels, query};
use crate::compute::run_request;
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::limits::LimitError;
use crate::observe::{Client, QueryRecord};

const SERVER_TIMING: HeaderName = HeaderName::from_static("server-timing");

pub(super) async fn handle(frontend: Arc<Frontend>, endpoint: Endpoint, request: Request) -> Response {
    receive(frontend, endpoint, request).await.unwrap_or_else(|error| error_response(&error))
}

/// Like in Loki, an invalid tenant is reported before invalid parameters.
async fn receive(
    frontend: Arc<Frontend>,
    endpoint: Endpoint,
    request: Request,
) -> Result<Response, ReadError> {
    let tenants = read_tenants(&frontend, request.headers())?;
    let raw = RawRequest::receive(&frontend, tenants.clone(), request).await?;
    let (memory, bytes) = (Arc::clone(&raw.memory), raw.parameter_bytes());
    let work = Box::pin(answer(Arc::clone(&frontend), endpoint, raw));
    run_request(&frontend, &tenants, &memory, bytes, work).await
}

async fn answer(frontend: Arc<Frontend>, endpoint: Endpoint, raw: RawRequest) -> Result<Response, ReadError> {
    let request = ReadRequest::parse(&frontend, raw)?;
    Span::current().record("tenant", request.user.as_str());
    let client = Client {
        user: request.user.clone(),
        tags: request.tags.clone(),
        headers: request.logged_headers.clone(),
    };
    let mut record = QueryRecord::start(&frontend.observer, endpoint.name(), client);
    let mut response = match dispatch(&frontend, &endpoint, &request, &mut record).await {
        Ok(body) => json_response(body, Some(request.memory)),
        Err(error) => {
            if error == ReadError::Limit(LimitError::Blocked) {
                frontend.observer.metrics.blocked.with([&request.user]).inc();
            }
            error_response(&error)
        }
    };
    if let Some(value) = record.server_timing().and_then(|text| HeaderValue::try_from(text).ok()) {
        response.headers_mut().insert(SERVER_TIMING, value);
    }
    record.finish(response.status().as_u16());
    Ok(response)
}

async fn dispatch(
    frontend: &Frontend,
    endpoint: &Endpoint,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<JsonBody, ReadError> {
    match endpoint {
        Endpoint::QueryRange => query::range(frontend, request, record).await,
        Endpoint::Query => query::instant(frontend, request, record).await,
        Endpoint::LegacyQuery => query::legacy(frontend, request, record).await,
        Endpoint::Labels { legacy } => labels::names(frontend, request, record, *legacy).await,
        Endpoint::LabelValues { name, legacy } => {
            labels::values(frontend, request, record, name, *legacy).await
        }
        Endpoint::Series => labels::series(frontend, request, record).await,
        Endpoint::IndexStats => index::stats(frontend, request, record).await,
        Endpoint::Volume => index::volume(frontend, request, record, false).await,
        Endpoint::VolumeRange => index::volume(frontend, request, record, true).await,
        Endpoint::Shards => index::shards(frontend, request, record).await,
        Endpoint::Patterns => index::patterns(frontend, request, record).await,
        Endpoint::DetectedLabels => detected::labels(frontend, request, record).await,
        Endpoint::DetectedFields => detected::fields(frontend, request, record).await,
        Endpoint::DetectedFieldValues { name } => detected::values(frontend, request, record, name).await,
    }
}
