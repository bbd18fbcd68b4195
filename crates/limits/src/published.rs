//! Publishes limits as text for clients, and as numbers for metrics.

use larch_types::{ByteSize, Span, TenantId};
use serde_json::{Map, Value as Json};

use crate::{LimitsSettings, Overrides};

/// The limits that clients may read unless `tenant_limits_allow_publish` names others.
pub const PUBLISHED_LIMITS: [&str; 18] = [
    "discover_log_levels",
    "discover_service_name",
    "log_level_fields",
    "max_entries_limit_per_query",
    "max_line_size_truncate",
    "max_query_bytes_read",
    "max_query_length",
    "max_query_lookback",
    "max_query_range",
    "max_query_series",
    "metric_aggregation_enabled",
    "otlp_config",
    "pattern_persistence_enabled",
    "query_timeout",
    "retention_period",
    "retention_stream",
    "volume_enabled",
    "volume_max_series",
];

/// Limits that are text. Durations and sizes are numbers, although they print as text.
const TEXTS: [&str; 8] = [
    "ingest_rules_key",
    "ingestion_rate_strategy",
    "max_line_size_truncate_identifier",
    "block_ingestion_until",
    "deletion_mode",
    "s3_sse_type",
    "s3_sse_kms_key_id",
    "s3_sse_kms_encryption_context",
];

impl LimitsSettings {
    /// The named limits in alphabetical order, or all limits if there are no names. Secrets are masked.
    pub fn published(&self, names: &[String]) -> Map<String, Json> {
        let mut limits = tree(&self.with_shown_urls());
        limits.retain(|name, _| names.is_empty() || names.contains(name));
        limits.sort_keys();
        if let Some(otlp) = limits.get_mut("otlp_config") {
            // Loki leaves out unset fields of this block.
            drop_empty(otlp);
        }
        limits
    }

    /// All numeric limits: durations in nanoseconds, sizes in bytes, and switches as 0 and 1.
    pub fn numbers(&self) -> Vec<(String, f64)> {
        let mut numbers = Vec::new();
        for (name, value) in tree(self) {
            if let Some(number) = number(&name, &value) {
                numbers.push((name, number));
            }
        }
        numbers
    }

    fn with_shown_urls(&self) -> Self {
        let mut limits = self.clone();
        let targets = limits.ruler_remote_write_config.values_mut();
        let urls = targets.flat_map(|target| [&mut target.url, &mut target.proxy_url]);
        for url in urls.chain(&mut limits.ruler_alertmanager_config.alertmanager_url) {
            *url = shown_url(url);
        }
        limits
    }
}

/// The scheme, host and port of a URL. Each of its other parts may contain a token.
///
/// `https://me:secret@example.org:9093/secret?key=secret` becomes `https://example.org:9093`.
pub fn shown_url(url: &str) -> String {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |at| at + "://".len()));
    let (authority, after) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    // A password with a slash looks like a port and a path.
    if after.contains('@') {
        return format!("{scheme}********");
    }
    format!("{scheme}{}", authority.rsplit('@').next().unwrap_or_default())
}

impl Overrides {
    /// The numeric limits that tenants override.
    pub fn differing_numbers(&self) -> Vec<(&TenantId, Vec<(String, f64)>)> {
        let defaults = self.default_limits().numbers();
        let mut differing = Vec::new();
        for (tenant, limits) in self.tenants() {
            let mut own = limits.numbers();
            own.retain(|number| !defaults.contains(number));
            if !own.is_empty() {
                differing.push((tenant, own));
            }
        }
        differing
    }
}

fn tree(limits: &LimitsSettings) -> Map<String, Json> {
    match serde_json::to_value(limits) {
        Ok(Json::Object(limits)) => limits,
        // A struct whose keys are text is an object.
        _ => Map::new(),
    }
}

fn drop_empty(tree: &mut Json) {
    let Json::Object(fields) = tree else { return };
    for value in fields.values_mut() {
        drop_empty(value);
    }
    fields.retain(|_, value| match value {
        Json::Object(fields) => !fields.is_empty(),
        Json::Array(elements) => !elements.is_empty(),
        Json::Bool(truth) => *truth,
        _ => true,
    });
}

fn number(name: &str, value: &Json) -> Option<f64> {
    match value {
        Json::Bool(truth) => Some(f64::from(u8::from(*truth))),
        Json::Number(number) => number.as_f64(),
        Json::String(text) if !TEXTS.contains(&name) => {
            let nanos = text.parse::<Span>().map(|span| span.nanos() as f64);
            nanos.or_else(|_| text.parse::<ByteSize>().map(|size| size.as_u64() as f64)).ok()
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
