//! Cache for the state of tenants: views of the catalog, and delete requests. Evicts the least recently used entries.

use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of entries: today and `wide` of some ten thousand tenants, and the days that are queried. An empty
/// entry takes some hundred bytes.
const MAX_ENTRIES: usize = 100_000;

/// Maximum memory of all entries, by estimate. The caches of segments have the same default.
const MAX_BYTES: u64 = 200 << 20;

pub(crate) struct Lru<K, T> {
    known: BTreeMap<K, Slot<T>>,
    /// The same keys, by last use.
    by_use: BTreeMap<u64, K>,
    uses: u64,
    bytes: u64,
}

struct Slot<T> {
    last_use: u64,
    bytes: u64,
    value: Arc<T>,
}

impl<K, T> Default for Lru<K, T> {
    fn default() -> Self {
        Self { known: BTreeMap::new(), by_use: BTreeMap::new(), uses: 0, bytes: 0 }
    }
}

impl<K: Ord + Clone, T: Default> Lru<K, T> {
    /// Gets or creates an entry and marks it as used. Existing references to an evicted one stay valid.
    pub(crate) fn get_or_create(&mut self, key: &K) -> Arc<T> {
        self.uses += 1;
        let last_use = self.uses;
        let new = || Slot { last_use, bytes: 0, value: Arc::default() };
        let slot = self.known.entry(key.clone()).or_insert_with(new);
        self.by_use.remove(&slot.last_use);
        slot.last_use = last_use;
        let value = Arc::clone(&slot.value);
        self.by_use.insert(last_use, key.clone());
        self.evict();
        value
    }

    /// Gets a cached entry without marking it as used.
    pub(crate) fn peek(&self, key: &K) -> Option<Arc<T>> {
        self.known.get(key).map(|slot| Arc::clone(&slot.value))
    }

    /// Updates the size of an entry, unless it was evicted.
    pub(crate) fn weigh(&mut self, key: &K, value: &Arc<T>, bytes: u64) {
        let Some(slot) = self.known.get_mut(key).filter(|slot| Arc::ptr_eq(&slot.value, value)) else {
            return;
        };
        self.bytes = self.bytes.saturating_sub(slot.bytes).saturating_add(bytes);
        slot.bytes = bytes;
        self.evict();
    }

    /// Never evicts the most recently used entry.
    fn evict(&mut self) {
        while self.known.len() > 1 && (self.known.len() > MAX_ENTRIES || self.bytes > MAX_BYTES) {
            let Some((_, key)) = self.by_use.pop_first() else { return };
            if let Some(slot) = self.known.remove(&key) {
                self.bytes = self.bytes.saturating_sub(slot.bytes);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use larch_proto::Partition;
    use larch_types::TenantId;

    use super::*;

    type DayKey = (TenantId, Partition);
    type Days<T> = Lru<DayKey, T>;

    fn key(number: usize) -> DayKey {
        (format!("t{number}").parse().unwrap(), Partition::Wide)
    }

    fn kept(days: &Days<u8>, numbers: std::ops::Range<usize>) -> Vec<usize> {
        numbers.filter(|number| days.peek(&key(*number)).is_some()).collect()
    }

    #[test]
    fn the_longest_unused_days_give_way_to_bytes() {
        let mut days = Days::<u8>::default();
        for number in 0..5 {
            let day = days.get_or_create(&key(number));
            days.weigh(&key(number), &day, MAX_BYTES / 4);
        }
        assert_eq!(kept(&days, 0..5), [1, 2, 3, 4]);
        days.get_or_create(&key(1));
        let day = days.get_or_create(&key(5));
        days.weigh(&key(5), &day, MAX_BYTES / 2);
        assert_eq!(kept(&days, 0..6), [1, 4, 5]);
        // One partition shrinks. Another one is larger than the limit.
        days.weigh(&key(5), &day, 1);
        assert_eq!(days.bytes, MAX_BYTES / 2 + 1);
        let large = days.get_or_create(&key(6));
        days.weigh(&key(6), &large, MAX_BYTES + 1);
        assert_eq!(kept(&days, 0..7), [6]);
        // The size of an evicted partition does not count.
        days.weigh(&key(5), &day, 7);
        days.get_or_create(&key(5));
        days.weigh(&key(5), &day, 7);
        assert_eq!((kept(&days, 0..7), days.bytes), (vec![5], 0));
    }

    #[test]
    fn days_are_bounded_in_number() {
        let mut days = Days::<u8>::default();
        for number in 0..MAX_ENTRIES + 3 {
            days.get_or_create(&key(number));
        }
        assert_eq!((days.known.len(), days.by_use.len()), (MAX_ENTRIES, MAX_ENTRIES));
        assert_eq!(kept(&days, 0..5), [3, 4]);
    }
}
