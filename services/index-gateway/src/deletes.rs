//! Finds the delete requests that a querier must apply to the rows of a plan.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::DeletedRows;
use larch_logql::QueryBudget;
use larch_proto::{PlanScope, PlannedDelete, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::Corrupt;
use larch_store::{DeleteRequest, Deletes, filter_may_match, filter_streams};
use larch_types::{DeleteRequestId, ErrorKind, TenantId};

use crate::failure::panicked;
use crate::reader::{OpenSegment, PARALLEL_SEGMENTS, SegmentReader};
use crate::selection::VisibleSelection;

/// The delete requests of a tenant.
#[derive(Default)]
pub(crate) struct TenantDeletes {
    requests: Arc<Vec<DeleteRequest>>,
    /// Those that are not cancelled.
    pub(crate) in_force: Vec<DeletedRows>,
}

pub(crate) async fn load(
    deletes: &Deletes,
    tenant: &TenantId,
    scope: &PlanScope,
) -> Result<TenantDeletes, CallError> {
    let requests = deletes.with(tenant, &scope.deletes_known).await.map_err(|error| {
        CallError::new(
            ErrorKind::Unavailable,
            format!("read the delete requests from the object store: {error}"),
        )
    })?;
    let mut in_force = Vec::new();
    for (request, filter) in deletes.in_force(tenant, &requests).await.map_err(panicked)? {
        in_force.push(DeletedRows::of(request.id, filter, (request.start, request.end)));
    }
    Ok(TenantDeletes { requests, in_force })
}

/// Returns requests that may match selected rows of these segments. Requests that were already applied to all of
/// them are omitted, so that old requests do not slow down queries.
pub(crate) async fn find(
    reader: SegmentReader<'_>,
    deletes: TenantDeletes,
    entries: &[SegmentEntry],
) -> Result<Vec<(PlannedDelete, DeletedRows)>, CallError> {
    let (start, end) = reader.selection.range();
    let mut candidates = deletes.in_force;
    candidates.retain(|rows| rows.start < end && start < rows.end);
    let mut open = candidates.clone();
    let mut ids = BTreeSet::new();
    for entries in entries.chunks(PARALLEL_SEGMENTS) {
        if open.is_empty() {
            break;
        }
        let calls: Vec<_> = entries.iter().map(|entry| matching(reader, entry, &open)).collect();
        let found: Vec<Vec<DeleteRequestId>> =
            stream::iter(calls).buffered(PARALLEL_SEGMENTS).try_collect().await?;
        ids.extend(found.into_iter().flatten());
        open.retain(|candidate| !ids.contains(&candidate.id));
    }
    let mut found = Vec::with_capacity(ids.len());
    // Both are in the order of the requests.
    let requests = deletes.requests.iter().filter(|request| ids.contains(&request.id));
    for (request, rows) in requests.zip(candidates.into_iter().filter(|rows| ids.contains(&rows.id))) {
        let query = request.query.clone();
        found.push((PlannedDelete { id: rows.id, query, start: rows.start, end: rows.end }, rows));
    }
    Ok(found)
}

/// The requests that may match rows of a selected stream of the segment.
async fn matching(
    reader: SegmentReader<'_>,
    entry: &SegmentEntry,
    candidates: &[DeletedRows],
) -> Result<Vec<DeleteRequestId>, CallError> {
    let is_open = |one: &&DeletedRows| {
        one.start <= entry.last
            && entry.first < one.end
            && entry.deletes_applied.binary_search(&one.id).is_err()
    };
    let mut open: Vec<DeletedRows> = candidates.iter().filter(is_open).cloned().collect();
    let may_be_slow = !open.is_empty();
    let owned = entry.clone();
    let by_catalog = reader.selection.run_if(may_be_slow, move |_, budget| {
        open.retain(|one| !budget.is_stopped() && filter_may_match(one.filter.matchers(), &owned));
        open
    });
    let open = by_catalog.await?;
    if open.is_empty() {
        return Ok(Vec::new());
    }
    // A request that hides whole streams must be named too: it is part of the keys of cached results.
    let (OpenSegment { segment, streams: selected, .. }, _) = reader.open_candidates(entry).await?;
    let by_index = move |_: &VisibleSelection, budget: &Arc<QueryBudget>| -> Result<_, Corrupt> {
        let mut found = Vec::new();
        for one in open.iter().take_while(|_| !budget.is_stopped()) {
            let mut both = filter_streams(one.filter.matchers(), segment.index(), budget)?;
            both.keep(&selected);
            found.extend((!both.is_empty()).then_some(one.id));
        }
        Ok(found)
    };
    reader.selection.run_if(true, by_index).await?.map_err(|error| reader.corrupt(entry, error))
}
