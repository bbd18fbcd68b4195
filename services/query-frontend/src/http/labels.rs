//! Endpoints for label names, label values and series.

use larch_api::{
    Bounds, JsonBody, SelectorRequest, SeriesRequest, legacy_list, name_list, series as series_list,
};
use larch_logql::{ParseError, parse_selector, parse_selectors};
use larch_proto::{LabelsQuery, Question};
use larch_types::{Matcher, TENANT_LABEL};

use super::execute::{Execution, StreamSelection};
use crate::error::ReadError;
use crate::join;
use crate::observe::{QueryParams, QueryType};
use crate::run::PieceResult;

pub(super) async fn names(execution: &mut Execution<'_>, legacy: bool) -> Result<JsonBody, ReadError> {
    let params = SelectorRequest::read(&execution.request.form, execution.request.now)?;
    let names = find_texts(execution, &params, LabelsQuery::Names).await?;
    Ok(if legacy { legacy_list(names) } else { name_list(names) })
}

pub(super) async fn values(execution: &mut Execution<'_>, legacy: bool) -> Result<JsonBody, ReadError> {
    let name = execution.request.form.get("name");
    let params = SelectorRequest::read(&execution.request.form, execution.request.now)?;
    let values = if name == TENANT_LABEL {
        execution.request.access.tenants.as_slice().iter().map(ToString::to_string).collect()
    } else {
        find_texts(execution, &params, LabelsQuery::Values(name.to_owned())).await?
    };
    Ok(if legacy { legacy_list(values) } else { name_list(values) })
}

async fn find_texts(
    execution: &mut Execution<'_>,
    params: &SelectorRequest,
    query: LabelsQuery,
) -> Result<Vec<String>, ReadError> {
    let selectors = optional_selector(&params.query)?;
    execution.record.params = Some(QueryParams::new(QueryType::Labels, &params.query, params.bounds));
    let mut results = search(execution, selectors, params.bounds, query).await?;
    execution.record.statistics.entries = count_texts(&results);
    Ok(join::texts(&mut results))
}

pub(super) async fn series(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let SeriesRequest { matches, bounds } =
        SeriesRequest::read(&execution.request.form, execution.request.now)?;
    let selectors = parse_selectors(&matches)?;
    execution.record.params = Some(QueryParams::new(QueryType::Series, &matches.join(","), bounds));
    let mut results = search(execution, selectors, bounds, LabelsQuery::Series).await?;
    execution.record.statistics.entries = count_texts(&results);
    Ok(series_list(join::label_sets(&join::texts(&mut results))?))
}

/// An empty text gives no selector, which means all streams.
pub(super) fn optional_selector(query: &str) -> Result<Vec<Vec<Matcher>>, ParseError> {
    Ok(if query.is_empty() { Vec::new() } else { vec![parse_selector(query)?] })
}

/// Searches for labels, values or series.
pub(super) async fn search(
    execution: &mut Execution<'_>,
    selectors: Vec<Vec<Matcher>>,
    bounds: Bounds,
    query: LabelsQuery,
) -> Result<Vec<PieceResult>, ReadError> {
    let Some(StreamSelection { tenants, any_of, range }) = execution.select_streams(selectors, bounds)?
    else {
        return Ok(Vec::new());
    };
    execution.run_metadata_query(tenants, Question::Labels { query, any_of }, range).await
}

fn count_texts(results: &[PieceResult]) -> u64 {
    results.iter().map(|piece| piece.texts.len() as u64).sum()
}
