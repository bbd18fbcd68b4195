//! Binds the routes of the query API to their handlers.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::middleware::from_fn;
use larch_routes::explore::{
    DETECTED_FIELD_VALUES, DETECTED_FIELDS, DETECTED_LABELS, DRILLDOWN_LIMITS, FIELDS, PATTERNS,
};
use larch_routes::labels::{
    INDEX_SHARDS, INDEX_STATS, INDEX_VOLUME, INDEX_VOLUME_RANGE, LABEL_VALUES, LABELS, LEGACY_LABEL_VALUES,
    LEGACY_LABELS, SERIES,
};
use larch_routes::queries::{FORMAT_QUERY, INSTANT_QUERY, LEGACY_QUERY, QUERY_RANGE};
use larch_routes::rows::{CONTEXT, ROWS};
use larch_routes::sql::SQL;
use larch_runtime::Handlers;

use super::compress::compress;
use super::format_query::format_query;
use super::handler::{Endpoint, handle};
use super::sql::sql;
use super::{detected, fields, index, labels, query, rows};
use crate::frontend::Frontend;

pub(crate) fn routes(frontend: Arc<Frontend>) -> Router {
    let compresses = frontend.config.frontend.compress_responses;
    let mut handlers = Handlers::new(frontend)
        .add(&SQL, sql)
        .add(&FORMAT_QUERY, format_query)
        .add(&DRILLDOWN_LIMITS, index::drilldown_limits);
    for endpoint in [
        Endpoint { route: &QUERY_RANGE, answer: |run| Box::pin(query::range(run)) },
        Endpoint { route: &INSTANT_QUERY, answer: |run| Box::pin(query::instant(run)) },
        Endpoint { route: &LEGACY_QUERY, answer: |run| Box::pin(query::legacy(run)) },
        Endpoint { route: &LABELS, answer: |run| Box::pin(labels::names(run, false)) },
        Endpoint { route: &LEGACY_LABELS, answer: |run| Box::pin(labels::names(run, true)) },
        Endpoint { route: &LABEL_VALUES, answer: |run| Box::pin(labels::values(run, false)) },
        Endpoint { route: &LEGACY_LABEL_VALUES, answer: |run| Box::pin(labels::values(run, true)) },
        Endpoint { route: &SERIES, answer: |run| Box::pin(labels::series(run)) },
        Endpoint { route: &INDEX_STATS, answer: |run| Box::pin(index::stats(run)) },
        Endpoint { route: &INDEX_VOLUME, answer: |run| Box::pin(index::volume(run, false)) },
        Endpoint { route: &INDEX_VOLUME_RANGE, answer: |run| Box::pin(index::volume(run, true)) },
        Endpoint { route: &INDEX_SHARDS, answer: |run| Box::pin(index::shards(run)) },
        Endpoint { route: &PATTERNS, answer: |run| Box::pin(index::patterns(run)) },
        Endpoint { route: &DETECTED_LABELS, answer: |run| Box::pin(detected::labels(run)) },
        Endpoint { route: &DETECTED_FIELDS, answer: |run| Box::pin(detected::fields(run)) },
        Endpoint { route: &DETECTED_FIELD_VALUES, answer: |run| Box::pin(detected::values(run)) },
        Endpoint { route: &FIELDS, answer: |run| Box::pin(fields::top_values(run)) },
        Endpoint { route: &ROWS, answer: |run| Box::pin(rows::page(run)) },
        Endpoint { route: &CONTEXT, answer: |run| Box::pin(rows::context(run)) },
    ] {
        let handler =
            move |State(frontend): State<Arc<Frontend>>, segment: Option<Path<String>>, request: Request| {
                handle(frontend, endpoint, segment.map(|Path(segment)| segment), request)
            };
        handlers = handlers.add(endpoint.route, handler);
    }
    let router = handlers.into_router();
    if compresses { router.layer(from_fn(compress)) } else { router }
}
