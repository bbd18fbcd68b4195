//! Settings of gRPC clients.

use larch_runtime::{TlsVersion, client_tls_files};
use larch_types::{ByteSize, InvalidSetting, NamedFile, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// Settings of a gRPC client. Most blocks contain them as `grpc_client_config`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GrpcClientSettings {
    /// Largest message that the client receives.
    pub max_recv_msg_size: ByteSize,
    /// Largest message that the client sends.
    pub max_send_msg_size: ByteSize,
    /// Compresses messages with `gzip`. `snappy` is not supported and leaves them as they are.
    pub grpc_compression: GrpcCompression,
    /// Delays before a querier connects to a frontend again.
    pub backoff_config: BackoffSettings,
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
    /// Number of tries.
    pub max_retries: u32,
}

/// Settings block `ingester_client`: how distributors and queriers call ingesters.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IngesterClientSettings {
    /// Timeout of a call.
    pub remote_timeout: Span,
    /// gRPC settings. They also apply to calls to index gateways.
    pub grpc_client_config: GrpcClientSettings,
}

impl Default for GrpcClientSettings {
    fn default() -> Self {
        Self {
            max_recv_msg_size: ByteSize::mib(100),
            max_send_msg_size: ByteSize::mib(100),
            grpc_compression: GrpcCompression::default(),
            backoff_config: BackoffSettings::default(),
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
        Self { remote_timeout: Span::from_secs(5), grpc_client_config: GrpcClientSettings::default() }
    }
}

impl Section for IngesterClientSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.remote_timeout > Span::ZERO, "remote_timeout", "must be above 0")?;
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
        ensure(
            self.tls_cert_path.is_empty() == self.tls_key_path.is_empty(),
            &format!("{at}tls_key_path"),
            "must be set exactly if tls_cert_path is",
        )
    }

    pub fn files_at(&self, at: &str) -> Vec<NamedFile> {
        client_tls_files(at, &self.tls_cert_path, &self.tls_key_path, &self.tls_ca_path)
    }
}

impl BackoffSettings {
    fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(self.min_period > Span::ZERO, &format!("{at}min_period"), "must be above 0")?;
        ensure(self.max_period >= self.min_period, &format!("{at}max_period"), "must not be below min_period")
    }
}

#[cfg(test)]
mod tests;
