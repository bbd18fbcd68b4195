//! Settings of a client.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;

use crate::proxy::Proxies;
use crate::tls::{ClientTls, TlsError};
use crate::url::Url;

/// Settings of connections.
#[derive(Debug, Clone)]
pub struct HttpOptions {
    /// For servers and proxies. `None` trusts the authorities of the system, which the first handshake reads.
    pub tls: Option<Arc<ClientConfig>>,
    /// Expected name in the server's certificate. Empty means the host of the URL.
    pub server_name: String,
    pub proxies: Proxies,
    /// A Unix socket that replaces the network, and with it TLS and proxies.
    pub socket: Option<PathBuf>,
    pub connect_timeout: Duration,
    /// For a TLS handshake, and for the answer of a proxy that is asked for a tunnel.
    pub handshake_timeout: Duration,
    /// A connection that was idle for longer is not used again.
    pub idle_timeout: Duration,
    /// More requests than this may run at once. Their connections are closed afterwards.
    pub max_idle_per_host: usize,
}

impl Default for HttpOptions {
    /// Uses the proxies of the environment.
    fn default() -> Self {
        Self {
            tls: None,
            server_name: String::new(),
            proxies: Proxies::from_environment(),
            socket: None,
            // Linux sends four SYNs in this time.
            connect_timeout: Duration::from_secs(10),
            // The defaults of Go, which servers and load balancers expect.
            handshake_timeout: Duration::from_secs(10),
            idle_timeout: Duration::from_secs(90),
            max_idle_per_host: 16,
        }
    }
}

impl HttpOptions {
    /// Reads the certificates if this URL or its proxy needs TLS. So plain HTTP works on a system without any.
    pub fn with_tls_for(mut self, url: &Url, tls: ClientTls<'_>) -> Result<Self, TlsError> {
        let proxy = self.proxies.choose(&url.origin()).unwrap_or_default();
        if url.is_secure() || proxy.is_some_and(Url::is_secure) {
            self.tls = Some(Arc::new(tls.config()?));
        }
        Ok(self)
    }
}
