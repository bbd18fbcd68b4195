//! HTTP endpoints for operators: flushes and shutdowns.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use http::{Request, StatusCode};
use larch_api::{Form, Tenancy, TenantError};
use larch_logql::parse_selector;
use larch_proto::{FlushRequest, Selector};
use larch_role::Host;
use larch_routes::operations::{
    CANCEL_SHUTDOWN, FLUSH, FLUSH_ALL, FLUSH_TENANT, PARTITION_DOWNSCALE, PREPARE_SHUTDOWN, SHUTDOWN,
    SHUTDOWN_MARKER,
};
use larch_rpc::CallError;
use larch_runtime::{Handlers, plain};

use super::shutdown::{ShutdownMarker, leave_ring};
use crate::flush::flush_on_demand;
use crate::ingester::ShutdownRequest;
use crate::service::IngesterService;

pub(crate) struct HttpState {
    pub(crate) service: Arc<IngesterService>,
    pub(crate) host: Host,
    pub(crate) tenancy: Tenancy,
    pub(crate) marker: ShutdownMarker,
}

pub(crate) fn routes(state: Arc<HttpState>) -> Router {
    Handlers::new(state)
        .add(&FLUSH, flush)
        .add(&FLUSH_ALL, flush_all)
        .add(&FLUSH_TENANT, flush_tenant)
        .add(&SHUTDOWN, shutdown)
        .add(&SHUTDOWN_MARKER, show_marker)
        .add(&PREPARE_SHUTDOWN, set_marker)
        .add(&CANCEL_SHUTDOWN, clear_marker)
        .add(&PARTITION_DOWNSCALE, no_partitions)
        .into_router()
}

/// Flushes and uploads all rows in the background.
async fn flush(State(state): State<Arc<HttpState>>) -> Response {
    match state.service.ingester() {
        Ok(ingester) => {
            ingester.flusher.request_flush();
            ingester.uploader.retry_now();
            no_content()
        }
        Err(error) => failed(&error),
    }
}

/// Flushes and uploads the rows of one tenant before it answers.
async fn flush_tenant(State(state): State<Arc<HttpState>>, request: Request<Body>) -> Response {
    let tenant = match state.tenancy.whole_tenant(request.headers(), request.extensions()) {
        Ok(access) => access.tenant,
        Err(TenantError::Denied(denial)) => return plain(StatusCode::FORBIDDEN, format!("{denial}\n")),
        // Other endpoints answer 401 for a missing tenant. Here Loki answers 400.
        Err(error) => return plain(StatusCode::BAD_REQUEST, format!("{error}\n")),
    };
    let any_of = match selectors(request.uri().query().unwrap_or_default()) {
        Ok(any_of) => any_of,
        Err(text) => return plain(StatusCode::BAD_REQUEST, format!("{text}\n")),
    };
    flush_and_wait(&state, FlushRequest { tenant: Some(tenant), any_of, wait_for_upload: true }).await
}

/// Flushes and uploads the rows of all tenants before it answers.
async fn flush_all(State(state): State<Arc<HttpState>>) -> Response {
    flush_and_wait(&state, FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: true }).await
}

async fn flush_and_wait(state: &HttpState, flush: FlushRequest) -> Response {
    let flushed = async {
        let ingester = state.service.ingester()?;
        flush_on_demand(&ingester.flusher, &ingester.scope, flush).await
    };
    match flushed.await {
        Ok(_) => no_content(),
        Err(error) => failed(&error),
    }
}

/// Parses the parameter `streams`. Without it, the flush is not limited to some streams.
fn selectors(query: &str) -> Result<Vec<Selector>, String> {
    let form = Form::parse(&[], query).map_err(|error| error.to_string())?;
    match form.get("streams") {
        "" => Ok(Vec::new()),
        text => {
            let matchers = parse_selector(text).map_err(|error| error.to_string())?;
            Ok(vec![Selector { matchers }])
        }
    }
}

/// Refuses new pushes at once. Everything else happens after the answer.
async fn shutdown(State(state): State<Arc<HttpState>>, request: Request<Body>) -> Response {
    let ingester = match state.service.ingester() {
        Ok(ingester) => ingester,
        Err(error) => return failed(&error),
    };
    let shutdown = match shutdown_request(request.uri().query().unwrap_or_default()) {
        Ok(shutdown) => shutdown,
        Err(text) => return plain(StatusCode::BAD_REQUEST, format!("{text}\n")),
    };
    if !ingester.begin_shutdown(shutdown) {
        let text = "Ingester is stopping or already stopped.\n".to_owned();
        return plain(StatusCode::SERVICE_UNAVAILABLE, text);
    }
    if shutdown.terminate {
        ingester.scope.ask_for_end();
    } else {
        let ingester = Arc::clone(ingester);
        let host = state.host.clone();
        ingester.scope.clone().spawn("ingester-shutdown", async move {
            if shutdown.flush {
                ingester.scope.until_cancelled(Box::pin(ingester.evacuate())).await;
            }
            leave_ring(&host, &ingester.shared.node);
        });
    }
    no_content()
}

fn shutdown_request(query: &str) -> Result<ShutdownRequest, String> {
    let form = Form::parse(&[], query).map_err(|error| error.to_string())?;
    let is_set = |name: &str, default: bool| match form.get(name) {
        "" => Ok(default),
        "true" | "1" | "t" | "T" | "TRUE" | "True" => Ok(true),
        "false" | "0" | "f" | "F" | "FALSE" | "False" => Ok(false),
        other => Err(format!("{name}: {other:?} is neither true nor false")),
    };
    Ok(ShutdownRequest {
        flush: is_set("flush", true)?,
        forget_identity: is_set("delete_ring_tokens", false)?,
        terminate: is_set("terminate", true)?,
    })
}

async fn show_marker(State(state): State<Arc<HttpState>>) -> Response {
    match state.marker.is_set() {
        Ok(true) => plain(StatusCode::OK, "set".to_owned()),
        Ok(false) => plain(StatusCode::OK, "unset".to_owned()),
        Err(error) => failed(&error),
    }
}

async fn set_marker(State(state): State<Arc<HttpState>>) -> Response {
    state.marker.set().map_or_else(|error| failed(&error), |()| no_content())
}

async fn clear_marker(State(state): State<Arc<HttpState>>) -> Response {
    state.marker.clear().map_or_else(|error| failed(&error), |()| no_content())
}

/// Loki answers the same if it does not ingest from Kafka partitions. Its rollout operator calls this endpoint before it
/// removes an ingester.
async fn no_partitions() -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::METHOD_NOT_ALLOWED;
    response
}

fn no_content() -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}

fn failed(error: &CallError) -> Response {
    let status = StatusCode::from_u16(error.kind().row().http).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    plain(status, format!("{error}\n"))
}
