//! Threads of low priority for large scans.
//!
//! A short query passes through a dozen threads. If scans keep all cores busy, each of them waits for a time slice.

use std::sync::OnceLock;
use std::time::Duration;

use larch_runtime::{Compute, Env};
use larch_types::{Monotonic, TenantId};
use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};

/// Smaller scans take less than half a millisecond.
const LARGE_BYTES: u64 = 256 << 10;

/// Scans keep their low priority for this long after the last query of another tenant. A tenant that is alone would
/// only lose CPU time to other programs.
const SHARED_FOR: Duration = Duration::from_secs(10);

/// Such a thread gets a tenth of the time of a normal one, so it never starves.
const NICENESS: i32 = 10;

#[derive(Default)]
pub(crate) struct LowPriority {
    /// Used only for its pool of blocking threads. A thread cannot raise its priority again, so the pool of the process
    /// will not do.
    pool: OnceLock<Option<Runtime>>,
    recent: Mutex<RecentQueries>,
}

#[derive(Default)]
struct RecentQueries {
    tenant: Option<TenantId>,
    /// When a query last followed that of another tenant.
    changed: Option<Monotonic>,
}

impl LowPriority {
    pub(crate) fn note_query(&self, tenant: &TenantId, now: Monotonic) {
        let mut recent = self.recent.lock();
        if recent.tenant.replace(tenant.clone()).is_some_and(|last| last != *tenant) {
            recent.changed = Some(now);
        }
    }

    /// The threads for a scan of this size. `None` if it runs at normal priority.
    pub(crate) fn pool_for(&self, env: &Env, raw_bytes: u64) -> Option<&Runtime> {
        let is_shared =
            self.recent.lock().changed.is_some_and(|at| env.clock.monotonic().since(at) < SHARED_FOR);
        // Other systems would lower the priority of the whole process.
        let is_possible = cfg!(target_os = "linux") && env.compute == Compute::Threads;
        if raw_bytes < LARGE_BYTES || !is_shared || !is_possible {
            return None;
        }
        // If the system refuses, the thread keeps its priority.
        let lower = || rustix::process::setpriority_process(None, NICENESS).unwrap_or_default();
        self.pool
            .get_or_init(|| {
                Builder::new_current_thread().thread_name("scan").on_thread_start(lower).build().ok()
            })
            .as_ref()
    }
}

impl Drop for LowPriority {
    fn drop(&mut self) {
        if let Some(pool) = self.pool.take().flatten() {
            pool.shutdown_background();
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use larch_testkit::sim::run;
    use rustix::process::getpriority_process;

    use super::*;

    #[test]
    fn only_large_scans_beside_another_tenant_get_a_low_priority() {
        run(1, |world| async move {
            let env = Env { compute: Compute::Threads, ..world.env };
            let low = LowPriority::default();
            let before = getpriority_process(None).unwrap();
            for tenant in ["a", "a", "b"] {
                assert!(low.pool_for(&env, LARGE_BYTES).is_none());
                low.note_query(&tenant.parse().unwrap(), env.clock.monotonic());
            }
            assert!(low.pool_for(&env, LARGE_BYTES - 1).is_none());
            let scan = low.pool_for(&env, LARGE_BYTES).unwrap().spawn_blocking(|| getpriority_process(None));
            assert!(scan.await.unwrap().unwrap() >= NICENESS);
            assert_eq!(getpriority_process(None).unwrap(), before);
            env.sleep(SHARED_FOR).await;
            assert!(low.pool_for(&env, LARGE_BYTES).is_none());
        });
    }
}
