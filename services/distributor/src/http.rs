//! HTTP endpoints for pushes.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use http::Request;
use http::header::CONTENT_TYPE;
use http::request::Parts;

use crate::decode::Dialect;
use crate::distributor::Distributor;
use crate::head::Endpoint;
use crate::inputs;
use crate::otlp_answer::{StatusForm, otlp_answer};
use crate::response::loki_answer;

pub(crate) fn routes(distributor: Arc<Distributor>) -> Router {
    Router::new()
        .route("/loki/api/v1/push", post(push_v1))
        .route("/api/prom/push", post(push_legacy))
        .route("/otlp/v1/logs", post(push_otlp))
        .route("/larch/api/v1/import", post(import).get(import_limits))
        .with_state(Arc::clone(&distributor))
        .merge(inputs::routes(&distributor))
        .merge(inputs::otlp_grpc_routes(distributor))
}

async fn push_v1(State(distributor): State<Arc<Distributor>>, request: Request<Body>) -> Response {
    loki_answer(distributor.push(request, Endpoint::Loki(Dialect::V1)).await)
}

async fn push_legacy(State(distributor): State<Arc<Distributor>>, request: Request<Body>) -> Response {
    loki_answer(distributor.push(request, Endpoint::Loki(Dialect::Legacy)).await)
}

async fn push_otlp(State(distributor): State<Arc<Distributor>>, request: Request<Body>) -> Response {
    let form = StatusForm::from_headers(request.headers());
    otlp_answer(distributor.push(request, Endpoint::Otlp).await, form)
}

async fn import(State(distributor): State<Arc<Distributor>>, request: Request<Body>) -> Response {
    loki_answer(distributor.push(request, Endpoint::Import).await)
}

async fn import_limits(State(distributor): State<Arc<Distributor>>, head: Parts) -> Response {
    match distributor.import_limits(&head) {
        Ok(limits) => ([(CONTENT_TYPE, "application/json")], limits).into_response(),
        Err(error) => loki_answer(Err(error)),
    }
}
