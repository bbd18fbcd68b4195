//! Finds the times at which a stream can have copies of rows: those that more than one source covers.
//!
//! Only rows at these times need deduplication.

use std::sync::Arc;

/// The time range in which a source has rows of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Coverage {
    /// `KnownStream::place` of the stream.
    pub stream: u32,
    /// A number for the source, which has no row twice.
    pub source: u32,
    pub first: i64,
    /// Inclusive.
    pub last: i64,
}

/// Times of a stream that several sources cover: sorted, disjoint ranges with inclusive ends.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ContestedTimes(pub(crate) Vec<(i64, i64)>);

/// The contested times of each stream.
#[derive(Debug, Default)]
pub struct Overlaps {
    /// By `KnownStream::place`. It ends with the last stream that has such times.
    by_stream: Vec<Option<Arc<ContestedTimes>>>,
}

impl ContestedTimes {
    pub fn holds(&self, time: i64) -> bool {
        let next = self.0.partition_point(|(_, last)| *last < time);
        self.0.get(next).is_some_and(|(first, _)| *first <= time)
    }

    /// Whether any time from `first` to `last`, both inclusive, is contested.
    pub fn touches(&self, first: i64, last: i64) -> bool {
        let next = self.0.partition_point(|(_, end)| *end < first);
        self.0.get(next).is_some_and(|(start, _)| *start <= last)
    }
}

impl Overlaps {
    pub fn of(mut coverage: Vec<Coverage>) -> Self {
        // Sources mostly follow each other in time, so few streams need to be sorted.
        let streams = coverage.iter().map(|one| one.stream as usize + 1).max().unwrap_or(0);
        let mut hulls = vec![(i64::MAX, i64::MIN); streams];
        let mut may_overlap = vec![false; streams];
        for one in &coverage {
            let (first, last) = &mut hulls[one.stream as usize];
            may_overlap[one.stream as usize] |= one.first <= *last && *first <= one.last;
            *first = one.first.min(*first);
            *last = one.last.max(*last);
        }
        coverage.retain(|one| may_overlap[one.stream as usize]);
        coverage.sort_unstable_by_key(|one| (one.stream, one.first, one.last, one.source));
        let mut overlaps = Self::default();
        for of_stream in coverage.chunk_by(|left, right| left.stream == right.stream) {
            overlaps.append(of_stream[0].stream, find_contested(of_stream));
        }
        overlaps
    }

    pub fn is_empty(&self) -> bool {
        self.by_stream.is_empty()
    }

    pub fn of_stream(&self, stream: u32) -> Option<&Arc<ContestedTimes>> {
        self.by_stream.get(stream as usize)?.as_ref()
    }

    /// Adds times that are later than the known ones of the stream.
    pub(crate) fn append(&mut self, stream: u32, mut times: ContestedTimes) {
        if !times.0.is_empty() {
            self.by_stream.resize(self.by_stream.len().max(stream as usize + 1), None);
            Arc::make_mut(self.by_stream[stream as usize].get_or_insert_default()).0.append(&mut times.0);
        }
    }
}

/// Sweeps over the coverage of one stream, which must be sorted by first time.
///
/// Each range overlaps the earlier ranges of other sources up to the latest end among them. So the sweep
/// remembers only the two ranges with the latest ends, from two different sources.
fn find_contested(coverage: &[Coverage]) -> ContestedTimes {
    let mut found: Vec<(i64, i64)> = Vec::new();
    let mut farthest: Option<Coverage> = None;
    let mut other: Option<Coverage> = None;
    for one in coverage {
        let rival = match farthest {
            Some(known) if known.source != one.source => Some(known),
            _ => other,
        };
        if let Some(rival) = rival.filter(|rival| rival.last >= one.first) {
            add_range(&mut found, (one.first, one.last.min(rival.last)));
        }
        match farthest {
            Some(known) if known.source == one.source => {
                if one.last > known.last {
                    farthest = Some(*one);
                }
            }
            Some(known) if one.last > known.last => {
                farthest = Some(*one);
                other = Some(known);
            }
            Some(_) if other.is_none_or(|other| one.last > other.last) => other = Some(*one),
            Some(_) => {}
            None => farthest = Some(*one),
        }
    }
    ContestedTimes(found)
}

/// Merges the new range with the last one if they overlap. Ranges must arrive sorted by first time.
fn add_range(found: &mut Vec<(i64, i64)>, (first, last): (i64, i64)) {
    match found.last_mut() {
        Some(known) if known.1 >= first => known.1 = known.1.max(last),
        _ => found.push((first, last)),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn finds_times_that_several_sources_cover(
            given in prop::collection::vec((0_u32..2, 0_u32..4, 0_i64..30, 0_i64..9), 0..20),
        ) {
            let coverage: Vec<Coverage> = given
                .iter()
                .map(|(stream, source, first, length)| Coverage {
                    stream: *stream, source: *source, first: *first, last: first + length,
                })
                .collect();
            let overlaps = Overlaps::of(coverage.clone());
            for stream in 0..2 {
                let found = overlaps.of_stream(stream).cloned().unwrap_or_default();
                for time in -1..45 {
                    let mut sources: Vec<u32> = coverage
                        .iter()
                        .filter(|one| one.stream == stream && one.first <= time && time <= one.last)
                        .map(|one| one.source)
                        .collect();
                    sources.sort_unstable();
                    sources.dedup();
                    prop_assert_eq!(found.holds(time), sources.len() > 1, "{} of {:?}", time, found);
                    prop_assert_eq!(found.touches(time, time), sources.len() > 1);
                }
            }
        }
    }
}
