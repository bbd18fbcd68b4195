//! The retention and the delete requests of a tenant, which decide which rows are removed.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use larch_engine::{DeletedRows, HiddenRows, request_id};
use larch_limits::{DeletionMode, Retention};
use larch_proto::SegmentEntry;
use larch_store::{DeleteRequest, DeleteState};
use larch_types::{DeleteRequestId, Span, TenantId, Timestamp};
use tracing::{error, info};

use super::{CompactContext, CompactError};

/// Expired rows are removed this much later than readers hide them, because clocks differ. No clock of a compactor that
/// removes rows differs more from the store's.
const CLOCK_MARGIN: Span = Span::from_mins(5);

#[derive(Debug, Default)]
pub(crate) struct RemovalPolicy {
    pub(crate) retention: Option<Arc<Retention>>,
    /// Expired rows, and rows of `deletes`.
    pub(crate) hidden: HiddenRows,
    /// Delete requests whose rows are removed.
    pub(crate) deletes: Vec<DeleteRequest>,
    /// Due requests that cannot be applied now. They are not in `deletes`.
    pub(crate) set_aside: Vec<(DeleteRequestId, String)>,
    /// Changes when the policy changes.
    pub(crate) digest: u64,
    /// Rows that expired before this time are removed.
    pub(crate) now: Timestamp,
}

impl RemovalPolicy {
    /// Takes all [`requests_in_force`]. Invalid retention settings expire nothing. With `only`, which is sorted,
    /// other delete requests are left for later. So are those whose group does not have its turn.
    pub(crate) async fn load(
        context: &CompactContext,
        tenant: &TenantId,
        in_force: &[DeleteRequest],
        only: Option<&[DeleteRequestId]>,
        now: Timestamp,
    ) -> Result<Self, CompactError> {
        let expired_at = now.minus(CLOCK_MARGIN);
        if !context.limits.is_retention_enabled() {
            return Ok(Self { now: expired_at, ..Self::default() });
        }
        let limits = context.limits.limits(tenant);
        let retention = || match context.limits.retention(tenant) {
            Ok(retention) => retention,
            Err(problem) => {
                context.metrics.failures.with(["retention"]).inc();
                error!(%tenant, error = %problem, "nothing expires");
                None
            }
        };
        let limit = context.lane.time_for(0);
        let compiled = tokio::time::timeout(limit, context.deletes.in_force(tenant, in_force)).await;
        let compiled = compiled.map_err(|_| CompactError::SlowCompilation { limit })?;
        let in_force = compiled.map_err(|_| CompactError::Panic)?;
        let mut deletes = Vec::new();
        let mut rows = Vec::new();
        let mut set_aside = Vec::new();
        for (request, filter) in in_force {
            if !is_due(context, request, now) {
                continue;
            }
            let problem = filter.problem().map(str::to_owned);
            if let Some(problem) = problem.or_else(|| context.slow_tenants.problem(tenant, request.id)) {
                set_aside.push((request.id, problem));
            } else if only.is_none_or(|only| only.binary_search(&request.id).is_ok())
                && context.slow_tenants.has_turn(tenant, request.id)
                && start(context, tenant, request).await?
            {
                rows.push(DeletedRows::of(request.id, filter, (request.start, request.end)));
                deletes.push(request.clone());
            }
        }
        let mut hasher = DefaultHasher::new();
        format!("{:?}{:?}", limits.retention_period, limits.retention_stream).hash(&mut hasher);
        deletes.iter().for_each(|delete| delete.id.as_u128().hash(&mut hasher));
        let hidden = HiddenRows::new(retention(), expired_at, rows);
        let retention = retention().map(Arc::new);
        Ok(Self { retention, hidden, deletes, set_aside, digest: hasher.finish(), now: expired_at })
    }

    /// The delete requests for the times of a segment that are not applied to it yet. They are sorted.
    pub(crate) fn open_deletes(&self, entries: &[SegmentEntry]) -> Vec<DeleteRequestId> {
        let is_open = |delete: &&DeleteRequest| {
            let touches = |entry: &&SegmentEntry| delete.start <= entry.last && entry.first < delete.end;
            entries
                .iter()
                .filter(touches)
                .any(|entry| entry.deletes_applied.binary_search(&delete.id).is_err())
        };
        self.deletes.iter().filter(is_open).map(|delete| delete.id).collect()
    }
}

/// Requests that are not cancelled, sorted by id. There are none for a tenant whose rows are never removed.
pub(crate) async fn requests_in_force(
    context: &CompactContext,
    tenant: &TenantId,
) -> Result<Vec<DeleteRequest>, CompactError> {
    let mode = context.limits.limits(tenant).deletion_mode;
    if !context.limits.is_retention_enabled() || mode != DeletionMode::FilterAndDelete {
        return Ok(Vec::new());
    }
    let requests = context.deletes.of(tenant, Duration::ZERO).await?;
    Ok(requests.iter().filter(|request| request.state != DeleteState::Cancelled).cloned().collect())
}

/// Whether a request in force can no longer be cancelled without force. Finished ones count too, because rows of their time
/// range can still arrive.
pub(crate) fn is_due(context: &CompactContext, request: &DeleteRequest, now: Timestamp) -> bool {
    request.state != DeleteState::Received || now.since(request.created) >= context.cancel_period
}

/// Returns false if the request was just cancelled.
async fn start(
    context: &CompactContext,
    tenant: &TenantId,
    request: &DeleteRequest,
) -> Result<bool, CompactError> {
    if request.state != DeleteState::Received {
        return Ok(true);
    }
    let is_started = context.deletes.start(tenant, request.id).await?;
    if is_started {
        let id = request_id(request.id);
        let query = &request.query;
        info!(user = %tenant, delete_request_id = id, query, "Started processing delete request");
    }
    Ok(is_started)
}
