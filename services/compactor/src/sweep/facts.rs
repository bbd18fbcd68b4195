//! Finds facts that can be deleted: those that a snapshot folds, and adds whose embedded segments are no longer live.

use std::collections::BTreeSet;
use std::time::Duration;

use larch_proto::Partition;
use larch_store::{
    Catalog, CatalogError, CatalogSets, Fact, FactBody, FactKind, FactName, PartitionListing, embedding_add,
};
use larch_types::{FactId, Span, TenantId, Timestamp};
use tracing::warn;

use super::SweepError;
use super::removals::Removals;

/// Minimum age of a snapshot before its folded facts are deleted. Readers with an older listing still request them.
const FOLDED_AGE: Duration = Duration::from_secs(7 * 86_400);

/// Maximum number of snapshots that one pass reads, newest first. Newer snapshots fold the older ones.
const MAX_SNAPSHOTS: usize = 8;

/// Finds deletable facts of one partition.
pub(super) struct FactSweep<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) tenant: &'a TenantId,
    pub(super) partition: Partition,
    pub(super) sets: &'a CatalogSets,
    pub(super) listing: &'a PartitionListing,
    pub(super) now: Timestamp,
}

impl FactSweep<'_> {
    /// Returns deletable facts, including adds with embedded segments.
    pub(super) async fn find(&self, removals: &mut Removals<'_>) -> Result<Vec<FactName>, SweepError> {
        let folded = self.folded().await?;
        let adds_with_live_segments: BTreeSet<FactId> = self.sets.live().filter_map(embedding_add).collect();
        let mut adds_with_removed_segments: BTreeSet<FactId> = BTreeSet::new();
        for removal in self.sets.removals().values() {
            adds_with_removed_segments.extend(removal.inputs.iter().filter_map(|input| input.embedded_in));
        }
        let mut deletable = Vec::new();
        for name in self.listing.facts.keys() {
            let is_folded = folded.contains(name);
            let can_delete = match name.kind {
                FactKind::Swap | FactKind::Snap => is_folded,
                FactKind::Add if adds_with_live_segments.contains(&name.id) => false,
                FactKind::Add if is_folded || adds_with_removed_segments.contains(&name.id) => {
                    self.can_delete_add(*name, is_folded, removals).await?
                }
                FactKind::Add => false,
            };
            if can_delete {
                deletable.push(*name);
            }
        }
        Ok(deletable)
    }

    /// Returns the facts that old and readable snapshots fold.
    async fn folded(&self) -> Result<BTreeSet<FactName>, SweepError> {
        let is_old = |written: Timestamp| self.now.since(written) >= Span::from(FOLDED_AGE);
        let snapshots = self.listing.facts.iter().rev();
        let old = snapshots.filter(|(name, info)| name.kind == FactKind::Snap && is_old(info.modified));
        let mut folded = BTreeSet::new();
        for (name, _) in old.take(MAX_SNAPSHOTS) {
            let Some(fact) = self.read(*name).await? else { continue };
            if let FactBody::Snap { folds, .. } = fact.body {
                folded.extend(folds.into_iter().filter(|folded| folded != name));
            }
        }
        Ok(folded)
    }

    /// An add can be deleted if each entry is removed or in a snapshot, and each embedded segment can be deleted. Reads
    /// the add, because nothing else lists its embedded segments.
    async fn can_delete_add(
        &self,
        name: FactName,
        is_folded: bool,
        removals: &mut Removals<'_>,
    ) -> Result<bool, SweepError> {
        let Some(fact) = self.read(name).await? else { return Ok(false) };
        let FactBody::Add { entries, .. } = fact.body else { return Ok(false) };
        for entry in &entries {
            let is_embedded = embedding_add(entry) == Some(name.id);
            let is_removed = self.sets.is_removed(entry.id);
            if is_embedded && !(is_removed && removals.can_delete(entry.id).await?) {
                return Ok(false);
            }
            if !is_folded && !is_removed {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns `None` if the fact is missing or damaged. Damaged facts are kept.
    async fn read(&self, name: FactName) -> Result<Option<Fact>, SweepError> {
        match self.catalog.fact(self.tenant, self.partition, name).await {
            Err(error @ CatalogError::Corrupt { .. }) => {
                warn!(tenant = %self.tenant, %error, "keeping a damaged catalog object");
                Ok(None)
            }
            read => Ok(read?),
        }
    }
}
