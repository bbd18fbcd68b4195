//! Settings of one cache in the memory of the process. Several blocks contain one each.

use larch_types::{InvalidSetting, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CacheSettings {
    /// Default lifetime of an entry; 0 means until its space is needed.
    pub default_validity: Span,
    /// The cache in the process.
    pub embedded_cache: EmbeddedCacheSettings,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EmbeddedCacheSettings {
    /// Enables the cache in the process.
    pub enabled: bool,
    /// Maximum memory of all entries, in MB; 0 means that only their number is limited.
    pub max_size_mb: f64,
    /// Maximum number of entries; 0 means that only their memory is limited.
    pub max_size_items: u64,
    /// Lifetime of an entry; 0 means `default_validity`.
    pub ttl: Span,
}

impl Default for CacheSettings {
    fn default() -> Self {
        Self { default_validity: Span::from_hours(1), embedded_cache: EmbeddedCacheSettings::default() }
    }
}

impl Default for EmbeddedCacheSettings {
    fn default() -> Self {
        Self { enabled: false, max_size_mb: 100.0, max_size_items: 0, ttl: Span::from_hours(1) }
    }
}

impl CacheSettings {
    /// `at` is the path of the block with a dot at the end.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        let embedded = &self.embedded_cache;
        let size_key = format!("{at}embedded_cache.max_size_mb");
        let sane = embedded.max_size_mb >= 0.0 && embedded.max_size_mb.is_finite();
        ensure(sane, &size_key, "must be 0 or more")?;
        ensure(
            embedded.max_size_mb > 0.0 || embedded.max_size_items > 0,
            &size_key,
            "must be above 0, or max_size_items must be",
        )?;
        for (key, span) in [("default_validity", self.default_validity), ("embedded_cache.ttl", embedded.ttl)]
        {
            ensure(!span.is_negative(), &format!("{at}{key}"), "must not be negative")?;
        }
        Ok(())
    }
}
