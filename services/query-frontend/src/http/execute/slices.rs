//! Chooses the pieces of a scan, wave by wave.
//!
//! Nobody knows beforehand how large the results of a scan are, or how many of them a statement will read. So pieces get
//! longer and waves wider while results are small. A wave whose results are too large is repeated in shorter pieces.

use std::collections::VecDeque;

use larch_proto::sql::MAX_PIECE_BYTES;
use larch_types::{Span, StreamShard, Timestamp};

use crate::plan::Range;

/// A failed wave costs about as much as a full one, so lengths shrink faster than they grow.
const SHRINK: i64 = 4;

/// The part of a scan that one piece reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Slice {
    pub(super) range: Range,
    pub(super) shard: Option<StreamShard>,
}

/// The slices that were not read yet, in the order of the scan.
#[derive(Debug, Default)]
pub(super) struct Slices {
    pub(super) pending: VecDeque<Slice>,
    pub(super) is_backward: bool,
    /// Longer slices are cut.
    pub(super) length: Span,
    pub(super) max_length: Span,
    /// The number of pieces in a wave.
    pub(super) width: usize,
    pub(super) max_width: usize,
}

impl Slice {
    fn length(self) -> Span {
        self.range.1.since(self.range.0)
    }
}

impl Slices {
    pub(super) fn next_wave(&mut self) -> Vec<Slice> {
        let mut wave = Vec::new();
        while wave.len() < self.width
            && let Some(slice) = self.pending.pop_front()
        {
            let (first, rest) = self.cut(slice, self.length);
            wave.push(first);
            rest.into_iter().for_each(|rest| self.pending.push_front(rest));
        }
        wave
    }

    /// Takes the sizes of the results of a wave.
    pub(super) fn adapt(&mut self, sizes: &[u64]) {
        let largest = sizes.iter().max().map_or(0, |size| *size as usize);
        let total = sizes.iter().sum::<u64>() as usize;
        if largest < MAX_PIECE_BYTES / 4 {
            self.length = Span::from_nanos(self.length.nanos().saturating_mul(2)).min(self.max_length);
        }
        if total < MAX_PIECE_BYTES / 4 {
            self.width = (2 * self.width).min(self.max_width);
        } else if total > MAX_PIECE_BYTES {
            self.width = sizes.len().div_ceil(2);
        }
    }

    /// Repeats a wave in smaller parts. Returns false if it cannot get smaller.
    pub(super) fn shrink(&mut self, wave: &[Slice]) -> bool {
        let longest = wave.iter().map(|slice| slice.length().nanos()).max().unwrap_or(0);
        self.length = Span::from_nanos((longest - 1) / SHRINK + 1);
        self.width = wave.len().div_ceil(SHRINK as usize);
        // Cutting now makes sure that the slice with too many rows gets shorter, also if the length grows again before it.
        let mut parts = Vec::new();
        for slice in wave {
            let mut rest = Some(*slice);
            while let Some(slice) = rest {
                let first;
                (first, rest) = self.cut(slice, self.length);
                parts.push(first);
            }
        }
        self.put_back(&parts);
        longest > 1 || wave.len() > 1
    }

    /// Repeats the rest of a slice whose rows are complete up to a time, inclusive, and the slices behind it.
    pub(super) fn resume(&mut self, slice: Slice, cutoff: Timestamp, behind: &[Slice]) {
        let (start, end) = slice.range;
        let range = if self.is_backward { (start, cutoff) } else { (cutoff.plus(Span::from_nanos(1)), end) };
        self.put_back(behind);
        if range.0 < range.1 {
            self.pending.push_front(Slice { range, ..slice });
        }
        self.width = 1;
    }

    fn put_back(&mut self, slices: &[Slice]) {
        slices.iter().rev().for_each(|slice| self.pending.push_front(*slice));
    }

    /// Returns the first part of a slice, and the rest.
    fn cut(&self, slice: Slice, length: Span) -> (Slice, Option<Slice>) {
        if slice.length() <= length {
            return (slice, None);
        }
        let (start, end) = slice.range;
        let (first, rest) = match self.is_backward {
            true => ((end.minus(length), end), (start, end.minus(length))),
            false => ((start, start.plus(length)), (start.plus(length), end)),
        };
        (Slice { range: first, ..slice }, Some(Slice { range: rest, ..slice }))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Reads rows at these times. A piece fails with more than four, and with `has_limit` it is cut after two.
    fn read_all(times: &[i64], is_backward: bool, has_limit: bool) -> Vec<i64> {
        let whole = Slice { range: (Timestamp::EPOCH, Timestamp::from_nanos(1 << 40)), shard: None };
        let length = Span::from_nanos(1 << 30);
        let max_length = whole.length();
        let mut slices =
            Slices { pending: [whole].into(), is_backward, length, max_length, width: 1, max_width: 8 };
        let mut read = Vec::new();
        for _ in 0..10_000 {
            let wave = slices.next_wave();
            if wave.is_empty() {
                return read;
            }
            let rows_of = |slice: &Slice| -> Vec<i64> {
                times
                    .iter()
                    .copied()
                    .filter(|time| (slice.range.0.nanos()..slice.range.1.nanos()).contains(time))
                    .collect()
            };
            if !has_limit && wave.iter().any(|slice| rows_of(slice).len() > 4) {
                assert!(slices.shrink(&wave));
                continue;
            }
            slices.adapt(&vec![0; wave.len()]);
            for (number, slice) in wave.iter().enumerate() {
                let rows = rows_of(slice);
                if has_limit && rows.len() >= 2 {
                    read.extend(&rows[..2]);
                    slices.resume(*slice, Timestamp::from_nanos(rows[1]), &wave[number + 1..]);
                    break;
                }
                read.extend(rows);
            }
        }
        panic!("the scan does not end");
    }

    proptest! {
        #[test]
        fn each_row_is_read_once_and_in_order(
            spread in prop::collection::btree_set(0_i64..1 << 40, 0..30),
            burst in 0_i64..(1 << 40) - 20,
            is_backward: bool,
            has_limit: bool,
        ) {
            let all: std::collections::BTreeSet<i64> = spread.into_iter().chain(burst..burst + 20).collect();
            let times: Vec<i64> = if is_backward { all.into_iter().rev().collect() } else { all.into_iter().collect() };
            prop_assert_eq!(read_all(&times, is_backward, has_limit), times);
        }
    }
}
