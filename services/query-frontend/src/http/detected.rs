//! Endpoints for detected labels and fields, which Logs Drilldown offers as filters.

use std::sync::Arc;

use larch_api::{
    DetectedFieldsRequest, JsonBody, SelectorRequest, detected_fields, detected_labels, detected_values,
};
use larch_logql::{Expr, StopFlag, parse_log};
use larch_proto::{Direction, LabelsQuery};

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
    Ok(JsonBody::whole(detected_labels(&detect_labels(&sets, has_tenant_label))))
}

pub(super) async fn fields(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let params = DetectedFieldsRequest::read(&execution.request.form, execution.request.now)?;
    let fields = detect_fields(execution, &params, FieldQuery::Fields(params.limit)).await?;
    Ok(JsonBody::whole(detected_fields(&fields.into_fields(), params.limit)))
}

pub(super) async fn values(execution: &mut Execution<'_>, name: &str) -> Result<JsonBody, ReadError> {
    let params = DetectedFieldsRequest::read(&execution.request.form, execution.request.now)?;
    let fields = detect_fields(execution, &params, FieldQuery::Values(name.to_owned())).await?;
    let mut values = fields.into_values();
    values.truncate(usize::try_from(params.limit).unwrap_or(usize::MAX));
    Ok(JsonBody::whole(detected_values(&values, params.limit)))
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
