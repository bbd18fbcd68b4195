//! Verifies the objects of a tenant against their checksums and the catalog.

use std::time::Duration;

use larch_proto::{Partition, SegmentEntry};
use larch_types::{FactId, TenantId};

use super::content::{Content, Depth, Finding, Problem, check_bytes, problem_of};
use crate::catalog::{Catalog, CatalogError, CatalogSets, DecodeError, Fact, NamedAdds, SegmentPlace};
use crate::deletes::{DeleteDocument, unlisted_requests};
use crate::key::{DocumentKind, FactKind, FactName, Folder, Key};
use crate::listing::{ObjectError, PartitionListing, list, list_partition, partitions_of};
use crate::store::Store;

/// Totals of a check.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CheckTotals {
    pub facts: u64,
    pub segments: u64,
    /// Duplicate rows count separately.
    pub rows: u64,
    pub bytes: u64,
}

/// The facts of a partition, read from the store instead of a cache.
#[derive(Debug, Default)]
pub struct Facts {
    /// Sorted by name: adds, swaps, snapshots, each from old to new.
    pub readable: Vec<Fact>,
    /// Content of all readable facts.
    pub sets: CatalogSets,
    /// Adds that somebody deleted.
    pub missing: Vec<FactId>,
    /// Damaged facts.
    pub bad: Vec<(FactName, DecodeError)>,
}

impl Facts {
    /// Missing and damaged facts, sorted like [`Facts::readable`].
    pub fn problems(&self) -> Vec<(FactName, Problem)> {
        let missing =
            self.missing.iter().map(|id| (FactName { kind: FactKind::Add, id: *id }, Problem::Missing));
        let bad = self.bad.iter().map(|(name, damage)| (*name, Problem::Corrupt(damage.to_string())));
        missing.chain(bad).collect()
    }

    pub fn findings(&self, tenant: &TenantId, partition: Partition) -> Vec<Finding> {
        let finding =
            |(name, problem)| Finding { object: Key::fact(tenant, partition, name).to_string(), problem };
        self.problems().into_iter().map(finding).collect()
    }
}

/// Checks all objects of a tenant and reports findings immediately. Fails if the store does not respond.
pub async fn check_tenant(
    store: &Store,
    catalog: &Catalog,
    tenant: &TenantId,
    notify: &mut (dyn FnMut(Finding) + Send),
) -> Result<CheckTotals, ObjectError> {
    let mut checked = CheckTotals::default();
    for (key, _, problem) in check_documents(store, tenant).await? {
        notify(Finding { object: key.to_string(), problem });
    }
    for partition in partitions_of(store, tenant).await? {
        let found = list_partition(store, tenant, partition).await?;
        let facts = read_facts(catalog, tenant, partition, &found).await?;
        checked.facts += facts.readable.len() as u64;
        facts.findings(tenant, partition).into_iter().for_each(&mut *notify);
        for entry in facts.sets.live() {
            if let Some(finding) = check_segment(store, catalog, tenant, entry, Depth::Rows).await? {
                notify(finding);
                continue;
            }
            checked.segments += 1;
            checked.rows += entry.rows;
            checked.bytes += entry.object_bytes;
        }
        let is_named = |id| facts.sets.live_entry(id).is_some() || facts.sets.is_removed(id);
        for id in found.segments.into_keys().filter(|id| !is_named(*id)) {
            let object = Key::segment(tenant, partition, id).as_str().to_owned();
            notify(Finding { object, problem: Problem::Orphan });
        }
    }
    Ok(checked)
}

/// Reads the listed facts of a partition.
pub async fn read_facts(
    catalog: &Catalog,
    tenant: &TenantId,
    partition: Partition,
    found: &PartitionListing,
) -> Result<Facts, ObjectError> {
    let mut facts = Facts::default();
    let mut adds = NamedAdds::default();
    for name in found.facts.keys() {
        match catalog.fact(tenant, partition, *name).await {
            Ok(Some(fact)) => {
                facts.sets.apply(&fact);
                adds.apply(&fact);
                facts.readable.push(fact);
            }
            Err(CatalogError::Corrupt { source, .. }) => facts.bad.push((*name, source)),
            // Folded and deleted after the listing.
            Ok(None) => {}
            Err(error) => return Err(error.into()),
        }
    }
    for id in adds.unfound(&facts.sets) {
        // A damaged add exists, and a listing may lag.
        let name = FactName { kind: FactKind::Add, id };
        let is_bad = facts.bad.iter().any(|(bad, _)| *bad == name);
        if !is_bad && catalog.find_add(tenant, partition, id).await?.is_none() {
            facts.missing.push(id);
        }
    }
    Ok(facts)
}

/// Checks a segment. Returns `None` if it is intact, or if the catalog no longer needs its object.
pub async fn check_segment(
    store: &Store,
    catalog: &Catalog,
    tenant: &TenantId,
    entry: &SegmentEntry,
    depth: Depth,
) -> Result<Option<Finding>, ObjectError> {
    let place = SegmentPlace::of(tenant, entry);
    let problem =
        match store.get_range(&place.key, place.offset..place.offset.saturating_add(place.bytes)).await {
            Ok(bytes) => match check_bytes(&bytes, entry, depth) {
                Ok(()) => return Ok(None),
                Err(corruption) => corruption.into_problem(&place.key)?,
            },
            Err(error) => problem_of(error)?,
        };
    // A check can take days. Meanwhile a merge or repair may have replaced the segment.
    let is_replaced = match catalog.view(tenant, entry.partition, Duration::ZERO).await {
        Ok(view) => {
            let has_moved = |live: &SegmentEntry| live.embedded != entry.embedded;
            view.is_removed(entry.id) || view.sets().live_entry(entry.id).is_some_and(has_moved)
        }
        Err(CatalogError::Corrupt { .. }) => false,
        Err(error) => return Err(error.into()),
    };
    Ok((!is_replaced).then(|| Finding { object: place.key.to_string(), problem }))
}

/// Finds damaged and missing documents of delete requests. Most make the queries of the tenant fail.
pub async fn check_documents(
    store: &Store,
    tenant: &TenantId,
) -> Result<Vec<(Key, DeleteDocument, Problem)>, ObjectError> {
    let listed = list(store, &Folder::documents(tenant, DocumentKind::Deletes)).await?;
    let mut documents = unlisted_requests(store, tenant, &listed).await?;
    documents.extend(listed.iter().filter_map(|object| DeleteDocument::of_name(&object.name)));
    let mut damaged = Vec::new();
    for document in documents {
        let key = document.key(tenant)?;
        if let Err(problem) = Content::Delete(document).read(store, &key).await? {
            damaged.push((key, document, problem));
        }
    }
    Ok(damaged)
}
