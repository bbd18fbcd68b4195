//! Finds and reads the rows that are not in any count.

use std::collections::{BTreeSet, HashMap};

use larch_proto::Selector;
use larch_types::{MatchOp, Matcher, StreamId, Timestamp};

use super::borders::{NANOS_PER_MINUTE, is_in_ranges};
use super::table::StreamGaps;
use crate::rows::Read;

/// Up to this many streams are selected by their labels. For more streams, the selectors of the query are
/// used.
const MAX_SELECTED: usize = 32;

/// Merges reads that are closer than this, because their rows are in the same chunks.
const NEAR: i64 = 10 * NANOS_PER_MINUTE;

/// Maximum number of reads. Each of them calls every ingester and a planner.
const MAX_READS: usize = 16;

/// Time ranges whose rows are in no count. Each range excludes its start and includes its end.
#[derive(Debug, Default)]
pub(crate) struct UncountedRanges {
    /// Ranges of all streams, ascending.
    partial: Vec<(i64, i64)>,
    gaps: HashMap<StreamId, Vec<(i64, i64)>>,
    /// Whether nothing was counted.
    is_all: bool,
}

impl UncountedRanges {
    pub(super) fn new(partial: Vec<(i64, i64)>, gaps: Vec<StreamGaps>) -> Self {
        Self { partial, gaps: gaps.into_iter().map(|gaps| (gaps.id, gaps.ranges)).collect(), is_all: false }
    }

    pub(super) fn all() -> Self {
        Self { is_all: true, ..Self::default() }
    }

    pub(crate) fn contains(&self, stream: StreamId, time: Timestamp) -> bool {
        self.is_all
            || is_in_ranges(&self.partial, time.nanos())
            || self.gaps.get(&stream).is_some_and(|gaps| is_in_ranges(gaps, time.nanos()))
    }
}

/// Returns reads that cover all uncounted rows. They may also return counted rows.
pub(super) fn plan_reads(any_of: &[Selector], partial: &[(i64, i64)], gaps: &[StreamGaps]) -> Vec<Read> {
    let mut reads = Vec::new();
    for (start, end) in partial {
        reads.push(read(any_of.to_vec(), *start, *end));
    }
    if !gaps.is_empty() {
        let selectors = if gaps.len() <= MAX_SELECTED { select_streams(gaps) } else { any_of.to_vec() };
        for (start, end) in merge_near_ranges(gaps.iter().flat_map(|gaps| &gaps.ranges).copied()) {
            reads.push(read(selectors.clone(), start, end));
        }
    }
    reads
}

/// Memory of the reads for minutes with a border inside. They are all open at once, and each has its own selectors.
pub(super) fn partial_read_bytes(any_of: &[Selector], partial: &[(i64, i64)]) -> u64 {
    match partial.len() {
        0..=MAX_READS => 0,
        reads => reads as u64 * read(any_of.to_vec(), 0, 0).open_bytes(),
    }
}

fn read(any_of: Vec<Selector>, start: i64, end: i64) -> Read {
    let after = |nanos: i64| Timestamp::from_nanos(nanos.saturating_add(1));
    Read::all(any_of, (after(start), after(end)))
}

/// Other streams can have these labels and more. Their rows are ignored later.
fn select_streams(gaps: &[StreamGaps]) -> Vec<Selector> {
    let texts: BTreeSet<&str> = gaps.iter().map(|gaps| &*gaps.text).collect();
    texts.into_iter().map(selector_for).collect()
}

fn selector_for(text: &str) -> Selector {
    // Never fails: the labels were parsed when the stream was added.
    let labels: larch_types::Labels = text.parse().unwrap_or_default();
    let matcher = |label: &larch_types::Label| Matcher {
        name: label.name.to_string(),
        op: MatchOp::Equal,
        value: label.value.to_string(),
    };
    Selector { matchers: labels.iter().map(matcher).collect() }
}

fn merge_near_ranges(ranges: impl Iterator<Item = (i64, i64)>) -> Vec<(i64, i64)> {
    let mut ranges: Vec<(i64, i64)> = ranges.collect();
    ranges.sort_unstable();
    let mut near = NEAR;
    loop {
        let mut merged: Vec<(i64, i64)> = Vec::new();
        for (start, end) in &ranges {
            match merged.last_mut() {
                Some(last) if start.saturating_sub(last.1) <= near => last.1 = last.1.max(*end),
                _ => merged.push((*start, *end)),
            }
        }
        if merged.len() <= MAX_READS {
            return merged;
        }
        near = near.saturating_mul(2);
        ranges = merged;
    }
}
