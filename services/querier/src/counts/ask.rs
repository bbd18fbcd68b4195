//! Requests histograms from the ingesters and then from a planner.

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{HistogramBatch, HistogramRequest, PieceTenant, PlanHistogramRequest, Selection};
use larch_rpc::{CallError, CallStream};
use larch_types::{ErrorKind, TenantId};

use super::CountQuery;
use super::borders::Cells;
use super::table::Table;
use crate::rows::{AnswerHead, OPEN_AT_ONCE, QueryContext, ask_planner, plan_scope};

/// Label that contains the level of a row in queries.
const LEVEL_LABEL: &str = "detected_level";

/// Histograms of one tenant.
struct TenantHistograms {
    tenant: TenantId,
    bodies: Vec<CallStream<HistogramBatch>>,
    heads: Vec<AnswerHead>,
}

/// Returns `None` if the planner cannot count the rows.
pub(super) async fn ask(
    context: &QueryContext,
    query: &CountQuery,
    cells: &Cells,
) -> Result<Option<(Table, Vec<AnswerHead>)>, CallError> {
    let mut calls = Vec::new();
    for tenant in &context.tenants {
        if let Some(selection) = context.selection(tenant, &query.any_of, (cells.start, cells.end)) {
            calls.push(ask_tenant(context, tenant, selection, query, cells));
        }
    }
    let mut answers = stream::iter(calls).buffered(OPEN_AT_ONCE);
    let by_level = query.labels.has(LEVEL_LABEL);
    let mut table = Table::new(context.has_several_tenants(), context.budget(), by_level, cells);
    let mut heads = Vec::new();
    while let Some(answer) = answers.try_next().await? {
        let Some(histograms) = answer else { return Ok(None) };
        for mut body in histograms.bodies {
            while let Some(batch) = body.try_next().await? {
                table.add(&histograms.tenant, batch)?;
            }
        }
        heads.extend(histograms.heads);
    }
    Ok(Some((table, heads)))
}

async fn ask_tenant(
    context: &QueryContext,
    tenant: &PieceTenant,
    selection: Selection,
    query: &CountQuery,
    cells: &Cells,
) -> Result<Option<TenantHistograms>, CallError> {
    let tenant = &tenant.tenant;
    let request = HistogramRequest {
        selection: selection.clone(),
        minutes_per_cell: cells.minutes_per_cell,
        deletes_known: Vec::new(),
        labels: query.labels.clone(),
    };
    let answers = context
        .ask_ingesters(tenant, &request, |ingester, call, request| async move {
            ingester.histogram(call, request).await
        })
        .await?;
    let mut histograms = TenantHistograms { tenant: tenant.clone(), bodies: Vec::new(), heads: Vec::new() };
    for answer in answers {
        histograms.bodies.push(answer.answer.body);
        histograms.heads.push(AnswerHead {
            tenant: tenant.clone(),
            node: answer.node,
            head: answer.answer.head,
        });
    }
    if !context.reads_segments() {
        return Ok(Some(histograms));
    }
    let request = PlanHistogramRequest {
        scope: plan_scope(context, selection, histograms.heads.iter().map(|answer| &answer.head)),
        minutes_per_cell: cells.minutes_per_cell,
        labels: query.labels.clone(),
    };
    let planned = ask_planner(context, tenant, &request, |planner, call, request| async move {
        planner.histogram(call, request).await
    });
    match planned.await {
        // Histograms include deleted rows, so the rows must be read.
        Ok(planned) if !planned.head.deletes.is_empty() => Ok(None),
        Ok(planned) => {
            context.warnings.add(&planned.head.warnings);
            histograms.bodies.push(planned.body);
            Ok(Some(histograms))
        }
        Err(error) if error.kind() == ErrorKind::Unprocessable => Ok(None),
        Err(error) => Err(error),
    }
}
