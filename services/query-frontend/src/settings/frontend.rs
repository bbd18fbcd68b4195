//! `frontend`: the query API and the queue behind it.

use larch_types::{ByteSize, InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FrontendSettings {
    /// Logs queries that take longer; 0 logs none, a negative value logs all.
    pub log_queries_longer_than: Span,
    /// Request headers to include in these log lines.
    pub log_query_request_headers: Vec<String>,
    /// Maximum size of a request body.
    pub max_body_size: ByteSize,
    /// Logs statistics of every query.
    pub query_stats_enabled: bool,
    /// Maximum number of queued pieces for each tenant; further ones are rejected with 429.
    pub max_outstanding_per_tenant: u32,
    /// How long a disconnected querier keeps its place among the queriers of a tenant.
    pub querier_forget_delay: Span,
    /// Compresses responses for clients that accept gzip.
    pub compress_responses: bool,
    /// Allows queries over several tenants. Defaults to `querier.multi_tenant_queries_enabled`.
    pub multi_tenant_queries_enabled: bool,
    /// Applies stricter limits from the request header `X-Loki-Query-Limits`. Defaults to
    /// `querier.per_request_limits_enabled`.
    pub per_request_limits_enabled: bool,
}

impl Default for FrontendSettings {
    fn default() -> Self {
        Self {
            log_queries_longer_than: Span::ZERO,
            log_query_request_headers: Vec::new(),
            max_body_size: ByteSize::mib(10),
            query_stats_enabled: false,
            max_outstanding_per_tenant: 2048,
            querier_forget_delay: Span::ZERO,
            compress_responses: true,
            multi_tenant_queries_enabled: false,
            per_request_limits_enabled: false,
        }
    }
}

impl Section for FrontendSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.max_body_size.as_u64() > 0, "max_body_size", "must be above 0")?;
        ensure(self.max_outstanding_per_tenant > 0, "max_outstanding_per_tenant", "must be above 0")?;
        ensure(!self.querier_forget_delay.is_negative(), "querier_forget_delay", "must not be negative")
    }
}
