//! Settings of a client.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;
use larch_types::Secret;

use crate::error::SetupError;
use crate::retry::Retries;
use crate::tls::TlsOptions;

#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// Value of the header `X-Scope-OrgID`. A query may name several tenants: `a|b`.
    pub tenant: Option<String>,
    pub credentials: Option<Credentials>,
    /// Only used for `https` addresses.
    pub tls: TlsOptions,
    pub retries: Retries,
    /// Limit for a whole call, including its retries.
    pub timeout: Duration,
    /// Limit for everything that is held in memory: a whole response, or one message of a tail.
    pub max_response_bytes: usize,
}

/// Content of the header `Authorization`.
#[derive(Debug, Clone)]
pub enum Credentials {
    Basic { username: String, password: Secret },
    Bearer(Secret),
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            tenant: None,
            credentials: None,
            tls: TlsOptions::default(),
            retries: Retries::default(),
            // Longer than the default query timeout of a server.
            timeout: Duration::from_secs(600),
            max_response_bytes: 512 << 20,
        }
    }
}

impl Credentials {
    pub(crate) fn header(&self) -> Result<HeaderValue, SetupError> {
        let text = match self {
            Self::Basic { username, password } => {
                format!("Basic {}", STANDARD.encode(format!("{username}:{}", password.reveal())))
            }
            Self::Bearer(token) => format!("Bearer {}", token.reveal()),
        };
        let mut value = HeaderValue::try_from(text).map_err(|_| SetupError::Token)?;
        // Hides the value from `Debug`.
        value.set_sensitive(true);
        Ok(value)
    }
}
