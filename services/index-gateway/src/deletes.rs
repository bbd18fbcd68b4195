//! Finds the delete requests that a querier must apply to the rows of a plan.

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::DeletedRows;
use larch_logql::parse_log;
use larch_proto::{PlanScope, SegmentEntry, Selection, Selector, Tombstone};
use larch_rpc::CallError;
use larch_segment::Corrupt;
use larch_store::{DeleteState, Deletes, Segments, StreamSelection};
use larch_types::{ErrorKind, TenantId};

use crate::failure::{corrupt, failed};
use crate::selection::VisibleSelection;

/// Segments that are opened in parallel.
const PARALLEL_SEGMENTS: usize = 16;

/// Returns requests that may match selected rows of these segments. Requests that were already applied to all of
/// them are omitted, so that old requests do not slow down queries.
pub(crate) async fn find(
    segments: &Segments,
    deletes: &Deletes,
    tenant: &TenantId,
    scope: &PlanScope,
    selection: &VisibleSelection,
    entries: &[SegmentEntry],
) -> Result<Vec<Tombstone>, CallError> {
    let requests = deletes.with(tenant, &scope.tombstones_known).await.map_err(|error| {
        CallError::new(
            ErrorKind::Unavailable,
            format!("read the delete requests from the object store: {error}"),
        )
    })?;
    let (start, end) = selection.range();
    let mut found = Vec::new();
    for request in requests.iter().filter(|request| request.state != DeleteState::Cancelled) {
        if request.start >= end || request.end <= start {
            continue;
        }
        let matchers = parse_log(&request.query).map(|expr| expr.matchers).map_err(|error| {
            let text = format!("delete request {} cannot be applied: {error}", request.id);
            CallError::new(ErrorKind::Internal, text)
        })?;
        let (any_of, policy, shard) = (vec![Selector { matchers }], None, None);
        let deleted = Selection { any_of, policy, start: request.start, end: request.end, shard };
        let deleted = StreamSelection::new(&deleted)
            .map_err(|error| CallError::new(error.kind(), error.to_string()))?;
        let is_open = |entry: &&SegmentEntry| {
            !entry.tombstones_applied.contains(&request.id) && deleted.may_match(entry)
        };
        let open = entries.iter().filter(is_open);
        let calls: Vec<_> =
            open.map(|entry| has_both(segments, tenant, entry, selection, &deleted)).collect();
        let mut answers = stream::iter(calls).buffered(PARALLEL_SEGMENTS);
        while let Some(has_both) = answers.try_next().await? {
            if has_both {
                let (id, query) = (request.id, request.query.clone());
                found.push(Tombstone { id, query, start: request.start, end: request.end });
                break;
            }
        }
    }
    Ok(found)
}

pub(crate) fn compile(tombstones: &[Tombstone]) -> Result<Vec<DeletedRows>, CallError> {
    let compile = |Tombstone { id, query, start, end }: &Tombstone| {
        DeletedRows::new(*id, query, (*start, *end)).map_err(|error| {
            CallError::new(ErrorKind::Internal, format!("delete request {id} cannot be applied: {error}"))
        })
    };
    tombstones.iter().map(compile).collect()
}

/// Whether a stream of the segment is selected and may have deleted rows.
async fn has_both(
    segments: &Segments,
    tenant: &TenantId,
    entry: &SegmentEntry,
    selection: &VisibleSelection,
    deleted: &StreamSelection,
) -> Result<bool, CallError> {
    let segment = segments.open(tenant, entry).await.map_err(|error| failed(&error))?;
    let damaged = |error: Corrupt| corrupt(tenant, entry, error);
    let mut both = selection.streams(segment.index()).map_err(damaged)?;
    both.keep(&deleted.streams(segment.index()).map_err(damaged)?);
    Ok(!both.is_empty())
}
