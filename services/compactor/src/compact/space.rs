//! Removes the oldest days if a store in a local directory has reached its maximum size.

use std::collections::BTreeMap;
use std::time::Duration;

use larch_proto::SegmentEntry;
use larch_store::CatalogError;
use larch_types::{ByteSize, Day, TenantId, Timestamp};
use tracing::warn;

use super::run::remove;
use super::{CompactContext, CompactError};

/// Segments of one day, with their tenants.
type DaySegments = Vec<(TenantId, SegmentEntry)>;

/// Removes whole days of all tenants, oldest first, until the live segments fit. Today's rows always stay. The objects are
/// deleted a day later, so they do not count.
pub(crate) async fn free_space(
    context: &CompactContext,
    tenants: &[TenantId],
    max_bytes: ByteSize,
    now: Timestamp,
) -> Result<(), CompactError> {
    let mut days = BTreeMap::<Day, DaySegments>::new();
    let mut stored = 0;
    for tenant in tenants {
        for partition in context.catalog.partitions(tenant).await? {
            let view = match context.catalog.view(tenant, partition, Duration::ZERO).await {
                Ok(view) => view,
                // The compaction of that day reports it. Other days can still make room.
                Err(CatalogError::Corrupt { .. }) => continue,
                Err(error) => return Err(error.into()),
            };
            for entry in view.segments() {
                stored += entry.object_bytes;
                // A segment with rows of many days counts for its last one.
                days.entry(entry.last.day()).or_default().push((tenant.clone(), entry.clone()));
            }
        }
    }
    for (day, segments) in days {
        if stored <= max_bytes.as_u64() || day >= now.day() {
            break;
        }
        let bytes: u64 = segments.iter().map(|(_, entry)| entry.object_bytes).sum();
        warn!(%day, bytes, stored, limit = max_bytes.as_u64(), "removing the oldest day, because the store is full");
        for of_tenant in
            segments.chunk_by(|one, other| one.0 == other.0 && one.1.partition == other.1.partition)
        {
            let entries: Vec<SegmentEntry> = of_tenant.iter().map(|(_, entry)| entry.clone()).collect();
            remove(context, &of_tenant[0].0, entries[0].partition, &entries).await?;
            context.metrics.count_removed("full", &entries);
        }
        stored -= bytes;
    }
    Ok(())
}
