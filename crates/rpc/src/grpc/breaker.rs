//! Circuit breaker for one process: after several failures in a row, calls fail at once for a while.
//!
//! Without it, every call to a machine that is gone would wait for the connection timeout.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A single failure is normal: the process was restarted, and its old connection broke.
const TOLERATED_FAILURES: u32 = 2;

pub(super) struct Breaker {
    first_delay: Duration,
    max_delay: Duration,
    failures: Mutex<Failures>,
}

#[derive(Debug, Clone, Copy)]
struct Failures {
    /// Failures since the last response.
    count: u32,
    /// When the next call may try again, once there are too many failures.
    next_try: Instant,
}

/// The state of a breaker changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Opened,
    Closed,
}

impl Breaker {
    pub(super) fn new(first_delay: Duration, max_delay: Duration) -> Self {
        let failures = Mutex::new(Failures { count: 0, next_try: Instant::now() });
        Self { first_delay, max_delay, failures }
    }

    /// Whether a call may try to reach the process. If calls failed before, one of them tries after each delay.
    pub(super) fn admits(&self) -> bool {
        let mut failures = self.failures.lock();
        if failures.count <= TOLERATED_FAILURES {
            return true;
        }
        let now = Instant::now();
        if now < failures.next_try {
            return false;
        }
        // Others wait for the outcome of this call.
        failures.next_try = now + self.delay(failures.count);
        true
    }

    /// Records any response of the process, including errors.
    pub(super) fn succeeded(&self) -> Option<Change> {
        let failures = std::mem::take(&mut self.failures.lock().count);
        (failures > TOLERATED_FAILURES).then_some(Change::Closed)
    }

    /// Records a failed connection.
    pub(super) fn failed(&self) -> Option<Change> {
        let mut failures = self.failures.lock();
        failures.count = failures.count.saturating_add(1);
        failures.next_try = Instant::now() + self.delay(failures.count);
        (failures.count == TOLERATED_FAILURES + 1).then_some(Change::Opened)
    }

    /// Doubles with each failure.
    fn delay(&self, failures: u32) -> Duration {
        let doublings = failures.saturating_sub(TOLERATED_FAILURES + 1).min(16);
        self.first_delay.saturating_mul(1 << doublings).min(self.max_delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn breaker() -> Breaker {
        Breaker::new(SECOND, 5 * SECOND)
    }

    #[tokio::test(start_paused = true)]
    async fn one_call_tries_after_each_delay() {
        let breaker = breaker();
        assert_eq!((breaker.failed(), breaker.failed()), (None, None));
        assert!(breaker.admits(), "two failures are tolerated");
        assert_eq!(breaker.failed(), Some(Change::Opened));
        for seconds in [1, 2, 4, 5, 5] {
            tokio::time::advance(SECOND * seconds - Duration::from_millis(1)).await;
            assert!(!breaker.admits(), "{seconds} s");
            tokio::time::advance(Duration::from_millis(1)).await;
            assert!(breaker.admits(), "{seconds} s");
            assert!(!breaker.admits(), "only one call tries");
            assert_eq!(breaker.failed(), None);
        }
        assert_eq!(breaker.succeeded(), Some(Change::Closed));
        assert!(breaker.admits() && breaker.admits());
        assert_eq!(breaker.succeeded(), None);
    }
}
