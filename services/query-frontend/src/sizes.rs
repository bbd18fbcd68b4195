//! Remembers how much recent queries have read.
//!
//! The panels of a dashboard, and the queries of a person who refines a search, mostly have the same selectors and time
//! range. With a known size, a query passes the queue, the ingesters and the planner once instead of twice.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use larch_proto::{NeedleGroup, PieceTenant, Selector};
use larch_types::Monotonic;
use parking_lot::Mutex;

use crate::plan::Range;

/// A wrong size only makes the pieces of a query larger or smaller than intended.
const MAX_AGE: Duration = Duration::from_mins(1);

/// A size also applies to a range whose ends differ by up to a sixteenth of its length.
const TOLERANCE: u64 = 16;

/// A full table is cleared. It then takes about 1 MB.
const MAX_SIZES: usize = 10_000;

#[derive(Default)]
pub(crate) struct RecentSizes {
    /// Random, so that no tenant can aim at the keys of another.
    hasher: RandomState,
    sizes: Mutex<HashMap<SizeKey, Size>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct SizeKey(u64);

struct Size {
    range: Range,
    bytes: u64,
    at: Monotonic,
}

impl RecentSizes {
    pub(crate) fn key(
        &self,
        tenants: &[PieceTenant],
        any_of: &[Selector],
        needles: &[NeedleGroup],
    ) -> SizeKey {
        SizeKey(self.hasher.hash_one((tenants, any_of, needles)))
    }

    pub(crate) fn get(&self, key: SizeKey, (start, end): Range, now: Monotonic) -> Option<u64> {
        let sizes = self.sizes.lock();
        let Size { range, bytes, at } = sizes.get(&key)?;
        let shift = start.nanos().abs_diff(range.0.nanos()).max(end.nanos().abs_diff(range.1.nanos()));
        (now.since(*at) < MAX_AGE && shift <= end.nanos().abs_diff(start.nanos()) / TOLERANCE)
            .then_some(*bytes)
    }

    pub(crate) fn insert(&self, key: SizeKey, range: Range, bytes: u64, now: Monotonic) {
        let mut sizes = self.sizes.lock();
        if sizes.len() >= MAX_SIZES {
            sizes.clear();
        }
        sizes.insert(key, Size { range, bytes, at: now });
    }
}

#[cfg(test)]
mod tests {
    use larch_types::Timestamp;

    use super::*;

    #[test]
    fn a_size_applies_to_similar_queries_for_a_minute() {
        let sizes = RecentSizes::default();
        let key = |tenant: &str| {
            sizes.key(
                &[PieceTenant {
                    tenant: tenant.parse().unwrap(),
                    policy: larch_proto::AccessPolicy::Unrestricted,
                }],
                &[],
                &[],
            )
        };
        let range = |start, end| (Timestamp::from_secs(start), Timestamp::from_secs(end));
        let at = |seconds| Monotonic::from_start(Duration::from_secs(seconds));
        sizes.insert(key("a"), range(0, 1600), 7, at(0));
        assert_eq!(sizes.get(key("a"), range(100, 1700), at(59)), Some(7));
        assert_eq!(sizes.get(key("a"), range(0, 1600), at(60)), None);
        assert_eq!(sizes.get(key("a"), range(0, 1800), at(0)), None);
        assert_eq!(sizes.get(key("a"), range(200, 1600), at(0)), None);
        assert_eq!(sizes.get(key("b"), range(0, 1600), at(0)), None);
    }
}
