//! A semaphore that is fair between tenants.
//!
//! Each tenant waits in a queue of its own, and only the first of each queue competes for a permit. A tenant may hold only
//! as many permits as remain free: one tenant gets 32 of 64, and the next still finds 16.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use larch_types::TenantId;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

#[derive(Debug)]
pub struct FairQueue {
    permits: Arc<Semaphore>,
    per_tenant: usize,
    tenants: Mutex<BTreeMap<TenantId, Weak<TenantWaiters>>>,
    /// Signals each released permit, because it may make room for any tenant.
    released: watch::Sender<()>,
}

#[derive(Debug)]
struct TenantWaiters {
    first: tokio::sync::Mutex<()>,
    /// Number of permits of the tenant.
    held: AtomicUsize,
}

/// A permit. It is released on drop.
#[derive(Debug)]
pub struct Turn {
    permit: Option<OwnedSemaphorePermit>,
    waiters: Arc<TenantWaiters>,
    released: watch::Sender<()>,
}

impl FairQueue {
    pub fn new(permits: usize, per_tenant: usize) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(permits)),
            per_tenant,
            tenants: Mutex::default(),
            released: watch::Sender::new(()),
        }
    }

    /// # Cancel safety
    /// Dropping the future leaves the queue.
    pub async fn turn(&self, tenant: &TenantId) -> Turn {
        let waiters = self.waiters_of(tenant);
        let _first = waiters.first.lock().await;
        let has_room = |(): &()| {
            let held = waiters.held.load(Ordering::SeqCst);
            held == 0 || held < self.per_tenant.min(self.permits.available_permits())
        };
        // Neither can fail: the queue has the sender, and nobody closes the semaphore.
        drop(self.released.subscribe().wait_for(has_room).await);
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok();
        waiters.held.fetch_add(1, Ordering::SeqCst);
        Turn { permit, waiters: Arc::clone(&waiters), released: self.released.clone() }
    }

    fn waiters_of(&self, tenant: &TenantId) -> Arc<TenantWaiters> {
        let mut tenants = self.tenants.lock();
        if let Some(waiters) = tenants.get(tenant).and_then(Weak::upgrade) {
            return waiters;
        }
        tenants.retain(|_, waiters| waiters.strong_count() > 0);
        let waiters =
            Arc::new(TenantWaiters { first: tokio::sync::Mutex::new(()), held: AtomicUsize::new(0) });
        tenants.insert(tenant.clone(), Arc::downgrade(&waiters));
        waiters
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        // First, so that the next waiter of the tenant sees the permit as free.
        drop(self.permit.take());
        self.waiters.held.fetch_sub(1, Ordering::SeqCst);
        self.released.send_replace(());
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn permits_of_other_tenants_make_room() {
        let queue = FairQueue::new(4, 4);
        let a = "a".parse().unwrap();
        let b = "b".parse().unwrap();
        let [_own, other, _third] = [&a, &b, &b].map(|tenant| queue.turn(tenant).now_or_never().unwrap());
        let mut waiting = Box::pin(queue.turn(&a));
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(other);
        assert!(waiting.now_or_never().is_some());
    }
}
