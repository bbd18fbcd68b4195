//! `operational_config`: logging of pushes. Tenants override it under `configs` in the overrides file.

use larch_types::Section;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OperationalSettings {
    /// Logs every new stream.
    pub log_stream_creation: bool,
    /// Logs every push.
    pub log_push_request: bool,
    /// Logs every stream of every push.
    pub log_push_request_streams: bool,
    /// Client addresses whose streams are logged; empty means all.
    pub filter_push_request_streams_ips: Vec<String>,
    /// Logs a hash of the labels of every push.
    pub log_hash_of_labels: bool,
    /// Logs which label became `service_name`.
    pub log_service_name_discovery: bool,
    /// Logs the streams of duplicate lines.
    pub log_duplicate_stream_info: bool,
    /// Logs refused pushes at a limited rate.
    pub limited_log_push_errors: bool,
}

impl Default for OperationalSettings {
    fn default() -> Self {
        Self {
            log_stream_creation: false,
            log_push_request: false,
            log_push_request_streams: false,
            filter_push_request_streams_ips: Vec::new(),
            log_hash_of_labels: false,
            log_service_name_discovery: false,
            log_duplicate_stream_info: false,
            limited_log_push_errors: true,
        }
    }
}

impl Section for OperationalSettings {}
