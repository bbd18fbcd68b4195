//! Keeps tenants with slow delete requests out of the way of the others.
//!
//! Two jobs compact, each in its own lane. The main lane gives delete requests little time. A tenant that needs more moves
//! to the slow lane for a day. A request that exceeds the time of that lane too is *set aside* until then: its rows stay
//! hidden and stored, it is not processed, and all other work of the tenant goes on.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use larch_logql::{StopFlag, StopOnDrop};
use larch_merge::MergeError;
use larch_runtime::Env;
use larch_types::{Monotonic, TenantId, TombstoneId};

use super::CompactError;

/// Time that a tenant stays in the slow lane. It can then delay the main lane once more.
const SLOW_FOR: Duration = Duration::from_hours(24);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    Main,
    Slow,
}

/// The tenants of the slow lane. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct SlowTenants(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    tenants: BTreeMap<TenantId, SlowTenant>,
    /// Failures in the last round of the slow lane.
    failures: u64,
}

struct SlowTenant {
    since: Monotonic,
    /// Requests, with their problems.
    set_aside: BTreeMap<TombstoneId, String>,
}

impl Lane {
    /// Time for applying delete requests to lines of this size. A merge without requests handles 100 MB in a second.
    const fn time_for(self, raw_bytes: u64) -> Duration {
        let (millis, bytes_per_milli) = match self {
            Self::Main => (2_000, 50_000),
            Self::Slow => (10_000, 1_000),
        };
        Duration::from_millis(millis + raw_bytes / bytes_per_milli)
    }

    /// Runs work on another thread. If it applies delete requests to `filtered_bytes` of lines, its time is limited.
    ///
    /// # Cancel safety
    /// Dropping the future stops the work.
    pub(super) async fn compute<T: Send + 'static>(
        self,
        env: &Env,
        filtered_bytes: Option<u64>,
        work: impl FnOnce(&StopFlag) -> Result<T, MergeError> + Send + 'static,
    ) -> Result<T, CompactError> {
        let stop = StopOnDrop::default();
        let flag = stop.flag();
        let mut running = pin!(env.compute(move || work(&flag)));
        let Some(limit) = filtered_bytes.map(|bytes| self.time_for(bytes)) else {
            return Ok(running.await.map_err(|_| CompactError::Panic)??);
        };
        if let Ok(done) = tokio::time::timeout(limit, &mut running).await {
            return Ok(done.map_err(|_| CompactError::Panic)??);
        }
        drop(stop);
        // One regex can take long to notice the stop, so only the slow lane waits to learn which request was running.
        if self == Self::Main {
            return Err(CompactError::Slow { limit, request: None });
        }
        match running.await.map_err(|_| CompactError::Panic)? {
            Err(MergeError::Delete(id, _)) => Err(CompactError::Slow { limit, request: Some(id) }),
            Err(MergeError::Stopped) => Err(CompactError::Slow { limit, request: None }),
            done => Ok(done?),
        }
    }
}

impl SlowTenants {
    pub(super) fn add(&self, tenant: &TenantId, now: Monotonic) {
        let new = || SlowTenant { since: now, set_aside: BTreeMap::new() };
        self.lock().tenants.entry(tenant.clone()).or_insert_with(new);
    }

    pub(super) fn has(&self, tenant: &TenantId) -> bool {
        self.lock().tenants.contains_key(tenant)
    }

    /// Returns tenants to the main lane when their time is over, and lists the others. Call it between two rounds of the
    /// slow lane, so that only one lane works for a tenant.
    pub(super) fn update(&self, now: Monotonic) -> Vec<TenantId> {
        let mut state = self.lock();
        state.tenants.retain(|_, slow| now.since(slow.since) < SLOW_FOR);
        state.tenants.keys().cloned().collect()
    }

    pub(super) fn set_aside(&self, tenant: &TenantId, id: TombstoneId, problem: String) {
        if let Some(slow) = self.lock().tenants.get_mut(tenant) {
            slow.set_aside.insert(id, problem);
        }
    }

    /// The reason for which a request is set aside.
    pub(crate) fn problem(&self, tenant: &TenantId, id: TombstoneId) -> Option<String> {
        self.lock().tenants.get(tenant)?.set_aside.get(&id).cloned()
    }

    pub(super) fn failures(&self) -> u64 {
        self.lock().failures
    }

    pub(super) fn set_failures(&self, failures: u64) {
        self.lock().failures = failures;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
