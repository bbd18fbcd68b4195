//! Endpoints for detected labels and fields, which Logs Drilldown offers as filters.

use std::sync::Arc;

use larch_api::{
    DetectedFieldsRequest, JsonBody, SelectorRequest, detected_fields, detected_labels, detected_values,
};
use larch_logql::{Expr, LogExpr, StopFlag, parse_log, parse_selector};
use larch_proto::{Direction, LabelsQuery, Question};
use larch_types::Span;

use super::execute::{Execution, LogQuery, MetadataQuery, QueryResult};
use super::labels::{metadata_facts, select_streams};
use super::request::ReadRequest;
use crate::check::check_query;
use crate::compute::compute;
use crate::detect::{FieldDetector, FieldQuery, detect_labels};
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::join;
use crate::limits::LimitError;
use crate::observe::{QueryParams, QueryRecord, QueryType};
use crate::tenants::{TenantSelection, select_tenants};

pub(super) async fn labels(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<JsonBody, ReadError> {
    let params = SelectorRequest::read(&request.form, request.now)?;
    record.set_params(metadata_facts(QueryType::DetectedLabels, &params.query, params.bounds));
    let mut selectors = Vec::new();
    if !params.query.is_empty() {
        selectors.push(parse_selector(&params.query)?);
    }
    let execution = Execution::begin(frontend, request);
    let (tenants, any_of) = select_streams(&execution, selectors)?;
    let Some(bounds) = execution.clamp(params.bounds)? else {
        return Ok(JsonBody::whole(detected_labels(&[])));
    };
    let question = Question::Labels { query: LabelsQuery::Series, any_of };
    let range = (bounds.start, bounds.end);
    let QueryResult { mut results, statistics, .. } =
        execution.run_metadata_query(MetadataQuery { tenants, question, range, max_series: 0 }).await?;
    record.set_statistics(&statistics);
    let sets = join::label_sets(&join::texts(&mut results))?;
    let has_tenant_label = request.tenants.single().is_err();
    Ok(JsonBody::whole(detected_labels(&detect_labels(&sets, has_tenant_label))))
}

pub(super) async fn fields(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<JsonBody, ReadError> {
    let params = DetectedFieldsRequest::read(&request.form, request.now)?;
    let fields = detect_fields(frontend, request, record, &params, FieldQuery::Fields(params.limit)).await?;
    Ok(JsonBody::whole(detected_fields(&fields.into_fields(), params.limit)))
}

pub(super) async fn values(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    name: &str,
) -> Result<JsonBody, ReadError> {
    let params = DetectedFieldsRequest::read(&request.form, request.now)?;
    let fields =
        detect_fields(frontend, request, record, &params, FieldQuery::Values(name.to_owned())).await?;
    let mut values = fields.into_values();
    values.truncate(usize::try_from(params.limit).unwrap_or(usize::MAX));
    Ok(JsonBody::whole(detected_values(&values, params.limit)))
}

/// Collects fields from the newest rows.
async fn detect_fields(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    params: &DetectedFieldsRequest,
    field_query: FieldQuery,
) -> Result<FieldDetector, ReadError> {
    let log: LogExpr = parse_log(&params.query)?;
    let expr = Expr::Log(log);
    let facts = metadata_facts(QueryType::DetectedFields, &params.query, params.bounds);
    record.set_params(QueryParams { limit: params.line_limit, ..facts });
    let execution = Execution::begin(frontend, request);
    let limit = execution.limits.entries;
    if limit > 0 && params.line_limit > limit {
        return Err(LimitError::Entries { requested: params.line_limit, limit }.into());
    }
    check_query(&expr, &params.query, &execution.limits, &request.tags)?;
    let mut fields = FieldDetector::new(field_query);
    let Some(bounds) = execution.clamp(params.bounds)? else { return Ok(fields) };
    let TenantSelection { tenants, expr, query } = select_tenants(&request.tenants, expr, &params.query)?;
    let (range, limit) = ((bounds.start, bounds.end), params.line_limit);
    let (direction, interval) = (Direction::Backward, Span::ZERO);
    let query = LogQuery { tenants, expr: &expr, text: query, range, direction, limit, interval };
    let QueryResult { results, statistics, .. } = execution.run_log_query(query).await?;
    record.set_statistics(&statistics);
    let memory = Arc::clone(&request.memory);
    let detect = move |stop: &StopFlag| -> Result<FieldDetector, ReadError> {
        for batch in results.into_iter().flat_map(|piece| piece.entries) {
            fields.add(&batch, &memory, stop)?;
        }
        Ok(fields)
    };
    compute(frontend, &request.tenants, detect).await?
}
