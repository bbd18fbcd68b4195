//! Settings of a client.

use std::path::{Path, PathBuf};
use std::time::Duration;

use http::HeaderValue;
use larch_http::{ClientTls, HttpOptions, Proxies, basic_auth};
use larch_types::Secret;

use crate::endpoint::{Endpoint, Scheme};
use crate::error::SetupError;
use crate::retry::Retries;

#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// Value of the header `X-Scope-OrgID`. A query may name several tenants: `a|b`.
    pub tenant: Option<String>,
    /// They replace a user and a password in the address.
    pub credentials: Option<Credentials>,
    /// Only used for `https` addresses.
    pub tls: TlsOptions,
    /// By default, those of the environment.
    pub proxies: Proxies,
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

/// Files in PEM format.
#[derive(Debug, Clone, Default)]
pub struct TlsOptions {
    /// CA certificates that replace those of the system and of `SSL_CERT_FILE`.
    pub ca_file: Option<PathBuf>,
    pub client_certificate: Option<ClientCertificate>,
}

/// The client's identity, for servers that ask for one.
#[derive(Debug, Clone)]
pub struct ClientCertificate {
    pub cert_file: PathBuf,
    pub key_file: PathBuf,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            tenant: None,
            credentials: None,
            tls: TlsOptions::default(),
            proxies: Proxies::from_environment(),
            retries: Retries::default(),
            // Longer than the default query timeout of a server.
            timeout: Duration::from_secs(600),
            max_response_bytes: 512 << 20,
        }
    }
}

impl ClientOptions {
    /// Reads the TLS files.
    pub(crate) fn http(&self, endpoint: &Endpoint) -> Result<HttpOptions, SetupError> {
        let text = |path: Option<&Path>| path.map(|path| path.display().to_string()).unwrap_or_default();
        let own = self.tls.client_certificate.as_ref();
        let tls = ClientTls {
            cert_path: &text(own.map(|own| own.cert_file.as_path())),
            key_path: &text(own.map(|own| own.key_file.as_path())),
            ca_path: &text(self.tls.ca_file.as_deref()),
            insecure_skip_verify: endpoint.scheme == Scheme::HttpsInsecure,
            ..ClientTls::default()
        };
        let options = HttpOptions { proxies: self.proxies.clone(), ..HttpOptions::default() };
        options.with_tls_for(&endpoint.url, tls).map_err(SetupError::Tls)
    }
}

impl Credentials {
    pub(crate) fn header(&self) -> Result<HeaderValue, SetupError> {
        let text = match self {
            Self::Basic { username, password } => return Ok(basic_auth(username, password.reveal())),
            Self::Bearer(token) => format!("Bearer {}", token.reveal()),
        };
        let mut value = HeaderValue::try_from(text).map_err(|_| SetupError::Token)?;
        // Hides the value from `Debug`.
        value.set_sensitive(true);
        Ok(value)
    }
}
