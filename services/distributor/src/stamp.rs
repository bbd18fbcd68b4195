//! Push stamps, which define the order of rows with equal timestamps.

use larch_runtime::Env;
use larch_types::PushStamp;
use parking_lot::Mutex;

/// Creates increasing stamps, even if the clock steps back.
#[derive(Debug)]
pub(crate) struct Stamps {
    /// Id of this distributor, used as the lower half of its stamps to make them unique.
    distributor: u64,
    /// Upper half of the last stamp: the time in milliseconds, followed by the number of the push within the
    /// millisecond. The order of stamps follows the clocks of the distributors, and similar stamps compress
    /// well.
    last: Mutex<u64>,
}

/// Bits for the number of a push: a million per millisecond. Further pushes use numbers of the next
/// millisecond.
const NUMBER_BITS: u32 = 20;
const NANOS_PER_MILLI: i64 = 1_000_000;

impl Stamps {
    pub(crate) fn new(env: &Env) -> Self {
        Self { distributor: env.random.next_u64(), last: Mutex::new(0) }
    }

    pub(crate) fn next(&self, env: &Env) -> PushStamp {
        let millis = u64::try_from(env.clock.now().nanos() / NANOS_PER_MILLI).unwrap_or(0);
        let mut last = self.last.lock();
        // 44 bits of milliseconds cover the whole range of timestamps.
        *last = (millis << NUMBER_BITS).max(last.saturating_add(1));
        PushStamp(u128::from(*last) << 64 | u128::from(self.distributor))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use larch_runtime::{Clock, Random};
    use larch_types::{Monotonic, Timestamp};

    use super::*;

    #[derive(Debug)]
    struct Stopped(i64);

    impl Clock for Stopped {
        fn now(&self) -> Timestamp {
            Timestamp::from_nanos(self.0)
        }

        fn monotonic(&self) -> Monotonic {
            Monotonic::from_start(std::time::Duration::ZERO)
        }
    }

    fn env(nanos: i64) -> Env {
        Env {
            clock: Arc::new(Stopped(nanos)),
            random: Arc::new(Random::from_seed(1)),
            compute: larch_runtime::Compute::InPlace,
        }
    }

    #[test]
    fn stamps_increase() {
        let late = env(1_999_999);
        let early = env(-5);
        let later = env(2_000_000);
        let stamps = Stamps::new(&late);
        let made = [&late, &late, &early, &late, &later].map(|env| stamps.next(env));
        assert!(made.is_sorted_by(|one, next| one < next), "{made:?}");
        let milli = 1 << 20;
        let highs = made.map(|stamp| stamp.0 >> 64);
        assert_eq!(highs, [milli, milli + 1, milli + 2, milli + 3, 2 * milli]);
        let givers = made.map(|stamp| stamp.0 as u64);
        assert_eq!(givers, [givers[0]; 5]);
        assert_ne!(givers[0], Stamps::new(&late).next(&late).0 as u64, "another distributor");
    }

    #[test]
    fn accepts_the_largest_timestamp() {
        let end = env(i64::MAX);
        let stamp = Stamps::new(&end).next(&end);
        assert_eq!(stamp.0 >> 84, (i64::MAX / NANOS_PER_MILLI) as u128);
    }
}
