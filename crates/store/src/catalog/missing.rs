//! Looks for adds that a listing should contain but does not.

use std::collections::{BTreeMap, BTreeSet};

use larch_proto::Partition;
use larch_types::{FactId, TenantId};
use tracing::error;

use super::view::{Catalog, CatalogError, PartitionState};
use crate::key::{FactKind, FactName, Key};

/// Maximum number of adds to look for in one refresh. More would only confirm that somebody deletes them.
const MAX_ASKED: usize = 64;

impl Catalog {
    /// Makes the next add of the partition name this one, so that its deletion is noticed.
    pub fn remember_add(&self, tenant: &TenantId, partition: Partition, id: FactId) {
        self.last_adds().replace(tenant, partition, &[], id);
    }

    /// Compares the listing with the names in facts. Looks for each missing add by its name, because a listing may lag.
    pub(super) async fn find_missing(
        &self,
        tenant: &TenantId,
        partition: Partition,
        day: &mut PartitionState,
        listed: &BTreeMap<FactName, u64>,
    ) -> Result<(), CatalogError> {
        let mut lost = Vec::new();
        let add = |id| FactName { kind: FactKind::Add, id };
        let is_unlisted = |name: &&FactName| {
            name.kind == FactKind::Add && !listed.contains_key(name) && !day.folded.contains(name)
        };
        let unlisted = day.read.iter().filter(is_unlisted).map(|name| name.id).collect();
        for id in day.adds.vanished(unlisted, &day.sets).into_iter().take(MAX_ASKED) {
            if self.store().find(&Key::fact(tenant, partition, add(id))).await?.is_none() {
                lost.push(id);
            }
        }
        let mut missing = BTreeSet::new();
        for id in day.adds.unfound(&day.sets).into_iter().take(MAX_ASKED) {
            if day.missing.contains(&id) {
                missing.insert(id);
                continue;
            }
            match self.fact(tenant, partition, add(id)).await? {
                Some(fact) => day.take(&fact),
                None => {
                    missing.insert(id);
                    lost.push(id);
                }
            }
        }
        if let Some(first) = lost.first() {
            let object = Key::fact(tenant, partition, add(*first));
            self.count_missing(lost.len() as u64);
            error!(
                %tenant, %partition, %object, count = lost.len(),
                "the catalog lost objects that nothing of Larch deletes: rows may be missing from answers"
            );
        }
        day.missing = missing.into();
        Ok(())
    }
}
