//! Client settings: gRPC between services, and TLS for clients without other settings.

use larch_runtime::{TlsVersion, client_tls_files};
use larch_types::{ByteSize, InvalidSetting, NamedFile, OldKey, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// Settings of a gRPC client. Most blocks contain them as `grpc_client_config`; the block
/// `compactor_grpc_client` consists of them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GrpcClientSettings {
    /// Largest message that the client receives.
    pub max_recv_msg_size: ByteSize,
    /// Largest message that the client sends.
    pub max_send_msg_size: ByteSize,
    /// Compresses messages with `gzip`. `snappy` is not supported and leaves them as they are.
    pub grpc_compression: GrpcCompression,
    /// Delays between retries of a call.
    pub backoff_config: BackoffSettings,
    /// Ignored: the window has a fixed size.
    pub initial_stream_window_size: ByteSize,
    /// Ignored: the window has a fixed size.
    pub initial_connection_window_size: ByteSize,
    /// Enables TLS.
    pub tls_enabled: bool,
    /// File with the client certificate.
    pub tls_cert_path: String,
    /// File with the private key of the client certificate.
    pub tls_key_path: String,
    /// File with trusted CA certificates. Empty: the system's.
    pub tls_ca_path: String,
    /// Name that the server certificate must contain. Empty: the host name.
    pub tls_server_name: String,
    /// Accepts any server certificate.
    pub tls_insecure_skip_verify: bool,
    /// Lowest allowed TLS version.
    pub tls_min_version: TlsVersion,
    /// Timeout for connecting; 0 means a day.
    pub connect_timeout: Span,
    /// How long calls fail at once after three failed connections in a row. Doubles with each further failure.
    pub connect_backoff_base_delay: Span,
    /// Longest such time.
    pub connect_backoff_max_delay: Span,
    /// Idle time after which the client sends a keepalive ping.
    pub keepalive_time: Span,
    /// Timeout for the answer to a keepalive ping.
    pub keepalive_timeout: Span,
}

/// Compression methods that Loki's clients support.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GrpcCompression {
    #[default]
    #[serde(rename = "")]
    None,
    Gzip,
    Snappy,
}

/// Delays between retries.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BackoffSettings {
    /// First delay.
    pub min_period: Span,
    /// Longest delay.
    pub max_period: Span,
    /// Number of attempts.
    pub max_retries: u32,
}

/// TLS settings of a client without other settings.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsClientSettings {
    /// File with the client certificate.
    pub tls_cert_path: String,
    /// File with the private key of the client certificate.
    pub tls_key_path: String,
    /// File with trusted CA certificates. Empty: the system's.
    pub tls_ca_path: String,
    /// Name that the server certificate must contain. Empty: the host name.
    pub tls_server_name: String,
    /// Accepts any server certificate.
    pub tls_insecure_skip_verify: bool,
    /// Lowest allowed TLS version.
    pub tls_min_version: TlsVersion,
}

/// Settings block `ingester_client`: how distributors and queriers call ingesters.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IngesterClientSettings {
    /// Connection pool.
    pub pool_config: PoolSettings,
    /// Timeout of a call.
    pub remote_timeout: Span,
    /// gRPC settings. They also apply to calls to index gateways.
    pub grpc_client_config: GrpcClientSettings,
}

/// Settings of a connection pool.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PoolSettings {
    /// Interval at which connections to departed members are closed.
    pub client_cleanup_period: Span,
    /// Checks the health of ingesters every `client_cleanup_period`, and closes connections to unhealthy
    /// ones.
    pub health_check_ingesters: bool,
    /// Timeout of a health check.
    pub remote_timeout: Span,
}

impl Default for GrpcClientSettings {
    fn default() -> Self {
        Self {
            max_recv_msg_size: ByteSize::mib(100),
            max_send_msg_size: ByteSize::mib(100),
            grpc_compression: GrpcCompression::default(),
            backoff_config: BackoffSettings::default(),
            // Initial window size of HTTP/2.
            initial_stream_window_size: ByteSize::bytes(65_535),
            initial_connection_window_size: ByteSize::bytes(65_535),
            tls_enabled: false,
            tls_cert_path: String::new(),
            tls_key_path: String::new(),
            tls_ca_path: String::new(),
            tls_server_name: String::new(),
            tls_insecure_skip_verify: false,
            tls_min_version: TlsVersion::default(),
            connect_timeout: Span::from_secs(5),
            connect_backoff_base_delay: Span::from_secs(1),
            connect_backoff_max_delay: Span::from_secs(5),
            // As on the server: a query that meets two silent peers still ends within 15 s.
            keepalive_time: Span::from_secs(2),
            keepalive_timeout: Span::from_secs(3),
        }
    }
}

impl Default for BackoffSettings {
    fn default() -> Self {
        Self { min_period: Span::from_millis(100), max_period: Span::from_secs(10), max_retries: 10 }
    }
}

impl Default for IngesterClientSettings {
    fn default() -> Self {
        Self {
            pool_config: PoolSettings::default(),
            remote_timeout: Span::from_secs(5),
            grpc_client_config: GrpcClientSettings::default(),
        }
    }
}

impl Default for PoolSettings {
    fn default() -> Self {
        Self {
            client_cleanup_period: Span::from_secs(15),
            health_check_ingesters: true,
            remote_timeout: Span::from_secs(1),
        }
    }
}

const CLUSTER: &str = "memberlist.cluster_label separates clusters";
const RATE: &str = "the server limits the request rate";
const SUITES: &str = "all offered cipher suites are secure";

impl Section for GrpcClientSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::meaningless("rate_limit", RATE),
        OldKey::meaningless("rate_limit_burst", RATE),
        OldKey::meaningless("backoff_on_ratelimits", RATE),
        OldKey::meaningless("tls_cipher_suites", SUITES),
        OldKey::meaningless("cluster_validation", CLUSTER),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        self.check_at("")
    }

    fn files(&self) -> Vec<NamedFile> {
        self.files_at("")
    }
}

impl Section for IngesterClientSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::meaningless("grpc_client_config.rate_limit", RATE),
        OldKey::meaningless("grpc_client_config.rate_limit_burst", RATE),
        OldKey::meaningless("grpc_client_config.backoff_on_ratelimits", RATE),
        OldKey::meaningless("grpc_client_config.tls_cipher_suites", SUITES),
        OldKey::meaningless("grpc_client_config.cluster_validation", CLUSTER),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        for (key, span) in [
            ("remote_timeout", self.remote_timeout),
            ("pool_config.client_cleanup_period", self.pool_config.client_cleanup_period),
            ("pool_config.remote_timeout", self.pool_config.remote_timeout),
        ] {
            ensure(span > Span::ZERO, key, "must be above 0")?;
        }
        self.grpc_client_config.check_at("grpc_client_config.")
    }

    fn files(&self) -> Vec<NamedFile> {
        self.grpc_client_config.files_at("grpc_client_config.")
    }
}

impl GrpcClientSettings {
    /// Checks the settings of a client inside another block. `at` is the block's path with a trailing dot,
    /// for example `ingester_client.grpc_client_config.`.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        for (key, size) in
            [("max_recv_msg_size", self.max_recv_msg_size), ("max_send_msg_size", self.max_send_msg_size)]
        {
            ensure(size.as_u64() > 0, &format!("{at}{key}"), "must be above 0")?;
        }
        for (key, span) in [
            ("connect_backoff_base_delay", self.connect_backoff_base_delay),
            ("keepalive_time", self.keepalive_time),
            ("keepalive_timeout", self.keepalive_timeout),
        ] {
            ensure(span > Span::ZERO, &format!("{at}{key}"), "must be above 0")?;
        }
        ensure(!self.connect_timeout.is_negative(), &format!("{at}connect_timeout"), "must not be negative")?;
        ensure(
            self.connect_backoff_max_delay >= self.connect_backoff_base_delay,
            &format!("{at}connect_backoff_max_delay"),
            "must not be below connect_backoff_base_delay",
        )?;
        self.backoff_config.check_at(&format!("{at}backoff_config."))?;
        check_pair(at, &self.tls_cert_path, &self.tls_key_path)
    }

    pub fn files_at(&self, at: &str) -> Vec<NamedFile> {
        client_tls_files(at, &self.tls_cert_path, &self.tls_key_path, &self.tls_ca_path)
    }
}

impl BackoffSettings {
    /// Like [`GrpcClientSettings::check_at`].
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(self.min_period > Span::ZERO, &format!("{at}min_period"), "must be above 0")?;
        ensure(self.max_period >= self.min_period, &format!("{at}max_period"), "must not be below min_period")
    }
}

impl TlsClientSettings {
    /// Like [`GrpcClientSettings::check_at`].
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        check_pair(at, &self.tls_cert_path, &self.tls_key_path)
    }

    pub fn files_at(&self, at: &str) -> Vec<NamedFile> {
        client_tls_files(at, &self.tls_cert_path, &self.tls_key_path, &self.tls_ca_path)
    }
}

fn check_pair(at: &str, cert: &str, key: &str) -> Result<(), InvalidSetting> {
    ensure(
        cert.is_empty() == key.is_empty(),
        &format!("{at}tls_key_path"),
        "must be set exactly if tls_cert_path is",
    )
}

#[cfg(test)]
mod tests;
