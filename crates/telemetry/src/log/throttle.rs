//! Limits the rate of log lines that clients can trigger.

use std::time::Duration;

use larch_types::Monotonic;
use parking_lot::Mutex;

/// Lets a few events pass in each period and counts the others.
#[derive(Debug)]
pub struct Throttle {
    burst: u32,
    period: Duration,
    current: Mutex<Period>,
}

#[derive(Debug, Default)]
struct Period {
    start: Option<Monotonic>,
    passed: u32,
    suppressed: u64,
}

impl Throttle {
    pub const fn new(burst: u32, period: Duration) -> Self {
        Self { burst, period, current: Mutex::new(Period { start: None, passed: 0, suppressed: 0 }) }
    }

    /// Returns `Some` if the event may be logged, with the number of events suppressed since the last one:
    ///
    /// ```text
    /// if let Some(suppressed) = throttle.admit(now) {
    ///     warn!(suppressed, "push refused");
    /// }
    /// ```
    pub fn admit(&self, now: Monotonic) -> Option<u64> {
        let mut current = self.current.lock();
        if current.start.is_none_or(|start| now.since(start) >= self.period) {
            current.start = Some(now);
            current.passed = 0;
        }
        if current.passed >= self.burst {
            current.suppressed = current.suppressed.saturating_add(1);
            return None;
        }
        current.passed += 1;
        Some(std::mem::take(&mut current.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passes_a_burst_per_period_and_counts_the_rest() {
        let throttle = Throttle::new(2, Duration::from_secs(10));
        let at = |millis| throttle.admit(Monotonic::from_start(Duration::from_millis(millis)));
        assert_eq!(at(5_000), Some(0));
        assert_eq!(at(5_001), Some(0));
        assert_eq!(at(5_002), None);
        assert_eq!(at(14_999), None);
        assert_eq!(at(15_000), Some(2));
        assert_eq!(at(15_001), Some(0));
        assert_eq!(at(15_002), None);
        assert_eq!(at(60_000), Some(1));
    }
}
