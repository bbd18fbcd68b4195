//! Bounded queue of catalog partitions that wait for a background task.

use std::collections::VecDeque;

use larch_proto::Partition;
use larch_types::TenantId;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// One tenant may fill an eighth of the queue, so that a query over many days leaves room for others.
const TENANT_SHARES: usize = 8;

#[derive(Debug)]
pub(crate) struct PartitionQueue {
    capacity: usize,
    waiting: Mutex<VecDeque<(TenantId, Partition)>>,
    pushed: Notify,
}

impl PartitionQueue {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity, waiting: Mutex::default(), pushed: Notify::new() }
    }

    /// Does nothing if the partition is waiting already, or if there is no room. The next plan then requests it again.
    pub(crate) fn push(&self, tenant: &TenantId, partition: Partition) {
        let target = (tenant.clone(), partition);
        let mut waiting = self.waiting.lock();
        let own = waiting.iter().filter(|(other, _)| other == tenant).count();
        let has_room = waiting.len() < self.capacity && own < self.capacity / TENANT_SHARES;
        if has_room && !waiting.contains(&target) {
            waiting.push_back(target);
            self.pushed.notify_one();
        }
    }

    pub(crate) fn pop(&self) -> Option<(TenantId, Partition)> {
        self.waiting.lock().pop_front()
    }

    /// Returns after a push, also one that happened since the last call.
    pub(crate) async fn pushed(&self) {
        self.pushed.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use larch_types::Timestamp;

    use super::*;

    #[test]
    fn a_tenant_cannot_fill_the_queue() {
        let queue = PartitionQueue::new(256);
        for day in 0..1000 {
            queue.push(&"a".parse().unwrap(), Partition::Day(Timestamp::from_secs(day * 86_400).day()));
        }
        let other: TenantId = "b".parse().unwrap();
        queue.push(&other, Partition::Wide);
        assert_eq!(queue.waiting.lock().back(), Some(&(other, Partition::Wide)));
    }
}
