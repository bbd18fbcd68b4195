//! Health checks in the forms of Seq and Elasticsearch. They report whether the process is ready, without the reason.

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use http::{HeaderValue, StatusCode};
use larch_routes::inputs::{ELASTICSEARCH_HEALTH, ELASTICSEARCH_INFO, SEQ_HEALTH};
use larch_runtime::{Handlers, Process, json};
use serde_json::{Value, json};

/// Shippers choose their format by the version. From 8 on, they send no types of documents.
const ELASTICSEARCH_VERSION: &str = "8.19.0";

pub(super) fn routes(process: &Process) -> Router {
    Handlers::new(process.clone())
        .add(&SEQ_HEALTH, seq_health)
        .add(&ELASTICSEARCH_INFO, elasticsearch_info)
        .add(&ELASTICSEARCH_HEALTH, elasticsearch_health)
        .into_router()
}

async fn seq_health(State(process): State<Process>) -> Response {
    let status = status_of(&process);
    json(status, &json!({"status": if status.is_success() { "healthy" } else { "unhealthy" }}))
}

async fn elasticsearch_info(State(process): State<Process>) -> Response {
    let version = json!({"number": ELASTICSEARCH_VERSION, "build_flavor": "default"});
    as_elasticsearch(
        status_of(&process),
        &json!({"name": "larch", "cluster_name": "larch", "version": version}),
    )
}

async fn elasticsearch_health(State(process): State<Process>) -> Response {
    let status = status_of(&process);
    let colour = if status.is_success() { "green" } else { "red" };
    as_elasticsearch(status, &json!({"cluster_name": "larch", "status": colour}))
}

fn status_of(process: &Process) -> StatusCode {
    if process.readiness().is_ok() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

/// The official clients refuse responses without this header.
pub(super) fn as_elasticsearch(status: StatusCode, body: &Value) -> Response {
    let mut response = json(status, body);
    response.headers_mut().insert("x-elastic-product", HeaderValue::from_static("Elasticsearch"));
    response
}
