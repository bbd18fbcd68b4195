//! Leaves out the rows that lie beyond the limit of an ordered scan.

use std::collections::BinaryHeap;
use std::sync::atomic::{AtomicI64, Ordering};

use larch_proto::sql::TimeOrder;
use parking_lot::Mutex;

use super::values::Selected;

/// All threads share it. Ranks are times in the order of the scan.
#[derive(Debug)]
pub(super) struct Cutoff {
    is_newest_first: bool,
    /// 0 keeps all rows.
    limit: usize,
    /// The lowest ranks so far. There are fewer of them than of rows in the result, which counts against the memory limit.
    first: Mutex<BinaryHeap<i64>>,
    last_rank: AtomicI64,
}

impl Cutoff {
    pub(super) fn new(order: TimeOrder, limit: u32) -> Self {
        Self {
            is_newest_first: order == TimeOrder::NewestFirst,
            limit: if order == TimeOrder::Unspecified { 0 } else { limit as usize },
            first: Mutex::default(),
            last_rank: AtomicI64::new(i64::MAX),
        }
    }

    /// Also turns a rank into its time.
    pub(super) const fn rank(&self, time: i64) -> i64 {
        if self.is_newest_first { !time } else { time }
    }

    /// Rows with a greater rank are left out. It never grows.
    pub(super) fn last_rank(&self) -> i64 {
        self.last_rank.load(Ordering::Relaxed)
    }

    /// The time up to which no row was left out, unless that holds for all times.
    pub(super) fn time(&self) -> Option<i64> {
        Some(self.last_rank()).filter(|rank| *rank != i64::MAX).map(|rank| self.rank(rank))
    }

    /// Counts rows of the result. Counting a row twice only makes the cutoff earlier than it could be.
    pub(super) fn count(&self, selected: &Selected, times: &[i64]) {
        if self.limit == 0 {
            return;
        }
        let mut ranks: Vec<i64> = selected.rows.iter().map(|row| self.rank(times[*row as usize])).collect();
        if ranks.len() > self.limit {
            ranks.select_nth_unstable(self.limit);
            ranks.truncate(self.limit);
        }
        let mut first = self.first.lock();
        for rank in ranks {
            first.push(rank);
            if first.len() > self.limit {
                first.pop();
            }
        }
        if let Some(last) = first.peek().filter(|_| first.len() == self.limit) {
            self.last_rank.store(*last, Ordering::Relaxed);
        }
    }

    pub(super) fn apply(&self, selected: &mut Selected, times: &[i64]) {
        let last = self.last_rank();
        if last != i64::MAX {
            let is_kept: Vec<bool> =
                selected.rows.iter().map(|row| self.rank(times[*row as usize]) <= last).collect();
            selected.retain(&is_kept);
        }
    }
}
