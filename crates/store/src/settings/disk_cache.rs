//! `chunk_store_config.disk_cache`: caches footers and pages of stored segments on a local disk.

use larch_types::{ByteSize, InvalidSetting, ensure};
use serde::{Deserialize, Serialize};

/// Settings of the disk cache. Loki has no such block.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskCacheSettings {
    /// Directory of the cache. Only one process may use it. Empty disables the cache.
    pub directory: String,
    /// Maximum size of the directory.
    pub max_size: ByteSize,
    /// Maximum number of cached footers and pages. Each takes about 100 bytes of memory.
    pub max_size_items: u64,
    /// Maximum number of bytes that wait to be written. Further ones are not cached.
    pub writeback_size_limit: ByteSize,
}

/// Lowest valid `max_size`. A slab takes 1/32 of the cache, and a cached page must fit into one slab. This size
/// gives slabs of 2 MiB, which is enough for large pages.
const MIN_CACHE_SIZE: ByteSize = ByteSize::mib(64);

/// Enough for 10 GiB of pages with 20 KiB each.
const DEFAULT_ITEMS: u64 = 500_000;

impl Default for DiskCacheSettings {
    fn default() -> Self {
        Self {
            directory: String::new(),
            max_size: ByteSize::gib(10),
            max_size_items: DEFAULT_ITEMS,
            writeback_size_limit: ByteSize::mib(64),
        }
    }
}

impl DiskCacheSettings {
    pub fn is_configured(&self) -> bool {
        !self.directory.is_empty()
    }

    /// Validates the settings. `at` is the prefix of keys in errors, such as `disk_cache.`.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(
            self.max_size >= MIN_CACHE_SIZE,
            &format!("{at}max_size"),
            format!("must be at least {}", MIN_CACHE_SIZE.to_iec()),
        )?;
        ensure(self.max_size_items > 0, &format!("{at}max_size_items"), "must be above 0")?;
        ensure(
            self.writeback_size_limit.as_u64() > 0,
            &format!("{at}writeback_size_limit"),
            "must be above 0",
        )
    }
}
