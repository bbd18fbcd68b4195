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

use clap::Args;
use larch_launch::Tool;
use larch_proto::Partition;
use larch_store::{Copies, Depth, Facts, Key, ObjectError, SegmentPlace, check_segment, partitions_of};
use larch_types::{Span, TenantId};

use super::access::{TenantArgs, is_outage, open_archive, store_help};
use super::pins::{Pins, report_interruption};
use crate::failure::Failure;
use crate::report::ReportArgs;
use outcome::{Outcome, Outcomes};

/// Lifetime of the pin of a repair, which keeps the inputs of merges. Verifying a large tenant can take days.
const PIN: Span = Span::from_days(7);

const EXAMPLES: &str = "  larchctl repair -config.file=larch.yaml
  larchctl repair -config.file=larch.yaml --backup /backup team/seg/20260701/01KWEZ4N00A3F8R2T6V9X1Y5ZB.seg";

/// Find damaged objects, and replace them
///
/// It rebuilds an object from the inputs of its merge, the bucket's older versions or a backup. You can interrupt and repeat
/// it. It exits with 1 if damage remains.
#[derive(Debug, Args)]
#[command(after_help = store_help(EXAMPLES))]
pub(crate) struct RepairArgs {
    /// Key of a segment or catalog object, as errors name it [default: all]
    #[arg(value_name = "OBJECT")]
    objects: Vec<String>,
    /// Backup to take copies from: a directory, or the configuration file of another store. Can be repeated
    #[arg(long, value_name = "TARGET")]
    backup: Vec<String>,
    /// Give up the lines that have no intact copy
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    tenants: TenantArgs,
    #[command(flatten)]
    report: ReportArgs,
}

/// The repair of one tenant.
struct Repair<'a> {
    tool: &'a Tool,
    tenant: &'a TenantId,
    accepts_loss: bool,
    copies: &'a mut Copies,
    outcomes: &'a mut Outcomes,
}

impl RepairArgs {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        let mut work = parse_objects(&self.objects).map_err(Failure::Usage)?;
        let tenants = self.tenants.choose(tool).await?;
        if let Some(other) = work.keys().find(|tenant| !tenants.contains(tenant)) {
            let store = tool.store.name();
            return Err(Failure::Usage(format!(
                "tenant {other} has no objects in {store}, or differs from --tenant"
            )));
        }
        if work.is_empty() {
            work = tenants.into_iter().map(|tenant| (tenant, BTreeMap::new())).collect();
        }
        let mut archives = Vec::new();
        for place in &self.backup {
            archives.push(open_archive(tool, place).await?.store);
        }
        let mut copies = Copies::new(tool.store.clone(), archives);
        let mut outcomes = Outcomes::default();
        let mut pins = Pins::new(tool)?;
        let accepts_loss = self.accept_loss;
        let mut ending = Ok(());
        for (tenant, objects) in &work {
            let mut repair =
                Repair { tool, tenant, accepts_loss, copies: &mut copies, outcomes: &mut outcomes };
            let (stops, failure) = match pins.hold(tenant, Some(PIN), Box::pin(repair.run(objects))).await {
                Ok(Some(())) => continue,
                Ok(None) => (true, report_interruption()),
                Err(error) => (is_outage(&error), error.into()),
            };
            outcomes.failures.push(format!("{tenant}: {failure}"));
            ending = Err(failure);
            if stops {
                break;
            }
        }
        outcomes.refusal = copies.refusal().map(ToString::to_string);
        // The report is printed in every case, because it is the only record of lost rows.
        let printed = outcomes.report().print(self.report);
        ending.and(printed)
    }
}

/// Named objects by partition. Empty means all objects.
type NamedObjects = BTreeMap<Partition, BTreeSet<Key>>;

/// Parses keys such as `team/seg/20260701/<ulid>.seg`.
fn parse_objects(words: &[String]) -> Result<BTreeMap<TenantId, NamedObjects>, String> {
    let parse = |word: &str| {
        let (tenant, name) = word.split_once('/')?;
        let tenant = TenantId::from_key(tenant)?;
        let partition = name.split('/').nth(1)?.parse::<Partition>().ok()?;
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
        let Tool { store, catalog, .. } = self.tool;
        let tenant = self.tenant;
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
        let tenant = self.tenant;
        let mut unknown = named.clone();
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
