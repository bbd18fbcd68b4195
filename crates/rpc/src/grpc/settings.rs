//! Connection parameters, and their conversion from the configuration.

use std::num::NonZeroUsize;
use std::time::Duration;

use larch_runtime::{ClientCertificates, ClientTls, MEMBER_PROTOCOL, MemberConnector, TlsError};
use larch_types::Span;
use tonic::codec::CompressionEncoding;
use tracing::warn;

use crate::context::MAX_WAIT;
use crate::{GrpcClientSettings, GrpcCompression};

/// Servers limit the calls per connection; Larch's default is 100. Four connections carry the long-running
/// tails and pulls of a busy process and leave room for short calls.
const CONNECTIONS_PER_SERVICE: NonZeroUsize = NonZeroUsize::new(4).unwrap();

/// Enough for all four services of 256 processes.
const MAX_SERVICES: NonZeroUsize = NonZeroUsize::new(1024).unwrap();

/// Size limits of messages. Larger ones fail with [`TooLarge`](larch_types::ErrorKind::TooLarge).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageLimits {
    pub max_send_bytes: usize,
    pub max_receive_bytes: usize,
}

/// Parameters of connections to other processes.
#[derive(Debug, Clone)]
pub struct GrpcSettings {
    pub limits: MessageLimits,
    pub connect_timeout: Duration,
    /// Interval of pings on an idle connection. A process that disappeared is noticed after this interval
    /// plus `keepalive_timeout`.
    pub keepalive_time: Duration,
    pub keepalive_timeout: Duration,
    /// How long calls fail at once after several failed connections in a row. Doubles with further failures.
    pub retry_delay: Duration,
    pub max_retry_delay: Duration,
    /// Compresses messages in both directions.
    pub compression: Option<CompressionEncoding>,
    /// Number of connections to one service of one process.
    pub connections_per_service: NonZeroUsize,
    /// Number of services in the connection pool. The least recently used are evicted.
    pub max_services: NonZeroUsize,
    pub connector: MemberConnector,
}

impl GrpcSettings {
    /// Reads the TLS files, so call it only at startup.
    pub fn from_client(client: &GrpcClientSettings) -> Result<Self, TlsError> {
        let GrpcClientSettings {
            max_recv_msg_size,
            max_send_msg_size,
            connect_backoff_base_delay,
            connect_backoff_max_delay,
            grpc_compression,
            connect_timeout,
            keepalive_time,
            keepalive_timeout,
            // Callers retry; a transport does not.
            backoff_config: _,
            tls_enabled,
            // `certificates` reads these.
            tls_cert_path: _,
            tls_key_path: _,
            tls_ca_path: _,
            tls_server_name: _,
            tls_insecure_skip_verify: _,
            tls_min_version: _,
        } = client;
        // gRPC requires HTTP/2 as application protocol.
        let certificates = tls_enabled.then(|| client.certificates(&[MEMBER_PROTOCOL, b"h2"])).transpose()?;
        Ok(Self {
            limits: MessageLimits {
                max_send_bytes: max_send_msg_size.as_usize(),
                max_receive_bytes: max_recv_msg_size.as_usize(),
            },
            connect_timeout: if connect_timeout.is_zero() { MAX_WAIT } else { bounded(*connect_timeout) },
            keepalive_time: bounded(*keepalive_time),
            keepalive_timeout: bounded(*keepalive_timeout),
            retry_delay: bounded(*connect_backoff_base_delay),
            max_retry_delay: bounded(*connect_backoff_max_delay),
            compression: compression(*grpc_compression),
            connections_per_service: CONNECTIONS_PER_SERVICE,
            max_services: MAX_SERVICES,
            connector: MemberConnector { certificates, ..MemberConnector::default() },
        })
    }
}

impl GrpcClientSettings {
    /// Reads the TLS files. `protocols` are offered to servers (ALPN).
    pub fn certificates(&self, protocols: &[&[u8]]) -> Result<ClientCertificates, TlsError> {
        let tls = ClientTls {
            cert_path: &self.tls_cert_path,
            key_path: &self.tls_key_path,
            ca_path: &self.tls_ca_path,
            insecure_skip_verify: self.tls_insecure_skip_verify,
            min_version: self.tls_min_version,
        };
        let server_name = (!self.tls_server_name.is_empty()).then(|| self.tls_server_name.clone());
        ClientCertificates::read(tls, protocols, server_name)
    }
}

fn compression(configured: GrpcCompression) -> Option<CompressionEncoding> {
    match configured {
        GrpcCompression::None => None,
        GrpcCompression::Gzip => Some(CompressionEncoding::Gzip),
        GrpcCompression::Snappy => {
            // People choose snappy because it costs little CPU time. Gzip would cost much more.
            warn!("grpc_compression: messages are not compressed, because snappy is not supported");
            None
        }
    }
}

/// Limits durations to what timers accept.
fn bounded(span: Span) -> Duration {
    span.to_std().min(MAX_WAIT)
}

#[cfg(test)]
mod tests {
    use larch_testkit::certificates::TestCertificate;
    use larch_types::ByteSize;

    use super::*;

    #[test]
    fn client_settings_are_converted() {
        let client = GrpcClientSettings {
            max_recv_msg_size: ByteSize::mib(64),
            max_send_msg_size: ByteSize::mib(32),
            connect_timeout: Span::from_secs(7),
            keepalive_time: Span::from_secs(8),
            keepalive_timeout: Span::from_secs(9),
            // Not read, because TLS is disabled.
            tls_ca_path: "/nowhere".to_owned(),
            ..GrpcClientSettings::default()
        };
        let settings = GrpcSettings::from_client(&client).unwrap();
        let limits = MessageLimits { max_send_bytes: 32 << 20, max_receive_bytes: 64 << 20 };
        assert_eq!(settings.limits, limits);
        assert_eq!(settings.connect_timeout, Duration::from_secs(7));
        assert_eq!(settings.keepalive_time, Duration::from_secs(8));
        assert_eq!(settings.keepalive_timeout, Duration::from_secs(9));
        assert!(settings.connector.certificates.is_none());
    }

    #[test]
    fn timers_are_bounded() {
        for (connect_timeout, wait) in
            [(Span::ZERO, MAX_WAIT), (Span::from_nanos(1), Duration::from_nanos(1)), (Span::MAX, MAX_WAIT)]
        {
            let client = GrpcClientSettings {
                connect_timeout,
                keepalive_time: Span::MAX,
                keepalive_timeout: Span::MAX,
                ..GrpcClientSettings::default()
            };
            assert_eq!(client.check_at(""), Ok(()));
            let settings = GrpcSettings::from_client(&client).unwrap();
            assert_eq!(settings.connect_timeout, wait);
            assert_eq!((settings.keepalive_time, settings.keepalive_timeout), (MAX_WAIT, MAX_WAIT));
        }
    }

    #[test]
    fn errors_name_the_unreadable_file() {
        let made = tempfile::tempdir().unwrap();
        let folder = made.path().display();
        let certificate = TestCertificate::self_signed(&["larch.test"]);
        for name in ["server.pem", "authority.pem"] {
            std::fs::write(made.path().join(name), &certificate.pem).unwrap();
        }
        std::fs::write(made.path().join("server.key"), &certificate.key).unwrap();
        for ([cert, key, ca], refusal) in [
            (["server.pem", "server.key", "authority.pem"], String::new()),
            (["1.pem", "server.key", "authority.pem"], format!("read {folder}/1.pem")),
            (["server.pem", "2.key", "authority.pem"], format!("read {folder}/2.key")),
            (["server.pem", "server.key", "3.pem"], format!("read {folder}/3.pem")),
        ] {
            let client = GrpcClientSettings {
                tls_enabled: true,
                tls_cert_path: format!("{folder}/{cert}"),
                tls_key_path: format!("{folder}/{key}"),
                tls_ca_path: format!("{folder}/{ca}"),
                ..GrpcClientSettings::default()
            };
            let refused = GrpcSettings::from_client(&client).err().map(|error| error.to_string());
            assert_eq!(refused.unwrap_or_default(), refusal);
        }
    }
}
