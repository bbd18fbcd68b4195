//! Gives lines with equal timestamps 0, 1, 2… extra nanoseconds, because the server merges equal rows.

use std::collections::VecDeque;
use std::ops::Range;

/// Lines of several threads are rarely further out of order. Each checkpoint has all of them.
const REMEMBERED: usize = 64;

/// The recently used nanoseconds.
#[derive(Debug, Clone)]
pub(super) struct Ties {
    /// They do not overlap. The most recently used is last.
    used: VecDeque<Range<i64>>,
    /// No range ends later.
    end: i64,
}

impl Ties {
    pub(super) fn restore(saved: &[i64]) -> Self {
        let used: VecDeque<_> = saved.chunks_exact(2).map(|pair| pair[0]..pair[1]).collect();
        Self { end: used.iter().map(|range| range.end).max().unwrap_or(i64::MIN), used }
    }

    pub(super) fn save(&self) -> Vec<i64> {
        self.used.iter().flat_map(|range| [range.start, range.end]).collect()
    }

    /// Returns the first unused nanosecond from this one on.
    pub(super) fn assign(&mut self, timestamp: i64) -> i64 {
        let mut free = timestamp;
        let mut start = timestamp;
        while free < self.end {
            let Some(index) = self.used.iter().rposition(|range| range.contains(&free)) else { break };
            let Some(range) = self.used.remove(index) else { break };
            start = start.min(range.start);
            free = range.end;
        }
        if self.used.len() >= REMEMBERED {
            self.used.pop_front();
        }
        self.used.push_back(start..free.saturating_add(1));
        self.end = self.end.max(free.saturating_add(1));
        free
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(timestamps: &[i64], expected: &[i64]) {
        let mut ties = Ties::restore(&[]);
        let mut assign = |timestamp: &i64| {
            ties = Ties::restore(&ties.save());
            ties.assign(*timestamp)
        };
        assert_eq!(timestamps.iter().map(&mut assign).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn no_nanosecond_is_used_twice() {
        check(&[10, 10, 10, 20, 10], &[10, 11, 12, 20, 13]);
        // The stage `timestamp` gives a line without one the previous timestamp plus 1.
        check(&[10, 11, 10, 11, 12], &[10, 11, 12, 13, 14]);
        check(&[12, 10, 10, 10, 5], &[12, 10, 11, 13, 5]);
    }
}
