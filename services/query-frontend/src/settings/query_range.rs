//! `query_range`: retries, splitting and caching.

use larch_store::CacheSettings;
use larch_types::{InvalidSetting, Section};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueryRangeSettings {
    /// Moves the start and end of metric queries to multiples of their step.
    pub align_queries_with_step: bool,
    /// Cache for results. The caches below use it unless they enable their own.
    pub results_cache: ResultsCacheSettings,
    /// Caches results of log queries and range queries.
    pub cache_results: bool,
    /// Maximum number of tries for each piece of a query.
    pub max_retries: u32,
    /// Splits queries by stream.
    pub parallelise_shardable_queries: bool,
    /// Caches index statistics.
    pub cache_index_stats_results: bool,
    /// Cache for index statistics.
    pub index_stats_results_cache: ResultsCacheSettings,
    /// Caches volumes.
    pub cache_volume_results: bool,
    /// Cache for volumes.
    pub volume_results_cache: ResultsCacheSettings,
    /// Caches results of instant metric queries.
    pub cache_instant_metric_results: bool,
    /// Cache for results of instant metric queries.
    pub instant_metric_results_cache: ResultsCacheSettings,
}

/// Settings of one results cache.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ResultsCacheSettings {
    /// Size and lifetime of the cache.
    pub cache: CacheSettings,
}

impl Default for QueryRangeSettings {
    fn default() -> Self {
        Self {
            align_queries_with_step: false,
            results_cache: ResultsCacheSettings::default(),
            cache_results: false,
            max_retries: 5,
            parallelise_shardable_queries: true,
            cache_index_stats_results: true,
            index_stats_results_cache: ResultsCacheSettings::default(),
            cache_volume_results: true,
            volume_results_cache: ResultsCacheSettings::default(),
            cache_instant_metric_results: false,
            instant_metric_results_cache: ResultsCacheSettings::default(),
        }
    }
}

impl Section for QueryRangeSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        for (name, results) in [
            ("results_cache", &self.results_cache),
            ("index_stats_results_cache", &self.index_stats_results_cache),
            ("volume_results_cache", &self.volume_results_cache),
            ("instant_metric_results_cache", &self.instant_metric_results_cache),
        ] {
            results.cache.check_at(&format!("{name}.cache."))?;
        }
        Ok(())
    }
}
