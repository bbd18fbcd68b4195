//! Estimates how much a query would read, from indexes only.

use larch_proto::{
    Estimate, EstimateRequest, NeedleGroup, PlanEstimateRequest, QueryStatistics, ResultPart, Selector,
};
use larch_rpc::CallError;

use super::output::Output;
use crate::rows::{AnswerHead, ask_planner, plan_scope};
use crate::task::Task;

pub(super) async fn answer(
    task: &Task,
    any_of: &[Selector],
    needles: &[NeedleGroup],
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    // Without heads, the plan may miss segments that ingesters have just handed over. That is fine for an
    // estimate.
    let (total, asked) = estimate(task, any_of, needles, &[]).await?;
    output.send(ResultPart::Stats(total)).await?;
    Ok(QueryStatistics { ingesters_asked: asked as u64, ..QueryStatistics::default() })
}

/// Returns the sum of the estimates of all nodes, and the number of ingesters that answered.
pub(super) async fn estimate(
    task: &Task,
    any_of: &[Selector],
    needles: &[NeedleGroup],
    heads: &[AnswerHead],
) -> Result<(Estimate, usize), CallError> {
    let context = &task.context;
    let mut total = Estimate::default();
    let mut asked = 0;
    for tenant in &context.tenants {
        let Some(selection) = context.selection(tenant, any_of, task.range) else { continue };
        let tenant = &tenant.tenant;
        let request = EstimateRequest { selection, needles: needles.to_vec() };
        let answers = context.ask_ingesters(tenant, &request, |ingester, call, request| async move {
            ingester.estimate(call, request).await
        });
        let answers = answers.await?;
        asked = answers.len().max(asked);
        for answer in answers {
            add(&mut total, &answer.answer);
        }
        if context.reads_segments() {
            let heads = heads.iter().filter(|answer| answer.tenant == *tenant).map(|answer| &answer.head);
            let request = PlanEstimateRequest {
                scope: plan_scope(context, request.selection, heads),
                needles: request.needles,
            };
            let stored = ask_planner(context, tenant, &request, |planner, call, request| async move {
                planner.estimate(call, request).await
            });
            add(&mut total, &stored.await?);
        }
    }
    Ok((total, asked))
}

/// Counts a stream several times if several nodes have it.
fn add(total: &mut Estimate, part: &Estimate) {
    total.streams = total.streams.saturating_add(part.streams);
    total.chunks = total.chunks.saturating_add(part.chunks);
    total.rows = total.rows.saturating_add(part.rows);
    total.bytes = total.bytes.saturating_add(part.bytes);
}
