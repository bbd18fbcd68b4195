//! Pulls pieces from the queues of all query-frontends and answers a limited number of them at the same time.

mod inflight;
mod pull;
mod report;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use larch_membership::ServiceKind;
use larch_runtime::{ReadThreads, Scope};
use larch_types::{Address, NodeId};
use tokio::sync::watch;

use crate::deps::Deps;
use crate::slots::Slots;

/// Clones share the slots.
#[derive(Clone)]
pub(crate) struct Worker {
    deps: Arc<Deps>,
    id: NodeId,
    slots: Arc<Slots>,
    /// For pieces with long queries.
    threads: ReadThreads,
}

impl Worker {
    pub(crate) fn new(deps: Arc<Deps>) -> Self {
        let concurrency = deps.config.querier.max_concurrent;
        let slots = Slots::new(concurrency as usize);
        deps.metrics.concurrency.set(i64::from(concurrency));
        Self { id: deps.env.new_node_id(), threads: ReadThreads::new(&deps.env), deps, slots }
    }

    /// Keeps one stream open to each queue in membership, until the scope stops.
    pub(crate) async fn run(self, scope: Scope) {
        let mut views = self.deps.members.watch();
        let mut pulls: BTreeMap<Address, Pull> = BTreeMap::new();
        loop {
            let view = Arc::clone(&views.borrow_and_update());
            // After a crash, the old and the new queue have the same address. Two streams to it would end each other.
            let queues: BTreeSet<&Address> =
                view.alive(ServiceKind::WorkQueue).map(|queue| &queue.address).collect();
            pulls.retain(|address, pull| {
                let stays = queues.contains(address);
                if !stays {
                    pull.scope.cancel();
                }
                stays
            });
            for (place, &address) in queues.iter().enumerate() {
                let share = self.share(place, queues.len());
                match pulls.entry(address.clone()) {
                    Entry::Occupied(entry) => {
                        entry.get().share.send_if_modified(|known| std::mem::replace(known, share) != share);
                    }
                    Entry::Vacant(entry) => {
                        entry.insert(self.spawn_pull(address.clone(), share, &scope));
                    }
                }
            }
            match scope.until_cancelled(views.changed()).await {
                Some(Ok(())) => {}
                Some(Err(_)) | None => return,
            }
        }
    }

    fn spawn_pull(&self, address: Address, share: u32, scope: &Scope) -> Pull {
        let pull = Pull { scope: scope.child(), share: watch::Sender::new(share) };
        let worker = self.clone();
        let inner = pull.scope.clone();
        let share = pull.share.subscribe();
        // Spawned in the outer scope, so that closing that scope waits for the stream.
        scope.spawn("querier pull", async move { worker.pull(&address, share, inner).await });
        pull
    }

    /// Pieces that a queue may assign to this worker at a time. Queues share `max_concurrent`, so that a piece does not
    /// wait here while another querier has free slots. Different workers give the remainder to different queues.
    fn share(&self, place: usize, queues: usize) -> u32 {
        let own = (self.id.as_u128() % queues as u128) as usize;
        share(self.deps.config.querier.max_concurrent, (place + own) % queues, queues)
    }
}

/// The pull from one queue.
struct Pull {
    scope: Scope,
    share: watch::Sender<u32>,
}

/// At least 1, or a queue that is the only one with work would have no workers.
fn share(all: u32, place: usize, queues: usize) -> u32 {
    let queues = u32::try_from(queues).unwrap_or(u32::MAX);
    let remainder = (all % queues) as usize;
    (all / queues + u32::from(place < remainder)).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queues_share_the_concurrency() {
        for (all, queues, want) in [(4, 1, &[4][..]), (4, 3, &[2, 1, 1]), (5, 2, &[3, 2]), (2, 3, &[1, 1, 1])]
        {
            let shares: Vec<u32> = (0..queues).map(|place| share(all, place, queues)).collect();
            assert_eq!(shares, want);
        }
    }
}
