//! Finds the delete requests that a querier must apply to the rows of a plan.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::DeletedRows;
use larch_logql::{QueryBudget, RowFilter};
use larch_proto::{PlanScope, PlannedDelete, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::Corrupt;
use larch_store::{DeleteRequest, DeleteState, Deletes, Segments, filter_may_match, filter_streams};
use larch_types::{DeleteRequestId, ErrorKind, TenantId, Timestamp};

use crate::failure::{corrupt, failed, panicked};
use crate::selection::VisibleSelection;

/// Segments that are examined in parallel.
const PARALLEL_SEGMENTS: usize = 16;

/// A request in the time range of the plan.
#[derive(Clone)]
struct Candidate {
    id: DeleteRequestId,
    start: Timestamp,
    end: Timestamp,
    filter: Arc<RowFilter>,
}

/// Returns requests that may match selected rows of these segments. Requests that were already applied to all of
/// them are omitted, so that old requests do not slow down queries.
pub(crate) async fn find(
    segments: &Segments,
    deletes: &Deletes,
    tenant: &TenantId,
    scope: &PlanScope,
    selection: &VisibleSelection,
    entries: &[SegmentEntry],
) -> Result<Vec<(PlannedDelete, DeletedRows)>, CallError> {
    let requests = deletes.with(tenant, &scope.deletes_known).await.map_err(|error| {
        CallError::new(
            ErrorKind::Unavailable,
            format!("read the delete requests from the object store: {error}"),
        )
    })?;
    let in_force: Vec<_> =
        requests.iter().filter(|request| request.state != DeleteState::Cancelled).collect();
    let queries: Vec<_> = in_force.iter().map(|request| (request.id, request.query.as_str())).collect();
    let filters = deletes.filters(tenant, &queries).await.map_err(panicked)?;
    let (first, end) = selection.range();
    let mut open = Vec::new();
    for (request, filter) in in_force.iter().zip(&filters) {
        if request.start < end && first < request.end {
            open.push(Candidate {
                id: request.id,
                start: request.start,
                end: request.end,
                filter: Arc::clone(filter),
            });
        }
    }
    let mut ids = BTreeSet::new();
    for entries in entries.chunks(PARALLEL_SEGMENTS) {
        if open.is_empty() {
            break;
        }
        let calls: Vec<_> =
            entries.iter().map(|entry| matching(segments, tenant, entry, selection, &open)).collect();
        let found: Vec<Vec<DeleteRequestId>> =
            stream::iter(calls).buffered(PARALLEL_SEGMENTS).try_collect().await?;
        ids.extend(found.into_iter().flatten());
        open.retain(|candidate| !ids.contains(&candidate.id));
    }
    let mut found = Vec::with_capacity(ids.len());
    for (request, filter) in
        in_force.into_iter().zip(filters).filter(|(request, _)| ids.contains(&request.id))
    {
        let DeleteRequest { id, query, start, end, .. } = request.clone();
        found.push((PlannedDelete { id, query, start, end }, DeletedRows::of(id, filter, (start, end))));
    }
    Ok(found)
}

/// The requests that may match rows of a selected stream of the segment.
async fn matching(
    segments: &Segments,
    tenant: &TenantId,
    entry: &SegmentEntry,
    selection: &VisibleSelection,
    candidates: &[Candidate],
) -> Result<Vec<DeleteRequestId>, CallError> {
    let is_open = |one: &&Candidate| {
        one.start <= entry.last
            && entry.first < one.end
            && entry.deletes_applied.binary_search(&one.id).is_err()
    };
    let mut open: Vec<Candidate> = candidates.iter().filter(is_open).cloned().collect();
    let (may_be_slow, owned) = (!open.is_empty(), entry.clone());
    let by_catalog = selection.run_if(may_be_slow, move |_, budget| {
        open.retain(|one| !budget.is_stopped() && filter_may_match(&one.filter, &owned));
        open
    });
    let open = by_catalog.await?;
    if open.is_empty() {
        return Ok(Vec::new());
    }
    let segment = segments.open(tenant, entry).await.map_err(|error| failed(&error))?;
    let selected = selection.streams(entry, &segment).await?;
    let by_index = move |_: &VisibleSelection, budget: &Arc<QueryBudget>| -> Result<_, Corrupt> {
        let mut found = Vec::new();
        for one in open.iter().take_while(|_| !budget.is_stopped()) {
            let mut both = filter_streams(&one.filter, segment.index(), budget)?;
            both.keep(&selected);
            found.extend((!both.is_empty()).then_some(one.id));
        }
        Ok(found)
    };
    selection.run_if(true, by_index).await?.map_err(|error| corrupt(tenant, entry, error))
}
