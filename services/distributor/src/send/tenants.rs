//! Per-tenant state of the sender: how many primaries the tenant needs, and the numbers of its attempts.

use std::collections::HashMap;
use std::time::Duration;

use larch_proto::AttemptId;
use larch_runtime::Env;
use larch_types::{Monotonic, NodeId, TenantId};
use parking_lot::Mutex;

/// The rate of a tenant is measured over this time.
const WINDOW: Duration = Duration::from_secs(10);

/// 10 MB/s, about a seventh of what one core of an ingester can take.
const WINDOW_BYTES_PER_PRIMARY: usize = 100 << 20;

/// Shards shrink late, because every change moves streams.
const SHRINK_AFTER: Duration = Duration::from_mins(30);

/// Beyond these numbers, everything starts afresh. That is safe, because new sequences get new names.
const MAX_TENANTS: usize = 100_000;
const MAX_SEQUENCES: usize = 256;

pub(super) struct Tenants {
    env: Env,
    known: Mutex<HashMap<TenantId, TenantTraffic>>,
}

struct TenantTraffic {
    window_start: Monotonic,
    window_bytes: usize,
    /// Bytes of the previous window.
    previous_bytes: usize,
    primaries: usize,
    /// When the tenant last needed all of its primaries.
    needed_at: Monotonic,
    /// The last attempt for each replica set.
    sequences: HashMap<Vec<NodeId>, AttemptId>,
}

impl Tenants {
    pub(super) fn new(env: Env) -> Self {
        Self { env, known: Mutex::default() }
    }

    /// Counts a push, and returns the number of primaries for the tenant's rate.
    pub(super) fn count_primaries(&self, tenant: &TenantId, bytes: usize) -> usize {
        self.with(tenant, |tenant, now| {
            if now.since(tenant.window_start) >= WINDOW {
                tenant.previous_bytes = std::mem::take(&mut tenant.window_bytes);
                tenant.window_start = now;
            }
            tenant.window_bytes += bytes;
            let needed = tenant.window_bytes.max(tenant.previous_bytes) / WINDOW_BYTES_PER_PRIMARY + 1;
            if needed >= tenant.primaries || now.since(tenant.needed_at) >= SHRINK_AFTER {
                tenant.primaries = needed;
                tenant.needed_at = now;
            }
            tenant.primaries
        })
    }

    pub(super) fn next_attempt(&self, tenant: &TenantId, replicas: &[NodeId]) -> AttemptId {
        self.with(tenant, |tenant, _| {
            if tenant.sequences.len() > MAX_SEQUENCES {
                tenant.sequences.clear();
            }
            let new = || AttemptId { sequence: self.env.random.next_u64(), number: 0 };
            let last = tenant.sequences.entry(replicas.to_vec()).or_insert_with(new);
            last.number += 1;
            *last
        })
    }

    fn with<T>(&self, tenant: &TenantId, work: impl FnOnce(&mut TenantTraffic, Monotonic) -> T) -> T {
        let now = self.env.clock.monotonic();
        let mut known = self.known.lock();
        if known.len() > MAX_TENANTS {
            known.clear();
        }
        let new = || TenantTraffic {
            window_start: now,
            window_bytes: 0,
            previous_bytes: 0,
            primaries: 1,
            needed_at: now,
            sequences: HashMap::new(),
        };
        work(known.entry(tenant.clone()).or_insert_with(new), now)
    }
}

#[cfg(test)]
mod tests {
    use larch_testkit::sim;

    use super::*;

    #[test]
    fn a_shard_grows_at_once_and_shrinks_late() {
        sim::run(1, async |world: sim::World| {
            let tenants = Tenants::new(world.env.clone());
            let tenant = "t".parse().unwrap();
            for (seconds, megabytes_per_second, want) in
                [(60, 5, 1), (10, 35, 4), (1700, 15, 4), (200, 15, 2)]
            {
                let mut primaries = 0;
                for _ in 0..seconds {
                    primaries = tenants.count_primaries(&tenant, megabytes_per_second << 20);
                    world.env.sleep(Duration::from_secs(1)).await;
                }
                assert_eq!(primaries, want, "at {megabytes_per_second} MB/s");
            }
        });
    }
}
