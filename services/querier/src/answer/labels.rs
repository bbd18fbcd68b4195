//! Answers questions for label names, label values and series.

use std::collections::BTreeSet;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{
    LabelsQuery, LabelsRequest, PieceTenant, PlanLabelsRequest, QueryStatistics, ResultPart, Selector,
    TextBatch,
};
use larch_rpc::{CallError, CallStream};
use larch_types::{Labels, ORIGINAL_TENANT_LABEL, TENANT_LABEL, TenantId};

use super::output::Output;
use crate::rows::{QueryContext, ask_planner, invalid_stream, is_visible, plan_scope};
use crate::task::Task;

/// Maximum number of tenants that are queried at the same time.
const TENANTS_AT_ONCE: usize = 16;

/// Memory of a text in the set, without its bytes.
const TEXT_BYTES: usize = 64;

pub(super) async fn answer(
    task: &Task,
    query: &LabelsQuery,
    any_of: &[Selector],
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    let context = &task.context;
    let mut texts = BTreeSet::new();
    let mut budget = context.budget();
    let mut statistics = QueryStatistics::default();
    if let LabelsQuery::Values(name) = query
        && name == TENANT_LABEL
        && context.has_several_tenants()
    {
        let seen = context.tenants.iter().filter(|tenant| is_visible(tenant));
        texts.extend(seen.map(|tenant| tenant.tenant.to_string()));
        return send(texts, output).await.map(|()| statistics);
    }
    let calls: Vec<_> =
        context.tenants.iter().map(|tenant| ask_tenant(task, tenant, query, any_of)).collect();
    let mut answers = stream::iter(calls).buffered(TENANTS_AT_ONCE);
    while let Some(TenantAnswers { tenant, ingesters, segments, bodies }) = answers.try_next().await? {
        statistics.ingesters_asked = statistics.ingesters_asked.max(ingesters as u64);
        statistics.segments_planned += segments;
        for (is_ingester, mut body) in bodies {
            while let Some(batch) = body.try_next().await? {
                statistics.ingester_batches += u64::from(is_ingester);
                for text in batch.texts {
                    let text = to_result_text(context, query, &tenant, text)?;
                    let bytes = TEXT_BYTES + text.len();
                    if texts.insert(text) {
                        budget.take(bytes)?;
                    }
                }
            }
        }
    }
    if matches!(query, LabelsQuery::Names) && context.has_several_tenants() && !texts.is_empty() {
        texts.insert(TENANT_LABEL.to_owned());
    }
    send(texts, output).await?;
    Ok(statistics)
}

struct TenantAnswers {
    tenant: TenantId,
    ingesters: usize,
    /// Segments that overlap the time range.
    segments: u64,
    /// Each with a flag: whether it is from an ingester.
    bodies: Vec<(bool, CallStream<TextBatch>)>,
}

/// Queries the ingesters and then a planner.
async fn ask_tenant(
    task: &Task,
    tenant: &PieceTenant,
    query: &LabelsQuery,
    any_of: &[Selector],
) -> Result<TenantAnswers, CallError> {
    let context = &task.context;
    let none = TenantAnswers { tenant: tenant.tenant.clone(), ingesters: 0, segments: 0, bodies: Vec::new() };
    let Some(selection) = context.selection(tenant, any_of, task.range) else { return Ok(none) };
    let request = LabelsRequest { selection, query: to_stored_query(context, query) };
    let answers = context
        .ask_ingesters(&tenant.tenant, &request, |ingester, call, request| async move {
            ingester.labels(call, request).await
        })
        .await?;
    let mut result = TenantAnswers { tenant: tenant.tenant.clone(), ingesters: answers.len(), ..none };
    if context.reads_segments() {
        let heads = answers.iter().map(|answer| &answer.answer.head);
        let scope = plan_scope(context, request.selection, heads);
        let request = PlanLabelsRequest { scope, query: request.query };
        let plan = ask_planner(context, &tenant.tenant, &request, |planner, call, request| async move {
            planner.labels(call, request).await
        })
        .await?;
        context.warnings.add(&plan.head.warnings);
        result.segments = plan.head.segments_in_range;
        result.bodies.push((false, plan.body));
    }
    result.bodies.extend(answers.into_iter().map(|answer| (true, answer.answer.body)));
    Ok(result)
}

/// Converts a query for labels of the result to one for stored labels, which have no tenant.
fn to_stored_query(context: &QueryContext, query: &LabelsQuery) -> LabelsQuery {
    match query {
        LabelsQuery::Values(name) if name == ORIGINAL_TENANT_LABEL && context.has_several_tenants() => {
            LabelsQuery::Values(TENANT_LABEL.to_owned())
        }
        other => other.clone(),
    }
}

/// Converts a stored text to one for the result, which has the tenant if there are several.
fn to_result_text(
    context: &QueryContext,
    query: &LabelsQuery,
    tenant: &TenantId,
    text: String,
) -> Result<String, CallError> {
    if !context.has_several_tenants() {
        return Ok(text);
    }
    match query {
        LabelsQuery::Names if text == TENANT_LABEL => Ok(ORIGINAL_TENANT_LABEL.to_owned()),
        LabelsQuery::Names | LabelsQuery::Values(_) => Ok(text),
        LabelsQuery::Series => {
            let labels = text.parse::<Labels>().and_then(|stored| stored.with_tenant(tenant));
            labels.map(|labels| labels.canonical()).map_err(|error| invalid_stream(&error))
        }
    }
}

async fn send(texts: BTreeSet<String>, output: &Output) -> Result<(), CallError> {
    let texts: Vec<String> = texts.into_iter().collect();
    output.send_list(texts, |text| (1, text.len()), |texts| ResultPart::Texts(TextBatch { texts })).await
}
