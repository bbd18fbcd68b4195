//! The times at which a group is evaluated.
//!
//! ```text
//! interval 60 s, offset 17 s   ->   12:00:17, 12:01:17, 12:02:17
//! ```
//!
//! The times depend only on the names of the group. So they stay the same after a restart and on another ruler, and
//! the groups of a tenant do not all run at once.

use larch_types::{Span, TenantId, Timestamp};
use xxhash_rust::xxh3::Xxh3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Schedule {
    interval: Span,
    offset: Span,
}

impl Schedule {
    /// The interval must be above 0.
    pub fn new(tenant: &TenantId, namespace: &str, group: &str, interval: Span) -> Self {
        let interval = Span::from_nanos(interval.nanos().max(1));
        let mut hash = Xxh3::new();
        for part in [tenant.as_str(), namespace, group] {
            hash.update(&(part.len() as u64).to_le_bytes());
            hash.update(part.as_bytes());
        }
        // Both fit an i64, because the interval does.
        let offset = hash.digest() % interval.nanos().unsigned_abs();
        Self { interval, offset: Span::from_nanos(offset as i64) }
    }

    pub fn interval(&self) -> Span {
        self.interval
    }

    /// The last evaluation time that is not after `now`.
    pub fn last(&self, now: Timestamp) -> Timestamp {
        let since = now.minus(self.offset).nanos().rem_euclid(self.interval.nanos());
        now.minus(Span::from_nanos(since))
    }

    /// The first evaluation time after `now`.
    pub fn next(&self, now: Timestamp) -> Timestamp {
        self.last(now).plus(self.interval)
    }

    /// The number of evaluation times between two of them.
    pub fn missed(&self, before: Timestamp, now: Timestamp) -> u64 {
        let steps = now.since(before).nanos() / self.interval.nanos();
        u64::try_from(steps - 1).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_aligned() {
        let tenant = "t".parse().unwrap();
        let schedule = Schedule::new(&tenant, "file", "group", Span::from_mins(1));
        let now = Timestamp::from_secs(1_790_813_221);
        let last = schedule.last(now);
        let next = schedule.next(now);
        assert!(last <= now && now < next);
        assert_eq!(next.since(last), Span::from_mins(1));
        assert_eq!((schedule.last(last), schedule.last(next)), (last, next));
        assert_eq!(schedule.missed(last, next), 0);
        assert_eq!(schedule.missed(last, next.plus(Span::from_mins(3))), 3);
        let other = Schedule::new(&tenant, "file", "other", Span::from_mins(1));
        assert_ne!(other.last(now), last, "groups are spread over the interval");
    }
}
