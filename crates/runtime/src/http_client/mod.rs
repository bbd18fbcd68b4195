//! HTTP client for other systems: object stores, Alertmanagers, remote-write targets.
//!
//! The whole process uses the same TLS implementation. The client does not retry, because only its caller knows
//! whether that is useful.

mod connect;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::PROXY_AUTHORIZATION;
use http::uri::Scheme;
use http::{HeaderValue, Request, Response, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::ClientConfig;

pub use connect::{Connect, ConnectError};

/// Settings of connections.
#[derive(Debug, Clone)]
pub struct HttpOptions {
    /// `None` if TLS is not used.
    pub tls: Option<Arc<ClientConfig>>,
    /// Expected name in the server's certificate. `None` means the host name.
    pub server_name: Option<String>,
    /// `None` for direct connections.
    pub proxy: Option<Proxy>,
    pub connect_timeout: Duration,
    pub handshake_timeout: Duration,
    pub idle_timeout: Duration,
    pub max_idle_per_host: usize,
}

/// An HTTP proxy. It forwards plain requests, and opens a tunnel for those with TLS.
#[derive(Debug, Clone)]
pub struct Proxy {
    pub uri: Uri,
    /// Value of the header `Proxy-Authorization`.
    pub authorization: Option<HeaderValue>,
}

impl Default for HttpOptions {
    fn default() -> Self {
        Self {
            tls: None,
            server_name: None,
            proxy: None,
            connect_timeout: Duration::from_secs(5),
            handshake_timeout: Duration::from_secs(5),
            idle_timeout: Duration::from_secs(90),
            max_idle_per_host: 4,
        }
    }
}

/// The request got no complete response.
#[derive(Debug, thiserror::Error)]
pub enum HttpClientError {
    #[error("request failed")]
    Request(#[source] hyper_util::client::legacy::Error),
    #[error("cannot read the response: {0}")]
    Body(Box<dyn std::error::Error + Send + Sync>),
    #[error("no response within {0:?}")]
    Timeout(Duration),
}

/// Client with a pool of connections. Clones share it.
#[derive(Debug, Clone)]
pub struct HttpClient {
    client: Client<Connect, Full<Bytes>>,
    proxy_authorization: Option<HeaderValue>,
}

impl HttpClient {
    pub fn new(options: &HttpOptions) -> Self {
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .timer(TokioTimer::new())
            .pool_idle_timeout(options.idle_timeout)
            .pool_max_idle_per_host(options.max_idle_per_host)
            .build(Connect::new(options));
        Self {
            client,
            proxy_authorization: options.proxy.as_ref().and_then(|proxy| proxy.authorization.clone()),
        }
    }

    /// Sends a request and reads its response of at most `max_bytes`.
    ///
    /// # Cancel safety
    /// After a drop, the server may have handled the request or not.
    pub async fn send(
        &self,
        mut request: Request<Bytes>,
        timeout: Duration,
        max_bytes: usize,
    ) -> Result<Response<Bytes>, HttpClientError> {
        // In a tunnel, the header would reach the server.
        if let Some(authorization) = &self.proxy_authorization
            && request.uri().scheme() != Some(&Scheme::HTTPS)
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, authorization.clone());
        }
        let exchange = async {
            let response =
                self.client.request(request.map(Full::new)).await.map_err(HttpClientError::Request)?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, max_bytes).collect().await.map_err(HttpClientError::Body)?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        tokio::time::timeout(timeout, exchange).await.unwrap_or(Err(HttpClientError::Timeout(timeout)))
    }
}

impl HttpClientError {
    /// The error and its causes in one line.
    pub fn with_causes(&self) -> String {
        larch_types::with_causes(self)
    }
}
