//! Errors of the client. Each text includes its causes, so it can be shown as it is.

use std::error::Error;
use std::io;
use std::time::Duration;

use http::StatusCode;
use larch_http::{HttpClientError, TlsError};
use larch_types::with_causes;

/// The address or the options of a client are invalid.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("{address}: {problem}")]
    Address { address: String, problem: String },
    #[error("the address contains `@` after its host: in a password, write `/` as %2F and `?` as %3F")]
    CredentialsInAddress,
    #[error("the bearer token contains a line break or another control character")]
    Token,
    #[error("{}", with_causes(.0))]
    Tls(TlsError),
    #[error("start a runtime: {0}")]
    Runtime(io::Error),
}

/// A request failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// HTTP cannot carry the request, so nothing was sent.
    #[error("invalid request: {0}")]
    InvalidRequest(#[from] http::Error),
    /// Nothing was sent.
    #[error("{server}: cannot connect: {cause}")]
    Connect { server: String, cause: io::Error },
    /// Nothing was sent, and another try would get the same certificate.
    #[error("{server}: TLS handshake failed: {cause}")]
    Tls { server: String, cause: io::Error },
    /// Nothing was sent, and another try would fail too: the proxy or the URL needs a change.
    #[error("{server}: {cause}")]
    Route { server: String, cause: String },
    /// The server may have handled the request or not.
    #[error("{server}: request failed: {cause}")]
    Broken { server: String, cause: String },
    /// The server may have handled the request or not.
    #[error("{server}: no response within {limit:?}")]
    Timeout { server: String, limit: Duration },
    #[error("{server}: the response exceeds {limit} bytes")]
    TooLarge { server: String, limit: usize },
    #[error("the server returned {status}: {text}")]
    Status { status: StatusCode, text: String },
    #[error("the server did not return the expected JSON: {0}")]
    Decode(#[from] serde_json::Error),
}

impl ClientError {
    /// Whether the key has used up its daily budget. Unlike other 429s, this one lasts until the end of the day.
    pub fn is_over_budget(&self) -> bool {
        matches!(self, Self::Status { status: StatusCode::TOO_MANY_REQUESTS, text } if text.contains("daily budget"))
    }

    pub(crate) fn broken(server: &impl ToString, error: &dyn Error) -> Self {
        Self::Broken { server: server.to_string(), cause: with_causes(error) }
    }

    pub(crate) fn from_http(server: &impl ToString, error: HttpClientError) -> Self {
        let server = server.to_string();
        match error {
            HttpClientError::Connect { source, .. } => Self::Connect { server, cause: source },
            HttpClientError::Tls { source, .. } => Self::Tls { server, cause: source },
            HttpClientError::Broken(error) => Self::broken(&server, &error),
            HttpClientError::Timeout(limit) => Self::Timeout { server, limit },
            HttpClientError::TooLarge(limit) => Self::TooLarge { server, limit },
            HttpClientError::Url(_)
            | HttpClientError::InvalidProxy(_)
            | HttpClientError::ProxyRefuses { .. } => Self::Route { server, cause: error.to_string() },
        }
    }

    pub(crate) fn status(status: StatusCode, body: &[u8]) -> Self {
        Self::Status { status, text: String::from_utf8_lossy(body).trim_end().to_owned() }
    }
}
