//! Refreshes the catalog views that plans use, in the background and long before they are too old.
//!
//! Plans therefore seldom wait for a listing, and they go on for minutes while the store does not answer.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use larch_proto::Partition;
use larch_store::{Catalog, REFRESH_VIEW_AFTER};
use larch_types::TenantId;
use tokio::sync::Notify;
use tracing::debug;

/// About as many listings as one task finishes in [`REFRESH_VIEW_AFTER`]. The next plan requests a skipped one again.
const MAX_WAITING: usize = 512;

/// A query over many days must leave room for other tenants.
const MAX_WAITING_PER_TENANT: usize = MAX_WAITING / 8;

/// A dead connection must not keep the partition locked after the store is back.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct RefreshQueue {
    waiting: Mutex<VecDeque<(TenantId, Partition)>>,
    requested: Notify,
}

impl RefreshQueue {
    pub(crate) fn request(&self, tenant: &TenantId, partition: Partition) {
        let (mut waiting, target) = (self.lock(), (tenant.clone(), partition));
        let own = waiting.iter().filter(|(other, _)| other == tenant).count();
        if waiting.len() < MAX_WAITING && own < MAX_WAITING_PER_TENANT && !waiting.contains(&target) {
            waiting.push_back(target);
            self.requested.notify_one();
        }
    }

    /// Refreshes one view at a time, until it is dropped.
    pub(crate) async fn run(&self, catalog: &Catalog) {
        loop {
            let next = self.lock().pop_front();
            let Some((tenant, partition)) = next else {
                self.requested.notified().await;
                continue;
            };
            match tokio::time::timeout(TIMEOUT, catalog.view(&tenant, partition, REFRESH_VIEW_AFTER)).await {
                Ok(Ok(_)) => {}
                Ok(Err(error)) => debug!(%tenant, %partition, %error, "failed to refresh a catalog view"),
                Err(_) => debug!(%tenant, %partition, "the refresh of a catalog view timed out"),
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<(TenantId, Partition)>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use larch_types::Timestamp;

    use super::*;

    #[test]
    fn a_tenant_cannot_fill_the_queue() {
        let (queue, other): (_, TenantId) = (RefreshQueue::default(), "b".parse().unwrap());
        for day in 0..1000 {
            queue.request(&"a".parse().unwrap(), Partition::Day(Timestamp::from_secs(day * 86_400).day()));
        }
        queue.request(&other, Partition::Wide);
        assert_eq!(queue.lock().back(), Some(&(other, Partition::Wide)));
    }
}
