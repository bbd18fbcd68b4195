//! Numbers series by their labels.
//!
//! Labels are kept as a *key*: each name and value with its bytes raised by one, and a zero behind it. UTF-8 has no byte 255,
//! so keys sort like their labels. A query may have a million series and show ten.

use std::hash::{BuildHasher, RandomState};

use foldhash::HashMap;
use larch_logql::LabelSet;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Approximate memory of a series in addition to its key: its entries in the table and in the list of counts.
const SERIES_BYTES: usize = 64;

const ERROR_NAME: &str = "__error__";

#[derive(Debug)]
pub(crate) struct SeriesTable {
    /// Series numbers by the hash of the key. If a hash is taken, the series uses the next free one.
    numbers: HashMap<u64, u32>,
    seed: u64,
    keys: Vec<u8>,
    /// The end of each key.
    ends: Vec<usize>,
    /// The series with an error, ascending.
    pub(super) with_errors: Vec<u32>,
}

impl Default for SeriesTable {
    fn default() -> Self {
        let seed = RandomState::new().hash_one(0);
        Self {
            numbers: HashMap::default(),
            seed,
            keys: Vec::new(),
            ends: Vec::new(),
            with_errors: Vec::new(),
        }
    }
}

/// The result of a lookup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SeriesEntry {
    pub(crate) number: u32,
    /// Memory that the lookup allocated. 0 if the series was known.
    pub(crate) new_bytes: usize,
}

/// Appends a label to a key. Labels must come in the order of their names.
pub(super) fn push_label(key: &mut Vec<u8>, name: &str, value: &str) {
    push_text(key, name.as_bytes());
    push_text(key, value.as_bytes());
}

/// Appends a name or a value, which must be UTF-8.
#[inline]
pub(super) fn push_text(key: &mut Vec<u8>, text: &[u8]) {
    key.extend(text.iter().map(|byte| byte.wrapping_add(1)));
    key.push(0);
}

/// Replaces `out` by the key with only the labels of these names.
pub(super) fn project(key: &[u8], names: &[String], out: &mut Vec<u8>) {
    out.clear();
    for (name, value) in pairs(key) {
        if names.iter().any(|wanted| is_named(name, wanted)) {
            for text in [name, value] {
                out.extend_from_slice(text);
                out.push(0);
            }
        }
    }
}

/// The name of the error starts with two underscores, which are rare. This loop is vectorized.
#[inline]
fn may_have_error(key: &[u8]) -> bool {
    let is_start = |(one, next): (&u8, &u8)| (*one == b'_' + 1) & (*next == b'_' + 1);
    key.iter().zip(key.get(1..).unwrap_or_default()).fold(false, |any, pair| any | is_start(pair))
}

fn is_named(raised: &[u8], name: &str) -> bool {
    raised.iter().map(|byte| byte - 1).eq(name.bytes())
}

fn pairs(key: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut texts = key.split(|byte| *byte == 0);
    std::iter::from_fn(move || texts.next().zip(texts.next()))
}

impl SeriesTable {
    pub(crate) const fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn reserve(&mut self, series: usize) {
        self.numbers.reserve(series);
    }

    pub(super) fn find_or_add(&mut self, key: &[u8]) -> SeriesEntry {
        let mut hash = xxh3_64_with_seed(key, self.seed);
        // Memory runs out long before 2^32 series.
        let next = self.len() as u32;
        loop {
            let number = *self.numbers.entry(hash).or_insert(next);
            if number == next {
                break;
            } else if self.key(number) == key {
                return SeriesEntry { number, new_bytes: 0 };
            }
            hash = hash.wrapping_add(1);
        }
        self.keys.extend_from_slice(key);
        self.ends.push(self.keys.len());
        if may_have_error(key) && pairs(key).any(|(name, _)| is_named(name, ERROR_NAME)) {
            self.with_errors.push(next);
        }
        SeriesEntry { number: next, new_bytes: key.len() + SERIES_BYTES }
    }

    #[inline]
    pub(super) fn key(&self, series: u32) -> &[u8] {
        let start = series.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
        &self.keys[start..self.ends[series as usize]]
    }

    pub(super) fn labels(&self, series: u32) -> LabelSet {
        let text = |raised: &[u8]| {
            String::from_utf8(raised.iter().map(|byte| byte - 1).collect()).unwrap_or_default()
        };
        LabelSet::from_pairs(pairs(self.key(series)).map(|(name, value)| (text(name), text(value))))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn keys_sort_like_their_labels(
            sets in prop::collection::vec(prop::collection::btree_map("[ab]{1,2}|__error__", "[\0aé]{0,2}", 0..3), 2),
        ) {
            let mut table = SeriesTable::default();
            let mut numbers = Vec::new();
            for set in &sets {
                let mut key = Vec::new();
                set.iter().for_each(|(name, value)| push_label(&mut key, name, value));
                let number = table.find_or_add(&key).number;
                prop_assert_eq!(table.labels(number), LabelSet::from_pairs(set.clone()));
                prop_assert_eq!(table.with_errors.contains(&number), set.contains_key("__error__"));
                numbers.push(number);
            }
            let by_keys = table.key(numbers[0]).cmp(table.key(numbers[1]));
            prop_assert_eq!(by_keys, table.labels(numbers[0]).cmp(&table.labels(numbers[1])));
        }
    }
}
