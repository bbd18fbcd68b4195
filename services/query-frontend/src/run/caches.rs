//! Caches results of pieces. Before a cached result is used, a querier confirms that the stored data has not
//! changed. Age alone never makes a result valid.

use std::sync::Arc;

use larch_runtime::{Clock, Env};
use larch_store::{CacheBound, CacheSettings, CacheWatch, cache_call};
use larch_telemetry::Registry;
use larch_types::Span;
use moka::future::Cache;

use super::gather::PieceResult;
use crate::error::ReadError;
use crate::settings::{QueryRangeSettings, ResultsCacheSettings};

/// A cached result, and the hash of the data that it was computed from.
struct CachedResult {
    data_hash: u128,
    result: Arc<PieceResult>,
}

/// Cache of results, by the text of the piece.
pub(crate) struct ResultCache {
    entries: Cache<Arc<str>, Arc<CachedResult>>,
    clock: Arc<dyn Clock>,
    watch: CacheWatch,
    max_result_bytes: u64,
}

/// The place of a piece in a cache, and the result that was there when the piece began.
#[derive(Clone)]
pub(super) struct CacheLookup {
    cache: Arc<ResultCache>,
    key: Arc<str>,
    cached: Option<Arc<CachedResult>>,
}

/// Caches by type of query. Types without their own backend share the first cache.
#[derive(Default)]
pub(crate) struct Caches {
    /// For log queries and range queries.
    pub(crate) results: Option<Arc<ResultCache>>,
    pub(crate) instant: Option<Arc<ResultCache>>,
    pub(crate) stats: Option<Arc<ResultCache>>,
    pub(crate) volume: Option<Arc<ResultCache>>,
}

/// Names that Loki's dashboards use for the caches.
const RESULTS: &str = "frontend.embedded-cache";
const INSTANT: &str = "frontend.instant-metric-results-cache.embedded-cache";
const STATS: &str = "frontend.index-stats-results-cache.embedded-cache";
const VOLUME: &str = "frontend.volume-results-cache.embedded-cache";

/// A single result may use at most one eighth of a cache.
const MAX_SHARE: u64 = 8;

impl Caches {
    pub(crate) fn new(settings: &QueryRangeSettings, env: &Env, metrics: &Registry) -> Self {
        let make = |settings: &CacheSettings, name: &str| {
            Arc::new(ResultCache::new(settings, Arc::clone(&env.clock), CacheWatch::new(name, metrics)))
        };
        let common = make(&settings.results_cache.cache, RESULTS);
        let select = |is_enabled: bool, own: &ResultsCacheSettings, name| match (
            is_enabled,
            own.cache.embedded_cache.enabled,
        ) {
            (false, _) => None,
            (true, false) => Some(Arc::clone(&common)),
            (true, true) => Some(make(&own.cache, name)),
        };
        let instant = settings.cache_instant_metric_results;
        Self {
            results: settings.cache_results.then(|| Arc::clone(&common)),
            instant: select(instant, &settings.instant_metric_results_cache, INSTANT),
            stats: select(settings.cache_index_stats_results, &settings.index_stats_results_cache, STATS),
            volume: select(settings.cache_volume_results, &settings.volume_results_cache, VOLUME),
        }
    }
}

impl ResultCache {
    fn new(settings: &CacheSettings, clock: Arc<dyn Clock>, watch: CacheWatch) -> Self {
        let embedded = &settings.embedded_cache;
        let bound = CacheBound::new(embedded);
        let weigh = move |key: &Arc<str>, cached: &Arc<CachedResult>| {
            bound.weight(cached.result.bytes.saturating_add(key.len() as u64))
        };
        let mut entries = Cache::builder().max_capacity(bound.capacity()).weigher(weigh);
        let ttl = if embedded.ttl > Span::ZERO { embedded.ttl } else { settings.default_validity };
        if ttl > Span::ZERO {
            entries = entries.time_to_live(ttl.to_std());
        }
        let entries = watch.watching(entries, |cached: &Arc<CachedResult>| cached.result.bytes).build();
        Self { entries, clock, watch, max_result_bytes: bound.capacity() / MAX_SHARE }
    }

    pub(super) async fn look_up(self: &Arc<Self>, key: &Arc<str>) -> CacheLookup {
        let started = self.clock.monotonic();
        let cached = cache_call(self.entries.get(key)).await;
        self.watch.asked(1);
        self.watch.looked(self.clock.monotonic().since(started));
        if let Some(cached) = &cached {
            self.watch.found(cached.result.bytes);
        }
        CacheLookup { cache: Arc::clone(self), key: Arc::clone(key), cached }
    }
}

impl CacheLookup {
    /// The hash that a querier must confirm.
    pub(super) fn data_hash(&self) -> Option<u128> {
        self.cached.as_ref().map(|cached| cached.data_hash)
    }

    /// Returns the cached result if the querier confirms it. Otherwise returns the new result and caches it
    /// if allowed.
    pub(super) async fn resolve(self, result: PieceResult) -> Result<Arc<PieceResult>, ReadError> {
        let Self { cache, key, cached } = self;
        if result.summary.unchanged {
            let text = || "it confirmed a result that is not cached".to_owned();
            let cached = cached.ok_or_else(|| ReadError::Malformed(text()))?;
            // The statistics describe the confirmation, not the original query.
            let mut confirmed = (*cached.result).clone();
            confirmed.summary.statistics = result.summary.statistics;
            confirmed.summary.warnings = result.summary.warnings;
            let PieceResult { started, queued, .. } = result;
            return Ok(Arc::new(PieceResult {
                started,
                queued,
                was_looked_up: true,
                is_from_cache: true,
                ..confirmed
            }));
        }
        let result = Arc::new(PieceResult { was_looked_up: true, ..result });
        if let Some(data_hash) = result.summary.cache_key
            && result.bytes <= cache.max_result_bytes
        {
            let cached = CachedResult { data_hash, result: Arc::clone(&result) };
            cache.watch.added(result.bytes);
            cache_call(cache.entries.insert(key, Arc::new(cached))).await;
        }
        Ok(result)
    }
}
