//! Settings of the querier: the blocks `querier` and `frontend_worker`.

use larch_limits::IdleKey;
use larch_rpc::GrpcClientSettings;
use larch_types::{ByteSize, InvalidSetting, NamedFile, OldKey, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// Settings of the role.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Config {
    pub(crate) querier: QuerierSettings,
    pub(crate) worker: FrontendWorkerSettings,
}

/// The block `querier`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QuerierSettings {
    /// Maximum duration of a live tail.
    pub tail_max_duration: Span,
    /// Has no effect: all ingesters are queried at once.
    pub extra_query_delay: Span,
    /// Limits on evaluating queries.
    pub engine: EngineSettings,
    /// Maximum number of pieces that run at the same time. Beyond it, up to 16 tenants without a running piece may start one.
    pub max_concurrent: u32,
    /// Reads only stored segments, not ingesters.
    pub query_store_only: bool,
    /// Reads only ingesters, not stored segments.
    pub query_ingester_only: bool,
    /// Allows queries over several tenants.
    pub multi_tenant_queries_enabled: bool,
    /// Applies limits from request headers if they are stricter.
    pub per_request_limits_enabled: bool,
}

/// Limits on evaluating queries.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EngineSettings {
    /// Has no effect: `approx_topk` is exact.
    pub max_count_min_sketch_heap_size: u32,
    /// Maximum memory of one piece. All pieces together may use twice as much. A piece may use only what is
    /// free, so that large queries leave room for small ones.
    pub max_memory: ByteSize,
}

/// The block `frontend_worker`: connections to the query queue. Membership provides the addresses.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FrontendWorkerSettings {
    /// Has no effect: membership provides the addresses of frontends.
    pub frontend_address: String,
    /// Has no effect: the queue is part of the frontends.
    pub scheduler_address: String,
    /// Has no effect: there are no DNS lookups.
    pub dns_lookup_duration: Span,
    /// Has no effect: queriers generate their own ids.
    pub id: String,
    /// Connections to the frontends.
    pub grpc_client_config: GrpcClientSettings,
}

/// Settings of `querier` that are accepted but have no effect.
pub(crate) const IDLE: [IdleKey; 2] = [
    ("extra_query_delay", "all ingesters are queried at once, because each may have rows that no other has"),
    ("engine.max_count_min_sketch_heap_size", "approx_topk is exact"),
];

const BY_MEMBERSHIP: &str = "queriers and frontends find each other through membership";

/// The same for `frontend_worker`.
pub(crate) const IDLE_OF_WORKER: [IdleKey; 4] = [
    ("frontend_address", BY_MEMBERSHIP),
    ("scheduler_address", BY_MEMBERSHIP),
    ("dns_lookup_duration", BY_MEMBERSHIP),
    ("id", "queriers generate their own ids"),
];

impl Default for QuerierSettings {
    fn default() -> Self {
        Self {
            tail_max_duration: Span::from_hours(1),
            extra_query_delay: Span::ZERO,
            engine: EngineSettings::default(),
            max_concurrent: 4,
            query_store_only: false,
            query_ingester_only: false,
            multi_tenant_queries_enabled: false,
            per_request_limits_enabled: false,
        }
    }
}

impl Default for EngineSettings {
    fn default() -> Self {
        // Enough for nine million samples, and at most 1 GB for all queries together.
        Self { max_count_min_sketch_heap_size: 10_000, max_memory: ByteSize::mib(256) }
    }
}

impl Default for FrontendWorkerSettings {
    fn default() -> Self {
        Self {
            frontend_address: String::new(),
            scheduler_address: String::new(),
            dns_lookup_duration: Span::from_secs(3),
            id: String::new(),
            grpc_client_config: GrpcClientSettings::default(),
        }
    }
}

impl Section for QuerierSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::moved("query_timeout", "limits_config.query_timeout"),
        OldKey::moved("engine.timeout", "limits_config.query_timeout"),
        OldKey::meaningless("engine.max_look_back_period", "instant log queries always read one hour"),
        OldKey::meaningless("engine.enable_multi_variant_queries", "Loki has removed this experiment"),
        OldKey::meaningless("engine.enable_v2_engine", "there is one engine"),
        OldKey::meaningless("engine.batch_size", "there is one engine"),
        OldKey::meaningless("engine_v2", "there is one engine"),
        OldKey::meaningless("query_ingesters_within", "ingesters are queried whenever they may have rows"),
        OldKey::meaningless("query_partition_ingesters", "there are no partitions"),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.tail_max_duration > Span::ZERO, "tail_max_duration", "must be above 0")?;
        ensure(!self.extra_query_delay.is_negative(), "extra_query_delay", "must not be negative")?;
        ensure(
            self.engine.max_count_min_sketch_heap_size > 0,
            "engine.max_count_min_sketch_heap_size",
            "must be above 0",
        )?;
        ensure(self.engine.max_memory > ByteSize::default(), "engine.max_memory", "must be above 0")?;
        ensure(self.max_concurrent > 0, "max_concurrent", "must be above 0")?;
        ensure(
            !(self.query_store_only && self.query_ingester_only),
            "query_ingester_only",
            "must not be true together with query_store_only, because queries would read nothing",
        )
    }
}

const RATE: &str = "the server limits its requests";

impl Section for FrontendWorkerSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::moved("query_scheduler_grpc_client", "frontend_worker.grpc_client_config"),
        OldKey::moved("query_frontend_grpc_client", "frontend_worker.grpc_client_config"),
        OldKey::meaningless("parallelism", "set querier.max_concurrent"),
        OldKey::meaningless("match_max_concurrent", "querier.max_concurrent always applies"),
        OldKey::meaningless("grpc_client_config.rate_limit", RATE),
        OldKey::meaningless("grpc_client_config.rate_limit_burst", RATE),
        OldKey::meaningless("grpc_client_config.backoff_on_ratelimits", RATE),
        OldKey::meaningless("grpc_client_config.tls_cipher_suites", "only safe cipher suites are offered"),
        OldKey::meaningless("grpc_client_config.cluster_validation", "set memberlist.cluster_label"),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(
            self.frontend_address.is_empty() || self.scheduler_address.is_empty(),
            "scheduler_address",
            "must not be set together with frontend_address",
        )?;
        ensure(self.dns_lookup_duration > Span::ZERO, "dns_lookup_duration", "must be above 0")?;
        self.grpc_client_config.check_at("grpc_client_config.")
    }

    fn files(&self) -> Vec<NamedFile> {
        self.grpc_client_config.files_at("grpc_client_config.")
    }
}

#[cfg(test)]
mod tests;
