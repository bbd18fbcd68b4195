//! Shared parts of the remote stores: environment, HTTP settings and errors.

use std::sync::Arc;
use std::time::Duration;

use larch_http::{ClientTls, HttpOptions, Proxies};
use larch_telemetry::{Registry, Spec};
use larch_types::Span;
use object_store::RetryConfig;

use super::OpenError;
use crate::http::Connections;

/// Looks up environment variables. Cloud clients read credentials there.
pub type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

pub(super) struct Environment<'a> {
    pub(super) variables: Variables<'a>,
    pub(super) registry: &'a Registry,
}

impl Environment<'_> {
    /// A variable that is not empty.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        (self.variables)(name).filter(|value| !value.is_empty())
    }
}

/// HTTP settings of a store.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct HttpConfig {
    /// Path of the settings keys, with a dot at the end.
    pub(super) at: String,
    pub(super) cert_path: String,
    pub(super) key_path: String,
    pub(super) ca_path: String,
    pub(super) insecure_skip_verify: bool,
    pub(super) handshake_timeout: Duration,
    pub(super) head_timeout: Duration,
    pub(super) idle_timeout: Duration,
    pub(super) max_idle_per_host: usize,
}

/// Timeouts. A server in the same region responds in milliseconds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const HEAD_TIMEOUT: Duration = Duration::from_secs(120);

const REQUESTS: Spec<2> = Spec {
    name: "loki_objstore_bucket_transport_requests_total",
    help: "HTTP requests to the object store and its credential services.",
    labels: ["status_code", "method"],
};

impl HttpConfig {
    pub(super) fn new(at: &str) -> Self {
        Self {
            at: at.to_owned(),
            cert_path: String::new(),
            key_path: String::new(),
            ca_path: String::new(),
            insecure_skip_verify: false,
            handshake_timeout: HANDSHAKE_TIMEOUT,
            head_timeout: HEAD_TIMEOUT,
            idle_timeout: Duration::from_secs(90),
            max_idle_per_host: 100,
        }
    }

    pub(super) fn connections(
        &self,
        speaks_tls: bool,
        environment: &Environment<'_>,
    ) -> Result<Connections, OpenError> {
        Ok(Connections::new(
            &self.options(speaks_tls, environment)?,
            self.head_timeout,
            environment.registry.counter(REQUESTS),
        ))
    }

    /// Reads certificates only if TLS is used.
    pub(super) fn options(
        &self,
        speaks_tls: bool,
        environment: &Environment<'_>,
    ) -> Result<HttpOptions, OpenError> {
        let tls = ClientTls {
            cert_path: &self.cert_path,
            key_path: &self.key_path,
            ca_path: &self.ca_path,
            insecure_skip_verify: self.insecure_skip_verify,
            ..ClientTls::default()
        };
        let key = self.at.trim_end_matches('.').to_owned();
        let failed = |source| OpenError::Tls { key, source: Box::new(source) };
        // The proxy of a plain store may need the CA too.
        let tls = if speaks_tls || !self.ca_path.is_empty() {
            Some(Arc::new(tls.config().map_err(failed)?))
        } else {
            None
        };
        Ok(HttpOptions {
            tls,
            server_name: String::new(),
            proxies: Proxies::from_variables(environment.variables),
            socket: None,
            connect_timeout: CONNECT_TIMEOUT,
            handshake_timeout: self.handshake_timeout,
            idle_timeout: self.idle_timeout,
            max_idle_per_host: self.max_idle_per_host,
        })
    }
}

/// `Store` retries requests itself.
pub(super) fn no_retries() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

/// A duration, or `None` for 0.
pub(super) fn set(span: Span) -> Option<Duration> {
    u64::try_from(span.nanos()).ok().filter(|nanos| *nanos > 0).map(Duration::from_nanos)
}

/// Adds the settings key to client errors.
pub(super) fn client_error(at: &str) -> impl Fn(object_store::Error) -> OpenError {
    move |source| OpenError::Client { key: at.trim_end_matches('.').to_owned(), source }
}

/// Converts an endpoint to a URL. It can be a host without a scheme.
pub(super) fn endpoint_url(key: &str, endpoint: &str, insecure: bool) -> Result<url::Url, OpenError> {
    let scheme = if insecure { "http" } else { "https" };
    let text = if endpoint.contains("://") { endpoint.to_owned() } else { format!("{scheme}://{endpoint}") };
    let invalid = || OpenError::setting(key, "must be a host, host:port, or an http or https URL");
    let url = url::Url::parse(&text).map_err(|_| invalid())?;
    let usable = matches!(url.scheme(), "http" | "https") && url.host().is_some() && url.query().is_none();
    if !url.username().is_empty() || url.password().is_some() || !usable {
        return Err(invalid());
    }
    Ok(url)
}

/// `s3://minio:9000/logs`, or `s3://logs` without an endpoint.
pub(super) fn location(kind: &str, endpoint: &str, bucket: &str) -> String {
    let host = endpoint.split_once("://").map_or(endpoint, |(_, host)| host);
    match host.rsplit('@').next().unwrap_or(host).trim_end_matches('/') {
        "" => format!("{kind}://{bucket}"),
        host => format!("{kind}://{host}/{bucket}"),
    }
}
