//! The command `repair`: finds damaged objects and replaces them. It can run while servers use the store.
//!
//! ```text
//! catalog   repairs facts and documents
//! segment   repairs one segment
//! inputs    finds the segments that a merge read
//! outcome   results, and their text
//! ```
//!
//! A repair either puts back the original bytes of an object that is still needed, or writes a new segment and announces it
//! with one swap. Both can be interrupted and repeated. Rows are given up only with `--accept-loss`.

mod catalog;
mod inputs;
mod outcome;
mod segment;

use std::collections::{BTreeMap, BTreeSet};

use larch_launch::Tool;
use larch_proto::Partition;
use larch_store::{Copies, Depth, Facts, Key, ObjectError, SegmentPlace, check_segment, partitions_of};
use larch_types::{Span, TenantId};

use crate::archive::open_archive;
use crate::pins::{INTERRUPTED, Pins};
use crate::report::{Report, is_outage, with_causes};
use outcome::{Outcome, Outcomes};

/// Lifetime of the pin of a repair, which keeps the inputs of merges. Verifying a large tenant can take days.
const PIN: Span = Span::from_days(7);

#[derive(Debug, Default)]
pub(crate) struct RepairOptions {
    /// Directories or configuration files.
    pub(crate) archives: Vec<String>,
    pub(crate) accepts_loss: bool,
}

/// The repair of one tenant.
struct Repair<'a> {
    tool: &'a Tool,
    tenant: &'a TenantId,
    accepts_loss: bool,
    copies: &'a mut Copies,
    outcomes: &'a mut Outcomes,
}

/// Repairs the objects that the words of the command line name, or else all objects of the tenants.
pub(crate) async fn run(
    tool: &Tool,
    tenants: &[TenantId],
    options: &RepairOptions,
    is_json: bool,
) -> Result<Report, String> {
    let mut work = parse_objects(&tool.words)?;
    if let Some(other) = work.keys().find(|tenant| !tenants.contains(tenant)) {
        return Err(format!(
            "tenant {other} has no objects in {}, or differs from --tenant",
            tool.store.name()
        ));
    }
    if work.is_empty() {
        work = tenants.iter().map(|tenant| (tenant.clone(), BTreeMap::new())).collect();
    }
    let mut archives = Vec::new();
    for place in &options.archives {
        archives.push(open_archive(tool, place).await?.store);
    }
    let (mut copies, mut outcomes) = (Copies::new(tool.store.clone(), archives), Outcomes::default());
    let (mut pins, accepts_loss) = (Pins::new(tool)?, options.accepts_loss);
    for (tenant, objects) in &work {
        let mut repair = Repair { tool, tenant, accepts_loss, copies: &mut copies, outcomes: &mut outcomes };
        // The report is printed in every case, because it is the only record of lost rows.
        let (failure, stops) = match pins.hold(tenant, Some(PIN), Box::pin(repair.run(objects))).await {
            Ok(Some(())) => continue,
            Ok(None) => (INTERRUPTED.to_owned(), true),
            Err(error) => (with_causes(&error), is_outage(&error)),
        };
        outcomes.failures.push(format!("{tenant}: {failure}"));
        if stops {
            break;
        }
    }
    outcomes.refusal = copies.refusal().map(ToString::to_string);
    Ok(outcomes.report(is_json))
}

/// Named objects by partition. Empty means all objects.
type NamedObjects = BTreeMap<Partition, BTreeSet<Key>>;

/// Parses keys such as `team/seg/20260701/<ulid>.seg`.
fn parse_objects(words: &[String]) -> Result<BTreeMap<TenantId, NamedObjects>, String> {
    let parse = |word: &str| {
        let (tenant, name) = word.split_once('/')?;
        let (tenant, partition) =
            (TenantId::from_key(tenant)?, name.split('/').nth(1)?.parse::<Partition>().ok()?);
        Some((Key::of_object(&tenant, name)?, tenant, partition))
    };
    let mut objects = BTreeMap::<TenantId, NamedObjects>::new();
    for word in words {
        let invalid =
            || format!("{word} is not a segment or catalog object, such as team/seg/20260701/ID.seg");
        let (key, tenant, partition) = parse(word).ok_or_else(invalid)?;
        objects.entry(tenant).or_default().entry(partition).or_default().insert(key);
    }
    Ok(objects)
}

impl Repair<'_> {
    async fn run(&mut self, named: &NamedObjects) -> Result<(), ObjectError> {
        self.repair_documents().await?;
        let mut partitions: BTreeSet<Partition> = named.keys().copied().collect();
        if partitions.is_empty() {
            partitions = partitions_of(&self.tool.store, self.tenant).await?;
        }
        for partition in partitions {
            Box::pin(self.repair_partition(partition, named.get(&partition))).await?;
        }
        Ok(())
    }

    async fn repair_partition(
        &mut self,
        partition: Partition,
        named: Option<&BTreeSet<Key>>,
    ) -> Result<(), ObjectError> {
        let (Tool { store, catalog, .. }, tenant) = (self.tool, self.tenant);
        let facts = self.repair_facts(partition).await?;
        // Without all facts, nobody knows which segments are live.
        if !facts.bad.is_empty() {
            return Ok(());
        }
        if let Some(named) = named {
            self.report_unknown(partition, named, &facts);
        }
        let mut damaged = Vec::new();
        for entry in facts.sets.live() {
            if named.is_some_and(|named| !named.contains(&SegmentPlace::of(tenant, entry).key)) {
                continue;
            }
            match check_segment(store, catalog, tenant, entry, Depth::Rows).await? {
                Some(finding) => damaged.push((entry, finding)),
                None => self.outcomes.intact_segments += 1,
            }
        }
        if damaged.is_empty() {
            return Ok(());
        }
        // If somebody deleted a swap, its inputs look missing, and its output has their rows.
        self.rebuild(partition).await?;
        let sets = self.read_facts(partition).await?.sets;
        for (entry, finding) in damaged {
            let outcome = if sets.is_removed(entry.id) {
                Outcome::Repaired("a merged segment has its lines".to_owned())
            } else {
                Box::pin(self.repair_segment(entry, &sets)).await?
            };
            self.outcomes.objects.push((finding, outcome));
        }
        Ok(())
    }

    /// A mistyped key must not look repaired. A replaced segment is no mistake: it needs no repair any more.
    fn report_unknown(&mut self, partition: Partition, named: &BTreeSet<Key>, facts: &Facts) {
        let (tenant, mut unknown) = (self.tenant, named.clone());
        let removed = facts.sets.removals().values().flat_map(|removal| &removal.inputs);
        let known = removed
            .map(|input| inputs::key_of(tenant, partition, *input))
            .chain(facts.sets.live().map(|entry| SegmentPlace::of(tenant, entry).key))
            .chain(facts.readable.iter().map(|fact| Key::fact(tenant, partition, fact.name())));
        for key in known {
            unknown.remove(&key);
        }
        unknown.retain(|key| self.outcomes.objects.iter().all(|(finding, _)| finding.object != key.as_str()));
        let failure = |key: &Key| format!("{key}: the catalog does not name this object; check the key");
        self.outcomes.failures.extend(unknown.iter().map(failure));
    }
}
