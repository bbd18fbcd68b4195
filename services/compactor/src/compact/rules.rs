//! The rules that decide which rows of a tenant are removed.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use larch_engine::{DeletedRows, HiddenRows};
use larch_limits::{DeletionMode, Retention};
use larch_store::{DeleteRequest, DeleteState};
use larch_types::{Span, TenantId, Timestamp, TombstoneId};
use tracing::{error, info};

use super::{CompactContext, CompactError};
use crate::deletes::request_id;

/// Expired rows are removed this much later than readers hide them, because clocks differ. No clock of a compactor that
/// removes rows differs more from the store's.
const CLOCK_MARGIN: Span = Span::from_mins(5);

#[derive(Debug, Default)]
pub(crate) struct Rules {
    pub(crate) retention: Option<Retention>,
    /// Expired rows, and rows of `deletes`.
    pub(crate) hidden: Arc<HiddenRows>,
    /// Delete requests whose rows are removed.
    pub(crate) deletes: Vec<DeleteRequest>,
    /// Changes when the rules change.
    pub(crate) digest: u64,
    /// Rows that expired before this time are removed.
    pub(crate) now: Timestamp,
}

impl Rules {
    /// Invalid retention settings expire nothing. With `only`, other delete requests are left for later.
    pub(crate) async fn load(
        context: &CompactContext,
        tenant: &TenantId,
        only: Option<&[TombstoneId]>,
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
        let mut deletes = Vec::new();
        if limits.deletion_mode == DeletionMode::FilterAndDelete {
            deletes = due_deletes(context, tenant, now).await?;
            deletes.retain(|delete| only.is_none_or(|only| only.contains(&delete.id)));
        }
        let mut rows = Vec::with_capacity(deletes.len());
        for delete in &deletes {
            let found = DeletedRows::new(delete.id, &delete.query, (delete.start, delete.end));
            rows.push(found.map_err(|error| CompactError::Delete(delete.id, error.to_string()))?);
        }
        let mut hasher = DefaultHasher::new();
        format!("{:?}{:?}", limits.retention_period, limits.retention_stream).hash(&mut hasher);
        deletes.iter().for_each(|delete| delete.id.as_u128().hash(&mut hasher));
        let hidden = Arc::new(HiddenRows::new(retention(), expired_at, rows));
        Ok(Self { retention: retention(), hidden, deletes, digest: hasher.finish(), now: expired_at })
    }
}

/// Requests that can no longer be cancelled without force. Finished ones count too, because rows of their time range can
/// still arrive.
async fn due_deletes(
    context: &CompactContext,
    tenant: &TenantId,
    now: Timestamp,
) -> Result<Vec<DeleteRequest>, CompactError> {
    let mut due = Vec::new();
    for request in context.deletes.of(tenant, Duration::ZERO).await?.iter() {
        let is_due = match request.state {
            DeleteState::Received => now.since(request.created) >= context.cancel_period,
            DeleteState::Started | DeleteState::Finished => true,
            DeleteState::Cancelled => false,
        };
        if !is_due {
            continue;
        }
        if request.state == DeleteState::Received {
            if !context.deletes.start(tenant, request.id).await? {
                continue;
            }
            let (id, query) = (request_id(request.id), &request.query);
            info!(user = %tenant, delete_request_id = id, query, "Started processing delete request");
        }
        due.push(request.clone());
    }
    Ok(due)
}
