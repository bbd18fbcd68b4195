//! Rebuilds a catalog from segments.
//!
//! Announces every intact segment that no fact names. A merged segment replaces its inputs only if all outputs of that
//! merge exist and are intact; otherwise the inputs are announced too, and readers remove duplicate rows. Embedded
//! segments need no rebuild, because they are part of their fact. Removed segments stay removed. Damaged facts hide
//! their partition, so `repair_fact` renames them.

use std::collections::{BTreeMap, BTreeSet};

use larch_proto::{Partition, SegmentEntry};
use larch_runtime::Env;
use larch_segment::{Provenance, Segment};
use larch_types::{FactId, SegmentId, TenantId};

use super::check::{Facts, check_segment, read_facts};
use super::content::{Corruption, Depth, Finding, Problem};
use super::repair_fact::{read_repairable, repair_fact};
use crate::catalog::{Catalog, CatalogSets, Input, LATEST_FACT, NewSegment, embedding_add};
use crate::key::{FactKind, FactName, Key};
use crate::listing::{ObjectError, PartitionListing, list_partition, partitions_of};
use crate::segments::entry_of;
use crate::store::Store;

/// Entries per add, of some hundred bytes each.
const ENTRIES_OF_ADD: usize = 1_000;

/// Announced segments, or those that a dry run would announce.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RebuildTotals {
    pub added: u64,
    /// Inputs that were replaced by merged segments.
    pub replaced: u64,
    /// Rows of the announced segments.
    pub rows: u64,
    /// Damaged facts that were renamed.
    pub set_aside: u64,
}

/// A segment that no fact names.
struct UnnamedSegment {
    entry: SegmentEntry,
    provenance: Provenance,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebuildMode {
    /// Writes nothing.
    DryRun,
    /// Leaves missing and damaged facts as they are if they may have embedded rows that exist nowhere else.
    Lossless,
    /// Gives such facts up.
    AcceptLoss,
}

/// The rebuild of a tenant's catalog. The caller pins the tenant.
#[derive(Clone, Copy)]
pub struct Rebuild<'a> {
    pub store: &'a Store,
    pub catalog: &'a Catalog,
    pub env: &'a Env,
    pub tenant: &'a TenantId,
    pub mode: RebuildMode,
}

/// Rebuilds the catalog of a tenant, and reports live segments that are damaged. With `writes` false it is a dry run.
pub async fn rebuild_tenant(
    store: &Store,
    catalog: &Catalog,
    env: &Env,
    tenant: &TenantId,
    writes: bool,
    notify: &mut (dyn FnMut(Finding) + Send),
) -> Result<RebuildTotals, ObjectError> {
    let mode = if writes { RebuildMode::Lossless } else { RebuildMode::DryRun };
    let rebuild = Rebuild { store, catalog, env, tenant, mode };
    let mut totals = RebuildTotals::default();
    for partition in partitions_of(store, tenant).await? {
        for entry in rebuild.partition(partition, &mut totals, notify).await? {
            if let Some(finding) = check_segment(store, catalog, tenant, &entry, Depth::Checksums).await? {
                notify(finding);
            }
        }
    }
    Ok(totals)
}

impl Rebuild<'_> {
    /// Rebuilds one partition. Returns the segments that were live before and still are; it has not verified them.
    pub async fn partition(
        &self,
        partition: Partition,
        totals: &mut RebuildTotals,
        notify: &mut (dyn FnMut(Finding) + Send),
    ) -> Result<Vec<SegmentEntry>, ObjectError> {
        let Self { store, catalog, tenant, mode, .. } = *self;
        let found = list_partition(store, tenant, partition).await?;
        let facts = read_facts(catalog, tenant, partition, &found).await?;
        let mut corrupt = Vec::new();
        let unnamed = self.read_unnamed(partition, &found, &facts.sets, &mut corrupt).await?;
        let announced: BTreeSet<SegmentId> = unnamed.keys().copied().collect();
        let intact = self.intact_siblings(&unnamed, &facts.sets).await?;
        let plan = plan_facts(unnamed, &facts.sets, &intact);
        let inputs = plan.swaps.iter().flat_map(|(_, inputs)| inputs);
        let replaced: BTreeSet<SegmentId> = inputs.map(|input| input.id).collect();
        totals.added += plan.segments().count() as u64;
        totals.rows += plan.segments().map(|entry| entry.rows).sum::<u64>();
        totals.replaced += replaced.len() as u64;
        if mode != RebuildMode::DryRun {
            self.write(partition, plan).await?;
        }
        for id in facts.missing.iter().filter(|id| !announced.contains(&segment_of(**id))) {
            let object = Key::fact(tenant, partition, FactName { kind: FactKind::Add, id: *id }).to_string();
            let mut problem = Problem::Missing;
            if mode == RebuildMode::AcceptLoss {
                self.give_up(partition, *id).await?;
                problem = Problem::GivenUp("it is missing".to_owned());
            }
            notify(Finding { object, problem });
        }
        // A damaged fact may be the only trace of a damaged segment.
        self.set_aside(partition, &facts, &announced, corrupt.is_empty(), totals, notify).await?;
        corrupt.into_iter().for_each(notify);
        Ok(facts.sets.live().filter(|entry| !replaced.contains(&entry.id)).cloned().collect())
    }

    /// Renames the damaged facts that the mode allows.
    async fn set_aside(
        &self,
        partition: Partition,
        facts: &Facts,
        announced: &BTreeSet<SegmentId>,
        are_segments_intact: bool,
        totals: &mut RebuildTotals,
        notify: &mut (dyn FnMut(Finding) + Send),
    ) -> Result<(), ObjectError> {
        let Self { store, catalog, env, tenant, mode } = *self;
        for (name, damage) in &facts.bad {
            let object = Key::fact(tenant, partition, *name).to_string();
            let text = damage.to_string();
            let own = segment_of(name.id);
            let live = facts.sets.live_entry(own);
            let is_superfluous = announced.contains(&own)
                || facts.sets.is_removed(own)
                || live.is_some_and(|entry| entry.embedded.is_none());
            let found = read_repairable(store, tenant, partition, *name, damage, &facts.sets).await?;
            let is_lossless = found
                .as_ref()
                .is_some_and(|fact| is_superfluous || (fact.is_complete && are_segments_intact));
            let Some(fact) = found.filter(|_| is_lossless || mode == RebuildMode::AcceptLoss) else {
                notify(Finding { object, problem: Problem::Corrupt(text) });
                continue;
            };
            totals.set_aside += 1;
            totals.added += fact.embedded.len() as u64;
            totals.rows += fact.embedded.iter().map(|(entry, _)| entry.rows).sum::<u64>();
            if mode == RebuildMode::DryRun {
                notify(Finding { object, problem: Problem::Corrupt(text) });
                continue;
            }
            let has_own = fact.embedded.iter().any(|(entry, _)| entry.id == own);
            repair_fact(store, catalog, env, tenant, partition, fact).await?;
            if is_lossless || has_own {
                notify(Finding { object, problem: Problem::SetAside(text) });
                continue;
            }
            // If a snapshot names the segment, it is missing now, and a repair of segments reports its streams.
            if name.kind == FactKind::Add && live.is_none() {
                self.give_up(partition, name.id).await?;
            }
            notify(Finding { object, problem: Problem::GivenUp(text) });
        }
        Ok(())
    }

    /// Reads and verifies all segments that no fact names.
    async fn read_unnamed(
        &self,
        partition: Partition,
        found: &PartitionListing,
        sets: &CatalogSets,
        corrupt: &mut Vec<Finding>,
    ) -> Result<BTreeMap<SegmentId, UnnamedSegment>, ObjectError> {
        let Self { store, tenant, .. } = *self;
        let mut unnamed = BTreeMap::new();
        for (id, info) in &found.segments {
            if sets.live_entry(*id).is_some() || sets.is_removed(*id) {
                continue;
            }
            let key = Key::segment(tenant, partition, *id);
            let bytes = match store.get(&key, info.size).await {
                Ok(bytes) => bytes,
                // Deleted after the listing.
                Err(error) if error.is_missing() => continue,
                Err(error) => return Err(error.into()),
            };
            let read = match larch_segment::verify(&bytes) {
                Ok(segment) => {
                    describe_unnamed(&segment, *id, partition, bytes.len() as u64).map_err(Problem::Corrupt)
                }
                Err(error) => Err(Corruption::from(error).into_problem(&key)?),
            };
            match read {
                Ok(one) => drop(unnamed.insert(*id, one)),
                Err(problem) => corrupt.push(Finding { object: key.to_string(), problem }),
            }
        }
        Ok(unnamed)
    }

    /// Finds segments that are in the catalog, come from the same merges as unnamed ones, and are intact.
    async fn intact_siblings(
        &self,
        unnamed: &BTreeMap<SegmentId, UnnamedSegment>,
        sets: &CatalogSets,
    ) -> Result<BTreeSet<SegmentId>, ObjectError> {
        let Self { store, catalog, tenant, .. } = *self;
        let merged = unnamed.values().filter(|one| !one.provenance.inputs.is_empty());
        let siblings: BTreeSet<SegmentId> =
            merged.flat_map(|one| one.provenance.siblings.iter().copied()).collect();
        let mut intact = BTreeSet::new();
        for entry in siblings.iter().filter_map(|id| sets.live_entry(*id)) {
            if check_segment(store, catalog, tenant, entry, Depth::Rows).await?.is_none() {
                intact.insert(entry.id);
            }
        }
        Ok(intact)
    }

    /// Marks an add and its embedded segment as removed, so that queries no longer warn about them.
    async fn give_up(&self, partition: Partition, id: FactId) -> Result<(), ObjectError> {
        let Self { catalog, env, tenant, .. } = *self;
        let input = Input { id: segment_of(id), embedded_in: Some(id) };
        let last = env.clock.monotonic().plus(LATEST_FACT);
        Ok(catalog.swap(tenant, partition, catalog.new_fact_id(), Vec::new(), vec![input], last).await?)
    }

    async fn write(&self, partition: Partition, plan: Plan) -> Result<(), ObjectError> {
        let Self { catalog, env, tenant, .. } = *self;
        let last = env.clock.monotonic().plus(LATEST_FACT);
        for (outputs, inputs) in plan.swaps {
            let id = catalog.new_fact_id();
            catalog.swap(tenant, partition, id, outputs, inputs, last).await?;
        }
        for entries in plan.adds.chunks(ENTRIES_OF_ADD) {
            let new = |entry: &SegmentEntry| NewSegment { entry: entry.clone(), embedded_bytes: None };
            let segments = entries.iter().map(new).collect();
            catalog.add(tenant, partition, catalog.new_fact_id(), segments, last).await?;
        }
        Ok(())
    }
}

/// An ingester gives an add the id of its only segment.
fn segment_of(add: FactId) -> SegmentId {
    SegmentId::from_u128(add.as_u128())
}

/// Facts to write for a partition.
#[derive(Default)]
struct Plan {
    adds: Vec<SegmentEntry>,
    swaps: Vec<(Vec<SegmentEntry>, Vec<Input>)>,
}

impl Plan {
    fn segments(&self) -> impl Iterator<Item = &SegmentEntry> {
        self.adds.iter().chain(self.swaps.iter().flat_map(|(outputs, _)| outputs))
    }
}

/// Creates a swap for each merge whose outputs are all intact.
fn plan_facts(
    unnamed: BTreeMap<SegmentId, UnnamedSegment>,
    sets: &CatalogSets,
    intact: &BTreeSet<SegmentId>,
) -> Plan {
    let mut plan = Plan::default();
    let mut done = BTreeSet::new();
    for (id, one) in &unnamed {
        if done.contains(id) {
            continue;
        }
        let mut group: BTreeSet<SegmentId> = one.provenance.siblings.iter().copied().collect();
        group.insert(*id);
        let is_there = |id: &SegmentId| unnamed.contains_key(id) || intact.contains(id);
        if one.provenance.inputs.is_empty() || !group.iter().all(is_there) {
            plan.adds.push(one.entry.clone());
            continue;
        }
        let mut outputs = Vec::new();
        let mut inputs = BTreeSet::new();
        for sibling in group.iter().filter_map(|id| unnamed.get(id)) {
            outputs.push(sibling.entry.clone());
            inputs.extend(sibling.provenance.inputs.iter().copied());
        }
        let input = |id: SegmentId| Input { id, embedded_in: sets.live_entry(id).and_then(embedding_add) };
        plan.swaps.push((outputs, inputs.into_iter().map(input).collect()));
        done.extend(group);
    }
    plan
}

/// Fails with the reason if an intact segment does not belong at its place.
fn describe_unnamed(
    segment: &Segment,
    id: SegmentId,
    partition: Partition,
    bytes: u64,
) -> Result<UnnamedSegment, String> {
    if segment.provenance().id != id {
        return Err(format!("it is segment {}", segment.provenance().id));
    }
    let entry = entry_of(segment, bytes).map_err(|error| error.to_string())?;
    if entry.partition != partition && partition != Partition::Wide {
        return Err("it contains rows of other days".to_owned());
    }
    Ok(UnnamedSegment {
        entry: SegmentEntry { partition, ..entry },
        provenance: segment.provenance().clone(),
    })
}
