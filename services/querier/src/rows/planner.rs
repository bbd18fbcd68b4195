//! Calls a planner (an index gateway). All planners give the same answer, because each reads the catalog.

use std::collections::BTreeMap;
use std::future::Future;
use std::num::NonZeroU64;
use std::sync::Arc;

use futures_util::TryStreamExt;
use larch_membership::ServiceKind;
use larch_proto::{
    CountedLabels, PlanHead, PlanRequest, PlanScope, PlanTarget, PlannedSegment, ReadHead, SegmentEntry,
    Selection,
};
use larch_rpc::{CallError, Planner, TenantContext, name_wait};
use larch_types::{ErrorKind, SegmentId, StreamId, TenantId};

use super::context::QueryContext;
use super::hide::{Expiry, hide_rows};
use super::reads::Read;
use super::statistics::PlanExtent;

/// Builds the scope of a plan. It includes the segments that ingesters have handed over and that the catalog
/// may not show yet.
pub(crate) fn plan_scope<'a>(
    context: &QueryContext,
    selection: Selection,
    heads: impl Iterator<Item = &'a ReadHead> + Clone,
) -> PlanScope {
    let mut announced: BTreeMap<SegmentId, SegmentEntry> = BTreeMap::new();
    for entry in heads.clone().flat_map(|head| &head.handed_over) {
        if entry.first < selection.end && entry.last >= selection.start {
            announced.entry(entry.id).or_insert_with(|| entry.clone());
        }
    }
    let mut deletes_known: Vec<_> = heads.flat_map(|head| head.deletes_applied.iter().copied()).collect();
    deletes_known.sort_unstable();
    deletes_known.dedup();
    let announced = announced.into_values().collect();
    PlanScope { selection, announced, max_view_age: context.max_view_age, deletes_known }
}

/// Calls a planner. A tenant always uses the same one, which has its footers in the cache. If it is
/// unavailable, the next one is called, and comes first for a while.
pub(crate) async fn ask_planner<R: Clone, T, F>(
    context: &QueryContext,
    tenant: &TenantId,
    request: &R,
    call: impl Fn(Arc<dyn Planner>, TenantContext, R) -> F,
) -> Result<T, CallError>
where
    F: Future<Output = Result<T, CallError>>,
{
    let deps = &context.deps;
    let view = deps.members.view();
    let mut planners: Vec<_> = view.active(ServiceKind::Planner).collect();
    let first = StreamId::of_canonical(tenant.as_str()).as_u128() % planners.len().max(1) as u128;
    planners.rotate_left(usize::try_from(first).unwrap_or_default());
    planners.sort_by_cached_key(|planner| deps.planner_suspects.contains(planner.node));
    let mut unavailable =
        CallError::new(ErrorKind::Unavailable, "no index gateway is available to find stored segments");
    for planner in planners {
        let party = format!("the index gateway at {}", planner.address);
        let answer = Box::pin(call(
            deps.transport.planner(&planner.address),
            context.tenant_context(tenant),
            request.clone(),
        ));
        match name_wait(party, answer).await {
            Err(error) if error.kind() == ErrorKind::Unavailable => {
                deps.planner_suspects.add(planner.node);
                unavailable = error;
            }
            answer => return answer,
        }
    }
    Err(unavailable)
}

/// Fetches a whole plan, and collects its warnings.
pub(crate) async fn fetch_plan(
    context: &QueryContext,
    tenant: &TenantId,
    request: &PlanRequest,
) -> Result<(PlanHead, Vec<PlannedSegment>), CallError> {
    let (head, segments) = ask_planner(context, tenant, request, |planner, call, request| async move {
        let answer = planner.plan(call, request).await?;
        let segments: Vec<PlannedSegment> = answer.body.try_collect().await?;
        Ok((answer.head, segments))
    })
    .await?;
    context.warnings.add(&head.warnings);
    Ok((head, segments))
}

/// Finds the chunks that a read needs.
pub(super) async fn plan(
    context: &QueryContext,
    tenant: &TenantId,
    scope: PlanScope,
    read: &Read,
) -> Result<(PlanExtent, Vec<PlannedSegment>), CallError> {
    let of = match NonZeroU64::new(read.limit) {
        Some(limit) => PlanTarget::FirstRows { direction: read.direction, limit },
        None => PlanTarget::AllRows,
    };
    // Retention and the ids of several tenants' streams need all labels.
    let expiry = Expiry::now(context, tenant);
    let needs_all = context.has_several_tenants() || expiry.reaches(read.start);
    let labels = if needs_all { CountedLabels::All } else { CountedLabels::clone(&read.labels) };
    let request = PlanRequest { scope, needles: read.needles.clone(), of, labels };
    let (head, segments) = fetch_plan(context, tenant, &request).await?;
    let segments = hide_rows(context, tenant, read, expiry, &head.deletes, segments).await?;
    refuse_too_many(context.deps.limits.limits(tenant).max_chunks_per_query, &segments)?;
    let extent = PlanExtent {
        segments: head.segments_in_range,
        chunks_of_segments: head.chunks_of_segments,
        chunks_in_time: head.chunks_in_time,
        chunks_of_streams: head.chunks_in_range,
    };
    Ok((extent, segments))
}

/// The limit applies to each piece of a query, not to the whole query. 0 means no limit.
fn refuse_too_many(limit: u32, segments: &[PlannedSegment]) -> Result<(), CallError> {
    let chunks: usize = segments.iter().map(|segment| segment.chunks.len()).sum();
    if limit == 0 || chunks <= usize::try_from(limit).unwrap_or(usize::MAX) {
        return Ok(());
    }
    let text = format!("the query hit the max number of chunks limit (limit: {limit} chunks)");
    Err(CallError::new(ErrorKind::Invalid, text))
}

/// Whether a plan from a current view of the catalog can succeed. A merge may have replaced a missing segment, and a
/// repair a corrupt one.
pub(crate) fn needs_new_plan(error: &CallError) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Corrupt)
}

/// Turns the error for a missing segment into a retryable one. A missing segment is expected only if the plan
/// is outdated, so call this after a retry with a new plan.
pub(crate) fn explain_missing_segment(error: CallError) -> CallError {
    match error.kind() {
        ErrorKind::NotFound => {
            let text = format!("a segment in the catalog is missing in object storage: {}", error.text());
            CallError::new(ErrorKind::Unavailable, text)
        }
        _ => error,
    }
}
