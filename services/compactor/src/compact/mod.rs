//! Compaction: merges segments, and removes expired and deleted rows.
//!
//! ```text
//! plan      chooses segments            pure function of the catalog
//! policy    decides which rows are removed
//! expiry    finds expired segments
//! erase     finds segments with deleted rows
//! finish    reports a delete request when no object or disk has its rows
//! run       downloads, merges, uploads, and announces the result with one swap
//! tenant    one step of work for a tenant
//! space     removes the oldest days if a local directory is full
//! job       gives each tenant its turn
//! lane      moves tenants with slow delete requests to a second job
//! upgrade   rewrites segments of older formats between rounds
//! ```
//!
//! A swap replaces all inputs by the output in one catalog object, so readers see each row once. The inputs stay in the
//! store for another day (`sweep`). If a compactor dies at any point, its output is an orphan that nobody reads. If two
//! compactors merge the same segments, rows are stored twice until the next merge, and readers return them once.

mod erase;
mod error;
mod expiry;
mod finish;
mod ingester_disks;
mod job;
mod lane;
mod plan;
mod policy;
mod run;
mod space;
mod stale_labels;
mod tenant;
#[cfg(test)]
mod tests;
mod upgrade;

pub(crate) use error::CompactError;
pub(crate) use job::CompactJob;
pub(crate) use lane::{Lane, SlowTenants};
pub(crate) use upgrade::{OldSegments, UpgradingJob};

use std::sync::Arc;

use larch_membership::{Members, ServiceKind};
use larch_ring::Ring;
use larch_role::TenantLimits;
use larch_rpc::Transport;
use larch_runtime::Env;
use larch_store::{Catalog, Deletes, Segments, Store, WriteVersion};
use larch_types::{ByteSize, NodeId, RingKey, Span, TenantId};

use crate::metrics::CompactMetrics;
use crate::status::Status;

/// Access to the store, and to everything that decides about rows.
#[derive(Clone)]
pub(crate) struct CompactContext {
    pub(crate) env: Env,
    pub(crate) store: Store,
    pub(crate) catalog: Catalog,
    pub(crate) segments: Segments,
    pub(crate) write_version: WriteVersion,
    pub(crate) old_segments: OldSegments,
    pub(crate) deletes: Deletes,
    /// Age of a delete request at which its rows are removed.
    pub(crate) cancel_period: Span,
    pub(crate) limits: TenantLimits,
    /// Maximum size of all segments; 0 means no limit.
    pub(crate) max_stored_bytes: ByteSize,
    pub(crate) members: Members,
    pub(crate) transport: Arc<dyn Transport>,
    /// Whether the node registry lists the ingesters.
    pub(crate) has_cluster: bool,
    /// This compactor.
    pub(crate) node: NodeId,
    pub(crate) metrics: CompactMetrics,
    pub(crate) status: Status,
    pub(crate) lane: Lane,
    pub(crate) slow_tenants: SlowTenants,
}

impl CompactContext {
    /// Each tenant belongs to one compactor. While compactors disagree about their members, two may work for a tenant,
    /// which does no harm.
    pub(crate) fn owns(&self, tenant: &TenantId) -> bool {
        let view = self.members.view();
        let ring = Ring::new(view.active(ServiceKind::Compactor).map(|member| member.node));
        let owner = ring.replicas(RingKey::of(tenant, "", None), 1);
        owner.first().is_none_or(|owner| *owner == self.node)
    }
}
