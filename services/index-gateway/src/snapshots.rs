//! Writes catalog snapshots in the background, so that later plans read fewer objects.
//!
//! A plan that reads many catalog objects of a partition requests a snapshot and does not wait for it. Several
//! gateways may write snapshots of the same partition at once; readers combine them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use larch_proto::Partition;
use larch_runtime::Env;
use larch_store::Catalog;
use larch_types::{Monotonic, TenantId};
use tokio::sync::Notify;
use tracing::{debug, warn};

use crate::metrics::Metrics;

/// Limit for waiting partitions. The next plan that reads a skipped partition requests it again.
const MAX_WAITING: usize = 256;

/// A query over many days must leave room for other tenants.
const MAX_WAITING_PER_TENANT: usize = MAX_WAITING / 8;

/// Delay before a failed snapshot is retried. Matches the maximum age of a catalog view, so a store that rejects
/// writes does not get one from every plan.
const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);

#[derive(Debug, Default)]
pub(crate) struct SnapshotQueue {
    state: Mutex<QueueState>,
    requested: Notify,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SnapshotTarget {
    tenant: TenantId,
    partition: Partition,
}

#[derive(Debug, Default)]
struct QueueState {
    waiting: VecDeque<SnapshotTarget>,
    /// Failed snapshots and the earliest time of their next attempt.
    retry_at: BTreeMap<SnapshotTarget, Monotonic>,
}

impl SnapshotQueue {
    /// Requests a snapshot, unless the last attempt failed recently or too many partitions are waiting.
    pub(crate) fn request(&self, tenant: &TenantId, partition: Partition, now: Monotonic) {
        let mut state = self.lock();
        let target = SnapshotTarget { tenant: tenant.clone(), partition };
        let is_delayed = state.retry_at.get(&target).is_some_and(|retry_at| now < *retry_at);
        let own = state.waiting.iter().filter(|other| other.tenant == *tenant).count();
        let has_room = state.waiting.len() < MAX_WAITING && own < MAX_WAITING_PER_TENANT;
        if !is_delayed && has_room && !state.waiting.contains(&target) {
            state.waiting.push_back(target);
            self.requested.notify_one();
        }
    }

    fn delay_retry(&self, target: SnapshotTarget, now: Monotonic) {
        let mut state = self.lock();
        state.retry_at.retain(|_, retry_at| now < *retry_at);
        if state.retry_at.len() < MAX_WAITING {
            state.retry_at.insert(target, now.plus(RETRY_DELAY));
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes requested snapshots one at a time, forever.
    ///
    /// # Cancel safety
    /// Cancellation can leave a snapshot in the store that this process does not know. Readers find it anyway.
    pub(crate) async fn run(&self, catalog: &Catalog, env: &Env, metrics: &Metrics) {
        loop {
            self.write_waiting(catalog, env, metrics).await;
            self.requested.notified().await;
        }
    }

    async fn write_waiting(&self, catalog: &Catalog, env: &Env, metrics: &Metrics) {
        loop {
            let next = self.lock().waiting.pop_front();
            let Some(target) = next else { return };
            let SnapshotTarget { tenant, partition } = &target;
            let result = match catalog.fold(tenant, *partition).await {
                Ok(Some(name)) => {
                    debug!(%tenant, %partition, %name, "wrote a catalog snapshot");
                    "written"
                }
                Ok(None) => "not_needed",
                Err(error) => {
                    warn!(%tenant, %partition, %error, "failed to write a catalog snapshot");
                    self.delay_retry(target, env.clock.monotonic());
                    "failed"
                }
            };
            metrics.snapshots.with([result]).inc();
        }
    }
}

#[cfg(test)]
mod tests;
