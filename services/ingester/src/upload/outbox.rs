//! Settlements that wait for their delivery to backups.
//!
//! They are only in memory. A backup that misses one adopts the rows later, and compaction removes the duplicates.

use std::collections::{BTreeMap, VecDeque};

use larch_proto::Settlement;
use larch_types::{NodeId, TenantId};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::tenants::FlushedAttempts;

/// Per backup: two flushes of 10,000 tenants.
const MAX_WAITING: usize = 20_000;

#[derive(Default)]
pub(crate) struct Outbox {
    queues: Mutex<BTreeMap<NodeId, VecDeque<Settlement>>>,
    pub(crate) added: Notify,
}

impl Outbox {
    pub(super) fn add(&self, tenant: &TenantId, flush: FlushedAttempts) {
        let mut queues = self.queues.lock();
        for (backup, attempts) in flush.by_backup {
            let queue = queues.entry(backup).or_default();
            if queue.len() < MAX_WAITING {
                queue.push_back(Settlement {
                    tenant: tenant.clone(),
                    attempts,
                    segments: flush.segments.clone(),
                });
            }
        }
        self.added.notify_one();
    }

    /// The backups with waiting settlements.
    pub(crate) fn backups(&self) -> Vec<NodeId> {
        self.queues.lock().keys().copied().collect()
    }

    pub(crate) fn oldest(&self, backup: NodeId, count: usize) -> Vec<Settlement> {
        self.queues.lock().get(&backup).into_iter().flatten().take(count).cloned().collect()
    }

    pub(crate) fn remove_oldest(&self, backup: NodeId, count: usize) {
        let mut queues = self.queues.lock();
        match queues.get_mut(&backup) {
            Some(queue) if queue.len() > count => drop(queue.drain(..count)),
            _ => drop(queues.remove(&backup)),
        }
    }
}
