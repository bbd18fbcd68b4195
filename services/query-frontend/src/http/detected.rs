//! Endpoints for detected labels and fields, which Logs Drilldown offers as filters.

use std::sync::Arc;

use larch_api::{DetectedFieldsRequest, JsonBody, SelectorRequest};
use larch_logql::{Expr, StopFlag, parse_log};
use larch_proto::{Direction, LabelsQuery};
use larch_routes::explore::{
    DETECTED_FIELD_VALUES, DETECTED_FIELDS, DETECTED_LABELS, DetectedFields, DetectedLabels, DetectedValues,
};

use super::execute::{Execution, LogParams, QueryResult};
use super::labels::{optional_selector, search};
use crate::compute::compute;
use crate::detect::{FieldDetector, FieldQuery, detect_labels};
use crate::error::ReadError;
use crate::join;
use crate::observe::{QueryParams, QueryType};

pub(super) async fn labels(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let params = SelectorRequest::read(&execution.request.form, execution.request.now)?;
    execution.record.params = Some(QueryParams::new(QueryType::DetectedLabels, &params.query, params.bounds));
    let selectors = optional_selector(&params.query)?;
    let mut results = search(execution, selectors, params.bounds, LabelsQuery::Series).await?;
    let sets = join::label_sets(&join::texts(&mut results))?;
    let has_tenant_label = execution.request.access.tenants.single().is_err();
    Ok(JsonBody::of(&DETECTED_LABELS, &DetectedLabels { labels: detect_labels(&sets, has_tenant_label) }))
}

pub(super) async fn fields(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let params = DetectedFieldsRequest::read(&execution.request.form, execution.request.now)?;
    let fields = detect_fields(execution, &params, FieldQuery::Fields(params.limit)).await?;
    let fields = Some(fields.into_fields()).filter(|fields| !fields.is_empty());
    let limit = fields.is_some().then_some(params.limit);
    Ok(JsonBody::of(&DETECTED_FIELDS, &DetectedFields { fields, limit }))
}

pub(super) async fn values(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let name = execution.request.form.get("name");
    let params = DetectedFieldsRequest::read(&execution.request.form, execution.request.now)?;
    let fields = detect_fields(execution, &params, FieldQuery::Values(name.to_owned())).await?;
    let mut values = fields.into_values();
    values.truncate(usize::try_from(params.limit).unwrap_or(usize::MAX));
    let limit = (!values.is_empty()).then_some(params.limit);
    Ok(JsonBody::of(&DETECTED_FIELD_VALUES, &DetectedValues { values, limit }))
}

/// Collects fields from the newest rows.
async fn detect_fields(
    execution: &mut Execution<'_>,
    params: &DetectedFieldsRequest,
    field_query: FieldQuery,
) -> Result<FieldDetector, ReadError> {
    let expr = Expr::Log(parse_log(&params.query)?);
    let bounds = params.bounds;
    let limit = params.line_limit;
    let logged = QueryParams::new(QueryType::DetectedFields, &params.query, bounds);
    execution.record.params = Some(QueryParams { limit, ..logged });
    execution.check_log_query(&expr, &params.query, limit)?;
    let rows = LogParams::new(bounds, limit, Direction::Backward);
    let QueryResult { results, statistics, .. } = execution.run_log_query(expr, &params.query, rows).await?;
    execution.record.statistics = statistics;
    let mut fields = FieldDetector::new(field_query);
    let memory = Arc::clone(&execution.request.memory);
    let detect = move |stop: &StopFlag| -> Result<FieldDetector, ReadError> {
        for batch in results.into_iter().flat_map(|piece| piece.entries) {
            fields.add(&batch, &memory, stop)?;
        }
        Ok(fields)
    };
    compute(execution.frontend, &execution.request.access.tenants, detect).await?
}
