//! Remembers overlapping rows that have no time in common. Segments never change, so this stays true.
//!
//! Grafana sends many queries for the same streams and time range. Only the first has to compare their times.

use std::collections::HashSet;

use parking_lot::Mutex;

/// A full set is cleared. It then takes about 4 MB.
const MAX_KEYS: usize = 200_000;

/// Each key is a hash of where the contested rows of one stream are stored.
#[derive(Default)]
pub(crate) struct Untied(Mutex<HashSet<u128>>);

impl Untied {
    /// Removes the items that have a known key.
    pub(crate) fn remove_known<T>(&self, items: &mut Vec<T>, key: impl Fn(&T) -> Option<u128>) {
        let known = self.0.lock();
        items.retain(|item| !key(item).is_some_and(|key| known.contains(&key)));
    }

    pub(crate) fn add(&self, keys: impl Iterator<Item = u128>) {
        let mut known = self.0.lock();
        for key in keys.take(MAX_KEYS) {
            if known.len() == MAX_KEYS {
                known.clear();
            }
            known.insert(key);
        }
    }
}
