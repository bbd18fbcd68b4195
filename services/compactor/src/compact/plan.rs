//! Chooses which segments of a day to merge. No IO and no clock.
//!
//! A segment's *level* is the number of merges behind it. Ingesters write level 0.
//!
//! ```text
//! the day is open      ten of level 0, or as many as fit into a merge    => one of level 1
//! the day has ended    the rest of level 0                               => one of level 1
//!                      those of level 1                                  => one of level 2
//! no more late rows    small ones, of any level                          => one
//! ```
//!
//! A row is therefore rewritten at most twice, and again only if late rows arrive after that.

use std::collections::{BTreeMap, BTreeSet};

use larch_proto::{Partition, SegmentEntry};
use larch_store::{CatalogSets, Input};
use larch_types::{SegmentId, Span, Timestamp};

/// Ingesters flush rows after two hours at the latest, and need some time to upload them.
pub(super) const OPEN_AFTER_END: Span = Span::from_hours(3);

/// Ingesters reject rows that are a week old by default.
const LATE_ROWS: Span = Span::from_days(8);

/// Bounds of one merge. Inputs and output are in memory, and one chunk of each input is decoded.
const MAX_INPUTS: usize = 64;
const MAX_STORED_BYTES: u64 = 64 << 20;
const MAX_RAW_BYTES: u64 = 1 << 30;

/// Segments to collect before the first merge of an open day, unless fewer fill a merge.
const MIN_OPEN: usize = 10;

/// Merges below this size cost next to nothing.
const SMALL_BYTES: u64 = 4 << 20;

/// Larger merges must make segments at least so many times as large as the largest input.
const MIN_GROWTH: u64 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Open,
    Ended,
    /// Rows of this day are too old for ingesters.
    Final,
}

/// The inputs of the next merges, at most `limit`. They share no segment, so they can run in parallel. Segments in `skipped`
/// are left alone.
pub(crate) fn next_merges(
    partition: Partition,
    sets: &CatalogSets,
    skipped: &BTreeSet<SegmentId>,
    now: Timestamp,
    limit: usize,
) -> Vec<Vec<SegmentEntry>> {
    let mut live: Vec<&SegmentEntry> = sets.live().filter(|entry| !skipped.contains(&entry.id)).collect();
    live.sort_by_key(|entry| (entry.first, entry.last, entry.id));
    if let Some(doubles) = doubles(sets, &live) {
        return vec![doubles];
    }
    let phase = phase(partition, now);
    let levels = Levels::new(sets);
    // Low levels come first. Otherwise a backlog would be merged into the same growing segment again and again.
    let tiers: &[u32] = match phase {
        Phase::Open => &[0],
        Phase::Ended => &[0, 1],
        Phase::Final => &[0, 1, u32::MAX],
    };
    let mut merges = Vec::new();
    for &max_level in tiers {
        let tier: Vec<_> = live.iter().copied().filter(|entry| levels.of(entry.id) <= max_level).collect();
        let groups = groups(&tier);
        for (index, group) in groups.iter().enumerate() {
            // A group ends early only if the next segment does not fit.
            let is_full = index + 1 < groups.len();
            if merges.len() < limit && is_worthwhile(phase, max_level, group, is_full) {
                merges.push(to_entries(group));
            }
        }
        if !merges.is_empty() {
            break;
        }
    }
    merges
}

/// The next time at which [`next_merges`] may change its mind about the same segments.
pub(crate) fn next_phase(partition: Partition, now: Timestamp) -> Option<Timestamp> {
    let Partition::Day(day) = partition else { return None };
    match phase(partition, now) {
        Phase::Open => Some(day.next().start().plus(OPEN_AFTER_END)),
        Phase::Ended => Some(day.next().start().plus(LATE_ROWS)),
        Phase::Final => None,
    }
}

/// Whether ingesters have uploaded all rows of the day that arrived in time.
pub(super) fn has_ended(partition: Partition, now: Timestamp) -> bool {
    phase(partition, now) != Phase::Open
}

fn phase(partition: Partition, now: Timestamp) -> Phase {
    // Rows of many days arrive at any time.
    let Partition::Day(day) = partition else { return Phase::Open };
    let since_end = now.since(day.next().start());
    if since_end < OPEN_AFTER_END {
        Phase::Open
    } else if since_end < LATE_ROWS {
        Phase::Ended
    } else {
        Phase::Final
    }
}

/// Two live segments that were made of a common segment, and therefore contain the same rows. This happens if two
/// compactors merge at the same time.
fn doubles(sets: &CatalogSets, live: &[&SegmentEntry]) -> Option<Vec<SegmentEntry>> {
    let mut inputs_of: BTreeMap<SegmentId, &BTreeSet<Input>> = BTreeMap::new();
    for removal in sets.removals().values() {
        inputs_of.extend(removal.outputs.iter().map(|output| (*output, &removal.inputs)));
    }
    let mut made_into: BTreeMap<SegmentId, &SegmentEntry> = BTreeMap::new();
    for entry in live {
        let mut ancestors = vec![entry.id];
        while let Some(id) = ancestors.pop() {
            match made_into.insert(id, entry) {
                Some(other) if other.id != entry.id => return Some(vec![other.clone(), (*entry).clone()]),
                // Known already. Damaged facts could form a circle.
                Some(_) => {}
                None => ancestors
                    .extend(inputs_of.get(&id).into_iter().flat_map(|all| all.iter()).map(|input| input.id)),
            }
        }
    }
    None
}

/// Adjacent segments that fit into one merge.
fn groups<'e>(live: &[&'e SegmentEntry]) -> Vec<Vec<&'e SegmentEntry>> {
    let mut groups: Vec<Vec<&SegmentEntry>> = Vec::new();
    let mut stored = 0;
    let mut raw = 0;
    for entry in live {
        stored += entry.object_bytes;
        raw += entry.raw_bytes;
        match groups.last_mut() {
            Some(group) if group.len() < MAX_INPUTS && stored <= MAX_STORED_BYTES && raw <= MAX_RAW_BYTES => {
                group.push(entry);
            }
            _ => {
                groups.push(vec![entry]);
                stored = entry.object_bytes;
                raw = entry.raw_bytes;
            }
        }
    }
    groups
}

fn is_worthwhile(phase: Phase, max_level: u32, group: &[&SegmentEntry], is_full: bool) -> bool {
    let stored = |entry: &&SegmentEntry| entry.object_bytes;
    let total: u64 = group.iter().map(stored).sum();
    let smallest = group.iter().map(stored).min();
    let largest = group.iter().map(stored).max();
    let grows = total <= SMALL_BYTES || largest.is_some_and(|largest| total >= MIN_GROWTH * largest);
    match phase {
        Phase::Open => (group.len() >= MIN_OPEN || (is_full && group.len() >= 2)) && grows,
        // The first merge also removes duplicates and compresses better.
        _ if max_level == 0 => group.len() >= 2,
        Phase::Ended => group.len() >= 2 && grows,
        Phase::Final => {
            group.len() >= 2 && (grows || smallest.is_some_and(|smallest| smallest <= SMALL_BYTES))
        }
    }
}

fn to_entries(group: &[&SegmentEntry]) -> Vec<SegmentEntry> {
    group.iter().copied().cloned().collect()
}

/// Levels of merged segments. A rewrite of a single segment keeps its level.
struct Levels(BTreeMap<SegmentId, u32>);

impl Levels {
    fn new(sets: &CatalogSets) -> Self {
        let mut levels: BTreeMap<SegmentId, u32> = BTreeMap::new();
        // Swaps are sorted by time, so inputs come before outputs unless clocks differ. A wrong level only costs or
        // saves a merge.
        for removal in sets.removals().values() {
            let of_inputs =
                removal.inputs.iter().map(|input| levels.get(&input.id).copied().unwrap_or_default());
            let level = of_inputs.max().unwrap_or_default() + u32::from(removal.inputs.len() > 1);
            levels.extend(removal.outputs.iter().map(|output| (*output, level)));
        }
        Self(levels)
    }

    fn of(&self, id: SegmentId) -> u32 {
        self.0.get(&id).copied().unwrap_or_default()
    }
}
