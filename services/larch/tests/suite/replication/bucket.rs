//! Checks the catalog and the segments in the object store.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use larch_store::{CatalogSets, Fact, FactBody, MAX_UNFOLDED, SegmentPlace, parse_segment_name};
use larch_types::{Monotonic, SegmentId, TenantId};

use super::client::TENANTS;
use super::disks::{RowReader, Rows};

/// How long the object of a removed segment stays for running queries.
const KEEP_REMOVED: Duration = Duration::from_hours(24);

/// Everything that was ever seen of one tenant in the store.
#[derive(Default)]
pub(crate) struct TenantObjects {
    /// By file name, which is unique.
    objects: BTreeMap<String, Bytes>,
    facts: Vec<Fact>,
    /// The union of all facts, including deleted ones.
    ever: CatalogSets,
    /// The object of each segment that was live, and when it was removed.
    segments: BTreeMap<SegmentId, (String, Option<Monotonic>)>,
    /// Rows of the live segments.
    pub(crate) live: Rows,
    /// Rows of all segments that were ever live.
    pub(crate) added: Rows,
}

impl TenantObjects {
    /// Takes the current contents of the store, and panics if they break a rule.
    pub(crate) fn update(
        &mut self,
        tenant: usize,
        all: &[(String, Bytes)],
        now: Monotonic,
        reader: &mut RowReader,
    ) {
        // The rest of a tenant's name may be encoded.
        let own = all.iter().filter(|(path, _)| {
            path.starts_with(&TENANTS[tenant][..1]) && (path.contains("/cat/") || path.contains("/seg/"))
        });
        let objects = own.map(|(path, bytes)| (file_name(path), bytes.clone())).collect();
        if self.objects == objects {
            return;
        }
        self.objects = objects;
        let decode =
            |(name, bytes): (&String, &Bytes)| Some(Fact::decode(name.parse().ok()?, bytes).expect("a fact"));
        self.facts = self.objects.iter().filter_map(decode).collect();

        let mut sets = CatalogSets::default();
        self.facts.iter().rev().for_each(|fact| sets.apply(fact));
        self.facts.iter().for_each(|fact| self.ever.apply(fact));
        assert!(
            sets.live().eq(self.ever.live()),
            "the order, repetition or folding of facts changes the live segments"
        );

        self.live.clear();
        let id: TenantId = TENANTS[tenant].parse().expect("a tenant");
        for entry in sets.live() {
            let place = SegmentPlace::of(&id, entry);
            let name = file_name(place.key.as_str());
            let object = self.objects.get(&name).unwrap_or_else(|| panic!("{name} is live, but missing"));
            self.live.extend(
                reader.segment(tenant, object.slice(place.offset as usize..).slice(..place.bytes as usize)),
            );
            self.segments.entry(entry.id).or_insert((name, None));
        }
        self.added.extend(&self.live);
        for (_, (name, removed)) in self.segments.iter_mut().filter(|(id, _)| sets.live_entry(**id).is_none())
        {
            let age = now.since(*removed.get_or_insert(now));
            assert!(
                age >= KEEP_REMOVED || self.objects.contains_key(name),
                "{name} is gone {age:?} after its removal"
            );
        }
    }

    pub(crate) fn live_segments(&self) -> usize {
        self.ever.live().len()
    }

    /// Panics if objects are left over, or if readers need too many facts.
    pub(crate) fn assert_tidy(&self) {
        for id in self.objects.keys().filter_map(|name| parse_segment_name(name)) {
            assert!(self.ever.live_entry(id).is_some(), "segment {id} is an orphan");
        }
        let mut folded = BTreeSet::new();
        let mut unfolded = BTreeMap::new();
        for fact in &self.facts {
            if let FactBody::Snap { folds, .. } = &fact.body {
                folded.extend(folds.iter().copied());
            }
        }
        for fact in self.facts.iter().filter(|fact| !folded.contains(&fact.name())) {
            *unfolded.entry(fact.partition).or_insert(0) += 1;
        }
        assert!(unfolded.values().all(|facts| *facts <= MAX_UNFOLDED), "{unfolded:?} facts are not folded");
    }
}

fn file_name(path: &str) -> String {
    path.rsplit('/').next().unwrap_or(path).to_owned()
}
