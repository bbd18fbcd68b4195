//! The flushes of one tenant: one at a time, and later retries after failures.

use std::time::Duration;

use larch_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// After this many failures in a row the tenant takes no rows, and its rows are set aside.
const MAX_FAILURES: u32 = 3;

/// The wait after a failed flush doubles from the first value to the last.
const FIRST_WAIT: Duration = Duration::from_secs(1);
const LONGEST_WAIT: Duration = Duration::from_mins(1);

#[derive(Debug, Default)]
pub(crate) struct FlushState {
    /// Held during a flush, so that flushes finish in the order in which they began.
    pub(crate) lock: tokio::sync::Mutex<()>,
    /// Notified when a flush has put rows into files.
    pub(crate) done: Notify,
    failures: Mutex<Failures>,
}

#[derive(Debug, Default)]
struct Failures {
    /// In a row.
    count: u32,
    next_try: Option<Monotonic>,
}

impl FlushState {
    /// Returns the number of failures in a row.
    pub(crate) fn add_failure(&self, now: Monotonic) -> u32 {
        let mut failures = self.failures.lock();
        let wait = FIRST_WAIT.saturating_mul(1 << failures.count.min(20)).min(LONGEST_WAIT);
        failures.count = failures.count.saturating_add(1);
        failures.next_try = Some(now.plus(wait));
        failures.count
    }

    pub(crate) fn reset_failures(&self) {
        *self.failures.lock() = Failures::default();
    }

    /// For a tenant whose rows an earlier process has set aside. The next try may start at once.
    pub(crate) fn restore_blocked(&self) {
        *self.failures.lock() = Failures { count: MAX_FAILURES, next_try: None };
    }

    /// Whether flushes have failed so often that the tenant takes no rows.
    pub(crate) fn is_blocked(&self) -> bool {
        self.failures.lock().count >= MAX_FAILURES
    }

    pub(crate) fn may_try(&self, now: Monotonic) -> bool {
        self.failures.lock().next_try.is_none_or(|next| next <= now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_doubles_up_to_a_minute() {
        let state = FlushState::default();
        let at = |seconds| Monotonic::from_start(Duration::from_secs(seconds));
        let mut now = 0;
        for (count, wait) in [(1, 1), (2, 2), (3, 4), (4, 8), (5, 16), (6, 32), (7, 60), (8, 60)] {
            assert!(state.may_try(at(now)));
            assert_eq!(state.add_failure(at(now)), count);
            assert_eq!(state.is_blocked(), count >= 3);
            assert!(!state.may_try(at(now + wait - 1)), "{count}");
            now += wait;
        }
        state.reset_failures();
        assert!(state.may_try(at(0)) && !state.is_blocked());
        state.restore_blocked();
        assert!(state.may_try(at(0)) && state.is_blocked());
    }
}
