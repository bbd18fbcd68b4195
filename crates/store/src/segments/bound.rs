//! Limits a cache by bytes, by entries or by both.

use crate::settings::EmbeddedCacheSettings;

/// Estimated overhead of an entry: its key and its slots in the cache's tables.
const ENTRY_BYTES: u64 = 256;

const BYTES_PER_MB: f64 = 1024.0 * 1024.0;

/// Size limit for a cache that only bounds the total weight of its entries.
///
/// If both `max_size_mb` and `max_size_items` are set, a minimum weight enforces the second: with 1 MiB and
/// 8 items, each entry weighs at least 128 KiB, so at most 8 fit. If both are 0, nothing fits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CacheBound {
    /// In bytes if `counts_bytes` is set, otherwise in entries.
    capacity: u64,
    min_weight: u64,
    counts_bytes: bool,
}

impl CacheBound {
    pub fn new(settings: &EmbeddedCacheSettings) -> Self {
        let bytes = (settings.max_size_mb.max(0.0) * BYTES_PER_MB) as u64;
        match (bytes, settings.max_size_items) {
            (0, items) => Self { capacity: items, min_weight: 1, counts_bytes: false },
            (bytes, 0) => Self { capacity: bytes, min_weight: 1, counts_bytes: true },
            (bytes, items) => {
                Self { capacity: bytes, min_weight: bytes.div_ceil(items.max(1)), counts_bytes: true }
            }
        }
    }

    /// Capacity for entries that are weighed with [`Self::weight`].
    pub fn capacity(&self) -> u64 {
        self.capacity
    }

    /// Weight of an entry of this size, in the unit of [`Self::capacity`].
    pub fn weight(&self, bytes: u64) -> u32 {
        let bytes = if self.counts_bytes { bytes.saturating_add(ENTRY_BYTES) } else { 0 };
        u32::try_from(bytes.max(self.min_weight)).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_bound_is_passed() {
        for (max_size_mb, max_size_items, bytes, fit) in [
            (1.0, 0, 768, 1024),
            (1.0, 8, 768, 8),
            (1.0, 10_000, 768, 1024),
            (0.0, 10, 1 << 20, 10),
            (0.0, 0, 1, 0),
        ] {
            let settings =
                EmbeddedCacheSettings { max_size_mb, max_size_items, ..EmbeddedCacheSettings::default() };
            let bound = CacheBound::new(&settings);
            assert_eq!(bound.capacity / u64::from(bound.weight(bytes)), fit, "{settings:?}");
        }
    }
}
