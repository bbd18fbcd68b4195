//! Endpoint for the fields of a selection and their top values.

use larch_api::{FieldsRequest, JsonBody, top_fields};
use larch_logql::{Expr, StopFlag, parse_log};
use larch_proto::FieldBatch;

use super::execute::{Execution, QueryResult};
use crate::compute::compute;
use crate::detect::rank_fields;
use crate::error::ReadError;
use crate::observe::{QueryParams, QueryType};
use crate::run::PieceResult;

pub(super) async fn top_values(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let params = FieldsRequest::read(&execution.request.form, execution.request.now)?;
    let expr = Expr::Log(parse_log(&params.query)?);
    let logged = QueryParams::new(QueryType::Fields, &params.query, params.bounds);
    execution.record.params = Some(QueryParams { limit: params.limit, ..logged });
    execution.check_log_query(&expr, &params.query, 0)?;
    let (QueryResult { mut results, statistics, warnings }, of_selection) =
        execution.run_field_query(expr, &params).await?;
    execution.record.statistics = statistics;
    let baseline = params.baseline.map(|_| list_batches(results.split_off(of_selection)));
    let rank = move |stop: &StopFlag| rank_fields(list_batches(results), baseline, &params, stop);
    let top = compute(execution.frontend, &execution.request.access.tenants, rank).await?;
    Ok(top_fields(top, &execution.shown_statistics(), &warnings))
}

fn list_batches(results: Vec<PieceResult>) -> Vec<FieldBatch> {
    results.into_iter().flat_map(|piece| piece.fields).collect()
}
