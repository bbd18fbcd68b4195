//! Limits the number of concurrent pushes and their memory.
//!
//! The pushes of a tenant get at most as much of each limit as remains free, unless the tenant has only one.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use larch_decode::HeldMemory;
pub(crate) use larch_decode::InflightLimitReached;
use larch_telemetry::{Registry, Spec};
use larch_types::TenantId;
use parking_lot::Mutex;

/// Counter for all pushes in the process. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Inflight {
    bound: u64,
    most_pushes: u64,
    loads: Arc<Mutex<Loads>>,
}

#[derive(Debug, Default)]
struct Loads {
    total: Load,
    /// Tenants with pushes in progress.
    tenants: HashMap<TenantId, Load>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Load {
    bytes: u64,
    pushes: u64,
}

const INFLIGHT: Spec<0> =
    Spec { name: "larch_distributor_inflight_bytes", help: "Memory of pushes in progress.", labels: [] };

const PUSHES: Spec<0> =
    Spec { name: "larch_distributor_inflight_pushes", help: "Pushes in progress.", labels: [] };

/// Default limit for concurrent pushes. Most of them wait for their body and take about 20 KB besides their
/// data.
const DEFAULT_PUSHES: u32 = 10_000;

/// Default memory limit.
const DEFAULT_BOUND: u64 = 1 << 30;

/// With tenants, one push gets three quarters of the limit, or of the default if that is more. A smaller limit could
/// refuse a push of the allowed size forever.
fn most_for_one_push(bound: u64) -> u64 {
    bound.max(DEFAULT_BOUND) / 4 * 3
}

/// The memory limit must fit this many pushes of maximum size.
const LARGEST_PUSHES: u64 = 8;

/// Memory of one push, released on drop.
#[derive(Debug)]
pub(crate) struct HeldBytes {
    inflight: Inflight,
    tenant: Option<TenantId>,
    bytes: AtomicU64,
    /// Ends when nobody waits for the push any more.
    client: Option<Weak<()>>,
}

impl Inflight {
    /// Creates the counter. Limits of 0 mean the defaults.
    pub(crate) fn new(bound: u64, most_pushes: u32, metrics: &Registry) -> Self {
        let bound = if bound == 0 { DEFAULT_BOUND } else { bound };
        let most_pushes = u64::from(if most_pushes == 0 { DEFAULT_PUSHES } else { most_pushes });
        let inflight = Self { bound, most_pushes, loads: Arc::default() };
        let shown = inflight.clone();
        metrics.gauge_fn(INFLIGHT, move || vec![([], shown.loads.lock().total.bytes as f64)]);
        let shown = inflight.clone();
        metrics.gauge_fn(PUSHES, move || vec![([], shown.loads.lock().total.pushes as f64)]);
        inflight
    }

    /// Returns the maximum decompressed size of a push under the memory limit.
    pub(crate) fn largest_push(&self) -> u64 {
        self.bound / LARGEST_PUSHES
    }

    /// Registers a push that may use all of the limits, unless too many are in progress.
    pub(crate) fn hold(&self) -> Result<HeldBytes, InflightLimitReached> {
        self.register(None)
    }

    /// Registers a push within the share of its tenant.
    pub(crate) fn hold_for(&self, tenant: &TenantId) -> Result<HeldBytes, InflightLimitReached> {
        self.register(Some(tenant.clone()))
    }

    fn register(&self, tenant: Option<TenantId>) -> Result<HeldBytes, InflightLimitReached> {
        let mut loads = self.loads.lock();
        let own = loads.load_of(tenant.as_ref()).pushes;
        let reserved = if own == 0 { 0 } else { own + 1 };
        if loads.total.pushes + 1 + reserved > self.most_pushes {
            return Err(InflightLimitReached);
        }
        loads.change(tenant.as_ref(), |load| load.pushes += 1);
        Ok(HeldBytes { inflight: self.clone(), tenant, bytes: AtomicU64::new(0), client: None })
    }
}

impl Loads {
    fn load_of(&self, tenant: Option<&TenantId>) -> Load {
        tenant.and_then(|tenant| self.tenants.get(tenant)).copied().unwrap_or_default()
    }

    fn change(&mut self, tenant: Option<&TenantId>, change: impl Fn(&mut Load)) {
        change(&mut self.total);
        let Some(tenant) = tenant else { return };
        let own = self.tenants.entry(tenant.clone()).or_default();
        change(own);
        if own.pushes == 0 {
            self.tenants.remove(tenant);
        }
    }
}

impl HeldBytes {
    /// Reserves memory before it is allocated. A single push may exceed a small limit, because its own limits
    /// allow it and it could otherwise never succeed.
    pub(crate) fn grow(&self, bytes: usize) -> Result<(), InflightLimitReached> {
        if self.is_abandoned() {
            return Err(InflightLimitReached);
        }
        let bytes = bytes as u64;
        let held = self.bytes.load(Ordering::Relaxed);
        if self.tenant.is_some() && held + bytes > most_for_one_push(self.inflight.bound) {
            return Err(InflightLimitReached);
        }
        let mut loads = self.inflight.loads.lock();
        let own = loads.load_of(self.tenant.as_ref()).bytes;
        let reserved = if own > held { own + bytes } else { 0 };
        let is_alone = loads.total.bytes == held;
        if !is_alone && loads.total.bytes + bytes + reserved > self.inflight.bound {
            return Err(InflightLimitReached);
        }
        loads.change(self.tenant.as_ref(), |load| load.bytes += bytes);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    /// Whether nobody waits for the push any more.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.client.as_ref().is_some_and(|client| client.strong_count() == 0)
    }

    /// Releases memory after it was freed.
    pub(crate) fn shrink(&self, bytes: usize) {
        let bytes = (bytes as u64).min(self.bytes.load(Ordering::Relaxed));
        self.inflight.loads.lock().change(self.tenant.as_ref(), |load| load.bytes -= bytes);
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Returns a guard. After it is dropped, the push gets no more memory, which stops its decoding.
    pub(crate) fn stop_on_drop(&mut self) -> Arc<()> {
        let guard = Arc::new(());
        self.client = Some(Arc::downgrade(&guard));
        guard
    }
}

impl HeldMemory for HeldBytes {
    fn grow(&self, bytes: usize) -> Result<(), InflightLimitReached> {
        Self::grow(self, bytes)
    }

    fn shrink(&self, bytes: usize) {
        Self::shrink(self, bytes);
    }
}

impl Drop for HeldBytes {
    fn drop(&mut self) {
        let bytes = *self.bytes.get_mut();
        self.inflight.loads.lock().change(self.tenant.as_ref(), |load| {
            load.bytes -= bytes;
            load.pushes -= 1;
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_count_until_they_are_dropped() {
        let inflight = Inflight::new(10, 0, &Registry::default());
        let first = inflight.hold().unwrap();
        let second = inflight.hold().unwrap();
        assert_eq!(first.grow(7), Ok(()));
        assert_eq!(second.grow(4), Err(InflightLimitReached));
        assert_eq!(second.grow(3), Ok(()));
        first.shrink(2);
        assert_eq!(second.grow(2), Ok(()));
        drop(first);
        let third = inflight.hold().unwrap();
        assert_eq!(third.grow(6), Err(InflightLimitReached));
        assert_eq!(third.grow(5), Ok(()));
        drop((second, third));
        assert_eq!(inflight.loads.lock().total.bytes, 0);
    }

    #[test]
    fn pushes_are_bounded() {
        let inflight = Inflight::new(0, 2, &Registry::default());
        let first = inflight.hold().unwrap();
        let second = inflight.hold().unwrap();
        assert_eq!(inflight.hold().err(), Some(InflightLimitReached));
        assert_eq!(inflight.hold().err(), Some(InflightLimitReached), "who is turned away does not count");
        drop(first);
        let third = inflight.hold().unwrap();
        assert_eq!(inflight.hold().err(), Some(InflightLimitReached));
        drop((second, third));
        assert_eq!(inflight.loads.lock().total.pushes, 0);
    }

    #[test]
    fn a_single_push_may_be_larger() {
        let inflight = Inflight::new(10, 0, &Registry::default());
        let large = inflight.hold().unwrap();
        let small = inflight.hold().unwrap();
        assert_eq!(large.grow(6), Ok(()));
        assert_eq!(large.grow(20), Ok(()));
        assert_eq!(small.grow(1), Err(InflightLimitReached));
        assert_eq!(large.grow(20), Ok(()));
        large.shrink(40);
        assert_eq!(small.grow(1), Ok(()));
        assert_eq!(large.grow(20), Err(InflightLimitReached), "another came in");
        drop(small);
        assert_eq!(large.grow(20), Ok(()));
    }

    #[test]
    fn zero_stands_for_the_default() {
        let inflight = Inflight::new(0, 0, &Registry::default());
        let one = inflight.hold().unwrap();
        let other = inflight.hold().unwrap();
        assert_eq!(one.grow(1), Ok(()));
        assert_eq!(other.grow(1 << 30), Err(InflightLimitReached));
        assert_eq!(other.grow((1 << 30) - 1), Ok(()));
    }

    #[test]
    fn an_abandoned_push_stops_and_leaves_nothing() {
        let inflight = Inflight::new(0, 0, &Registry::default());
        let mut held = inflight.hold_for(&"t".parse().unwrap()).unwrap();
        let guard = held.stop_on_drop();
        assert_eq!(held.grow(1), Ok(()));
        drop(guard);
        assert_eq!(held.grow(1), Err(InflightLimitReached));
        drop(held);
        assert!(inflight.loads.lock().tenants.is_empty());
    }

    #[test]
    fn the_only_push_of_a_tenant_leaves_room() {
        let inflight = Inflight::new(0, 0, &Registry::default());
        let [large, other] = ["t", "u"].map(|tenant| inflight.hold_for(&tenant.parse().unwrap()).unwrap());
        assert_eq!(large.grow(768 << 20), Ok(()));
        assert_eq!(large.grow(1), Err(InflightLimitReached));
        assert_eq!(other.grow(256 << 20), Ok(()));
    }
}
