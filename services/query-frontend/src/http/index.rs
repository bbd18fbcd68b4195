//! Endpoints for index statistics, volumes, patterns and Drilldown limits.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use larch_api::INTERFACE_VERSION;
use larch_api::{
    Aggregation, JsonBody, PatternsRequest, SelectorRequest, VolumeRequest, hide_limits, index_statistics,
    patterns as pattern_answer, shards as shard_answer, volumes,
};
use larch_logql::{Expr, LogExpr, ParseError, parse_any_selector, parse_selector};
use larch_proto::{Estimate, Question};
use larch_routes::explore::{DRILLDOWN_LIMITS, DrilldownLimits};
use larch_types::Matcher;

use super::execute::{Execution, StreamSelection};
use super::response::{error_response, json_response};
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::join;
use crate::observe::{QueryParams, QueryType};
use crate::run::add_estimate;

pub(super) async fn stats(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let params = SelectorRequest::read(&execution.request.form, execution.request.now)?;
    Ok(index_statistics(&count(execution, QueryType::Stats, &params).await?))
}

/// Returns a single shard with all streams, because clients cannot plan shards here.
pub(super) async fn shards(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let params = SelectorRequest::read_shards(&execution.request.form, execution.request.now)?;
    Ok(JsonBody::whole(shard_answer(&count(execution, QueryType::Shards, &params).await?)))
}

async fn count(
    execution: &mut Execution<'_>,
    query_type: QueryType,
    params: &SelectorRequest,
) -> Result<Estimate, ReadError> {
    execution.record.params = Some(QueryParams::new(query_type, &params.query, params.bounds));
    let selection = execution.select_streams(vec![parse_selector(&params.query)?], params.bounds)?;
    let mut total = Estimate::default();
    let Some(StreamSelection { tenants, any_of, range }) = selection else { return Ok(total) };
    for piece in execution.run_metadata_query(tenants, Question::Stats { any_of }, range).await? {
        add_estimate(&mut total, &piece.stats);
    }
    // Hidden streams decide how many chunks the visible rows are spread over.
    if execution.request.access.is_restricted() {
        total.chunks = 0;
    }
    Ok(total)
}

/// `{}` selects all streams. Any other selector needs a matcher that rejects absent labels, as in queries.
fn volume_selector(query: &str) -> Result<Vec<Matcher>, ParseError> {
    let matchers = parse_any_selector(query)?;
    if matchers.is_empty() { Ok(matchers) } else { parse_selector(query) }
}

/// Returns bytes by labels, in total or for each step.
pub(super) async fn volume(execution: &mut Execution<'_>, by_step: bool) -> Result<JsonBody, ReadError> {
    if !execution.limits.volume_enabled {
        return Err(ReadError::VolumeDisabled);
    }
    let params = if by_step {
        VolumeRequest::read_range(&execution.request.form, execution.request.now)?
    } else {
        VolumeRequest::read(&execution.request.form, execution.request.now)?
    };
    let matchers = volume_selector(&params.query)?;
    let logged = QueryParams::new(QueryType::Volume, &params.query, params.bounds);
    execution.record.params = Some(QueryParams { step: params.step, limit: params.limit, ..logged });
    let selection = execution.select_streams(vec![matchers], params.bounds)?;
    let Some(StreamSelection { tenants, any_of, range }) = selection else {
        return Ok(JsonBody::whole(volumes(&[])));
    };
    let question = Question::Volume {
        any_of,
        target_labels: params.target_labels,
        by_label_names: params.aggregation == Aggregation::LabelNames,
        step: params.step,
    };
    let mut results = execution.run_metadata_query(tenants, question, range).await?;
    let series = join::volumes(&mut results, range, params.step, params.limit);
    Ok(JsonBody::whole(volumes(&series)))
}

pub(super) async fn patterns(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let PatternsRequest { query, bounds, step } =
        PatternsRequest::read(&execution.request.form, execution.request.now)?;
    let matchers = parse_selector(&query)?;
    let logged = QueryParams::new(QueryType::Patterns, &query, bounds);
    execution.record.params = Some(QueryParams { step, ..logged });
    let expr = Expr::Log(LogExpr { matchers: matchers.clone(), pipeline: Vec::new() });
    execution.check_log_query(&expr, &query, 0)?;
    let selection = execution.select_streams(vec![matchers], bounds)?;
    let Some(StreamSelection { tenants, any_of, range }) = selection else {
        return Ok(pattern_answer(Vec::new()));
    };
    let mut results =
        execution.run_metadata_query(tenants, Question::Patterns { any_of, step }, range).await?;
    Ok(pattern_answer(join::patterns(&mut results)))
}

/// Returns the limits that a tenant may read.
pub(super) async fn drilldown_limits(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    match frontend.tenancy.single_read_access(request.headers(), request.extensions()) {
        Ok(access) => {
            let mut limits = frontend.limits.limits(&access.tenant).published(&frontend.published);
            hide_limits(&mut limits, &access.policy);
            let answer =
                DrilldownLimits { limits, pattern_ingester_enabled: true, version: INTERFACE_VERSION };
            json_response(JsonBody::of(&DRILLDOWN_LIMITS, &answer), None)
        }
        Err(error) => error_response(&error.into()),
    }
}
