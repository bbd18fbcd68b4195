//! `limits_config`: the limits of a tenant. Every field can be overridden per tenant.

use std::collections::BTreeMap;

use larch_types::{ByteSize, Secret, Span};
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{
    AlertmanagerSettings, BlockedQuery, BlockedUntil, DeletionMode, GenericFields, IngestRule, LabelRules,
    OtlpLimits, PolicyLimits, PriorityStream, RemoteWriteSettings, ShardStreamsSettings, StreamRate,
    StreamRetention,
};

/// The limits of a tenant. `0` means no limit unless a field says otherwise.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsSettings {
    /// Whether the ingestion rate applies to all distributors together or to each one.
    pub ingestion_rate_strategy: RateStrategy,
    /// Ingestion rate in MB per second, including structured metadata; 0 refuses everything.
    #[default(4.0)]
    pub ingestion_rate_mb: f64,
    /// Burst in MB per distributor. No push in Loki's format may be larger.
    #[default(6.0)]
    pub ingestion_burst_size_mb: f64,
    /// Maximum length of a label name, in bytes.
    #[default(1024)]
    pub max_label_name_length: u32,
    /// Maximum length of a label value, in bytes.
    #[default(2048)]
    pub max_label_value_length: u32,
    /// Maximum number of labels per stream, without `service_name`.
    #[default(15)]
    pub max_label_names_per_series: u32,
    /// Refuses lines older than `reject_old_samples_max_age`.
    #[default(true)]
    pub reject_old_samples: bool,
    /// Maximum age of a line when it is pushed.
    #[default(Span::from_days(7))]
    pub reject_old_samples_max_age: Span,
    /// Maximum time that a line may be in the future.
    #[default(Span::from_mins(10))]
    pub creation_grace_period: Span,
    /// Maximum length of a line.
    #[default(ByteSize::kib(256))]
    pub max_line_size: ByteSize,
    /// Truncates longer lines instead of refusing them.
    pub max_line_size_truncate: bool,
    /// Suffix of truncated lines.
    pub max_line_size_truncate_identifier: String,
    /// Adds a nanosecond to a line with the same timestamp as the line before it.
    pub increment_duplicate_timestamp: bool,
    /// Keeps equal records of different requests from Elasticsearch's and Seq's clients and as lines. Retries then double them.
    pub keep_equal_records: bool,
    /// Accepts structured metadata.
    #[default(true)]
    pub allow_structured_metadata: bool,
    /// Maximum size of a line's structured metadata.
    #[default(ByteSize::kib(64))]
    pub max_structured_metadata_size: ByteSize,
    /// Maximum number of structured metadata entries per line.
    #[default(128)]
    pub max_structured_metadata_entries_count: u32,
    /// Maps attributes of OTLP logs to labels or structured metadata.
    pub otlp_config: OtlpLimits,
    /// The first of these labels that a stream has becomes its `service_name`. An empty list disables this.
    #[default(names(&SERVICE_NAME_LABELS))]
    pub discover_service_name: Vec<String>,
    /// Adds `detected_level` to the structured metadata of every line.
    #[default(true)]
    pub discover_log_levels: bool,
    /// Names of labels, metadata and fields that may hold the level.
    #[default(names(&LEVEL_FIELDS))]
    pub log_level_fields: Vec<String>,
    /// Depth of JSON lines to search for the level; 0 or less means no limit.
    #[default(2)]
    pub log_level_from_json_max_depth: i32,
    /// Adds fields of the line to its structured metadata.
    pub discover_generic_fields: GenericFields,
    /// Corrects labels of pushed streams, and denies those with too many values.
    pub label_rules: LabelRules,
    /// Rules that drop, sample or redact incoming lines. A tenant's list replaces the list for all tenants.
    pub ingest_rules: Vec<IngestRule>,
    /// Key for the masks and pseudonyms of `ingest_rules`: at least 32 random characters.
    pub ingest_rules_key: Secret,
    /// Labels for which accepted lines and bytes are counted by value, for billing.
    pub usage_labels: Vec<String>,
    /// Splits fast streams into shards on several ingesters.
    pub shard_streams: ShardStreamsSettings,
    /// Required labels of every stream.
    pub enforced_labels: Vec<String>,
    /// Required labels by policy; `*` applies to all streams.
    pub policy_enforced_labels: BTreeMap<String, Vec<String>>,
    /// Refuses all pushes until this time.
    pub block_ingestion_until: BlockedUntil,
    /// Refuses pushes to a policy until this time; `*` means streams without a policy.
    pub block_ingestion_policy_until: BTreeMap<String, BlockedUntil>,
    /// HTTP status of blocked pushes; 200 drops them silently.
    #[default(260)]
    pub block_ingestion_status_code: u16,
    /// Selectors of the streams of each policy.
    pub policy_stream_mapping: BTreeMap<String, Vec<PriorityStream>>,
    /// Limits by policy.
    pub policy_override_limits: BTreeMap<String, PolicyLimits>,
    /// Delays every push, to test clients.
    pub simulated_push_latency: Span,
    /// Number of ingesters that are primaries of the tenant's streams; 0 means as many as its rate needs.
    pub ingestion_tenant_shard_size: u32,
    /// Maximum number of streams per ingester.
    pub max_streams_per_user: u32,
    /// Maximum number of streams on all ingesters.
    #[default(5000)]
    pub max_global_streams_per_user: u32,
    /// Ingestion rate per stream, in bytes per second.
    #[default(ByteSize::mib(3))]
    pub per_stream_rate_limit: ByteSize,
    /// Burst per stream.
    #[default(ByteSize::mib(15))]
    pub per_stream_rate_limit_burst: ByteSize,
    /// Rate of imported history in MB per second, besides `ingestion_rate_mb`; 0 turns imports off.
    pub import_rate_mb: f64,
    /// Maximum number of imported streams per ingester in 30 minutes. They do not count for the other limits on streams.
    #[default(100_000)]
    pub import_max_streams: u32,
    /// Maximum time range of a query.
    #[default(Span::from_hours(721))]
    pub max_query_length: Span,
    /// Maximum age of lines that queries can read.
    pub max_query_lookback: Span,
    /// Maximum range of a range aggregation, such as `[1h]`.
    pub max_query_range: Span,
    /// Maximum number of parts of a query that run in parallel, unless `tsdb_max_query_parallelism` applies; 0
    /// forbids queries.
    #[default(32)]
    pub max_query_parallelism: u32,
    /// Maximum number of parts of a query that run in parallel; 0 forbids queries.
    #[default(128)]
    pub tsdb_max_query_parallelism: u32,
    /// Target size of one part of a query; must be above 0.
    #[default(ByteSize::mib(600))]
    pub tsdb_max_bytes_per_shard: ByteSize,
    /// Interval by which queries are split; 0 disables it.
    #[default(Span::from_hours(1))]
    pub split_queries_by_interval: Span,
    /// Interval by which label and series queries are split; 0 disables it.
    #[default(Span::from_hours(24))]
    pub split_metadata_queries_by_interval: Span,
    /// Interval by which these queries are split inside `recent_metadata_query_window`.
    #[default(Span::from_hours(1))]
    pub split_recent_metadata_queries_by_interval: Span,
    /// Recent time in which label and series queries have their own split interval; 0 disables it.
    pub recent_metadata_query_window: Span,
    /// Interval by which instant metric queries are split.
    #[default(Span::from_hours(1))]
    pub split_instant_metric_queries_by_interval: Span,
    /// Queries that end within this time are not split by stream.
    pub min_sharding_lookback: Span,
    /// Maximum number of bytes that a query may read.
    pub max_query_bytes_read: ByteSize,
    /// Maximum number of bytes that one part of a query may read.
    #[default(ByteSize::gib(150))]
    pub max_querier_bytes_read: ByteSize,
    /// Maximum number of series in a result.
    #[default(500)]
    pub max_query_series: u32,
    /// Maximum number of lines in a result.
    #[default(5000)]
    pub max_entries_limit_per_query: u32,
    /// Maximum number of matchers in a selector.
    #[default(1000)]
    pub max_streams_matchers_per_query: u32,
    /// Maximum number of chunks that a query may read.
    #[default(2_000_000)]
    pub max_chunks_per_query: u32,
    /// Maximum number of concurrent live tails.
    #[default(10)]
    pub max_concurrent_tail_requests: u32,
    /// Timeout of a query; must be above 0.
    #[default(Span::from_mins(1))]
    pub query_timeout: Span,
    /// Maximum number of queriers for the tenant; 0 means all.
    pub max_queriers_per_tenant: u32,
    /// Fraction of queriers for the tenant, from 0 to 1; 0 means all.
    pub max_query_capacity: f64,
    /// Results newer than this are not cached.
    #[default(Span::from_mins(10))]
    pub max_cache_freshness_per_query: Span,
    /// Statistics and volumes newer than this are not cached.
    #[default(Span::from_mins(10))]
    pub max_stats_cache_freshness: Span,
    /// Labels that every selector must match.
    pub required_labels: Vec<String>,
    /// Minimum number of matchers in a selector.
    pub minimum_labels_number: u32,
    /// Rules that refuse queries.
    pub blocked_queries: Vec<BlockedQuery>,
    /// Enables the volume endpoints.
    #[default(true)]
    pub volume_enabled: bool,
    /// Maximum number of series in a volume response.
    #[default(1000)]
    pub volume_max_series: u32,
    /// Retention; 0 keeps lines forever.
    pub retention_period: Span,
    /// Retention by stream selector.
    pub retention_stream: Vec<StreamRetention>,
    /// Effect of delete requests.
    pub deletion_mode: DeletionMode,
    /// Maximum number of rules per group.
    #[default(1_000)]
    pub ruler_max_rules_per_rule_group: u32,
    /// Maximum number of rule groups.
    #[default(1_000)]
    pub ruler_max_rule_groups_per_tenant: u32,
    /// Alertmanagers of this tenant. Without a URL, the ruler's are used.
    pub ruler_alertmanager_config: AlertmanagerSettings,
    /// Number of rulers for the tenant; 0 means all.
    pub ruler_tenant_shard_size: u32,
    /// Disables remote write.
    pub ruler_remote_write_disabled: bool,
    /// Remote-write targets of this tenant. They override the ruler's.
    pub ruler_remote_write_config: BTreeMap<String, RemoteWriteSettings>,
    /// Timeout of remote rule evaluation; 0 means `query_timeout`.
    pub ruler_remote_evaluation_timeout: Span,
    /// Maximum size of a result of remote rule evaluation.
    pub ruler_remote_evaluation_max_response_size: ByteSize,
    /// Fields of JSON and logfmt lines whose text is mined for patterns; the first that a line has counts.
    #[default(names(&PATTERN_FIELDS))]
    pub pattern_ingester_tokenizable_json_fields_default: Vec<String>,
    /// Additional fields whose text is mined for patterns.
    pub pattern_ingester_tokenizable_json_fields_append: Vec<String>,
    /// Fields that are removed from the default list for patterns.
    pub pattern_ingester_tokenizable_json_fields_delete: Vec<String>,
    /// Has no effect, but Grafana's Logs Drilldown reads it.
    pub metric_aggregation_enabled: bool,
    /// Has no effect, but Grafana's Logs Drilldown reads it.
    pub pattern_persistence_enabled: bool,
    /// Server-side encryption of the tenant's objects; empty means the store's setting.
    pub s3_sse_type: SseType,
    /// Key in the key management service.
    pub s3_sse_kms_key_id: String,
    /// Encryption context, as a JSON object.
    pub s3_sse_kms_encryption_context: Secret,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RateStrategy {
    /// Each distributor allows its share of the rate.
    #[default]
    Global,
    /// Each distributor allows the whole rate.
    Local,
}

/// Server-side encryption by an S3 store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum SseType {
    #[default]
    #[serde(rename = "")]
    Unset,
    #[serde(rename = "SSE-KMS")]
    Kms,
    #[serde(rename = "SSE-S3")]
    S3,
}

fn names(list: &[&str]) -> Vec<String> {
    list.iter().map(|name| (*name).to_owned()).collect()
}

const SERVICE_NAME_LABELS: [&str; 13] = [
    "service",
    "app",
    "application",
    "app_name",
    "name",
    "app_kubernetes_io_name",
    "container",
    "container_name",
    "k8s_container_name",
    "component",
    "workload",
    "job",
    "k8s_job_name",
];

const LEVEL_FIELDS: [&str; 14] = [
    "level",
    "LEVEL",
    "Level",
    "log.level",
    "severity",
    "SEVERITY",
    "Severity",
    "SeverityText",
    "lvl",
    "LVL",
    "Lvl",
    "severity_text",
    "Severity_Text",
    "SEVERITY_TEXT",
];

const PATTERN_FIELDS: [&str; 6] = ["log", "message", "msg", "msg_", "_msg", "content"];

impl LimitsSettings {
    /// A policy's own limits take the place of the tenant's where they are set.
    pub fn stream_rate(&self, policy: &str) -> StreamRate {
        let own = self.policy_override_limits.get(policy);
        let or = |own: Option<ByteSize>, tenants: ByteSize| {
            own.filter(|own| own.as_u64() > 0).unwrap_or(tenants).as_u64()
        };
        StreamRate {
            rate: or(own.map(|own| own.per_stream_rate_limit), self.per_stream_rate_limit),
            burst: or(own.map(|own| own.per_stream_rate_limit_burst), self.per_stream_rate_limit_burst),
        }
    }

    /// Whether a rule redacts or pseudonymizes.
    pub fn hides_values(&self) -> bool {
        self.ingest_rules.iter().any(|rule| rule.action.hides_values())
    }
}
