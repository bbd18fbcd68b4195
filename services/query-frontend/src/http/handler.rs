//! Handles a request from parsing to the response.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::Response;
use futures_util::future::BoxFuture;
use http::{HeaderName, HeaderValue};
use larch_api::{JsonBody, ReadAccess};
use larch_routes::Route;
use tracing::Span;

use super::execute::Execution;
use super::request::{RawRequest, ReadRequest, read_access};
use super::response::{error_response, json_response};
use crate::compute::run_request;
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::limits::LimitError;

const SERVER_TIMING: HeaderName = HeaderName::from_static("server-timing");

/// A route, and the function that answers it.
#[derive(Clone, Copy)]
pub(super) struct Endpoint {
    pub(super) route: &'static Route,
    pub(super) answer: for<'a> fn(&'a mut Execution<'_>) -> BoxFuture<'a, Result<JsonBody, ReadError>>,
}

/// `segment` is the value of the parameter in the route's path.
pub(super) async fn handle(
    frontend: Arc<Frontend>,
    endpoint: Endpoint,
    segment: Option<String>,
    request: Request,
) -> Response {
    receive(frontend, endpoint, segment, request).await.unwrap_or_else(|error| error_response(&error))
}

/// Like in Loki, an invalid tenant is reported before invalid parameters.
async fn receive(
    frontend: Arc<Frontend>,
    endpoint: Endpoint,
    segment: Option<String>,
    request: Request,
) -> Result<Response, ReadError> {
    let access = read_access(&frontend, &request)?;
    let tenants = access.tenants.clone();
    let raw = RawRequest::receive(&frontend, &tenants, request).await?;
    let memory = Arc::clone(&raw.memory);
    let bytes = raw.parameter_bytes() + access.policy_bytes();
    let work = Box::pin(answer(Arc::clone(&frontend), endpoint, segment, access, raw));
    run_request(&frontend, &tenants, &memory, bytes, work).await
}

async fn answer(
    frontend: Arc<Frontend>,
    endpoint: Endpoint,
    segment: Option<String>,
    access: ReadAccess,
    raw: RawRequest,
) -> Result<Response, ReadError> {
    let accepts_parquet = raw.accepts_parquet();
    let request = ReadRequest::parse(&frontend, endpoint.route, segment, access, raw)?;
    if accepts_parquet {
        return Err(ReadError::Parquet);
    }
    Span::current().record("tenant", request.user.as_str());
    let mut execution = Execution::begin(&frontend, &request, endpoint.route.name);
    let response = match (endpoint.answer)(&mut execution).await {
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
