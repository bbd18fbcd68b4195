//! Settings at the top level of the file, outside of any block.

use larch_limits::PUBLISHED_LIMITS;
use larch_telemetry::Namespace;
use larch_types::{InvalidSetting, Section, Span, TenantId, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TopSettings {
    /// The roles that run in this process, separated by commas.
    pub target: String,
    /// Whether requests must name their tenant in the header `X-Scope-OrgID`.
    pub auth_enabled: bool,
    /// The tenant of all requests if `auth_enabled` is false.
    pub no_auth_tenant: String,
    /// How long the process keeps serving with a failing `/ready` before it shuts down, so that load
    /// balancers stop sending requests.
    pub shutdown_delay: Span,
    /// Prefix of the metrics that Loki also has.
    pub metrics_namespace: String,
    /// The limits that tenants can read at `/config/tenant/v1/limits`. Empty means all.
    pub tenant_limits_allow_publish: Vec<String>,
}

impl Default for TopSettings {
    fn default() -> Self {
        Self {
            target: "all".to_owned(),
            auth_enabled: true,
            no_auth_tenant: "fake".to_owned(),
            shutdown_delay: Span::ZERO,
            metrics_namespace: "loki".to_owned(),
            tenant_limits_allow_publish: PUBLISHED_LIMITS.map(str::to_owned).into(),
        }
    }
}

impl Section for TopSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        if let Err(invalid) = self.no_auth_tenant.parse::<TenantId>() {
            return ensure(false, "no_auth_tenant", invalid.to_string());
        }
        if let Err(invalid) = self.metrics_namespace.parse::<Namespace>() {
            return ensure(false, "metrics_namespace", invalid.to_string());
        }
        ensure(!self.shutdown_delay.is_negative(), "shutdown_delay", "must not be negative")
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use larch_testkit::settings::{defaults, refusal, round_trip};

    use super::*;

    #[test]
    fn defaults_are_those_of_loki() {
        expect![[r#"
            target: "all"
            auth_enabled: true
            no_auth_tenant: "fake"
            shutdown_delay: "0s"
            metrics_namespace: "loki"
            tenant_limits_allow_publish: ["discover_log_levels","discover_service_name","log_level_fields","max_entries_limit_per_query","max_line_size_truncate","max_query_bytes_read","max_query_length","max_query_lookback","max_query_range","max_query_series","metric_aggregation_enabled","otlp_config","pattern_persistence_enabled","query_timeout","retention_period","retention_stream","volume_enabled","volume_max_series"]
        "#]]
        .assert_eq(&defaults::<TopSettings>());
    }

    #[test]
    fn values_round_trip() {
        let top: TopSettings = round_trip(
            r#"{"target": "read,write", "auth_enabled": false, "no_auth_tenant": "me", "shutdown_delay": "5s",
                "metrics_namespace": "larch", "tenant_limits_allow_publish": ["max_query_series"]}"#,
        );
        assert_eq!(top.check(), Ok(()));
    }

    #[test]
    fn rejects_invalid_values() {
        for (given, text) in [
            (r#"{"no_auth_tenant": ""}"#, "no_auth_tenant: no org id"),
            (r#"{"metrics_namespace": "a-b"}"#, "metrics_namespace: invalid metrics namespace: \"a-b\""),
            (r#"{"shutdown_delay": "-1s"}"#, "shutdown_delay: must not be negative"),
        ] {
            assert_eq!(refusal::<TopSettings>(given), text, "{given}");
        }
    }
}
