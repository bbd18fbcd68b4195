//! Settings for evaluating the queries of rules.

use larch_rpc::{GrpcClientSettings, GrpcCompression};
use larch_runtime::TlsVersion;
use larch_types::{ByteSize, InvalidSetting, NamedFile, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EvaluationSettings {
    /// Where queries are evaluated.
    pub mode: EvaluationMode,
    /// Maximum delay of a rule. Each rule gets a fixed delay up to this, so that rules do not all run at once.
    pub max_jitter: Span,
    /// Query frontends for `mode: remote`.
    pub query_frontend: QueryFrontendSettings,
}

/// Where the queries of rules are evaluated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EvaluationMode {
    /// In this process if it has a query-frontend, otherwise in any of the cluster.
    #[default]
    Local,
    /// In the query-frontend at `query_frontend.address`.
    Remote,
}

/// Address of the query frontends and the settings of the gRPC client.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueryFrontendSettings {
    /// Address as `host:port` or `dns:///host:port`; empty finds them through membership.
    pub address: String,
    /// Maximum size of received messages.
    pub max_recv_msg_size: ByteSize,
    /// Maximum size of sent messages.
    pub max_send_msg_size: ByteSize,
    /// Compression of sent messages.
    pub grpc_compression: GrpcCompression,
    /// Enables TLS.
    pub tls_enabled: bool,
    /// File with the client certificate.
    pub tls_cert_path: String,
    /// File with the client's private key.
    pub tls_key_path: String,
    /// File with trusted CA certificates; empty means those of the system.
    pub tls_ca_path: String,
    /// Expected name in the server certificate; empty means the host name.
    pub tls_server_name: String,
    /// Disables certificate verification.
    pub tls_insecure_skip_verify: bool,
    /// Minimum TLS version.
    pub tls_min_version: TlsVersion,
    /// Timeout for connecting; 0 means none.
    pub connect_timeout: Span,
    /// Initial delay between retries to connect.
    pub connect_backoff_base_delay: Span,
    /// Maximum delay between retries to connect.
    pub connect_backoff_max_delay: Span,
    /// Idle time before a keepalive ping.
    pub keepalive_time: Span,
    /// Timeout for the response to a ping.
    pub keepalive_timeout: Span,
}

impl Default for QueryFrontendSettings {
    fn default() -> Self {
        let client = GrpcClientSettings::default();
        Self {
            address: String::new(),
            max_recv_msg_size: client.max_recv_msg_size,
            max_send_msg_size: client.max_send_msg_size,
            grpc_compression: client.grpc_compression,
            tls_enabled: client.tls_enabled,
            tls_cert_path: client.tls_cert_path,
            tls_key_path: client.tls_key_path,
            tls_ca_path: client.tls_ca_path,
            tls_server_name: client.tls_server_name,
            tls_insecure_skip_verify: client.tls_insecure_skip_verify,
            tls_min_version: client.tls_min_version,
            connect_timeout: client.connect_timeout,
            connect_backoff_base_delay: client.connect_backoff_base_delay,
            connect_backoff_max_delay: client.connect_backoff_max_delay,
            keepalive_time: client.keepalive_time,
            keepalive_timeout: client.keepalive_timeout,
        }
    }
}

impl QueryFrontendSettings {
    /// Returns the settings of the gRPC client.
    pub fn grpc_client(&self) -> GrpcClientSettings {
        GrpcClientSettings {
            max_recv_msg_size: self.max_recv_msg_size,
            max_send_msg_size: self.max_send_msg_size,
            grpc_compression: self.grpc_compression,
            tls_enabled: self.tls_enabled,
            tls_cert_path: self.tls_cert_path.clone(),
            tls_key_path: self.tls_key_path.clone(),
            tls_ca_path: self.tls_ca_path.clone(),
            tls_server_name: self.tls_server_name.clone(),
            tls_insecure_skip_verify: self.tls_insecure_skip_verify,
            tls_min_version: self.tls_min_version,
            connect_timeout: self.connect_timeout,
            connect_backoff_base_delay: self.connect_backoff_base_delay,
            connect_backoff_max_delay: self.connect_backoff_max_delay,
            keepalive_time: self.keepalive_time,
            keepalive_timeout: self.keepalive_timeout,
            ..GrpcClientSettings::default()
        }
    }
}

impl EvaluationSettings {
    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(!self.max_jitter.is_negative(), &format!("{at}max_jitter"), "must not be negative")?;
        self.query_frontend.grpc_client().check_at(&format!("{at}query_frontend."))
    }

    pub(super) fn files_at(&self, at: &str) -> Vec<NamedFile> {
        self.query_frontend.grpc_client().files_at(&format!("{at}query_frontend."))
    }
}
