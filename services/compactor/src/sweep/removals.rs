//! Decides whether a removed segment can be deleted: a day after its removal, if its replacements exist.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use larch_proto::Partition;
use larch_store::{CatalogSets, FactKind, FactName, Key, PartitionListing, Store};
use larch_types::{FactId, SegmentId, Span, TenantId, Timestamp};

use super::SweepError;

/// Running queries can still need a removed segment. A day is far longer than any catalog view and query together.
const REMOVED_AGE: Duration = Duration::from_secs(24 * 3600);

/// Maximum length of a chain of merges that is followed. Segments are merged only a few times.
const MAX_STEPS: usize = 16;

/// The removals of one partition. Caches the results of requests to the store.
pub(super) struct Removals<'a> {
    store: &'a Store,
    tenant: &'a TenantId,
    partition: Partition,
    sets: &'a CatalogSets,
    listing: &'a PartitionListing,
    now: Timestamp,
    /// The swaps that removed each segment.
    swaps: BTreeMap<SegmentId, Vec<FactId>>,
    is_old: BTreeMap<FactId, bool>,
    exists: BTreeMap<SegmentId, bool>,
}

impl<'a> Removals<'a> {
    pub(super) fn new(
        store: &'a Store,
        tenant: &'a TenantId,
        partition: Partition,
        sets: &'a CatalogSets,
        listing: &'a PartitionListing,
        now: Timestamp,
    ) -> Self {
        let mut swaps: BTreeMap<SegmentId, Vec<FactId>> = BTreeMap::new();
        for (swap, removal) in sets.removals() {
            for input in &removal.inputs {
                swaps.entry(input.id).or_default().push(*swap);
            }
        }
        Self {
            store,
            tenant,
            partition,
            sets,
            listing,
            now,
            swaps,
            is_old: BTreeMap::new(),
            exists: BTreeMap::new(),
        }
    }

    /// If several swaps removed the segment, one whose outputs all exist is enough.
    pub(super) async fn can_delete(&mut self, segment: SegmentId) -> Result<bool, SweepError> {
        for swap in self.swaps.get(&segment).cloned().unwrap_or_default() {
            if self.is_old(swap).await? && self.has_outputs(swap, MAX_STEPS).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Requests a swap by name if the listing does not show it, because listings can lag. A swap that does not exist was
    /// folded and deleted after a week.
    async fn is_old(&mut self, swap: FactId) -> Result<bool, SweepError> {
        if let Some(known) = self.is_old.get(&swap) {
            return Ok(*known);
        }
        let name = FactName { kind: FactKind::Swap, id: swap };
        let info = match self.listing.facts.get(&name) {
            Some(info) => Some(*info),
            None => self.store.find(&Key::fact(self.tenant, self.partition, name)).await?,
        };
        let is_old = info.is_none_or(|info| self.now.since(info.modified) >= Span::from(REMOVED_AGE));
        self.is_old.insert(swap, is_old);
        Ok(is_old)
    }

    async fn has_outputs(&mut self, swap: FactId, steps: usize) -> Result<bool, SweepError> {
        let outputs: BTreeSet<SegmentId> =
            self.sets.removals().get(&swap).map(|removal| removal.outputs.clone()).unwrap_or_default();
        for output in outputs {
            if !Box::pin(self.exists(output, steps)).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Checks whether the segment or its replacements exist. Asks the store, because listings can lag.
    async fn exists(&mut self, output: SegmentId, steps: usize) -> Result<bool, SweepError> {
        if let Some(known) = self.exists.get(&output) {
            return Ok(*known);
        }
        let key = Key::segment(self.tenant, self.partition, output);
        let mut exists = self.store.find(&key).await?.is_some();
        if !exists && steps > 0 {
            for swap in self.swaps.get(&output).cloned().unwrap_or_default() {
                if self.has_outputs(swap, steps - 1).await? {
                    exists = true;
                    break;
                }
            }
        }
        self.exists.insert(output, exists);
        Ok(exists)
    }
}
