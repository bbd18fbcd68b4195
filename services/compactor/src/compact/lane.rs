//! Keeps tenants with slow delete requests out of the way of the others.
//!
//! Two jobs compact, each in its own lane. The main lane gives delete requests little time. A tenant that needs more moves
//! to the slow lane for a day. Requests that exceed the time of that lane too are split into two *groups*, and each pass
//! applies one group. A request that exceeds the time alone is *set aside* for that day: its rows stay hidden and stored, it
//! is not processed, and all other work of the tenant goes on.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use larch_logql::{StopFlag, StopOnDrop};
use larch_merge::MergeError;
use larch_runtime::Env;
use larch_types::{DeleteRequestId, Monotonic, TenantId};
use parking_lot::Mutex;

use super::CompactError;

/// Time that a tenant stays in the slow lane after it last ran out of time. It can then delay the main lane once more.
const SLOW_FOR: Duration = Duration::from_hours(24);

/// A tenant sits out this many times as long as its discarded work took, so it wastes about a quarter of the slow lane at most.
const REST_PER_WASTE: u32 = 3;

/// Time that the slow lane waits for stopped work. Most work ends within milliseconds, but one regex can take long.
const STOP_TIME: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    Main,
    Slow,
}

/// The tenants of the slow lane. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct SlowTenants(Arc<Mutex<SlowLane>>);

#[derive(Default)]
struct SlowLane {
    tenants: BTreeMap<TenantId, SlowTenant>,
    /// Failures in the last round of the slow lane.
    failures: u64,
}

struct SlowTenant {
    since: Monotonic,
    /// Requests, with their problems.
    set_aside: BTreeMap<DeleteRequestId, String>,
    /// The request with which each group begins, except for the first group.
    groups: BTreeSet<DeleteRequestId>,
    /// The group of the current pass. `None` is the first.
    turn: Option<DeleteRequestId>,
    rests_until: Monotonic,
    /// Alive while stopped work still runs. The tenant sits out meanwhile, because its next try would add another thread.
    thread: Weak<()>,
}

impl Lane {
    /// Time for applying delete requests to lines of this size. A merge without requests handles 100 MB in a second.
    pub(super) const fn time_for(self, raw_bytes: u64) -> Duration {
        let (millis, bytes_per_milli) = match self {
            Self::Main => (2_000, 50_000),
            Self::Slow => (10_000, 1_000),
        };
        Duration::from_millis(millis + raw_bytes / bytes_per_milli)
    }

    /// Runs work on another thread. If it applies delete requests, its time is limited by the size of the lines.
    ///
    /// # Cancel safety
    /// Dropping the future stops the work.
    pub(super) async fn compute<T: Send + 'static>(
        self,
        env: &Env,
        requests: Vec<DeleteRequestId>,
        raw_bytes: u64,
        work: impl FnOnce(&StopFlag) -> Result<T, MergeError> + Send + 'static,
    ) -> Result<T, CompactError> {
        let stop = StopOnDrop::default();
        let flag = stop.flag();
        let alive = Arc::new(());
        let thread = Arc::downgrade(&alive);
        let running = env.compute(move || {
            let _alive = alive;
            work(&flag)
        });
        if requests.is_empty() {
            return Ok(running.await.map_err(|_| CompactError::Panic)??);
        }
        let limit = self.time_for(raw_bytes);
        match self.wait_or_stop(limit, stop, running).await {
            Some(done) => Ok(done.map_err(|_| CompactError::Panic)??),
            None => Err(CompactError::Slow { limit, requests, thread }),
        }
    }

    /// Returns `None` if the work exceeds the limit. It may then still be running.
    async fn wait_or_stop<T>(
        self,
        limit: Duration,
        stop: StopOnDrop,
        running: impl Future<Output = T>,
    ) -> Option<T> {
        let mut running = pin!(running);
        if let Ok(done) = tokio::time::timeout(limit, &mut running).await {
            return Some(done);
        }
        drop(stop);
        if self == Self::Slow {
            drop(tokio::time::timeout(STOP_TIME, running).await);
        }
        None
    }
}

impl SlowTenants {
    pub(super) fn add(&self, tenant: &TenantId, now: Monotonic) {
        let new = SlowTenant {
            since: now,
            set_aside: BTreeMap::new(),
            groups: BTreeSet::new(),
            turn: None,
            rests_until: now,
            thread: Weak::new(),
        };
        self.0.lock().tenants.entry(tenant.clone()).or_insert(new);
    }

    pub(super) fn has(&self, tenant: &TenantId) -> bool {
        self.0.lock().tenants.contains_key(tenant)
    }

    /// Returns tenants to the main lane when their time is over, and lists those for the next round. Call it between two
    /// rounds of the slow lane, so that only one lane works for a tenant.
    pub(super) fn update(&self, now: Monotonic) -> Vec<TenantId> {
        let mut state = self.0.lock();
        state.tenants.retain(|_, slow| now.since(slow.since) < SLOW_FOR || slow.thread.strong_count() > 0);
        let is_alone = state.tenants.len() == 1;
        let ready = state.tenants.iter().filter(|(_, slow)| is_alone || slow.rests_until <= now);
        ready.filter(|(_, slow)| slow.thread.strong_count() == 0).map(|(tenant, _)| tenant.clone()).collect()
    }

    /// Leaves the tenant out of all rounds until this thread has ended.
    pub(super) fn pause(&self, tenant: &TenantId, thread: &Weak<()>) {
        if let Some(slow) = self.0.lock().tenants.get_mut(tenant) {
            slow.thread = Weak::clone(thread);
        }
    }

    /// Records that these sorted requests ran out of time together. The later half becomes a group of its own.
    pub(super) fn split(
        &self,
        tenant: &TenantId,
        requests: &[DeleteRequestId],
        wasted: Duration,
        now: Monotonic,
    ) {
        if let Some(slow) = self.0.lock().tenants.get_mut(tenant) {
            slow.groups.extend(requests.get(requests.len().div_ceil(2)));
            slow.since = now;
            slow.rests_until = slow.rests_until.max(now).plus(wasted * REST_PER_WASTE);
        }
    }

    /// Whether the request is in the group of the current pass.
    pub(super) fn has_turn(&self, tenant: &TenantId, id: DeleteRequestId) -> bool {
        let state = self.0.lock();
        state
            .tenants
            .get(tenant)
            .is_none_or(|slow| slow.groups.range(..=id).next_back().copied() == slow.turn)
    }

    /// Gives the next pass to the next group. Returns false if all groups have had their turn.
    pub(super) fn next_turn(&self, tenant: &TenantId) -> bool {
        let mut state = self.0.lock();
        let Some(slow) = state.tenants.get_mut(tenant) else { return false };
        slow.turn = slow.groups.iter().copied().find(|first| Some(*first) > slow.turn);
        slow.turn.is_some()
    }

    pub(super) fn set_aside(&self, tenant: &TenantId, id: DeleteRequestId, problem: String) {
        if let Some(slow) = self.0.lock().tenants.get_mut(tenant) {
            slow.set_aside.insert(id, problem);
        }
    }

    /// The reason for which a request is set aside.
    pub(crate) fn problem(&self, tenant: &TenantId, id: DeleteRequestId) -> Option<String> {
        self.0.lock().tenants.get(tenant)?.set_aside.get(&id).cloned()
    }

    pub(super) fn failures(&self) -> u64 {
        self.0.lock().failures
    }

    pub(super) fn set_failures(&self, failures: u64) {
        self.0.lock().failures = failures;
    }
}

#[cfg(test)]
mod tests {
    use larch_testkit::sim::{World, run};

    use super::*;

    #[test]
    fn work_that_ignores_its_stop_holds_up_only_its_tenant() {
        run(1, async |world: World| {
            let begun = world.env.clock.monotonic();
            let limit = Lane::Slow.time_for(0);
            let endless = std::future::pending::<()>();
            assert_eq!(Lane::Slow.wait_or_stop(limit, StopOnDrop::default(), endless).await, None);
            let now = world.env.clock.monotonic();
            assert!(now.since(begun) < 2 * limit);

            let tenants: [TenantId; 2] = ["a", "b"].map(|name| name.parse().unwrap());
            let slow = SlowTenants::default();
            let thread = Arc::new(());
            tenants.iter().for_each(|tenant| slow.add(tenant, now));
            slow.pause(&tenants[0], &Arc::downgrade(&thread));
            assert_eq!(slow.update(now), &tenants[1..]);
            drop(thread);
            assert_eq!(slow.update(now), tenants);
        });
    }
}
