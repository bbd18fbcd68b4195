//! Refusals and limits of imports: pushes of history that another system has accepted before.

use std::time::Duration;

use larch_role::TenantLimits;
use larch_routes::pushes::ImportLimits;
use larch_types::{ErrorKind, Span, TenantId};
use serde_json::json;

/// Reason for rejecting an import as a whole.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ImportRefusal {
    #[error("imports are off for tenant {0}: set its limit import_rate_mb, for example to 50")]
    Off(TenantId),
    #[error(
        "import rate limit exceeded for tenant {tenant} (limit: {rate} bytes/sec): slow down, or raise import_rate_mb"
    )]
    Rate { tenant: TenantId, rate: u64, wait: Duration },
    #[error("the import has {bytes} bytes, and at most {burst} are allowed at once: send it in parts")]
    Burst { bytes: u64, burst: u64 },
}

impl ImportRefusal {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Off(_) => ErrorKind::Forbidden,
            Self::Rate { .. } => ErrorKind::TooMany,
            Self::Burst { .. } => ErrorKind::TooLarge,
        }
    }
}

/// The limits that a client needs to plan an import. Unlike the published limits, it shows a retention only if
/// that has an effect.
pub(crate) fn describe_limits(tenant: &TenantId, all: &TenantLimits) -> ImportLimits {
    let limits = all.limits(tenant);
    let (period, streams) = match all.retention(tenant) {
        Ok(Some(_)) => (limits.retention_period, limits.retention_stream.as_slice()),
        _ => (Span::ZERO, &[][..]),
    };
    let rules = (!limits.ingest_rules.is_empty()).then(|| {
        // Never the key: with it, a reader could try all short secrets.
        json!({
            "ingest_rules": limits.ingest_rules,
            "log_level_fields": limits.log_level_fields,
            "log_level_from_json_max_depth": limits.log_level_from_json_max_depth,
        })
    });
    ImportLimits {
        tenant: tenant.to_string(),
        import_rate_mb: limits.import_rate_mb,
        max_query_lookback: limits.max_query_lookback,
        retention_period: period,
        retention_stream: streams.iter().map(|rule| json!(rule)).collect(),
        rules,
    }
}
