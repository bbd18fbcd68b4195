//! Reads the clock of the object store.
//!
//! Ages of objects are measured by the store's clock. If it differs much from the local clock, one of them is wrong, and
//! nothing is deleted.

use std::time::Duration;

use bytes::Bytes;
use larch_runtime::{Clock, Env};
use larch_store::{CLOCK_PROBE, DocumentKind, Key, ObjectInfo, Store};
use larch_types::{Monotonic, Span, TenantId, Timestamp};

use super::SweepError;

/// Maximum difference between the clocks; beyond it, nothing is deleted.
const MAX_DIFFERENCE: Duration = Duration::from_secs(5 * 60);

/// Age at which a leftover probe object is deleted. Reading the clock takes only minutes.
const PROBE_AGE: Duration = Duration::from_secs(3600);

/// The store's clock: a time that was read once, advanced by the local monotonic clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StoreClock {
    store_time: Timestamp,
    read_at: Monotonic,
}

impl StoreClock {
    pub(crate) fn now(&self, clock: &dyn Clock) -> Timestamp {
        self.store_time.plus(Span::from(clock.monotonic().since(self.read_at)))
    }
}

/// Writes a probe object, reads its modification time, and deletes it.
pub(crate) async fn read_store_clock(
    store: &Store,
    env: &Env,
    tenant: &TenantId,
) -> Result<StoreClock, SweepError> {
    let key = probe_key(tenant, &format!("{CLOCK_PROBE}{}", env.new_fact_id()))?;
    let before = env.clock.now();
    store.put(&key, Bytes::from_static(b"clock")).await?;
    let read_at = env.clock.monotonic();
    let modified = store.head(&key).await.map(|info| info.modified);
    let after = env.clock.now();
    store.delete(&key).await?;
    let store_time = modified?;
    let early = before.since(store_time).nanos().max(0);
    let late = store_time.since(after).nanos().max(0);
    let difference = Duration::from_nanos(early.max(late).unsigned_abs());
    if difference > MAX_DIFFERENCE {
        return Err(SweepError::Clock { difference, most: MAX_DIFFERENCE });
    }
    Ok(StoreClock { store_time, read_at })
}

/// Deletes probe objects that were left behind, and returns their number.
pub(super) async fn clear_probes(
    store: &Store,
    tenant: &TenantId,
    probes: &[(String, ObjectInfo)],
    now: Timestamp,
) -> Result<u64, SweepError> {
    let mut cleared = 0;
    for (name, info) in probes {
        if now.since(info.modified) >= Span::from(PROBE_AGE) {
            store.delete(&probe_key(tenant, name)?).await?;
            cleared += 1;
        }
    }
    Ok(cleared)
}

fn probe_key(tenant: &TenantId, name: &str) -> Result<Key, SweepError> {
    Key::document(tenant, DocumentKind::Usage, &[name]).map_err(SweepError::InvalidName)
}
