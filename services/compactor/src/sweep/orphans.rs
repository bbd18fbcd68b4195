//! Finds orphans: segments that no fact names.
//!
//! Usually their upload was interrupted. But a lost catalog looks the same, and then these segments are the only copy
//! of their rows. If that is possible, the day is not swept until an operator runs `larchctl catalog rebuild`.

use std::collections::BTreeSet;
use std::time::Duration;

use larch_proto::Partition;
use larch_store::{DayView, PartitionListing, is_repeated};
use larch_types::{FactId, SegmentId, Span, TenantId, Timestamp};

use super::{SweepContext, SweepError};

/// Minimum age of an orphan: twice the maximum delay of an add, see docs/formats/catalog.md.
const ORPHAN_AGE: Duration = Duration::from_secs(48 * 3600);

/// Up to this many orphans per day are deleted without proof that they are duplicates. Losing the catalog of half a day
/// of a small tenant leaves fewer.
const MAX_UNPROVEN: usize = 16;

/// Returns true if a day has old segments but no facts. A delayed listing can look the same, so callers read the
/// catalog before they report it.
pub(super) fn lacks_catalog(listing: &PartitionListing, now: Timestamp) -> bool {
    listing.facts.is_empty() && listing.segments.values().any(|info| is_old(info.modified, now))
}

fn is_old(written: Timestamp, now: Timestamp) -> bool {
    now.since(written) >= Span::from(ORPHAN_AGE)
}

/// Returns the orphans of a day that can be deleted. `view` must be read after the segments were listed.
///
/// Fails if the day has no facts at all, or if most of its segments are orphans and one of them may hold rows that
/// exist nowhere else.
pub(super) async fn find_orphans(
    context: &SweepContext,
    tenant: &TenantId,
    partition: Partition,
    view: &DayView,
    listing: &PartitionListing,
    now: Timestamp,
) -> Result<BTreeSet<SegmentId>, SweepError> {
    let sets = view.sets();
    // An ingester gives an add the id of its segment. If somebody deleted the add, the segment must stay.
    let has_lost_add = |id: SegmentId| view.missing().contains(&FactId::from_u128(id.as_u128()));
    let is_named = |id| sets.live_entry(id).is_some() || sets.is_removed(id) || has_lost_add(id);
    let old = |(id, info): (&SegmentId, &larch_store::ObjectInfo)| is_old(info.modified, now).then_some(*id);
    let old: BTreeSet<SegmentId> = listing.segments.iter().filter_map(old).collect();
    let segments = listing.segments.len();
    let unannounced =
        |unnamed| SweepError::Unannounced { tenant: tenant.clone(), partition, unnamed, segments };
    if view.facts == 0 && !old.is_empty() {
        return Err(unannounced(segments));
    }
    let orphans: BTreeSet<SegmentId> = old.into_iter().filter(|id| !is_named(*id)).collect();
    if orphans.len() > MAX_UNPROVEN && orphans.len() > segments / 2 {
        for id in &orphans {
            if !is_repeated(&context.store, tenant, partition, *id, sets, listing).await? {
                return Err(unannounced(orphans.len()));
            }
        }
    }
    Ok(orphans)
}
