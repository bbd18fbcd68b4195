//! Chooses the objects to archive or restore, and their order.
//!
//! Each object is copied after those that it names: an incomplete copy lacks rows, but is consistent. A restore skips
//! everything that either catalog has removed, because those objects may contain deleted rows.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use larch_proto::{Partition, SegmentEntry};
use larch_types::TenantId;

use super::check::{Facts, read_facts};
use super::content::{Content, Finding};
use crate::catalog::{Catalog, CatalogSets, Fact, FactBody, NamedAdds};
use crate::deletes::unlisted_requests;
use crate::key::{DocumentKind, FactKind, FactName, Folder, Key, parse_document_name};
use crate::listing::{CLOCK_PROBE, ObjectError, list, list_partition, list_tenant};
use crate::store::{ListedObject, Store};

/// The objects to copy. Copy documents first, so that rows never appear without their delete requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyPart {
    /// Rules, delete requests and usage.
    Documents,
    /// Live segments and the catalog.
    Rows,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyDirection {
    /// Servers use the source. Its rules replace those of the target.
    Archive,
    /// Servers use the target. Its intact objects are newer, and stay.
    Restore,
}

/// Source and target of a copy.
#[derive(Clone, Copy)]
pub struct CopyRoute<'a> {
    pub from: (&'a Store, &'a Catalog, &'a TenantId),
    pub to: (&'a Store, &'a Catalog, &'a TenantId),
    pub direction: CopyDirection,
    pub part: CopyPart,
}

pub(super) struct Object {
    pub(super) from: Key,
    pub(super) to: Key,
    pub(super) size: u64,
    pub(super) content: Content,
}

#[derive(Default)]
pub(super) struct CopyPlan {
    /// The objects of one batch can be copied in any order.
    pub(super) batches: Vec<Vec<Object>>,
    /// Damaged facts of the target that are deleted instead of replaced.
    pub(super) obsolete: Vec<Key>,
    /// Damaged facts of the source.
    pub(super) findings: Vec<Finding>,
}

/// Whether a fact embeds rows, and names only removed segments. It must not return to a store: its rows may be deleted.
pub fn is_obsolete(fact: &Fact, sets: &CatalogSets) -> bool {
    let FactBody::Add { entries, .. } = &fact.body else { return false };
    entries.iter().any(|entry| entry.embedded.is_some())
        && entries.iter().all(|entry| sets.is_removed(entry.id))
}

pub(super) async fn plan_copy(route: CopyRoute<'_>) -> Result<CopyPlan, ObjectError> {
    match route.part {
        CopyPart::Documents => documents(route).await,
        CopyPart::Rows => rows(route).await,
    }
}

/// Live segments, then swaps and snapshots from new to old, then adds. Removed segments are not copied, so their removal
/// must arrive before the fact that added them.
async fn rows(route: CopyRoute<'_>) -> Result<CopyPlan, ObjectError> {
    let (from, catalog, tenant) = route.from;
    let (_, _, target) = route.to;
    let mut plan = CopyPlan::default();
    let mut data = Vec::new();
    let mut removals = Vec::new();
    let mut adds = Vec::new();
    for (partition, day) in list_tenant(from, tenant).await?.partitions {
        // The copy gets exactly these facts, so they decide which segments it needs.
        let source = read_facts(catalog, tenant, partition, &day).await?;
        plan.findings.extend(source.findings(tenant, partition));
        let (sets, chosen) = match route.direction {
            CopyDirection::Archive => (source.sets.clone(), source.readable.iter().map(Fact::name).collect()),
            CopyDirection::Restore => choose_facts(route, partition, &source, &mut plan.obsolete).await?,
        };
        let is_wanted = |entry: &&SegmentEntry| entry.embedded.is_none() && !sets.is_removed(entry.id);
        for entry in source.sets.live().filter(is_wanted) {
            let key = |tenant| Key::segment(tenant, partition, entry.id);
            let size = entry.object_bytes;
            let content = Content::Segment(entry.clone());
            data.push(Object { from: key(tenant), to: key(target), size, content });
        }
        for name in source.readable.iter().map(Fact::name) {
            let content = Content::of_fact(partition, name, &sets);
            let has_rows = matches!(&content, Content::Fact { embedded, .. } if !embedded.is_empty());
            let key = |tenant| Key::fact(tenant, partition, name);
            let size = day.facts.get(&name).map_or(0, |info| info.size);
            let object = Object { from: key(tenant), to: key(target), size, content };
            match name.kind {
                _ if has_rows => data.push(object),
                _ if !chosen.contains(&name) => {}
                FactKind::Add => adds.push(object),
                FactKind::Swap | FactKind::Snap => removals.push((name.id, object)),
            }
        }
    }
    removals.sort_by_key(|(id, _)| Reverse(*id));
    plan.batches.push(data);
    plan.batches.extend(removals.into_iter().map(|(_, object)| vec![object]));
    plan.batches.push(adds);
    Ok(plan)
}

/// Chooses the facts of an archive that the store needs or has. Also returns the catalog after the restore.
async fn choose_facts(
    route: CopyRoute<'_>,
    partition: Partition,
    archive: &Facts,
    obsolete: &mut Vec<Key>,
) -> Result<(CatalogSets, BTreeSet<FactName>), ObjectError> {
    let (store, catalog, tenant) = route.to;
    let listed = list_partition(store, tenant, partition).await?;
    let Facts { mut sets, readable, bad, .. } = read_facts(catalog, tenant, partition, &listed).await?;
    let mut chosen = BTreeSet::new();
    let mut adds = NamedAdds::default();
    readable.iter().for_each(|fact| adds.apply(fact));
    // Snapshots and swaps come first, because they make older facts unnecessary.
    for fact in archive.readable.iter().rev() {
        let name = fact.name();
        if is_obsolete(fact, &sets) {
            if bad.iter().any(|(bad, _)| *bad == name) {
                obsolete.push(Key::fact(tenant, partition, name));
            }
        } else if listed.facts.contains_key(&name) || changes(fact, &sets) {
            chosen.insert(name);
            sets.apply(fact);
            adds.apply(fact);
        }
    }
    // An add that another one names must exist, or readers warn of missing rows.
    loop {
        let named = adds.unfound(&sets);
        let is_wanted = |fact: &&Fact| named.contains(&fact.id) && !chosen.contains(&fact.name());
        let Some(fact) = archive.readable.iter().find(is_wanted) else { return Ok((sets, chosen)) };
        chosen.insert(fact.name());
        adds.apply(fact);
    }
}

/// Whether a fact adds a segment or a removal that the sets lack.
fn changes(fact: &Fact, sets: &CatalogSets) -> bool {
    // A repair moves an embedded segment to an object of its own.
    let is_new = |entry: &SegmentEntry| {
        let moves = |known: &SegmentEntry| known.embedded.is_some() && entry.embedded.is_none();
        !sets.is_removed(entry.id) && sets.live_entry(entry.id).is_none_or(moves)
    };
    match &fact.body {
        FactBody::Add { entries, .. } => entries.iter().any(is_new),
        FactBody::Swap { .. } => !sets.removals().contains_key(&fact.id),
        FactBody::Snap { sets: folded, .. } => {
            folded.live().any(is_new) || folded.removals().keys().any(|id| !sets.removals().contains_key(id))
        }
    }
}

/// A delete request comes after its marks, because without them a cancelled one would remove rows. The log that names
/// the requests comes last. Another tenant keeps its own log.
async fn documents(route: CopyRoute<'_>) -> Result<CopyPlan, ObjectError> {
    let (from, _, tenant) = route.from;
    let (_, _, target) = route.to;
    let mut others = Vec::new();
    let mut requests = Vec::new();
    let mut log = Vec::new();
    for kind in [DocumentKind::Rules, DocumentKind::Deletes, DocumentKind::Usage] {
        let listed = list(from, &Folder::documents(tenant, kind)).await?;
        if kind == DocumentKind::Deletes {
            for request in unlisted_requests(from, tenant, &listed).await? {
                let content = Content::Delete(request);
                requests.push(Object {
                    from: request.key(tenant)?,
                    to: request.key(target)?,
                    size: 0,
                    content,
                });
            }
        }
        for ListedObject { name, info } in listed {
            let Some(parts) = parse_document_name(&name) else { continue };
            let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
            let batch = match (kind, parts.as_slice()) {
                (DocumentKind::Usage, _) if name.starts_with(CLOCK_PROBE) => continue,
                (DocumentKind::Deletes, ["log", _]) if tenant != target => continue,
                (DocumentKind::Deletes, ["log", _]) => &mut log,
                (DocumentKind::Deletes, [_, "request"]) => &mut requests,
                _ => &mut others,
            };
            let key = |tenant| Key::document(tenant, kind, &parts).map_err(ObjectError::Name);
            let from = key(tenant)?;
            let to = key(target)?;
            batch.push(Object { content: Content::of_document(&from), from, to, size: info.size });
        }
    }
    Ok(CopyPlan { batches: vec![others, requests, log], ..CopyPlan::default() })
}
