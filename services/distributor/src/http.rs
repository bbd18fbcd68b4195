//! HTTP endpoints for pushes.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use http::Request;
use http::request::Parts;
use larch_routes::pushes::{IMPORT, IMPORT_LIMITS, LEGACY_PUSH, LOKI_PUSH, OTLP_LOGS};
use larch_runtime::{Handlers, success};

use crate::decode::Dialect;
use crate::distributor::Distributor;
use crate::head::Endpoint;
use crate::inputs;
use crate::otlp_answer::{StatusForm, otlp_answer};
use crate::response::loki_answer;

pub(crate) fn routes(distributor: Arc<Distributor>) -> Router {
    Handlers::new(Arc::clone(&distributor))
        .add(&LOKI_PUSH, push_v1)
        .add(&LEGACY_PUSH, push_legacy)
        .add(&OTLP_LOGS, push_otlp)
        .add(&IMPORT, import)
        .add(&IMPORT_LIMITS, import_limits)
        .into_router()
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
        Ok(limits) => success(&IMPORT_LIMITS, &limits),
        Err(error) => loki_answer(Err(error)),
    }
}
