//! Validates limits, in `limits_config` and in tenants' overrides.

use larch_logql::{LabelMatcher, parse_any_selector};
use larch_types::{InvalidSetting, MatchOp, Matcher, NamedFile, Section, Span, ensure};

use super::{
    AttributeAction, AttributesSettings, IngestAction, LimitsSettings, MAX_INGEST_RULES, OtlpLimits, SseType,
};

impl Section for LimitsSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        check_numbers(self)?;
        check_spans(self)?;
        self.otlp_config.check()?;
        ensure(
            !self.keep_equal_records || self.allow_structured_metadata,
            "keep_equal_records",
            "needs allow_structured_metadata, because it marks each record with its request",
        )?;
        self.label_rules.check()?;
        check_ingest_rules(self)?;
        ensure(self.usage_labels.len() <= MAX_USAGE_LABELS, "usage_labels", "must be at most 10 labels")?;
        check_selectors(self)?;
        check_ruler(self)?;
        check_encryption(self)
    }

    fn files(&self) -> Vec<NamedFile> {
        let client = &self.ruler_alertmanager_config.alertmanager_client;
        let mut files = client.files_at("ruler_alertmanager_config.alertmanager_client.");
        for (name, target) in &self.ruler_remote_write_config {
            files.extend(target.files_at(&format!("ruler_remote_write_config.{name}.")));
        }
        files
    }
}

/// Each value of such a label becomes a series of the usage metrics.
const MAX_USAGE_LABELS: usize = 10;

fn check_numbers(limits: &LimitsSettings) -> Result<(), InvalidSetting> {
    for (key, number) in [
        ("ingestion_rate_mb", limits.ingestion_rate_mb),
        ("ingestion_burst_size_mb", limits.ingestion_burst_size_mb),
        ("import_rate_mb", limits.import_rate_mb),
    ] {
        ensure(number.is_finite() && number >= 0.0, key, "must be 0 or more")?;
    }
    // A burst below the rate works. A burst of 0 would refuse everything.
    ensure(
        limits.ingestion_rate_mb == 0.0 || limits.ingestion_burst_size_mb > 0.0,
        "ingestion_burst_size_mb",
        "must be above 0, or nothing could be pushed at any rate",
    )?;
    ensure(
        limits.per_stream_rate_limit.as_u64() == 0 || limits.per_stream_rate_limit_burst.as_u64() > 0,
        "per_stream_rate_limit_burst",
        "must be above 0, or nothing could be pushed at any rate",
    )?;
    ensure(
        (0.0..=1.0).contains(&limits.max_query_capacity),
        "max_query_capacity",
        "must be between 0 and 1",
    )?;
    ensure(
        (200..=599).contains(&limits.block_ingestion_status_code),
        "block_ingestion_status_code",
        "must be an HTTP status between 200 and 599",
    )?;
    ensure(limits.tsdb_max_bytes_per_shard.as_u64() > 0, "tsdb_max_bytes_per_shard", "must be above 0")?;
    let sharding = &limits.shard_streams;
    ensure(
        !sharding.enabled || sharding.desired_rate.as_u64() > 0,
        "shard_streams.desired_rate",
        "must be above 0",
    )
}

fn check_spans(limits: &LimitsSettings) -> Result<(), InvalidSetting> {
    ensure(limits.query_timeout > Span::ZERO, "query_timeout", "must be above 0")?;
    for (key, span) in [
        ("reject_old_samples_max_age", limits.reject_old_samples_max_age),
        ("creation_grace_period", limits.creation_grace_period),
        ("simulated_push_latency", limits.simulated_push_latency),
        ("max_query_length", limits.max_query_length),
        ("max_query_lookback", limits.max_query_lookback),
        ("max_query_range", limits.max_query_range),
        ("split_queries_by_interval", limits.split_queries_by_interval),
        ("split_metadata_queries_by_interval", limits.split_metadata_queries_by_interval),
        ("split_recent_metadata_queries_by_interval", limits.split_recent_metadata_queries_by_interval),
        ("recent_metadata_query_window", limits.recent_metadata_query_window),
        ("split_instant_metric_queries_by_interval", limits.split_instant_metric_queries_by_interval),
        ("min_sharding_lookback", limits.min_sharding_lookback),
        ("max_cache_freshness_per_query", limits.max_cache_freshness_per_query),
        ("max_stats_cache_freshness", limits.max_stats_cache_freshness),
        ("retention_period", limits.retention_period),
        ("ruler_remote_evaluation_timeout", limits.ruler_remote_evaluation_timeout),
    ] {
        ensure(!span.is_negative(), key, "must not be negative")?;
    }
    Ok(())
}

impl OtlpLimits {
    pub fn check(&self) -> Result<(), InvalidSetting> {
        let resource = &self.resource_attributes.attributes_config;
        check_attributes("otlp_config.resource_attributes.attributes_config", resource, true)?;
        check_attributes("otlp_config.scope_attributes", &self.scope_attributes, false)?;
        check_attributes("otlp_config.log_attributes", &self.log_attributes, true)
    }
}

fn check_attributes(
    at: &str,
    rules: &[AttributesSettings],
    labels_allowed: bool,
) -> Result<(), InvalidSetting> {
    for (index, rule) in rules.iter().enumerate() {
        ensure(
            labels_allowed || rule.action != AttributeAction::IndexLabel,
            &format!("{at}.{index}.action"),
            "attributes of the scope cannot become labels",
        )?;
        ensure(
            rule.attributes.is_empty() != rule.regex.is_empty(),
            &format!("{at}.{index}.attributes"),
            "either attributes or regex must be set",
        )?;
        let matcher = Matcher { name: "attribute".to_owned(), op: MatchOp::Regex, value: rule.regex.clone() };
        let readable = LabelMatcher::new(&matcher);
        let problem = readable.err().map(|error| error.to_string());
        ensure(problem.is_none(), &format!("{at}.{index}.regex"), problem.as_deref().unwrap_or_default())?;
    }
    Ok(())
}

/// Minimum retention of a stream. Shorter periods are probably mistakes.
const SHORTEST_RETENTION: Span = Span::from_hours(1);

fn check_selectors(limits: &LimitsSettings) -> Result<(), InvalidSetting> {
    for (index, stream) in limits.retention_stream.iter().enumerate() {
        let at = format!("retention_stream.{index}");
        check_selector(&format!("{at}.selector"), &stream.selector)?;
        ensure(stream.period >= SHORTEST_RETENTION, &format!("{at}.period"), "must be at least 1h")?;
    }
    for (policy, streams) in &limits.policy_stream_mapping {
        for (index, stream) in streams.iter().enumerate() {
            check_selector(&format!("policy_stream_mapping.{policy}.{index}.selector"), &stream.selector)?;
        }
    }
    Ok(())
}

fn check_selector(key: &str, selector: &str) -> Result<(), InvalidSetting> {
    let inside = selector.trim().strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    ensure(
        inside.is_some_and(|matchers| !matchers.trim().is_empty()),
        key,
        r#"must be a stream selector such as {app="x"}"#,
    )?;
    let matchers = match parse_any_selector(selector) {
        Ok(matchers) => matchers,
        Err(error) => return ensure(false, key, format!("invalid selector: {error}")),
    };
    match matchers.iter().find_map(|matcher| LabelMatcher::new(matcher).err()) {
        Some(error) => ensure(false, key, format!("invalid selector: {error}")),
        None => Ok(()),
    }
}

/// 128 bits as hexadecimal digits.
const MIN_KEY_BYTES: usize = 32;

fn check_ingest_rules(limits: &LimitsSettings) -> Result<(), InvalidSetting> {
    let rules = &limits.ingest_rules;
    ensure(rules.len() <= MAX_INGEST_RULES, "ingest_rules", "must be at most 64 rules; join some")?;
    let key_bytes = limits.ingest_rules_key.reveal().len();
    let cure = "at least 32 random characters, such as the output of `openssl rand -hex 32`";
    ensure(key_bytes == 0 || key_bytes >= MIN_KEY_BYTES, "ingest_rules_key", format!("must be {cure}"))?;
    for (index, rule) in rules.iter().enumerate() {
        let at = |key: &str| format!("ingest_rules.{index}.{key}");
        rule.check().map_err(|invalid| InvalidSetting { key: at(&invalid.key), ..invalid })?;
        let is_new = rules[..index].iter().all(|earlier| earlier.name != rule.name);
        ensure(is_new, &at("name"), "an earlier rule has this name; choose another")?;
        let has_key = key_bytes > 0 || !rule.action.hides_values();
        ensure(has_key, &at("action"), format!("needs a key; set ingest_rules_key to {cure}"))?;
        ensure(
            limits.allow_structured_metadata || rule.action != IngestAction::MoveToMetadata,
            &at("action"),
            "needs structured metadata; set allow_structured_metadata to true",
        )?;
    }
    Ok(())
}

fn check_ruler(limits: &LimitsSettings) -> Result<(), InvalidSetting> {
    let alertmanager = &limits.ruler_alertmanager_config;
    ensure(
        alertmanager.enable_alertmanager_v2,
        "ruler_alertmanager_config.enable_alertmanager_v2",
        "Alertmanager's first API is gone; set it to true",
    )?;
    for (key, span) in [
        ("alertmanager_refresh_interval", alertmanager.alertmanager_refresh_interval),
        ("notification_timeout", alertmanager.notification_timeout),
    ] {
        ensure(span > Span::ZERO, &format!("ruler_alertmanager_config.{key}"), "must be above 0")?;
    }
    ensure(
        alertmanager.notification_queue_capacity > 0,
        "ruler_alertmanager_config.notification_queue_capacity",
        "must be above 0",
    )?;
    alertmanager.alertmanager_client.check_at("ruler_alertmanager_config.alertmanager_client.")?;
    for (name, client) in &limits.ruler_remote_write_config {
        client.check_at(&format!("ruler_remote_write_config.{name}."))?;
    }
    Ok(())
}

fn check_encryption(limits: &LimitsSettings) -> Result<(), InvalidSetting> {
    let context = limits.s3_sse_kms_encryption_context.reveal();
    let is_object = serde_json::from_str::<serde_json::Map<String, serde_json::Value>>(context).is_ok();
    ensure(context.is_empty() || is_object, "s3_sse_kms_encryption_context", "must be a JSON object")?;
    let kms = limits.s3_sse_type == SseType::Kms;
    for (key, text) in
        [("s3_sse_kms_key_id", limits.s3_sse_kms_key_id.as_str()), ("s3_sse_kms_encryption_context", context)]
    {
        ensure(kms || text.is_empty(), key, "means something with s3_sse_type SSE-KMS only")?;
    }
    Ok(())
}
