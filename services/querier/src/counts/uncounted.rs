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

/// Each read calls every ingester and a planner, so reads are merged until there are at most this many.
const FEW_READS: usize = 16;

/// A merged read also plans the counted rows between its parts. One more call is cheaper than planning this many.
const ROWS_PER_READ: u64 = 1 << 20;

/// Each read keeps a copy of the selectors.
const MAX_READS: usize = 256;

/// Time ranges whose rows are in no count. Each range excludes its start and includes its end.
#[derive(Debug, Default)]
pub(crate) struct UncountedRanges {
    /// Ranges of all streams, ascending.
    partial: Vec<(i64, i64)>,
    gaps: HashMap<StreamId, Vec<(i64, i64)>>,
}

impl UncountedRanges {
    pub(super) fn new(partial: Vec<(i64, i64)>, gaps: Vec<StreamGaps>) -> Self {
        Self { partial, gaps: gaps.into_iter().map(|gaps| (gaps.id, gaps.ranges)).collect() }
    }

    pub(crate) fn contains(&self, stream: StreamId, time: Timestamp) -> bool {
        is_in_ranges(&self.partial, time.nanos())
            || self.gaps.get(&stream).is_some_and(|gaps| is_in_ranges(gaps, time.nanos()))
    }

    /// The uncounted times of a stream from `first` to `last`: ascending, disjoint, and with both ends inclusive.
    pub(crate) fn within(&self, stream: StreamId, (first, last): (i64, i64)) -> Vec<(i64, i64)> {
        let mut found = Vec::new();
        for ranges in [&self.partial].into_iter().chain(self.gaps.get(&stream)) {
            let later = &ranges[ranges.partition_point(|(_, end)| *end < first)..];
            let touching = later.iter().take_while(|(start, _)| *start < last);
            found.extend(touching.map(|(start, end)| (first.max(start + 1), last.min(*end))));
        }
        merge_near_ranges(found, 0)
    }
}

/// Returns reads that cover all uncounted rows, and have no time in common. They may also return counted rows.
pub(super) fn plan_reads(
    any_of: &[Selector],
    partial: &[(i64, i64)],
    gaps: &[StreamGaps],
    counted_rows: u64,
) -> Vec<Read> {
    let of_gaps = (gaps.len() <= MAX_SELECTED).then(|| select_streams(gaps));
    let max_reads =
        usize::try_from(counted_rows / ROWS_PER_READ).unwrap_or(usize::MAX).clamp(FEW_READS, MAX_READS);
    let mut ranges =
        merge_near_ranges(gaps.iter().flat_map(|gaps| gaps.ranges.iter().copied()).collect(), NEAR);
    ranges.extend(partial);
    let mut ranges = merge_near_ranges(ranges, 0);
    let mut near = NANOS_PER_MINUTE;
    while ranges.len() > max_reads {
        ranges = merge_near_ranges(ranges, near);
        near = near.saturating_mul(2);
    }
    let mut reads = Vec::new();
    for (start, end) in ranges {
        let next = partial.get(partial.partition_point(|(_, to)| *to <= start));
        let has_all_streams = next.is_some_and(|(from, _)| *from < end);
        let selectors = of_gaps.as_deref().filter(|_| !has_all_streams).unwrap_or(any_of);
        reads.push(read(selectors.to_vec(), start, end));
    }
    reads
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

fn merge_near_ranges(mut ranges: Vec<(i64, i64)>, near: i64) -> Vec<(i64, i64)> {
    ranges.sort_unstable();
    ranges.dedup_by(|next, one| {
        let is_near = next.0.saturating_sub(one.1) <= near;
        if is_near {
            one.1 = one.1.max(next.1);
        }
        is_near
    });
    ranges
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Up to `most` ascending, disjoint ranges within 200 units.
    fn ranges(most: usize, unit: i64) -> impl Strategy<Value = Vec<(i64, i64)>> {
        prop::collection::btree_set(0_i64..200, 0..=2 * most).prop_map(move |times| {
            let times: Vec<i64> = times.into_iter().map(|time| time * unit).collect();
            (1..times.len()).step_by(2).map(|end| (times[end - 1], times[end])).collect()
        })
    }

    fn stream_gaps((number, ranges): (u128, Vec<(i64, i64)>)) -> StreamGaps {
        StreamGaps { id: StreamId::from_u128(number), text: format!(r#"{{pod="{number}"}}"#), ranges }
    }

    proptest! {
        #[test]
        fn within_lists_each_uncounted_time_once(
            partial in ranges(8, 1), gaps in ranges(8, 1), first in -5_i64..200, length in 0_i64..100,
        ) {
            let uncounted = UncountedRanges::new(partial, vec![stream_gaps((0, gaps))]);
            for stream in [0, 1].map(StreamId::from_u128) {
                let found = uncounted.within(stream, (first, first + length));
                prop_assert!(found.iter().all(|(first, last)| first <= last));
                let times: Vec<i64> = found.into_iter().flat_map(|(first, last)| first..=last).collect();
                let is_uncounted = |time: &i64| uncounted.contains(stream, Timestamp::from_nanos(*time));
                prop_assert_eq!(times, (first..=first + length).filter(is_uncounted).collect::<Vec<i64>>());
            }
        }

        #[test]
        fn reads_are_disjoint_and_cover_all_uncounted_rows(
            partial in ranges(2 * FEW_READS, 4 * NANOS_PER_MINUTE),
            gaps in prop_oneof![
                prop::collection::vec(ranges(12, 4 * NANOS_PER_MINUTE), 0..3),
                prop::collection::vec(ranges(1, 4 * NANOS_PER_MINUTE), MAX_SELECTED..MAX_SELECTED + 2),
            ],
        ) {
            let gaps: Vec<StreamGaps> = (0..).zip(gaps).map(stream_gaps).collect();
            let any_of = vec![selector_for(r#"{app="a"}"#)];
            let reads = plan_reads(&any_of, &partial, &gaps, 0);
            prop_assert!(reads.len() <= FEW_READS && reads.windows(2).all(|pair| pair[0].end <= pair[1].start));
            let covering = |(start, end): (i64, i64)| {
                reads.iter().find(|read| (read.start.nanos()..read.end.nanos()).contains(&(start + 1)) && end < read.end.nanos()).unwrap()
            };
            for range in &partial {
                prop_assert_eq!(&covering(*range).any_of, &any_of);
            }
            for stream in &gaps {
                for range in &stream.ranges {
                    let selectors = &covering(*range).any_of;
                    prop_assert!(*selectors == any_of || selectors.contains(&selector_for(&stream.text)));
                }
            }
        }
    }
}
