//! HTTP API: rules in Loki's form under two prefixes, and their states in Prometheus' form.

mod answers;
mod rules;
mod statements;
mod states;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use larch_routes::rules::{
    ALERTS, DELETE_GROUP, DELETE_NAMESPACE, LIST_NAMESPACE, LIST_RULES, RULE_STATES, SET_GROUP, SHOW_GROUP,
};
use larch_runtime::Handlers;

use crate::ruler::Ruler;
use crate::store::MAX_GROUP_BYTES;

pub(crate) use states::shown_groups;

pub(crate) fn routes(ruler: Arc<Ruler>) -> Router {
    Handlers::new(ruler)
        .add(&LIST_RULES, rules::list)
        .add(&LIST_NAMESPACE, rules::list_namespace)
        .add(&SET_GROUP, rules::set_group)
        .add(&DELETE_NAMESPACE, rules::delete_namespace)
        .add(&SHOW_GROUP, rules::show_group)
        .add(&DELETE_GROUP, rules::delete_group)
        .add(&RULE_STATES, states::rules)
        .add(&ALERTS, states::alerts)
        .into_router()
        .layer(DefaultBodyLimit::max(MAX_GROUP_BYTES as usize))
}
