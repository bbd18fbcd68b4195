//! The calls that Elasticsearch's clients make besides their pushes, as far as a success promises nothing false.
//!
//! Larch needs no indexes or templates, so all of them exist. A stored line needs no refresh. Lifecycle policies and
//! ingest pipelines cannot be created, because their authors rely on them to delete or to change data.

use axum::Router;
use axum::extract::Path;
use axum::response::Response;
use axum::routing::get;
use http::StatusCode;
use serde_json::{Value, json};

use super::health::as_elasticsearch;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/elasticsearch/_index_template/{name}", get(acknowledge).put(acknowledge).post(acknowledge))
        .route(
            "/elasticsearch/_component_template/{name}",
            get(acknowledge).put(acknowledge).post(acknowledge),
        )
        .route("/elasticsearch/_template/{name}", get(acknowledge).put(acknowledge).post(acknowledge))
        .route("/elasticsearch/_data_stream/{name}", get(acknowledge).put(acknowledge))
        .route("/elasticsearch/{index}", get(index).put(index))
        .route("/elasticsearch/_refresh", get(refresh).post(refresh))
        .route("/elasticsearch/{index}/_refresh", get(refresh).post(refresh))
        .route("/elasticsearch/_license", get(license))
        .route("/elasticsearch/_xpack", get(features))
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
