//! The tenants of this node: rows, active streams and live tails, and the memory that all of them use.

pub(crate) mod feed;
pub(crate) mod flush_state;
pub(crate) mod rows;
pub(crate) mod streams;
mod tenant;
mod unsettled;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicIsize, Ordering};

use larch_types::{Monotonic, TenantId};
use parking_lot::RwLock;

use feed::FeedCount;
use rows::RowStats;

pub(crate) use tenant::{AppliedPush, Duplicates, Tenant, for_each_part};
pub(crate) use unsettled::FlushedAttempts;

/// Memory of a tenant without rows: its name and its empty tables.
const TENANT_BYTES: usize = 4096;

/// Tenants that are removed under one lock, for which pushes wait. 1000 take about a millisecond.
const REMOVALS_PER_LOCK: usize = 1000;

#[derive(Default)]
pub(crate) struct Tenants {
    known: RwLock<BTreeMap<TenantId, Arc<Tenant>>>,
    feeds: FeedCount,
    /// Memory of all rows. It can be below zero for a moment, while two changes cross.
    row_bytes: AtomicIsize,
}

impl Tenants {
    pub(crate) fn find(&self, id: &TenantId) -> Option<Arc<Tenant>> {
        self.known.read().get(id).cloned()
    }

    pub(crate) fn find_or_create(&self, id: &TenantId) -> Arc<Tenant> {
        if let Some(known) = self.find(id) {
            return known;
        }
        let mut tenants = self.known.write();
        let create = || Arc::new(Tenant::new(id.clone(), self.feeds.clone()));
        Arc::clone(tenants.entry(id.clone()).or_insert_with(create))
    }

    pub(crate) fn all(&self) -> Vec<Arc<Tenant>> {
        self.known.read().values().cloned().collect()
    }

    pub(crate) fn count(&self) -> usize {
        self.known.read().len()
    }

    /// Memory of all rows.
    pub(crate) fn row_bytes(&self) -> usize {
        self.row_bytes.load(Ordering::Relaxed).max(0) as usize
    }

    /// Memory of all rows and tenants.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.row_bytes() + self.count() * TENANT_BYTES
    }

    /// Counts the memory of a tenant's rows again. Call it after rows came or went.
    pub(crate) fn update_memory(&self, tenant: &Tenant) -> RowStats {
        let stats = tenant.rows.stats();
        self.row_bytes.fetch_add(tenant.set_memory(stats.memory_bytes), Ordering::Relaxed);
        stats
    }

    /// Forgets idle streams, the buffers of abandoned tails, and idle tenants. Returns the
    /// tenants that are gone.
    pub(crate) fn forget_idle(&self, now: Monotonic) -> Vec<Arc<Tenant>> {
        let mut idle = Vec::new();
        for tenant in self.all() {
            tenant.streams.forget_idle(now);
            tenant.imported_streams.forget_idle(now);
            tenant.feed.forget_if_abandoned(now);
            if tenant.is_idle() {
                idle.push(tenant.id.clone());
            }
        }
        let removed = self.remove_unused(&idle);
        for tenant in &removed {
            self.row_bytes.fetch_sub(tenant.memory_bytes() as isize, Ordering::Relaxed);
        }

        removed
    }

    /// Removes idle tenants that no task holds. A task gets its reference under the lock, so the count of
    /// references cannot rise here.
    fn remove_unused(&self, idle: &[TenantId]) -> Vec<Arc<Tenant>> {
        let mut removed = Vec::new();
        for ids in idle.chunks(REMOVALS_PER_LOCK) {
            let mut known = self.known.write();
            for id in ids {
                if known.get(id).is_some_and(|tenant| Arc::strong_count(tenant) == 1 && tenant.is_idle()) {
                    removed.extend(known.remove(id));
                }
            }
        }
        removed
    }
}
