//! The live and the removed segments of a partition. No IO and no clock.

use std::collections::{BTreeMap, BTreeSet};

use larch_proto::SegmentEntry;
use larch_types::{FactId, SegmentId};

use super::entry_format::encode_entry;

/// The two sets of a partition: entries of live segments, and all removals. The entry of a removed segment is dropped,
/// and ignored if its add is read later.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CatalogSets {
    live: BTreeMap<SegmentId, SegmentEntry>,
    removals: BTreeMap<FactId, Removal>,
    /// Inputs of all removals.
    removed: BTreeSet<SegmentId>,
}

/// Segments that one swap removed. The inputs can be deleted when all outputs exist.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Removal {
    pub outputs: BTreeSet<SegmentId>,
    pub inputs: BTreeSet<Input>,
}

/// A removed segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Input {
    pub id: SegmentId,
    /// The add that embeds the segment. It is deleted instead of a segment object.
    pub embedded_in: Option<FactId>,
}

impl CatalogSets {
    pub(super) fn of(entries: Vec<SegmentEntry>, removals: BTreeMap<FactId, Removal>) -> Self {
        let mut sets = Self::default();
        for (by, removal) in removals {
            sets.remove(by, removal);
        }
        for entry in entries {
            sets.add(entry);
        }
        sets
    }

    /// Adds the content of other sets.
    pub(super) fn unite(&mut self, other: &Self) {
        for (by, removal) in &other.removals {
            self.remove(*by, removal.clone());
        }
        for entry in other.live.values() {
            self.add(entry.clone());
        }
    }

    /// Live segments, sorted by id.
    pub fn live(&self) -> impl ExactSizeIterator<Item = &SegmentEntry> {
        self.live.values()
    }

    /// Estimated memory use.
    pub(super) fn held_bytes(&self) -> u64 {
        // The summaries of an entry take some hundred bytes.
        const ENTRY: usize = size_of::<SegmentEntry>() + 400;
        // A removed segment is stored in two sets.
        const REMOVED: usize = 2 * size_of::<Input>() + 32;
        (self.live.len() * ENTRY + self.removed.len() * REMOVED) as u64
    }

    /// `None` if the segment is not live.
    pub fn live_entry(&self, id: SegmentId) -> Option<&SegmentEntry> {
        self.live.get(&id)
    }

    pub fn is_removed(&self, id: SegmentId) -> bool {
        self.removed.contains(&id)
    }

    /// Removals by the id of their swap.
    pub fn removals(&self) -> &BTreeMap<FactId, Removal> {
        &self.removals
    }

    pub(super) fn add(&mut self, entry: SegmentEntry) {
        if self.removed.contains(&entry.id) {
            return;
        }
        // Ids are unique. If two entries have the same id anyway, all readers must keep the same one.
        if let Some(known) = self.live.get(&entry.id)
            && (*known == entry || encode_entry(known) <= encode_entry(&entry))
        {
            return;
        }
        self.live.insert(entry.id, entry);
    }

    pub(super) fn remove(&mut self, by: FactId, removal: Removal) {
        for input in &removal.inputs {
            self.removed.insert(input.id);
            self.live.remove(&input.id);
        }
        let known = self.removals.entry(by).or_default();
        known.outputs.extend(removal.outputs);
        known.inputs.extend(removal.inputs);
    }
}

#[cfg(test)]
mod tests;
