//! Finds out which rows of a limited query cannot be among the first ones.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use larch_proto::Direction;

/// The times of the first rows that one source has for the query, up to the limit. A source has each row once, so rows
/// behind all of these times are not needed from any source.
pub(super) struct FirstRows {
    direction: Direction,
    /// `None` if the query has no limit, or a very high one.
    limit: Option<usize>,
    /// The rank of a time is higher the earlier its row comes in the result. The lowest rank is on top.
    ranks: BinaryHeap<Reverse<i64>>,
}

impl FirstRows {
    /// With a higher limit, the ranks would take more memory than they save.
    const MAX_LIMIT: u64 = 100_000;

    pub(super) fn new(limit: u64, direction: Direction) -> Self {
        let limit = (1..=Self::MAX_LIMIT).contains(&limit).then_some(limit as usize);
        Self { direction, limit, ranks: BinaryHeap::new() }
    }

    const fn rank(&self, time: i64) -> i64 {
        match self.direction {
            Direction::Forward => !time,
            Direction::Backward => time,
        }
    }

    /// The times mostly ascend. Starting with the first rows of the result saves most changes of the heap.
    pub(super) fn add(&mut self, mut times: impl DoubleEndedIterator<Item = i64>) {
        let Some(limit) = self.limit else { return };
        while let Some(time) =
            if self.direction == Direction::Forward { times.next() } else { times.next_back() }
        {
            let rank = self.rank(time);
            if self.ranks.len() < limit {
                self.ranks.push(Reverse(rank));
            } else if self.ranks.peek().is_some_and(|lowest| lowest.0 < rank) {
                self.ranks.pop();
                self.ranks.push(Reverse(rank));
            }
        }
    }

    /// Whether enough rows come before this time. A row with the same time as the last one is still needed.
    pub(super) fn is_behind(&self, time: i64) -> bool {
        self.limit == Some(self.ranks.len())
            && self.ranks.peek().is_some_and(|lowest| self.rank(time) < lowest.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_behind_the_limit() {
        let check = |direction, limit, times: &[i64], behind: &[i64]| {
            let mut first = FirstRows::new(limit, direction);
            first.add(times.iter().copied());
            let found: Vec<i64> = (0..10).filter(|time| first.is_behind(*time)).collect();
            assert_eq!(found, behind, "{direction:?} {limit} {times:?}");
        };
        check(Direction::Backward, 2, &[3, 7, 5, 7, 1], &[0, 1, 2, 3, 4, 5, 6]);
        check(Direction::Backward, 3, &[3, 7, 5, 7, 1], &[0, 1, 2, 3, 4]);
        check(Direction::Forward, 2, &[3, 7, 5, 1], &[4, 5, 6, 7, 8, 9]);
        check(Direction::Forward, 5, &[3, 7, 5, 1], &[]);
        check(Direction::Forward, 0, &[3, 7, 5, 1], &[]);
        check(Direction::Backward, FirstRows::MAX_LIMIT + 1, &[3], &[]);
    }
}
