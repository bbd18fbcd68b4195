//! Handles a request from parsing to the response.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::Response;
use http::{HeaderName, HeaderValue};
use larch_api::{JsonBody, ReadAccess};
use tracing::Span;

use super::endpoint::Endpoint;
use super::execute::Execution;
use super::request::{RawRequest, ReadRequest, read_access};
use super::response::{error_response, json_response};
use super::{detected, fields, index, labels, query, rows};
use crate::compute::run_request;
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::limits::LimitError;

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
    let access = read_access(&frontend, &request)?;
    let tenants = access.tenants.clone();
    let raw = RawRequest::receive(&frontend, &tenants, request).await?;
    let memory = Arc::clone(&raw.memory);
    let bytes = raw.parameter_bytes() + access.policy_bytes();
    let work = Box::pin(answer(Arc::clone(&frontend), endpoint, access, raw));
    run_request(&frontend, &tenants, &memory, bytes, work).await
}

async fn answer(
    frontend: Arc<Frontend>,
    endpoint: Endpoint,
    access: ReadAccess,
    raw: RawRequest,
) -> Result<Response, ReadError> {
    let accepts_parquet = raw.accepts_parquet();
    let request = ReadRequest::parse(&frontend, access, raw)?;
    if accepts_parquet {
        return Err(ReadError::Parquet);
    }
    Span::current().record("tenant", request.user.as_str());
    let mut execution = Execution::begin(&frontend, &request, endpoint.name());
    let response = match dispatch(&mut execution, &endpoint).await {
        Ok(body) => json_response(body, Some(Arc::clone(&request.memory))),
        Err(error) => failure_response(&execution, error),
    };
    Ok(finish_response(execution, response))
}

pub(super) fn failure_response(execution: &Execution<'_>, error: ReadError) -> Response {
    let Execution { frontend, request, .. } = execution;
    if error == ReadError::Limit(LimitError::Blocked) {
        frontend.observer.metrics.blocked.with([&request.user]).inc();
    }
    error_response(&if request.access.is_restricted() { error.without_sizes() } else { error })
}

/// Records the end of the query.
pub(super) fn finish_response(execution: Execution<'_>, mut response: Response) -> Response {
    if let Some(value) = execution.record.server_timing().and_then(|text| HeaderValue::try_from(text).ok()) {
        response.headers_mut().insert(SERVER_TIMING, value);
    }
    execution.record.finish(response.status().as_u16());
    response
}

async fn dispatch(execution: &mut Execution<'_>, endpoint: &Endpoint) -> Result<JsonBody, ReadError> {
    match endpoint {
        Endpoint::QueryRange => query::range(execution).await,
        Endpoint::Query => query::instant(execution).await,
        Endpoint::LegacyQuery => query::legacy(execution).await,
        Endpoint::Labels { legacy } => labels::names(execution, *legacy).await,
        Endpoint::LabelValues { name, legacy } => labels::values(execution, name, *legacy).await,
        Endpoint::Series => labels::series(execution).await,
        Endpoint::IndexStats => index::stats(execution).await,
        Endpoint::Volume => index::volume(execution, false).await,
        Endpoint::VolumeRange => index::volume(execution, true).await,
        Endpoint::Shards => index::shards(execution).await,
        Endpoint::Patterns => index::patterns(execution).await,
        Endpoint::DetectedLabels => detected::labels(execution).await,
        Endpoint::DetectedFields => detected::fields(execution).await,
        Endpoint::DetectedFieldValues { name } => detected::values(execution, name).await,
        Endpoint::Fields => fields::top_values(execution).await,
        Endpoint::Rows => rows::page(execution).await,
        Endpoint::Context => rows::context(execution).await,
    }
}
