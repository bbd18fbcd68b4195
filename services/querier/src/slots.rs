//! Limits how many pieces run at the same time, over all queues.

use std::sync::Arc;

use larch_rpc::SPARE_SLOTS;
use larch_types::TenantId;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// When the regular slots are taken, each tenant without a running piece gets one of the [`SPARE_SLOTS`].
pub(crate) struct Slots {
    regular: usize,
    /// The tenant of each running piece.
    running: Mutex<Vec<TenantId>>,
    released: Notify,
}

/// Released on drop.
pub(crate) struct Slot {
    slots: Arc<Slots>,
    tenant: TenantId,
}

impl Slots {
    pub(crate) fn new(regular: usize) -> Arc<Self> {
        Arc::new(Self { regular, running: Mutex::default(), released: Notify::new() })
    }

    /// # Cancel safety
    /// Dropping the future ends the wait.
    pub(crate) async fn take(self: &Arc<Self>, tenant: &TenantId) -> Slot {
        loop {
            let released = self.released.notified();
            if self.try_take(tenant) {
                return Slot { slots: Arc::clone(self), tenant: tenant.clone() };
            }
            released.await;
        }
    }

    fn try_take(&self, tenant: &TenantId) -> bool {
        let mut running = self.running.lock();
        let spare = if running.contains(tenant) { 0 } else { SPARE_SLOTS };
        let has_room = running.len() < self.regular + spare;
        if has_room {
            running.push(tenant.clone());
        }
        has_room
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut running = self.slots.running.lock();
        if let Some(place) = running.iter().position(|tenant| *tenant == self.tenant) {
            running.swap_remove(place);
        }
        drop(running);
        self.slots.released.notify_waiters();
    }
}
