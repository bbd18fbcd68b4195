//! Writes catalog snapshots in the background, so that later plans read fewer objects.
//!
//! A plan that reads many catalog objects of a partition requests a snapshot and does not wait for it. Several
//! gateways may write snapshots of the same partition at once; readers combine them.

use std::collections::BTreeMap;
use std::time::Duration;

use larch_proto::Partition;
use larch_runtime::Env;
use larch_store::Catalog;
use larch_types::{Monotonic, TenantId};
use parking_lot::Mutex;
use tracing::{debug, warn};

use crate::metrics::Metrics;
use crate::partition_queue::PartitionQueue;

/// Limit for waiting partitions, and for those that wait for a retry.
const MAX_WAITING: usize = 256;

/// Delay before a failed snapshot is retried. Matches the maximum age of a catalog view, so a store that rejects
/// writes does not get one from every plan.
const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);

#[derive(Debug)]
pub(crate) struct SnapshotQueue {
    waiting: PartitionQueue,
    /// Failed snapshots and the earliest time of their next try.
    retry_at: Mutex<BTreeMap<(TenantId, Partition), Monotonic>>,
}

impl Default for SnapshotQueue {
    fn default() -> Self {
        Self { waiting: PartitionQueue::new(MAX_WAITING), retry_at: Mutex::default() }
    }
}

impl SnapshotQueue {
    /// Requests a snapshot, unless the last try failed recently or too many partitions are waiting.
    pub(crate) fn request(&self, tenant: &TenantId, partition: Partition, now: Monotonic) {
        let retry_at = self.retry_at.lock().get(&(tenant.clone(), partition)).copied();
        if retry_at.is_none_or(|retry_at| now >= retry_at) {
            self.waiting.push(tenant, partition);
        }
    }

    fn delay_retry(&self, target: (TenantId, Partition), now: Monotonic) {
        let mut delayed = self.retry_at.lock();
        delayed.retain(|_, retry_at| now < *retry_at);
        if delayed.len() < MAX_WAITING {
            delayed.insert(target, now.plus(RETRY_DELAY));
        }
    }

    /// Writes requested snapshots one at a time, forever.
    ///
    /// # Cancel safety
    /// Cancellation can leave a snapshot in the store that this process does not know. Readers find it anyway.
    pub(crate) async fn run(&self, catalog: &Catalog, env: &Env, metrics: &Metrics) {
        loop {
            self.write_waiting(catalog, env, metrics).await;
            self.waiting.pushed().await;
        }
    }

    async fn write_waiting(&self, catalog: &Catalog, env: &Env, metrics: &Metrics) {
        while let Some((tenant, partition)) = self.waiting.pop() {
            let result = match catalog.fold(&tenant, partition).await {
                Ok(Some(name)) => {
                    debug!(%tenant, %partition, %name, "wrote a catalog snapshot");
                    "written"
                }
                Ok(None) => "not_needed",
                Err(error) => {
                    warn!(%tenant, %partition, %error, "failed to write a catalog snapshot");
                    self.delay_retry((tenant, partition), env.clock.monotonic());
                    "failed"
                }
            };
            metrics.snapshots.with([result]).inc();
        }
    }
}

#[cfg(test)]
mod tests;
