//! Limits that Larch accepts and ignores. Setting one causes a warning.

/// The key of a setting, and why it has no effect.
pub type IdleKey = (&'static str, &'static str);

const NOT_CACHED: &str = "lists of labels and series are not cached";
const ANY_ORDER: &str = "a stream accepts rows in any order";
const NO_RING: &str = "any index gateway answers for any tenant";
const NO_PERSISTENCE: &str = "patterns are kept in memory only";

/// In `limits_config` and in tenants' overrides.
pub const IDLE_LIMITS: [IdleKey; 14] = [
    ("tsdb_sharding_strategy", "shards are powers of two"),
    ("split_ingester_queries_by_interval", "split_queries_by_interval applies to recent rows too"),
    ("cardinality_limit", "max_query_series and the memory limit apply instead"),
    ("max_metadata_cache_freshness", NOT_CACHED),
    ("query_ready_index_num_days", "the index is part of the segments and not fetched beforehand"),
    ("index_gateway_shard_size", NO_RING),
    ("index_gateway_max_capacity", NO_RING),
    ("shard_aggregations", "aggregations are always sharded where possible"),
    ("metric_aggregation_enabled", "no metrics are aggregated while rows come in"),
    ("pattern_persistence_enabled", NO_PERSISTENCE),
    ("pattern_persistence_granularity", NO_PERSISTENCE),
    ("pattern_rate_threshold", NO_PERSISTENCE),
    ("shard_streams.time_sharding_enabled", ANY_ORDER),
    ("shard_streams.time_sharding_ignore_recent", ANY_ORDER),
];

const NO_SHARDS: &str = "each target gets one request at a time";

/// In each remote-write target of the ruler or of a tenant.
pub const IDLE_REMOTE_WRITE: [IdleKey; 4] = [
    ("queue_config.capacity", "up to 64 MiB of samples wait for each target"),
    ("queue_config.max_shards", NO_SHARDS),
    ("queue_config.min_shards", NO_SHARDS),
    ("queue_config.batch_send_deadline", "samples are sent at once"),
];

/// In `operational_config` and in tenants' overrides.
pub const IDLE_SWITCHES: [IdleKey; 1] =
    [("log_duplicate_metrics", "loki_ingester_duplicate_log_bytes_total always counts them")];
