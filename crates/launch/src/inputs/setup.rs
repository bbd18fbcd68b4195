//! The calls that Elasticsearch's clients make besides their pushes, as far as a success promises nothing false.
//!
//! Larch needs no indexes or templates, so all of them exist. A stored line needs no refresh. Lifecycle policies and
//! ingest pipelines cannot be created, because their authors rely on them to delete or to change data.

use axum::Router;
use axum::extract::Path;
use axum::response::Response;
use http::StatusCode;
use larch_routes::inputs::{
    ELASTICSEARCH_DATA_STREAM, ELASTICSEARCH_FEATURES, ELASTICSEARCH_INDEX, ELASTICSEARCH_LICENSE,
    ELASTICSEARCH_REFRESH, ELASTICSEARCH_TEMPLATE,
};
use larch_runtime::Handlers;
use serde_json::{Value, json};

use super::health::as_elasticsearch;

pub(super) fn routes() -> Router {
    Handlers::new(())
        .add(&ELASTICSEARCH_TEMPLATE, acknowledge)
        .add(&ELASTICSEARCH_DATA_STREAM, acknowledge)
        .add(&ELASTICSEARCH_INDEX, index)
        .add(&ELASTICSEARCH_REFRESH, refresh)
        .add(&ELASTICSEARCH_LICENSE, license)
        .add(&ELASTICSEARCH_FEATURES, features)
        .into_router()
}

async fn acknowledge() -> Response {
    as_elasticsearch(StatusCode::OK, &json!({"acknowledged": true}))
}

/// A name with a leading underscore is another API, such as `_search`.
async fn index(Path(name): Path<String>) -> Response {
    if !name.starts_with('_') {
        return acknowledge().await;
    }
    let error = json!({"type": "illegal_argument_exception", "reason": "Larch only stores documents: use _bulk or _doc"});
    as_elasticsearch(StatusCode::BAD_REQUEST, &json!({"status": 400, "error": error}))
}

async fn refresh() -> Response {
    as_elasticsearch(StatusCode::OK, &json!({"_shards": {"total": 1, "successful": 1, "failed": 0}}))
}

async fn license() -> Response {
    as_elasticsearch(StatusCode::OK, &json!({"license": basic_license()}))
}

/// Shippers that look here leave lifecycle policies off.
async fn features() -> Response {
    let features = json!({"ilm": {"available": false, "enabled": false}});
    as_elasticsearch(StatusCode::OK, &json!({"license": basic_license(), "features": features}))
}

/// Shippers send nothing without an active one.
fn basic_license() -> Value {
    json!({"uid": "larch", "type": "basic", "mode": "basic", "status": "active"})
}
