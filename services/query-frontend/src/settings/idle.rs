//! Settings that are accepted but have no effect. The process logs a warning at startup for each that is set.

use larch_limits::IdleKey;
use larch_settings::{IdleSetting, idle_in};

const BY_MEMBERSHIP: &str = "queriers and frontends find each other through membership";
const NOT_CACHED: &str = "lists of labels and series are not cached";
const ONE_ADDRESS: &str = "all roles use the address in common.ring";
const IN_MEMORY: &str = "results are cached only in memory, see embedded_cache";

const FRONTEND_KEYS: [IdleKey; 11] = [
    ("scheduler_address", BY_MEMBERSHIP),
    ("scheduler_dns_lookup_period", BY_MEMBERSHIP),
    ("downstream_url", "queries are never forwarded to another server"),
    ("tail_proxy_url", "queriers serve live tails themselves"),
    ("tail_tls_config", "queriers serve live tails themselves"),
    ("grpc_client_config", "queriers connect to frontends, see frontend_worker.grpc_client_config"),
    ("graceful_shutdown_timeout", "server.graceful_shutdown_timeout applies"),
    ("instance_addr", ONE_ADDRESS),
    ("instance_port", ONE_ADDRESS),
    ("instance_interface_names", ONE_ADDRESS),
    ("instance_enable_ipv6", ONE_ADDRESS),
];

const SCHEDULER_KEYS: [IdleKey; 2] = [
    (
        "max_outstanding_requests_per_tenant",
        "the queue is part of the frontend, see frontend.max_outstanding_per_tenant",
    ),
    ("max_queue_hierarchy_levels", "the queue is fair among tenants, but not among the actors of a tenant"),
];

const QUERY_RANGE_KEYS: [IdleKey; 6] = [
    ("shard_aggregations", "queries are split by stream wherever possible"),
    ("instant_metric_query_split_align", "instant queries are always split at multiples of the interval"),
    ("cache_series_results", NOT_CACHED),
    ("series_results_cache", NOT_CACHED),
    ("cache_label_results", NOT_CACHED),
    ("label_results_cache", NOT_CACHED),
];

/// Keys of each cache of results.
const CACHE_KEYS: [IdleKey; 5] = [
    ("compression", IN_MEMORY),
    ("cache.background", IN_MEMORY),
    ("cache.memcached", IN_MEMORY),
    ("cache.memcached_client", IN_MEMORY),
    ("cache.redis", IN_MEMORY),
];

pub(crate) fn list_idle_settings() -> Vec<IdleSetting> {
    let mut idle = idle_in("frontend", &FRONTEND_KEYS);
    idle.extend(idle_in("query_scheduler", &SCHEDULER_KEYS));
    idle.extend(idle_in("query_range", &QUERY_RANGE_KEYS));
    for cache in ["results", "index_stats_results", "volume_results", "instant_metric_results"] {
        idle.extend(idle_in(&format!("query_range.{cache}_cache"), &CACHE_KEYS));
    }
    idle
}
