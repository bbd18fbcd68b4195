//! Remembers recently requested ranges.

/// A table of fixed size. Each range maps to one row with a few slots, and replaces the oldest range there. A range
/// that was replaced is cached one request later.
pub(super) struct RecentRanges(Box<[[u64; PLACES]]>);

/// With a single slot, one in a hundred of some thousand ranges would always replace each other.
const PLACES: usize = 8;

/// One megabyte in total. It remembers about 100,000 ranges, which is 5 GB of pages with 50 KB each.
const ROWS: usize = 1 << 14;

impl RecentRanges {
    pub(super) fn new() -> Self {
        Self(vec![[0; PLACES]; ROWS].into_boxed_slice())
    }

    /// Whether the range was seen before. Remembers it.
    pub(super) fn again(&mut self, digest: u128) -> bool {
        let row = self.row(digest);
        let mark = mark(digest);
        let found = row.iter().position(|place| *place == mark);
        // Moves the range to the front and drops the last one.
        row[..=found.unwrap_or(PLACES - 1)].rotate_right(1);
        row[0] = mark;
        found.is_some()
    }

    pub(super) fn forget(&mut self, digest: u128) {
        let row = self.row(digest);
        let mark = mark(digest);
        for place in row.iter_mut().filter(|place| **place == mark) {
            *place = 0;
        }
    }

    fn row(&mut self, digest: u128) -> &mut [u64; PLACES] {
        &mut self.0[digest as usize % ROWS]
    }
}

/// Fingerprint of a range; 0 is an empty slot. Two ranges in a row rarely have the same one, and then one is cached too
/// early.
fn mark(digest: u128) -> u64 {
    ((digest >> 64) as u64) | 1
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_128;

    use super::*;

    fn digest(number: u32) -> u128 {
        xxh3_128(&number.to_le_bytes())
    }

    #[test]
    fn what_was_seen_lately_is_known() {
        let mut seen = RecentRanges::new();
        // The table is half full, so few rows overflow.
        let many = (ROWS * PLACES / 2) as u32;
        assert!((0..many).all(|number| !seen.again(digest(number))));
        let known = (0..many).filter(|number| seen.again(digest(*number))).count();
        assert!(known > many as usize * 95 / 100, "{known} of {many}");
        seen.forget(digest(7));
        assert!(!seen.again(digest(7)) && seen.again(digest(7)));
        for number in many..many * 20 {
            seen.again(digest(number));
        }
        assert!(!seen.again(digest(3)), "long ago");
    }
}
