//! `chunk_store_config`: caches for pages from object storage.

use larch_types::{InvalidSetting, Section};
use serde::{Deserialize, Serialize};

use super::{CacheSettings, DiskCacheSettings};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ChunkStoreSettings {
    /// Cache of pages.
    pub chunk_cache_config: CacheSettings,
    /// Cache for footers and pages on a local disk, in addition to the one in memory.
    pub disk_cache: DiskCacheSettings,
}

impl Section for ChunkStoreSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        self.chunk_cache_config.check_at("chunk_cache_config.")?;
        self.disk_cache.check_at("disk_cache.")
    }
}
