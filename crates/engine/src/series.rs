//! Numbers series by their labels.

use std::hash::{BuildHasher, RandomState};

use foldhash::HashMap;
use larch_logql::{LabelSet, SeriesLabels};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Approximate memory of a series in addition to its labels.
const SERIES_BYTES: usize = 160;

#[derive(Debug)]
pub(crate) struct SeriesTable {
    /// Series numbers by the hash of the labels. If a hash is taken, the series uses the next free one.
    numbers: HashMap<u64, u32>,
    seed: u64,
    series: Vec<LabelSet>,
}

impl Default for SeriesTable {
    fn default() -> Self {
        Self { numbers: HashMap::default(), seed: RandomState::new().hash_one(0), series: Vec::new() }
    }
}

/// The result of a lookup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SeriesEntry {
    pub(crate) number: u32,
    /// Memory that the lookup allocated. 0 if the series was known.
    pub(crate) new_bytes: usize,
}

impl SeriesTable {
    pub(crate) fn len(&self) -> usize {
        self.series.len()
    }

    /// Finds the series with these labels or adds it. Labels must be sorted by name.
    pub(crate) fn find_or_add(&mut self, labels: &SeriesLabels<'_>) -> SeriesEntry {
        let hash = self.hash(labels.iter().map(|(name, value)| (*name, &**value)));
        let is_equal = |set: &LabelSet| {
            set.len() == labels.len()
                && set
                    .iter()
                    .zip(labels)
                    .all(|(known, (name, value))| *known.name == **name && *known.value == **value)
        };
        match self.find(hash, is_equal) {
            Ok(number) => SeriesEntry { number, new_bytes: 0 },
            Err(free) => {
                self.insert(free, LabelSet::from_pairs(labels.iter().map(|(name, value)| (*name, &**value))))
            }
        }
    }

    /// Like `find_or_add`, for an existing label set.
    pub(crate) fn find_or_add_set(&mut self, labels: LabelSet) -> SeriesEntry {
        let hash = self.hash(labels.iter().map(|label| (&*label.name, &*label.value)));
        match self.find(hash, |set| *set == labels) {
            Ok(number) => SeriesEntry { number, new_bytes: 0 },
            Err(free) => self.insert(free, labels),
        }
    }

    pub(crate) fn into_labels(self) -> Vec<LabelSet> {
        self.series
    }

    fn hash<'l>(&self, labels: impl Iterator<Item = (&'l str, &'l str)>) -> u64 {
        let add = |hash, text: &str| xxh3_64_with_seed(text.as_bytes(), hash);
        labels.fold(self.seed, |hash, (name, value)| add(add(hash, name), value))
    }

    /// Returns the series, or else the free hash for it.
    fn find(&self, mut hash: u64, is_equal: impl Fn(&LabelSet) -> bool) -> Result<u32, u64> {
        while let Some(number) = self.numbers.get(&hash) {
            if is_equal(&self.series[*number as usize]) {
                return Ok(*number);
            }
            hash = hash.wrapping_add(1);
        }
        Err(hash)
    }

    fn insert(&mut self, hash: u64, labels: LabelSet) -> SeriesEntry {
        let new_bytes = labels.bytes() + SERIES_BYTES;
        // Memory runs out long before 2^32 series.
        let number = self.series.len() as u32;
        self.series.push(labels);
        self.numbers.insert(hash, number);
        SeriesEntry { number, new_bytes }
    }
}
