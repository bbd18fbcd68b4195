//! HTTP API: rules in Loki's form under two prefixes, and their states in Prometheus' form.

mod answers;
mod rules;
mod statements;
mod states;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::get;

use crate::ruler::Ruler;
use crate::store::MAX_GROUP_BYTES;

pub(crate) use states::shown_groups;

/// Grafana uses the older paths below `/api/prom`.
pub(crate) fn routes(ruler: Arc<Ruler>) -> Router {
    let namespace = || get(rules::list_namespace).post(rules::set_group).delete(rules::delete_namespace);
    let group = || get(rules::show_group).delete(rules::delete_group);
    Router::new()
        .route("/loki/api/v1/rules", get(rules::list))
        .route("/loki/api/v1/rules/{namespace}", namespace())
        .route("/loki/api/v1/rules/{namespace}/{group}", group())
        .route("/api/prom/rules", get(rules::list))
        .route("/api/prom/rules/{namespace}", namespace())
        .route("/api/prom/rules/{namespace}/{group}", group())
        .route("/prometheus/api/v1/rules", get(states::rules))
        .route("/prometheus/api/v1/alerts", get(states::alerts))
        .layer(DefaultBodyLimit::max(MAX_GROUP_BYTES as usize))
        .with_state(ruler)
}
