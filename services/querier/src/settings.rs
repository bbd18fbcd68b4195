//! Settings of the querier: the blocks `querier` and `frontend_worker`.

use larch_rpc::GrpcClientSettings;
use larch_types::{ByteSize, InvalidSetting, NamedFile, Section, Span, ensure};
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
    /// Maximum memory of one piece. All pieces together may use twice as much. A piece may use only what is
    /// free, so that large queries leave room for small ones.
    pub max_memory: ByteSize,
}

/// The block `frontend_worker`: connections to the query queue. Membership provides the addresses.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FrontendWorkerSettings {
    /// Connections to the frontends.
    pub grpc_client_config: GrpcClientSettings,
}

impl Default for QuerierSettings {
    fn default() -> Self {
        Self {
            tail_max_duration: Span::from_hours(1),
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
        Self { max_memory: ByteSize::mib(256) }
    }
}

impl Section for QuerierSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.tail_max_duration > Span::ZERO, "tail_max_duration", "must be above 0")?;
        ensure(self.engine.max_memory > ByteSize::default(), "engine.max_memory", "must be above 0")?;
        ensure(self.max_concurrent > 0, "max_concurrent", "must be above 0")?;
        ensure(
            !(self.query_store_only && self.query_ingester_only),
            "query_ingester_only",
            "must not be true together with query_store_only, because queries would read nothing",
        )
    }
}

impl Section for FrontendWorkerSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        self.grpc_client_config.check_at("grpc_client_config.")
    }

    fn files(&self) -> Vec<NamedFile> {
        self.grpc_client_config.files_at("grpc_client_config.")
    }
}

#[cfg(test)]
mod tests;
