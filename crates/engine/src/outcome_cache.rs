//! Caches the result of the pipeline for rows that must have the same result.
//!
//! If no stage looks at the line, all rows of a stream with equal metadata belong to the same series.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use xxhash_rust::xxh3::xxh3_128_with_seed;

/// The result of the pipeline for a row.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum RowOutcome {
    Dropped,
    /// The row has an error. It then keeps all its labels, so it must be evaluated by itself.
    Failed,
    Sample {
        series: u32,
        value: f64,
    },
}

/// A 128-bit hash of everything that decides the outcome. Collisions are too rare to matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RowKey(pub(crate) u128);

impl std::hash::Hash for RowKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0 as u64);
    }
}

impl RowKey {
    pub(crate) fn new(class: u128, metadata: &[(&str, &str)], level: Option<&str>) -> Self {
        let mut key = Self(class);
        if let Some(level) = level {
            key = key.with_pair("", level);
        }
        metadata.iter().fold(key, |key, (name, value)| key.with_pair(name, value))
    }

    /// The key of these labels and one more.
    pub(crate) fn with_pair(self, name: &str, value: &str) -> Self {
        let with_text =
            |key: u128, text: &str| key.rotate_left(64) ^ xxh3_128_with_seed(text.as_bytes(), key as u64);
        Self(with_text(with_text(self.0, name), value))
    }
}

/// A hasher for keys that are hashes already.
#[derive(Debug, Default)]
pub(crate) struct PrehashedHasher(u64);

impl Hasher for PrehashedHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = self.0.rotate_left(8) ^ u64::from(*byte);
        }
    }

    fn write_u64(&mut self, number: u64) {
        // Hash tables use the high bits too, which are zero in small numbers.
        self.0 = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
}

/// A full cache is cleared. It then takes about 4 MB.
const MAX_OUTCOMES: usize = 1 << 16;

#[derive(Debug, Default)]
pub(crate) struct OutcomeCache(HashMap<RowKey, RowOutcome, BuildHasherDefault<PrehashedHasher>>);

impl OutcomeCache {
    pub(crate) fn get(&self, key: RowKey) -> Option<RowOutcome> {
        self.0.get(&key).copied()
    }

    pub(crate) fn insert(&mut self, key: RowKey, outcome: RowOutcome) {
        if self.0.len() >= MAX_OUTCOMES {
            self.0.clear();
        }
        self.0.insert(key, outcome);
    }
}
