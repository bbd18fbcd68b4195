//! Settings of the distributor.

use std::collections::BTreeMap;

use larch_limits::PriorityStream;
use larch_types::{ByteSize, InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

use crate::attributes::LABEL_ATTRIBUTES;
use crate::decode::{LabelField, MAX_FIELDS};

/// The `distributor` block.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DistributorSettings {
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
    /// The fields that give records of Seq, Elasticsearch and plain lines their time, line and labels.
    pub inputs: InputSettings,
    /// Default policies for all tenants.
    pub default_policy_stream_mappings: BTreeMap<String, Vec<PriorityStream>>,
}

/// Measures the rates of streams. Each distributor only measures its own pushes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RateStoreSettings {
    /// Interval over which rates are measured.
    pub stream_rate_update_interval: Span,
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

/// Defaults for the inputs that send single records. Parameters in the URL of a request replace them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct InputSettings {
    /// Fields with the time of a document or JSON line. The first readable one counts; without one, the arrival does.
    pub time_fields: Vec<String>,
    /// Properties of Seq's events that become labels, each as `field` or `label=field`.
    pub seq_label_fields: Vec<String>,
    /// Fields of Elasticsearch's documents that become labels, each as `field` or `label=field`.
    pub elasticsearch_label_fields: Vec<String>,
    /// Field that becomes the line, with the others as structured metadata; empty means the whole document.
    pub elasticsearch_message_field: String,
}

impl Default for DistributorSettings {
    fn default() -> Self {
        Self {
            push_worker_count: 256,
            max_recv_msg_size: ByteSize::mib(100),
            max_decompressed_size: ByteSize::mib(5000),
            max_inflight_bytes: ByteSize::default(),
            max_inflight_pushes: 0,
            rate_store: RateStoreSettings::default(),
            write_failures_logging: WriteFailureSettings::default(),
            otlp_config: OtlpSettings::default(),
            inputs: InputSettings::default(),
            default_policy_stream_mappings: BTreeMap::new(),
        }
    }
}

impl Default for RateStoreSettings {
    fn default() -> Self {
        Self { stream_rate_update_interval: Span::from_secs(1) }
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

impl Default for InputSettings {
    fn default() -> Self {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        Self {
            time_fields: owned(&["@timestamp", "timestamp", "time", "ts", "@t", "timereported"]),
            seq_label_fields: owned(&[
                "service_name=service",
                "service_name=Application",
                "service_name=application",
            ]),
            elasticsearch_label_fields: owned(&["service_name=service.name", "service_name=service"]),
            elasticsearch_message_field: String::new(),
        }
    }
}

impl InputSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        for (key, fields) in [
            ("inputs.seq_label_fields", &self.seq_label_fields),
            ("inputs.elasticsearch_label_fields", &self.elasticsearch_label_fields),
        ] {
            ensure(fields.len() <= MAX_FIELDS, key, "must not have more than 15 fields")?;
            let are_valid = fields.iter().all(|field| LabelField::parse(field).is_ok());
            ensure(are_valid, key, "must be fields such as host.name, or label=field")?;
        }
        Ok(())
    }
}

impl Section for DistributorSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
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
        self.inputs.check()?;
        let interval = self.rate_store.stream_rate_update_interval;
        ensure(interval > Span::ZERO, "rate_store.stream_rate_update_interval", "must be above 0")
    }
}

#[cfg(test)]
mod tests;
