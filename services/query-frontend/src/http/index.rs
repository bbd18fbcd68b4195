//! Endpoints for index statistics, volumes, patterns and Drilldown limits.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use larch_api::INTERFACE_VERSION;
use larch_api::{
    Aggregation, Bounds, PatternsRequest, Pieces, SelectorRequest, ShardsRequest, VolumeRequest,
    drilldown_limits as limits_answer, index_statistics, patterns as pattern_answer, shards as shard_answer,
    volumes,
};
use larch_logql::{ParseError, parse_any_selector, parse_selector};
use larch_proto::{Estimate, Question};
use larch_types::{Matcher, Span};

use super::execute::{Execution, MetadataQuery, QueryResult};
use super::labels::{metadata_facts, select_streams};
use super::request::ReadRequest;
use super::response::{error_response, json_response};
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::join;
use crate::observe::{QueryFacts, QueryRecord, QueryType};
use crate::run::add_estimate;

/// Ingesters count patterns in intervals of this length. Shorter steps are rounded up to it.
const SHORTEST_PATTERN_STEP: Span = Span::from_secs(10);

pub(super) async fn stats(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<Pieces, ReadError> {
    let params = SelectorRequest::read(&request.form, request.now)?;
    record.set_facts(metadata_facts(QueryType::Stats, &params.query, params.bounds));
    let total = estimate(frontend, request, record, parse_selector(&params.query)?, params.bounds).await?;
    Ok(Pieces::whole(index_statistics(&total)))
}

/// Returns a single shard with all streams, because clients cannot plan shards here.
pub(super) async fn shards(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<Pieces, ReadError> {
    let params = ShardsRequest::read(&request.form, request.now)?;
    record.set_facts(metadata_facts(QueryType::Shards, &params.query, params.bounds));
    let total = estimate(frontend, request, record, parse_selector(&params.query)?, params.bounds).await?;
    Ok(Pieces::whole(shard_answer(&total)))
}

async fn estimate(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    matchers: Vec<Matcher>,
    bounds: Bounds,
) -> Result<Estimate, ReadError> {
    let execution = Execution::begin(frontend, request);
    let (tenants, any_of) = select_streams(&execution, vec![matchers])?;
    let Some(bounds) = execution.clamp(bounds)? else { return Ok(Estimate::default()) };
    let question = Question::Stats { any_of };
    let range = (bounds.start, bounds.end);
    let result =
        execution.run_metadata_query(MetadataQuery { tenants, question, range, max_series: 0 }).await?;
    record.set_statistics(&result.statistics);
    let mut total = Estimate::default();
    for piece in &result.results {
        add_estimate(&mut total, &piece.stats);
    }
    Ok(total)
}

/// `{}` selects all streams. Any other selector needs a matcher that rejects absent labels, as in queries.
fn volume_selector(query: &str) -> Result<Vec<Matcher>, ParseError> {
    let matchers = parse_any_selector(query)?;
    if matchers.is_empty() { Ok(matchers) } else { parse_selector(query) }
}

/// Returns bytes by labels, in total or for each step.
pub(super) async fn volume(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    by_step: bool,
) -> Result<Pieces, ReadError> {
    let execution = Execution::begin(frontend, request);
    if !execution.limits.volume_enabled {
        return Err(ReadError::VolumeDisabled);
    }
    let params = if by_step {
        VolumeRequest::read_range(&request.form, request.now)?
    } else {
        VolumeRequest::read(&request.form, request.now)?
    };
    let matchers = volume_selector(&params.query)?;
    let facts = metadata_facts(QueryType::Volume, &params.query, params.bounds);
    record.set_facts(QueryFacts { step: params.step, limit: params.limit, ..facts });
    let (tenants, any_of) = select_streams(&execution, vec![matchers])?;
    let Some(bounds) = execution.clamp(params.bounds)? else { return Ok(Pieces::whole(volumes(&[]))) };
    let question = Question::Volume {
        any_of,
        target_labels: params.target_labels,
        by_label_names: params.aggregation == Aggregation::LabelNames,
        step: params.step,
    };
    let range = (bounds.start, bounds.end);
    let max_series = execution.limits.volume_series;
    let QueryResult { mut results, statistics, .. } =
        execution.run_metadata_query(MetadataQuery { tenants, question, range, max_series }).await?;
    record.set_statistics(&statistics);
    let series = join::volumes(&mut results, range, params.step, params.limit);
    Ok(Pieces::whole(volumes(&series)))
}

pub(super) async fn patterns(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<Pieces, ReadError> {
    if !frontend.config.frontend.pattern_ingester_enabled {
        return Err(ReadError::PatternsDisabled);
    }
    let params = PatternsRequest::read(&request.form, request.now)?;
    let matchers = parse_selector(&params.query)?;
    let facts = metadata_facts(QueryType::Patterns, &params.query, params.bounds);
    record.set_facts(QueryFacts { step: params.step, ..facts });
    let execution = Execution::begin(frontend, request);
    let (tenants, any_of) = select_streams(&execution, vec![matchers])?;
    let Some(bounds) = execution.clamp(params.bounds)? else { return Ok(Pieces::whole(pattern_answer(&[]))) };
    let step = params.step.max(SHORTEST_PATTERN_STEP);
    // Rows are counted at the start of their interval, which may be before the start of the range.
    let into_step = Span::from_nanos(bounds.start.nanos().rem_euclid(step.nanos()));
    let query = MetadataQuery {
        tenants,
        question: Question::Patterns { any_of, step },
        range: (bounds.start.minus(into_step), bounds.end),
        max_series: 0,
    };
    let QueryResult { mut results, statistics, .. } = execution.run_metadata_query(query).await?;
    record.set_statistics(&statistics);
    Ok(Pieces::whole(pattern_answer(&join::patterns(&mut results))))
}

/// Returns the limits that a tenant may read.
pub(super) async fn drilldown_limits(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    match frontend.tenancy.tenant(request.headers()) {
        Ok(tenant) => {
            let limits = frontend.limits.limits(&tenant).published(&frontend.published);
            let patterns = frontend.config.frontend.pattern_ingester_enabled;
            json_response(Pieces::whole(limits_answer(limits, patterns, INTERFACE_VERSION)), None)
        }
        Err(error) => error_response(&error.into()),
    }
}
