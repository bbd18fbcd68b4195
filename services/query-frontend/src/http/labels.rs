//! Endpoints for label names, label values and series.

use larch_api::{
    Bounds, JsonBody, SelectorRequest, SeriesRequest, legacy_list, name_list, series as series_list,
};
use larch_logql::{parse_selector, parse_selectors};
use larch_proto::{LabelsQuery, PieceTenant, Question, Selector};
use larch_types::{Matcher, Span, TENANT_LABEL};

use super::execute::{Execution, MetadataQuery, QueryResult};
use super::request::ReadRequest;
use crate::check::check_internal;
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::join;
use crate::observe::{QueryParams, QueryRecord, QueryType, RangeType};
use crate::tenants::select_tenants_of_selectors;

pub(super) async fn names(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    legacy: bool,
) -> Result<JsonBody, ReadError> {
    let params = SelectorRequest::read(&request.form, request.now)?;
    let names = find_texts(frontend, request, record, &params, LabelsQuery::Names).await?;
    Ok(if legacy { legacy_list(names) } else { name_list(names) })
}

pub(super) async fn values(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    name: &str,
    legacy: bool,
) -> Result<JsonBody, ReadError> {
    let params = SelectorRequest::read(&request.form, request.now)?;
    let values = if name == TENANT_LABEL {
        request.tenants.as_slice().iter().map(ToString::to_string).collect()
    } else {
        find_texts(frontend, request, record, &params, LabelsQuery::Values(name.to_owned())).await?
    };
    Ok(if legacy { legacy_list(values) } else { name_list(values) })
}

async fn find_texts(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    params: &SelectorRequest,
    question: LabelsQuery,
) -> Result<Vec<String>, ReadError> {
    let mut selectors = Vec::new();
    if !params.query.is_empty() {
        selectors.push(parse_selector(&params.query)?);
    }
    let search = LabelSearch {
        query_type: QueryType::Labels,
        query: &params.query,
        bounds: params.bounds,
        selectors,
        question,
    };
    let mut result = run_label_search(frontend, request, record, search).await?;
    Ok(join::texts(&mut result.results))
}

pub(super) async fn series(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<JsonBody, ReadError> {
    let params = SeriesRequest::read(&request.form, request.now)?;
    let selectors = parse_selectors(&params.matches)?;
    let query = params.matches.join(",");
    let search = LabelSearch {
        query_type: QueryType::Series,
        query: &query,
        bounds: params.bounds,
        selectors,
        question: LabelsQuery::Series,
    };
    let mut result = run_label_search(frontend, request, record, search).await?;
    let sets = join::label_sets(&join::texts(&mut result.results))?;
    Ok(series_list(sets))
}

/// A search for labels, values or series.
struct LabelSearch<'q> {
    query_type: QueryType,
    /// Text of the selectors, for logs.
    query: &'q str,
    bounds: Bounds,
    selectors: Vec<Vec<Matcher>>,
    question: LabelsQuery,
}

async fn run_label_search(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    search: LabelSearch<'_>,
) -> Result<QueryResult, ReadError> {
    record.set_params(metadata_facts(search.query_type, search.query, search.bounds));
    let execution = Execution::begin(frontend, request);
    let (tenants, any_of) = select_streams(&execution, search.selectors)?;
    let Some(bounds) = execution.clamp(search.bounds)? else { return Ok(QueryResult::default()) };
    let query = MetadataQuery {
        tenants,
        question: Question::Labels { query: search.question, any_of },
        range: (bounds.start, bounds.end),
        max_series: 0,
    };
    let mut result = execution.run_metadata_query(query).await?;
    let texts: usize = result.results.iter().map(|piece| piece.texts.len()).sum();
    result.statistics.entries = texts as u64;
    record.set_statistics(&result.statistics);
    Ok(result)
}

pub(super) fn metadata_facts(query_type: QueryType, query: &str, bounds: Bounds) -> QueryParams {
    let (range, step) = (RangeType::Range, Span::ZERO);
    QueryParams { query: query.to_owned(), query_type, range, bounds, step, limit: 0 }
}

/// Returns the tenants that the selectors choose, and the selectors without matchers on the tenant.
pub(super) fn select_streams(
    execution: &Execution<'_>,
    mut selectors: Vec<Vec<Matcher>>,
) -> Result<(Vec<PieceTenant>, Vec<Selector>), ReadError> {
    for matchers in &selectors {
        check_internal(matchers, &execution.request.tags)?;
    }
    let tenants = select_tenants_of_selectors(&execution.request.tenants, &mut selectors)?;
    let any_of = selectors.into_iter().map(|matchers| Selector { matchers }).collect();
    Ok((tenants, any_of))
}
