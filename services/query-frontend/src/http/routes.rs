//! Maps paths to endpoints.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::middleware::from_fn;
use axum::routing::{MethodRouter, get};

use super::compress::compress;
use super::endpoint::Endpoint;
use super::format_query::format_query;
use super::handler::handle;
use super::index::drilldown_limits;
use super::sql::sql;
use crate::frontend::Frontend;

pub(crate) fn routes(frontend: Arc<Frontend>) -> Router {
    let compresses = frontend.config.frontend.compress_responses;
    let mut router = Router::new();
    for (path, endpoint) in [
        ("/loki/api/v1/query_range", Endpoint::QueryRange),
        ("/loki/api/v1/query", Endpoint::Query),
        ("/loki/api/v1/labels", Endpoint::Labels { legacy: false }),
        ("/loki/api/v1/label", Endpoint::Labels { legacy: false }),
        ("/loki/api/v1/series", Endpoint::Series),
        ("/loki/api/v1/index/stats", Endpoint::IndexStats),
        ("/loki/api/v1/index/volume", Endpoint::Volume),
        ("/loki/api/v1/index/volume_range", Endpoint::VolumeRange),
        ("/loki/api/v1/index/shards", Endpoint::Shards),
        ("/loki/api/v1/patterns", Endpoint::Patterns),
        ("/loki/api/v1/detected_labels", Endpoint::DetectedLabels),
        ("/loki/api/v1/detected_fields", Endpoint::DetectedFields),
        ("/larch/api/v1/fields", Endpoint::Fields),
        ("/larch/api/v1/rows", Endpoint::Rows),
        ("/larch/api/v1/context", Endpoint::Context),
        ("/api/prom/query", Endpoint::LegacyQuery),
        ("/api/prom/label", Endpoint::Labels { legacy: true }),
        ("/api/prom/series", Endpoint::Series),
    ] {
        let handler = move |State(frontend): State<Arc<Frontend>>, request: Request| {
            handle(frontend, endpoint.clone(), request)
        };
        router = router.route(path, get(handler.clone()).post(handler));
    }
    let values = |legacy| named_handler(move |name| Endpoint::LabelValues { name, legacy });
    router = router
        .route("/loki/api/v1/label/{name}/values", values(false))
        .route("/api/prom/label/{name}/values", values(true))
        .route(
            "/loki/api/v1/detected_field/{name}/values",
            named_handler(|name| Endpoint::DetectedFieldValues { name }),
        )
        .route("/larch/api/v1/sql", get(sql).post(sql))
        .route("/loki/api/v1/format_query", get(format_query).post(format_query))
        .route("/loki/api/v1/drilldown-limits", get(drilldown_limits));
    if compresses {
        router = router.layer(from_fn(compress));
    }
    router.with_state(frontend)
}

fn named_handler(
    endpoint: impl Fn(String) -> Endpoint + Clone + Send + Sync + 'static,
) -> MethodRouter<Arc<Frontend>> {
    let handler = move |State(frontend): State<Arc<Frontend>>, Path(name): Path<String>, request: Request| {
        handle(frontend, endpoint(name), request)
    };
    get(handler.clone()).post(handler)
}
