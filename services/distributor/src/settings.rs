//! Settings of the distributor.

use std::collections::BTreeMap;

use larch_limits::{IdleKey, PriorityStream};
use larch_ring::{KvStoreSettings, check_heartbeats};
use larch_settings::ONE_RING;
use larch_types::{ByteSize, InvalidSetting, OldKey, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// The `distributor` block.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DistributorSettings {
    /// Ring of distributors, which share global rate limits.
    pub ring: DistributorRingSettings,
    /// Maximum number of concurrent calls to ingesters. A tenant gets at most as many as remain free.
    pub push_worker_count: u32,
    /// Maximum size of a push as received.
    pub max_recv_msg_size: ByteSize,
    /// Maximum size of a decompressed push. It is also limited to an eighth of `max_inflight_bytes` or to
    /// `max_recv_msg_size`, whichever is larger.
    pub max_decompressed_size: ByteSize,
    /// Maximum memory of all concurrent pushes, including decoded rows; 0 means 1GB. A single push may exceed
    /// it.
    pub max_inflight_bytes: ByteSize,
    /// Maximum number of concurrent pushes; 0 means 10000.
    pub max_inflight_pushes: u32,
    /// Measures the rates of streams.
    pub rate_store: RateStoreSettings,
    /// Logging of rejected pushes.
    pub write_failures_logging: WriteFailureSettings,
    /// Default handling of OTLP attributes.
    pub otlp_config: OtlpSettings,
    /// Default policies for all tenants.
    pub default_policy_stream_mappings: BTreeMap<String, Vec<PriorityStream>>,
}

/// Settings of the distributor ring.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DistributorRingSettings {
    /// Store for the members of the ring.
    pub kvstore: KvStoreSettings,
    /// Interval between heartbeats.
    pub heartbeat_period: Span,
    /// Time without a heartbeat after which a distributor no longer counts; 0 means never.
    pub heartbeat_timeout: Span,
    /// Network interfaces for the advertised address; empty means any with a private address.
    pub instance_interface_names: Vec<String>,
}

/// Measures the rates of streams. Each distributor only measures its own pushes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RateStoreSettings {
    /// Has no effect.
    pub max_request_parallelism: u32,
    /// Interval over which rates are measured.
    pub stream_rate_update_interval: Span,
    /// Has no effect.
    pub ingester_request_timeout: Span,
}

/// Logging of rejected pushes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WriteFailureSettings {
    /// Maximum bytes of log messages per second and tenant; 0 disables them.
    pub rate: ByteSize,
    /// Adds `insight=true` to the messages.
    pub add_insights_label: bool,
}

/// Default handling of OTLP attributes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OtlpSettings {
    /// Resource attributes that become labels.
    pub default_resource_attributes_as_index_labels: Vec<String>,
}

const MEASURED: &str = "each distributor measures the rates of streams itself";

/// Settings that are accepted but have no effect, with the reason.
pub(crate) const IDLE: [IdleKey; 3] = [
    ("rate_store.max_request_parallelism", MEASURED),
    ("rate_store.ingester_request_timeout", MEASURED),
    ("ring", ONE_RING),
];

const LABEL_ATTRIBUTES: [&str; 18] = [
    "service.name",
    "service.namespace",
    "service.instance.id",
    "deployment.environment",
    "deployment.environment.name",
    "cloud.region",
    "cloud.availability_zone",
    "k8s.cluster.name",
    "k8s.namespace.name",
    "k8s.pod.name",
    "k8s.container.name",
    "container.name",
    "k8s.replicaset.name",
    "k8s.deployment.name",
    "k8s.statefulset.name",
    "k8s.daemonset.name",
    "k8s.cronjob.name",
    "k8s.job.name",
];

impl Default for DistributorSettings {
    fn default() -> Self {
        Self {
            ring: DistributorRingSettings::default(),
            push_worker_count: 256,
            max_recv_msg_size: ByteSize::mib(100),
            max_decompressed_size: ByteSize::mib(5000),
            max_inflight_bytes: ByteSize::default(),
            max_inflight_pushes: 0,
            rate_store: RateStoreSettings::default(),
            write_failures_logging: WriteFailureSettings::default(),
            otlp_config: OtlpSettings::default(),
            default_policy_stream_mappings: BTreeMap::new(),
        }
    }
}

impl Default for DistributorRingSettings {
    fn default() -> Self {
        Self {
            kvstore: KvStoreSettings::default(),
            heartbeat_period: Span::from_secs(5),
            heartbeat_timeout: Span::from_mins(1),
            instance_interface_names: Vec::new(),
        }
    }
}

impl Default for RateStoreSettings {
    fn default() -> Self {
        Self {
            max_request_parallelism: 200,
            stream_rate_update_interval: Span::from_secs(1),
            ingester_request_timeout: Span::from_millis(500),
        }
    }
}

impl Default for WriteFailureSettings {
    fn default() -> Self {
        Self { rate: ByteSize::kib(1), add_insights_label: false }
    }
}

impl Default for OtlpSettings {
    fn default() -> Self {
        let names = LABEL_ATTRIBUTES.map(str::to_owned).to_vec();
        Self { default_resource_attributes_as_index_labels: names }
    }
}

const INGESTERS: &str = "pushes go to ingesters, and to nothing else";
const LIMITS: &str = "limits are kept by distributors and ingesters themselves";
const NAMES: &str = "a distributor has no identity of its own";
const RINGS: &str = "the members of a ring are shared through memberlist";

impl Section for DistributorSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::meaningless("ring.kvstore.prefix", RINGS),
        OldKey::meaningless("ring.kvstore.consul", RINGS),
        OldKey::meaningless("ring.kvstore.etcd", RINGS),
        OldKey::meaningless("ring.kvstore.multi", RINGS),
        OldKey::meaningless("ring.instance_id", NAMES),
        OldKey::meaningless("ring.instance_addr", NAMES),
        OldKey::meaningless("ring.instance_port", NAMES),
        OldKey::meaningless("ring.instance_enable_ipv6", NAMES),
        OldKey::meaningless("rate_store.debug", "set server.log_level to debug"),
        OldKey::meaningless("kafka_writes_enabled", INGESTERS),
        OldKey::meaningless("kafka_config", INGESTERS),
        OldKey::meaningless("ingester_writes_enabled", INGESTERS),
        OldKey::meaningless("dataobj_tee", INGESTERS),
        OldKey::meaningless("inmemory_dataobj_push_timeout", INGESTERS),
        OldKey::meaningless("ingest_limits_enabled", LIMITS),
        OldKey::meaningless("ingest_limits_dry_run_enabled", LIMITS),
        OldKey::meaningless("tenant_topic", INGESTERS),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        self.ring.kvstore.check_at("ring.kvstore.")?;
        check_heartbeats("ring.", self.ring.heartbeat_period, self.ring.heartbeat_timeout)?;
        ensure(self.push_worker_count > 0, "push_worker_count", "must be above 0")?;
        ensure(self.max_recv_msg_size.as_u64() > 0, "max_recv_msg_size", "must be above 0")?;
        ensure(
            self.max_decompressed_size >= self.max_recv_msg_size,
            "max_decompressed_size",
            "must not be below max_recv_msg_size",
        )?;
        let inflight = self.max_inflight_bytes;
        ensure(
            inflight.as_u64() == 0 || inflight >= self.max_recv_msg_size,
            "max_inflight_bytes",
            "must be 0 or not below max_recv_msg_size, or the largest pushes would pass only alone",
        )?;
        let store = &self.rate_store;
        ensure(store.max_request_parallelism > 0, "rate_store.max_request_parallelism", "must be above 0")?;
        for (key, span) in [
            ("rate_store.stream_rate_update_interval", store.stream_rate_update_interval),
            ("rate_store.ingester_request_timeout", store.ingester_request_timeout),
        ] {
            ensure(span > Span::ZERO, key, "must be above 0")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
