//! Endpoint that formats a query. It needs no tenant.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue};
use larch_api::JsonBody;
use larch_logql::{parse, pretty};
use larch_routes::queries::{FORMAT_QUERY, FormattedQuery};
use larch_types::TenantSet;

use super::request::RawRequest;
use super::response::{error_response, json_response};
use crate::compute::run_request;
use crate::error::ReadError;
use crate::frontend::Frontend;

/// Lower case, unlike the other endpoints.
const JSON: HeaderValue = HeaderValue::from_static("application/json; charset=utf-8");

/// Requests without a tenant share the memory and the threads of this one.
const NO_TENANT: &str = "anonymous";

pub(super) async fn format_query(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    receive(&frontend, request).await.unwrap_or_else(|error| error_response(&error))
}

async fn receive(frontend: &Frontend, request: Request) -> Result<Response, ReadError> {
    let tenants =
        frontend.tenancy.read_access(request.headers(), request.extensions()).map(|access| access.tenants);
    let tenants: TenantSet = tenants.or_else(|error| NO_TENANT.parse().map_err(|_| error))?;
    let raw = RawRequest::receive(frontend, &tenants, request).await?;
    let memory = Arc::clone(&raw.memory);
    let bytes = raw.parameter_bytes();
    run_request(frontend, &tenants, &memory, bytes, async move { answer(&raw) }).await
}

fn answer(raw: &RawRequest) -> Result<Response, ReadError> {
    let (status, body) = match parse(raw.form()?.get("query")) {
        Ok(expr) => (StatusCode::OK, FormattedQuery::Success { data: pretty(&expr) }),
        Err(error) => (StatusCode::BAD_REQUEST, FormattedQuery::InvalidQuery { error: error.to_string() }),
    };
    let mut response = json_response(JsonBody::of(&FORMAT_QUERY, &body), Some(Arc::clone(&raw.memory)));
    if response.status().is_success() {
        *response.status_mut() = status;
        response.headers_mut().insert(CONTENT_TYPE, JSON);
    }
    Ok(response)
}
