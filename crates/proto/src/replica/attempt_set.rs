//! Names of attempts, and compact sets of them.

use std::collections::BTreeMap;

use crate::{InvalidMessage, wire};

/// Name of an attempt. A distributor numbers the attempts of each tenant and replica set in a sequence of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct AttemptId {
    pub sequence: u64,
    pub number: u64,
}

/// A set of attempts, stored as ranges: the numbers 1, 2, 3 and 7 of a sequence are 1..=3 and 7..=7. A backup keeps
/// millions of attempts in a few ranges.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttemptSet {
    /// Maps the first attempt of each range to its last number. Ranges neither overlap nor touch.
    ranges: BTreeMap<AttemptId, u64>,
}

impl AttemptSet {
    pub fn of(id: AttemptId) -> Self {
        Self { ranges: BTreeMap::from([(id, id.number)]) }
    }

    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    pub fn count(&self) -> u64 {
        let counts = self.ranges.iter().map(|(first, last)| (last - first.number).saturating_add(1));
        counts.fold(0, u64::saturating_add)
    }

    pub fn contains(&self, id: AttemptId) -> bool {
        self.find_overlap(id, id.number).is_some()
    }

    pub fn insert(&mut self, id: AttemptId) {
        self.insert_range(id, id.number);
    }

    pub fn remove_all(&mut self, other: &Self) {
        for (first, last) in &other.ranges {
            while let Some((start, end)) = self.find_overlap(*first, *last) {
                self.ranges.remove(&start);
                if start.number < first.number {
                    self.ranges.insert(start, first.number - 1);
                }
                if end > *last {
                    self.ranges.insert(AttemptId { number: last + 1, ..start }, end);
                }
            }
        }
    }

    /// Keeps only the attempts that `other` has too.
    pub fn retain_all(&mut self, other: &Self) {
        let mut surplus = self.clone();
        surplus.remove_all(other);
        self.remove_all(&surplus);
    }

    fn insert_range(&mut self, mut first: AttemptId, mut last: u64) {
        let before = AttemptId { number: first.number.saturating_sub(1), ..first };
        while let Some((start, end)) = self.find_overlap(before, last.saturating_add(1)) {
            self.ranges.remove(&start);
            first = first.min(start);
            last = last.max(end);
        }
        self.ranges.insert(first, last);
    }

    /// The last range that overlaps the given one.
    fn find_overlap(&self, first: AttemptId, last: u64) -> Option<(AttemptId, u64)> {
        let (start, end) = self.ranges.range(..=AttemptId { number: last, ..first }).next_back()?;
        (start.sequence == first.sequence && *end >= first.number).then_some((*start, *end))
    }

    pub(super) fn into_wire(self) -> Vec<wire::ingest::AttemptRange> {
        let range = |(AttemptId { sequence, number }, last)| wire::ingest::AttemptRange {
            sequence,
            first: number,
            last,
        };
        self.ranges.into_iter().map(range).collect()
    }

    pub(super) fn from_wire(ranges: &[wire::ingest::AttemptRange]) -> Result<Self, InvalidMessage> {
        let mut set = Self::default();
        for range in ranges {
            if range.last < range.first {
                return Err(InvalidMessage::new("attempts", "a range ends before it starts"));
            }
            set.insert_range(AttemptId { sequence: range.sequence, number: range.first }, range.last);
        }
        Ok(set)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn ids() -> impl Strategy<Value = Vec<AttemptId>> {
        // Includes both ends of the range of numbers.
        let id =
            (0..2_u64, 0..12_u64).prop_map(|(sequence, n)| AttemptId { sequence, number: n.wrapping_sub(4) });
        prop::collection::vec(id, 0..30)
    }

    fn set<'a>(ids: impl IntoIterator<Item = &'a AttemptId>) -> AttemptSet {
        let mut set = AttemptSet::default();
        ids.into_iter().for_each(|id| set.insert(*id));
        set
    }

    proptest! {
        #[test]
        fn behaves_like_a_plain_set(one in ids(), other in ids()) {
            let left: BTreeSet<_> = one.iter().collect();
            let right: BTreeSet<_> = other.iter().collect();
            prop_assert_eq!(set(&one).count(), left.len() as u64);
            prop_assert!(other.iter().all(|id| set(&one).contains(*id) == left.contains(id)));
            let mut difference = set(&one);
            let mut common = set(&one);
            difference.remove_all(&set(&other));
            common.retain_all(&set(&other));
            prop_assert_eq!(difference, set(left.difference(&right).copied()));
            prop_assert_eq!(common, set(left.intersection(&right).copied()));
            prop_assert_eq!(AttemptSet::from_wire(&set(&one).into_wire()), Ok(set(&one)));
        }
    }
}
