//! The failures of a request. No text contains credentials, or the path of a URL.

use std::io;
use std::time::Duration;

use http::StatusCode;

use crate::proxy::InvalidProxy;
use crate::url::InvalidUrl;

/// The request got no complete response. After `Broken`, `Timeout` and `TooLarge`, the server may have handled it. After
/// the others, nothing was sent.
#[derive(Debug, thiserror::Error)]
pub enum HttpClientError {
    #[error(transparent)]
    Url(#[from] InvalidUrl),
    #[error(transparent)]
    InvalidProxy(#[from] InvalidProxy),
    #[error(
        "the proxy {proxy} refuses to reach {server} with {status}: check the user and password in the proxy's URL, \
         or add the host to NO_PROXY"
    )]
    ProxyRefuses { proxy: String, server: String, status: StatusCode },
    #[error("cannot connect to {server}")]
    Connect {
        server: String,
        #[source]
        source: io::Error,
    },
    /// Another try would get the same certificate.
    #[error("TLS handshake with {server} failed")]
    Tls {
        server: String,
        #[source]
        source: io::Error,
    },
    #[error("request failed")]
    Broken(#[from] hyper::Error),
    #[error("no response within {0:?}")]
    Timeout(Duration),
    #[error("the response exceeds {0} bytes")]
    TooLarge(usize),
}

impl HttpClientError {
    /// The error and its causes in one line.
    pub fn with_causes(&self) -> String {
        larch_types::with_causes(self)
    }
}
