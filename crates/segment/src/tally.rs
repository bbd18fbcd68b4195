//! Selects row counts that can be added up without counting a row twice.

use larch_types::Timestamp;

/// Row count of one source (a segment or an ingester) for one stream and time range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowTally {
    pub rows: u64,
    /// Sum modulo 2^64 of the rows' identities. `None` if the source does not know it.
    pub digest: Option<u64>,
    /// Time of the oldest row, or earlier.
    pub first: Timestamp,
    /// Time of the newest row, or later.
    pub last: Timestamp,
}

/// Selects tallies whose sum counts every row exactly once. Returns their indexes, or `None` if the
/// tallies may overlap in part.
///
/// The timestamp is part of a row's identity, so sources with disjoint time ranges share no rows. Sources
/// with overlapping ranges are accepted only if they are copies of each other, which equal row counts and
/// equal digests prove; one of them is then counted.
///
/// ```text
/// replica A  [0..5] 3 rows, digest 7  ┐ copies: one counts
/// replica B  [0..5] 3 rows, digest 7  ┘
/// segment C  [6..9] 2 rows, digest 8    disjoint: counts          => 3 + 2 rows
/// segment D  [5..9] 3 rows, digest 9    overlaps A, other digest  => None
/// ```
pub fn select_disjoint(tallies: &[RowTally]) -> Option<Vec<usize>> {
    let mut order: Vec<usize> = (0..tallies.len()).filter(|place| tallies[*place].rows > 0).collect();
    order.sort_by_key(|place| (tallies[*place].first, *place));
    let mut chosen: Vec<usize> = Vec::new();
    let mut reached = None;
    for place in order {
        let tally = &tallies[place];
        match (chosen.last().map(|last| &tallies[*last]), reached) {
            (Some(one), Some(end)) if tally.first <= end => {
                if tally.digest.is_none() || (one.rows, one.digest) != (tally.rows, tally.digest) {
                    return None;
                }
                reached = Some(tally.last.max(end));
            }
            _ => {
                chosen.push(place);
                reached = Some(tally.last);
            }
        }
    }
    Some(chosen)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    fn tally(first: i64, last: i64, rows: u64, digest: u64) -> RowTally {
        let digest = Some(digest);
        RowTally { rows, digest, first: Timestamp::from_nanos(first), last: Timestamp::from_nanos(last) }
    }

    fn unknown(tally: RowTally) -> RowTally {
        RowTally { digest: None, ..tally }
    }

    #[test]
    fn copies_count_once_and_partial_overlaps_are_refused() {
        let a = tally(0, 5, 3, 7);
        let b = tally(6, 9, 2, 8);
        for (tallies, want) in [
            (vec![], Some(vec![])),
            (vec![a], Some(vec![0])),
            (vec![b, a], Some(vec![1, 0])),
            (vec![a, a, b, a], Some(vec![0, 2])),
            (vec![a, tally(5, 9, 3, 7)], Some(vec![0])),
            (vec![a, tally(5, 9, 3, 8)], None),
            (vec![a, tally(5, 9, 4, 7)], None),
            (vec![a, tally(0, 9, 0, 0), b], Some(vec![0, 2])),
            // The second extends the range, and the third overlaps that extension.
            (vec![tally(0, 1, 1, 1), tally(1, 9, 1, 1), tally(5, 6, 2, 2)], None),
            (vec![tally(0, 9, 1, 1), tally(1, 2, 1, 1), tally(8, 8, 1, 2)], None),
            // A tally without a digest counts only if it overlaps with no other.
            (vec![b, unknown(a)], Some(vec![1, 0])),
            (vec![a, unknown(a)], None),
            (vec![unknown(a), a], None),
            (vec![unknown(a), unknown(a)], None),
        ] {
            assert_eq!(select_disjoint(&tallies), want, "{tallies:?}");
        }
    }

    proptest! {
        /// If there is a selection, it counts every row exactly once.
        #[test]
        fn every_row_once(
            sources in prop::collection::vec(
                (prop::collection::btree_set((0_i64..12, 0_u64..2), 0..5), any::<bool>()), 0..5),
        ) {
            let identity = |(time, row): &(i64, u64)| xxh3_64(format!("{time} {row}").as_bytes());
            let mut tallies = Vec::new();
            for (rows, is_known) in &sources {
                let first = rows.first().map_or(0, |row| row.0);
                let last = rows.last().map_or(0, |row| row.0);
                let digest = rows.iter().map(identity).fold(0, u64::wrapping_add);
                let known = tally(first, last, rows.len() as u64, digest);
                tallies.push(if *is_known { known } else { unknown(known) });
            }
            if let Some(chosen) = select_disjoint(&tallies) {
                let counted: u64 = chosen.iter().map(|place| tallies[*place].rows).sum();
                let all: BTreeSet<_> = sources.iter().flat_map(|(rows, _)| rows).collect();
                prop_assert_eq!(counted, all.len() as u64);
            }
        }
    }
}
