//! Sends a checked push to ingesters, and again to others if these fail.
//!
//! The streams of one primary make one *attempt*. It succeeds when the primary and enough backups for a quorum have
//! stored it. Answers to different attempts never count together.

mod attempt;
mod delivery;
mod ingesters;
mod place;
mod shortage;
mod tenants;

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_membership::ServiceKind;
use larch_proto::{AppendRequest, RefusalReason};
use larch_role::Host;
use larch_rpc::CallError;
use larch_runtime::{FairQueue, Scope};
use larch_types::{RequestId, TenantId, TraceContext};

use crate::error::PushError;
use crate::metrics::{Metrics, Volume};
use delivery::Delivery;
use ingesters::Ingesters;
use place::RingCache;
use tenants::Tenants;

/// Client for ingesters.
pub(crate) struct Sender {
    host: Host,
    ingesters: Arc<Ingesters>,
    tenants: Tenants,
    rings: RingCache,
    /// Limits the attempts that clients wait for.
    attempts: FairQueue,
}

/// Tenant and request context of a push.
#[derive(Debug, Clone)]
pub(crate) struct Origin {
    pub(crate) tenant: TenantId,
    pub(crate) request: RequestId,
    pub(crate) trace: TraceContext,
}

/// Result of sending a push.
#[derive(Debug, Default)]
pub(crate) struct SendResult {
    /// The error for the client. One that it retries wins over one that it does not.
    pub(crate) failure: Option<CallError>,
    /// Indexes of streams that are not stored, in ascending order, with the reason.
    pub(crate) failed: Vec<(usize, Option<RefusalReason>)>,
    /// The rows that the ingesters had already, by the index of their stream. Their metadata is not measured.
    pub(crate) duplicates: BTreeMap<usize, Volume>,
}

impl Sender {
    pub(crate) fn new(host: &Host, metrics: Metrics, max_attempts: usize) -> Self {
        // A tenant gets half of the permits. Without tenants, there is nobody to leave room for.
        let permits = if host.settings.top.auth_enabled { max_attempts } else { 2 * max_attempts };
        Self {
            host: host.clone(),
            ingesters: Arc::new(Ingesters::new(host, metrics)),
            tenants: Tenants::new(host.env.clone()),
            rings: RingCache::default(),
            attempts: FairQueue::new(permits, max_attempts),
        }
    }

    /// Calls that outlive their push run in this scope.
    pub(crate) fn start(&self, scope: &Scope) {
        self.ingesters.start(scope);
    }

    /// Every stream that the result does not list as failed is stored on a quorum of its replicas.
    ///
    /// # Cancel safety
    /// After cancellation, streams may or may not be stored.
    pub(crate) async fn send(&self, origin: &Origin, push: AppendRequest) -> Result<SendResult, PushError> {
        Delivery::new(self, origin, push).run().await
    }

    /// Number of primaries for the tenant.
    fn shard_size(&self, tenant: &TenantId, push: &AppendRequest) -> usize {
        match self.host.limits.limits(tenant).ingestion_tenant_shard_size {
            0 if self.host.settings.has_cluster() => {
                // Assumes that all distributors get the same share of the tenant's pushes.
                let distributors = self.host.members.view().active(ServiceKind::Distributor).count().max(1);
                self.tenants.count_primaries(tenant, line_bytes(push) * distributors)
            }
            size => size.max(1) as usize,
        }
    }
}

fn line_bytes(request: &AppendRequest) -> usize {
    request.streams.iter().flat_map(|stream| &stream.entries).map(|entry| entry.line.len()).sum()
}
