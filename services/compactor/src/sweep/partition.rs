//! Sweeps one partition of a tenant.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::Partition;
use larch_store::{FactKind, FactName, Key, PartitionListing};
use larch_types::{TenantId, Timestamp};

use super::facts::FactSweep;
use super::orphans::find_orphans;
use super::removals::Removals;
use super::{SweepContext, SweepError};

/// Maximum number of deletions per pass. The next pass continues.
const MAX_DELETED: usize = 10_000;

/// Number of deleted objects by kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DeletedObjects {
    pub(crate) orphans: u64,
    pub(crate) inputs: u64,
    pub(crate) facts: u64,
}

/// Result of one pass over a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct PassResult {
    pub(crate) deleted: DeletedObjects,
    /// Some objects can be deleted when they are older. Otherwise nothing changes until new objects are written.
    pub(crate) is_pending: bool,
}

/// Deletes the unreferenced objects of a partition. `now` is the store's time.
///
/// The listing must be older than the catalog view that this function reads: a segment that was announced in between is not
/// an orphan. With `keep_orphans`, orphans are never deleted.
pub(crate) async fn sweep_partition(
    context: &SweepContext,
    tenant: &TenantId,
    partition: Partition,
    listing: &PartitionListing,
    now: Timestamp,
    keep_orphans: bool,
) -> Result<PassResult, SweepError> {
    let view = context.catalog.view(tenant, partition, Duration::ZERO).await?;
    let sets = view.sets();
    let mut orphans = find_orphans(context, tenant, partition, &view, listing, now).await?;
    if keep_orphans {
        orphans = BTreeSet::new();
    }
    let mut removals = Removals::new(&context.store, tenant, partition, sets, listing, now);
    let mut keys = Vec::new();
    let mut deleted = DeletedObjects::default();
    for id in listing.segments.keys() {
        if keys.len() >= MAX_DELETED {
            break;
        }
        let is_orphan = orphans.contains(id);
        let is_input = sets.is_removed(*id) && removals.can_delete(*id).await?;
        deleted.orphans += u64::from(is_orphan);
        deleted.inputs += u64::from(is_input);
        if is_orphan || is_input {
            keys.push(Key::segment(tenant, partition, *id));
        }
    }
    let facts = FactSweep { catalog: &context.catalog, tenant, partition, sets, listing, now };
    let mut deleted_facts = BTreeSet::new();
    for name in facts.find(&mut removals).await? {
        if keys.len() < MAX_DELETED {
            deleted.facts += 1;
            deleted_facts.insert(name);
            keys.push(Key::fact(tenant, partition, name));
        }
    }
    let snapshots = listing.facts.keys().filter(|name| name.kind == FactKind::Snap).count() as u64;
    let others = listing.segments.keys().filter(|id| sets.live_entry(**id).is_none()).count() as u64;
    // While there are other facts, a snapshot folds some of them or will be folded itself.
    let waits_for_snapshot = snapshots > 0 && listing.facts.len() as u64 > deleted.facts + 1;
    // Adds with removed segments hold rows, too.
    let mut adds =
        sets.removals().values().flat_map(|removal| &removal.inputs).filter_map(|input| input.embedded_in);
    let has_removed_adds = adds.any(|id| {
        let name = FactName { kind: FactKind::Add, id };
        listing.facts.contains_key(&name) && !deleted_facts.contains(&name)
    });
    delete(context, &keys).await?;
    Ok(PassResult {
        deleted,
        is_pending: waits_for_snapshot || has_removed_adds || others > deleted.orphans + deleted.inputs,
    })
}

pub(super) async fn delete(context: &SweepContext, keys: &[Key]) -> Result<(), SweepError> {
    let calls: Vec<_> = keys.iter().map(|key| context.store.delete(key)).collect();
    stream::iter(calls).buffer_unordered(context.parallel.max(1)).try_collect::<Vec<()>>().await?;
    Ok(())
}
