//! Settings of the servers: addresses, timeouts, limits, TLS, and request logs.

mod tls;

use larch_http::TlsVersion;
use larch_telemetry::{LogFormat, LogLevel};
use larch_types::{ByteSize, InvalidSetting, NamedFile, Section, Span, ensure};
use serde::{Deserialize, Serialize};

pub use tls::{ClientAuthType, ServerTlsSettings, client_tls_files};

/// The `server` block.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServerSettings {
    /// Address to serve HTTP on; empty means all.
    pub http_listen_address: String,
    /// Port to serve HTTP on; 0 selects a free one.
    pub http_listen_port: u16,
    /// Maximum number of HTTP connections; 0 means 20,000, or three eighths of the open files that the system
    /// allows.
    pub http_listen_conn_limit: u32,
    /// Address to serve gRPC on; empty means all.
    pub grpc_listen_address: String,
    /// Port to serve gRPC on; 0 selects a free one.
    pub grpc_listen_port: u16,
    /// Maximum number of gRPC connections; 0 means 4,096, or an eighth of the open files that the system allows.
    pub grpc_listen_conn_limit: u32,
    /// Further port for OTLP over gRPC and HTTP, usually 4317. It has the address and TLS of the HTTP port.
    pub otlp_listen_port: Option<u16>,
    /// Further port for Seq's clients, usually 5341. It has the address and TLS of the HTTP port.
    pub seq_listen_port: Option<u16>,
    /// Further port for Elasticsearch's clients, usually 9200. It has the address and TLS of the HTTP port.
    pub elasticsearch_listen_port: Option<u16>,
    /// Must be false: the PROXY protocol is not supported.
    pub proxy_protocol_enabled: bool,
    /// Lowest TLS version to accept, at least 1.2.
    pub tls_min_version: TlsVersion,
    /// TLS of the HTTP port.
    pub http_tls_config: ServerTlsSettings,
    /// Lets the HTTP port accept plain text although it has a certificate, while clients move to HTTPS.
    pub http_tls_optional: bool,
    /// TLS of the gRPC port.
    pub grpc_tls_config: ServerTlsSettings,
    /// Serves `/metrics` and the other operational pages.
    pub register_instrumentation: bool,
    /// Time for open requests to finish during shutdown.
    pub graceful_shutdown_timeout: Span,
    /// Timeout for reading a request, including its body; 0 means no limit.
    pub http_server_read_timeout: Span,
    /// Timeout for reading a request's headers; 0 means the timeout of the whole request.
    pub http_server_read_header_timeout: Span,
    /// Maximum time during which a client reads nothing of a response; 0 means no limit.
    pub http_server_write_timeout: Span,
    /// Maximum time that a connection may stay open without a request.
    pub http_server_idle_timeout: Span,
    /// Maximum size of a received gRPC message.
    pub grpc_server_max_recv_msg_size: ByteSize,
    /// Maximum size of a sent gRPC message.
    pub grpc_server_max_send_msg_size: ByteSize,
    /// Maximum number of concurrent calls on one gRPC connection; 0 means no limit.
    pub grpc_server_max_concurrent_streams: u32,
    /// Maximum time that a gRPC connection may stay open without a call; the default is 5 minutes.
    pub grpc_server_max_connection_idle: Span,
    /// Maximum age of a gRPC connection.
    pub grpc_server_max_connection_age: Span,
    /// Time for its calls to finish after that.
    pub grpc_server_max_connection_age_grace: Span,
    /// Time without data on a gRPC connection after which the client is pinged.
    pub grpc_server_keepalive_time: Span,
    /// Timeout of the ping.
    pub grpc_server_keepalive_timeout: Span,
    /// Format of Larch's own log lines.
    pub log_format: LogFormat,
    /// Minimum level of Larch's own log lines.
    pub log_level: LogLevel,
    /// Logs the client's address with each request.
    pub log_source_ips_enabled: bool,
    /// Logs all addresses from proxy headers, not only the first.
    pub log_source_ips_full: bool,
    /// Header with the client's address; empty means X-Real-IP, X-Forwarded-For and Forwarded.
    pub log_source_ips_header: String,
    /// Logs the headers of each request.
    pub log_request_headers: bool,
    /// Logs every request at level info instead of debug.
    pub log_request_at_info_level_enabled: bool,
    /// Headers that are never logged.
    pub log_request_exclude_headers_list: Vec<String>,
    /// Path under which everything is served, such as `/loki`.
    pub http_path_prefix: String,
    /// Additional names of this server, for reverse proxies: `logs.example.com`, `*.example.com`, or `*` for any.
    pub allowed_hosts: Vec<String>,
    /// Sites whose pages may push logs, and nothing else: `https://shop.example.com` or `https://*.example.com`.
    pub push_origins: Vec<String>,
}

impl Default for ServerSettings {
    fn default() -> Self {
        Self {
            http_listen_address: String::new(),
            http_listen_port: 3100,
            http_listen_conn_limit: 0,
            grpc_listen_address: String::new(),
            grpc_listen_port: 9095,
            grpc_listen_conn_limit: 0,
            otlp_listen_port: None,
            seq_listen_port: None,
            elasticsearch_listen_port: None,
            proxy_protocol_enabled: false,
            tls_min_version: TlsVersion::default(),
            http_tls_config: ServerTlsSettings::default(),
            http_tls_optional: false,
            grpc_tls_config: ServerTlsSettings::default(),
            register_instrumentation: true,
            graceful_shutdown_timeout: Span::from_secs(30),
            http_server_read_timeout: Span::from_secs(30),
            http_server_read_header_timeout: Span::ZERO,
            http_server_write_timeout: Span::from_secs(30),
            http_server_idle_timeout: Span::from_mins(2),
            grpc_server_max_recv_msg_size: ByteSize::mib(4),
            grpc_server_max_send_msg_size: ByteSize::mib(4),
            grpc_server_max_concurrent_streams: 100,
            grpc_server_max_connection_idle: Span::MAX,
            grpc_server_max_connection_age: Span::MAX,
            grpc_server_max_connection_age_grace: Span::MAX,
            // A querier that has vanished keeps its pieces for this long. Loki waits for two hours.
            grpc_server_keepalive_time: Span::from_secs(2),
            grpc_server_keepalive_timeout: Span::from_secs(3),
            log_format: LogFormat::default(),
            log_level: LogLevel::default(),
            log_source_ips_enabled: false,
            log_source_ips_full: false,
            log_source_ips_header: String::new(),
            log_request_headers: false,
            log_request_at_info_level_enabled: false,
            log_request_exclude_headers_list: Vec::new(),
            http_path_prefix: String::new(),
            allowed_hosts: Vec::new(),
            push_origins: Vec::new(),
        }
    }
}

impl Section for ServerSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        self.check_ports()?;
        self.check_spans()?;
        for (key, size) in [
            ("grpc_server_max_recv_msg_size", self.grpc_server_max_recv_msg_size),
            ("grpc_server_max_send_msg_size", self.grpc_server_max_send_msg_size),
        ] {
            ensure(size.as_u64() > 0, key, "must be above 0")?;
        }
        ensure(
            !self.proxy_protocol_enabled,
            "proxy_protocol_enabled",
            "the PROXY protocol is not supported; set it to false, and let the proxy send X-Forwarded-For",
        )?;
        ensure(
            self.http_path_prefix.is_empty() || self.http_path_prefix.starts_with('/'),
            "http_path_prefix",
            "must begin with /",
        )?;
        for host in &self.allowed_hosts {
            let is_name = host == "*" || is_host_name(host.strip_prefix("*.").unwrap_or(host));
            ensure(
                is_name,
                "allowed_hosts",
                "must be host names without scheme and port, such as logs.example.com",
            )?;
        }
        ensure(
            self.push_origins.iter().all(|origin| is_origin(origin)),
            "push_origins",
            "must have a scheme, a host and no path, such as https://shop.example.com or http://localhost:5173",
        )?;
        self.http_tls_config.check_at("http_tls_config.")?;
        self.grpc_tls_config.check_at("grpc_tls_config.")
    }

    fn files(&self) -> Vec<NamedFile> {
        let mut files = self.http_tls_config.files_at("http_tls_config.");
        files.extend(self.grpc_tls_config.files_at("grpc_tls_config."));
        files
    }
}

/// Names of containers can contain underscores.
fn is_host_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

fn is_origin(text: &str) -> bool {
    let Some((scheme, address)) = text.split_once("://") else { return false };
    let (host, port) = address.split_once(':').unwrap_or((address, "0"));
    is_host_name(scheme)
        && is_host_name(host.strip_prefix("*.").unwrap_or(host))
        && port.parse::<u16>().is_ok()
}

impl ServerSettings {
    fn check_ports(&self) -> Result<(), InvalidSetting> {
        let same_port = self.http_listen_port != 0 && self.http_listen_port == self.grpc_listen_port;
        let same_address = self.http_listen_address == self.grpc_listen_address
            || self.http_listen_address.is_empty()
            || self.grpc_listen_address.is_empty();
        ensure(!(same_port && same_address), "grpc_listen_port", "must differ from http_listen_port")?;
        let mut taken = vec![self.http_listen_port];
        taken.extend(same_address.then_some(self.grpc_listen_port));
        for (key, port) in [
            ("otlp_listen_port", self.otlp_listen_port),
            ("seq_listen_port", self.seq_listen_port),
            ("elasticsearch_listen_port", self.elasticsearch_listen_port),
        ] {
            ensure(
                port.is_none_or(|port| port == 0 || !taken.contains(&port)),
                key,
                "must differ from the other ports",
            )?;
            taken.extend(port);
        }
        Ok(())
    }

    fn check_spans(&self) -> Result<(), InvalidSetting> {
        for (key, span) in [
            ("graceful_shutdown_timeout", self.graceful_shutdown_timeout),
            ("http_server_read_timeout", self.http_server_read_timeout),
            ("http_server_read_header_timeout", self.http_server_read_header_timeout),
            ("http_server_write_timeout", self.http_server_write_timeout),
            ("http_server_idle_timeout", self.http_server_idle_timeout),
            ("grpc_server_max_connection_age_grace", self.grpc_server_max_connection_age_grace),
        ] {
            ensure(!span.is_negative(), key, "must not be negative")?;
        }
        for (key, span) in [
            ("grpc_server_max_connection_idle", self.grpc_server_max_connection_idle),
            ("grpc_server_max_connection_age", self.grpc_server_max_connection_age),
            ("grpc_server_keepalive_time", self.grpc_server_keepalive_time),
            ("grpc_server_keepalive_timeout", self.grpc_server_keepalive_timeout),
        ] {
            ensure(span > Span::ZERO, key, "must be above 0")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
