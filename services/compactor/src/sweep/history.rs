//! Remembers the partitions that earlier rounds swept, to skip those that cannot have changed.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use larch_proto::Partition;
use larch_store::{FactKind, PartitionListing};
use larch_types::{Monotonic, TenantId};

/// Interval for partitions with objects that are not old enough yet. Minimum ages are days, so hours are precise enough.
const PENDING_INTERVAL: Duration = Duration::from_hours(6);

/// Interval for all other partitions, in case a listing was incomplete.
const MAX_INTERVAL: Duration = Duration::from_hours(7 * 24);

/// Maximum number of remembered partitions, about a hundred bytes each. Others are swept in every round.
const MAX_PARTITIONS: usize = 500_000;

#[derive(Debug, Default)]
pub(crate) struct SweepHistory(BTreeMap<(TenantId, Partition), LastSweep>);

#[derive(Debug)]
struct LastSweep {
    digest: u64,
    next: Monotonic,
}

impl SweepHistory {
    /// Returns true if the partition may have something to delete.
    pub(crate) fn is_due(
        &self,
        tenant: &TenantId,
        partition: Partition,
        listing: &PartitionListing,
        now: Monotonic,
    ) -> bool {
        // Only separate segment objects, swaps and snapshots can lead to deletions.
        let has_candidates =
            !listing.segments.is_empty() || listing.facts.keys().any(|name| name.kind != FactKind::Add);
        has_candidates
            && self
                .0
                .get(&(tenant.clone(), partition))
                .is_none_or(|last| last.digest != digest(listing) || last.next <= now)
    }

    /// Records that a partition with the listed objects was swept.
    pub(crate) fn record(
        &mut self,
        tenant: &TenantId,
        partition: Partition,
        listing: &PartitionListing,
        is_pending: bool,
        now: Monotonic,
    ) {
        let next = now.plus(if is_pending { PENDING_INTERVAL } else { MAX_INTERVAL });
        let key = (tenant.clone(), partition);
        if self.0.len() < MAX_PARTITIONS || self.0.contains_key(&key) {
            self.0.insert(key, LastSweep { digest: digest(listing), next });
        }
    }

    /// Forgets partitions that no longer exist, because they were not swept for a long time.
    pub(crate) fn remove_stale(&mut self, now: Monotonic) {
        self.0.retain(|_, last| now < last.next.plus(MAX_INTERVAL));
    }
}

/// Hashes the names of all objects. A collision only delays the next sweep by a week.
fn digest(listing: &PartitionListing) -> u64 {
    let mut hasher = DefaultHasher::new();
    for id in listing.segments.keys() {
        id.as_u128().hash(&mut hasher);
    }
    listing.facts.len().hash(&mut hasher);
    for name in listing.facts.keys() {
        name.kind.as_str().hash(&mut hasher);
        name.id.as_u128().hash(&mut hasher);
    }
    hasher.finish()
}
