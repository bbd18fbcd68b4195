//! Compaction: merges segments, and removes expired and deleted rows.
//!
//! ```text
//! plan      chooses segments            pure function of the catalog
//! policy    decides which rows are removed
//! expiry    finds expired segments
//! erase     finds segments with deleted rows
//! finish    reports a delete request when no object or disk has its rows
//! run       downloads, merges, uploads, and announces the result with one swap
//! memory    limits the memory of parallel merges
//! day       one step of work on a day
//! tenant    one step of work for a tenant, on several days
//! ownership divides tenants and days among compactors
//! space     removes the oldest days if a local directory is full
//! job       gives each tenant its turn, and its part of the parallel merges
//! lane      moves tenants with slow delete requests to a second job
//! day_index builds and removes the indexes of days, in a job of its own
//! ```
//!
//! A swap replaces all inputs by the output in one catalog object, so readers see each row once. The inputs stay in the
//! store for another day (`sweep`). If a compactor dies at any point, its output is an orphan that nobody reads. If two
//! compactors merge the same segments, rows are stored twice until the next merge, and readers return them once.

mod day;
mod day_index;
mod erase;
mod error;
mod expiry;
mod finish;
mod ingester_disks;
mod job;
mod lane;
mod memory;
mod ownership;
mod plan;
mod policy;
mod run;
mod space;
mod stale_labels;
mod tenant;
#[cfg(test)]
mod tests;

pub(crate) use day_index::DayIndexJob;
pub(crate) use error::CompactError;
pub(crate) use job::CompactJob;
pub(crate) use lane::{Lane, SlowTenants};
pub(crate) use memory::MergeMemory;
pub(crate) use ownership::LARGE_TENANT;

use std::sync::Arc;

use larch_membership::Members;
use larch_role::TenantLimits;
use larch_rpc::Transport;
use larch_runtime::Env;
use larch_store::{Catalog, Deletes, Segments, Store};
use larch_types::{ByteSize, NodeId, Span, TenantId};

use crate::metrics::CompactMetrics;
use crate::status::Status;

/// Access to the store, and to everything that decides about rows.
#[derive(Clone)]
pub(crate) struct CompactContext {
    pub(crate) env: Env,
    pub(crate) store: Store,
    pub(crate) catalog: Catalog,
    pub(crate) segments: Segments,
    pub(crate) deletes: Deletes,
    /// Age of a delete request at which its rows are removed.
    pub(crate) cancel_period: Span,
    pub(crate) limits: TenantLimits,
    /// Maximum size of all segments; 0 means no limit.
    pub(crate) max_stored_bytes: ByteSize,
    /// Maximum number of parallel merges in the main lane, at least 1.
    pub(crate) parallelism: usize,
    pub(crate) memory: MergeMemory,
    /// Stored size from which all compactors share the days of a tenant.
    pub(crate) large_tenant: ByteSize,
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
    /// Whether this compactor is the owner of the tenant.
    pub(crate) fn owns(&self, tenant: &TenantId) -> bool {
        ownership::Ownership::of(self, tenant).owns_tenant()
    }
}
