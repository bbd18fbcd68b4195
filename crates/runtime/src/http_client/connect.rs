//! Creates TCP and TLS connections for HTTP clients.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::TryFutureExt;
use futures_util::future::BoxFuture;
use http::Uri;
use http::uri::Scheme;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use tower::Service;

use super::{HttpOptions, Proxy};

/// Keepalive interval for idle connections. The idle timeout of the pool is usually shorter.
const KEEPALIVE: Duration = Duration::from_secs(30);

/// The connection failed.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("connect to {host}")]
    Tcp {
        host: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    #[error("open a tunnel to {host} through the proxy")]
    Tunnel {
        host: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    #[error("TLS handshake with {host}")]
    Tls {
        host: String,
        #[source]
        source: io::Error,
    },
    #[error("no TLS handshake with {host} within {limit:?}")]
    Late { host: String, limit: Duration },
    #[error("invalid host name: {0}")]
    Name(String),
    #[error("{0} requires TLS, but the settings disable it")]
    NoTls(String),
}

/// The connector of a hyper client.
#[derive(Debug, Clone)]
pub struct Connect {
    tcp: HttpConnector,
    tls: Option<Arc<ClientConfig>>,
    server_name: Option<String>,
    proxy: Option<Proxy>,
    handshake_timeout: Duration,
}

type WireFuture = BoxFuture<'static, Result<Wire, ConnectError>>;

impl Connect {
    pub fn new(options: &HttpOptions) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(KEEPALIVE));
        tcp.set_connect_timeout(Some(options.connect_timeout));
        Self {
            tcp,
            tls: options.tls.clone(),
            server_name: options.server_name.clone(),
            proxy: options.proxy.clone(),
            handshake_timeout: options.handshake_timeout,
        }
    }

    fn connect_directly(&self, uri: Uri) -> WireFuture {
        let host = authority(&uri);
        let stream = self.tcp.clone().call(uri.clone());
        let wire = stream
            .map_ok(|stream| Wire { io: Box::new(stream), is_proxy: false })
            .map_err(|error| ConnectError::Tcp { host, source: error.into() });
        if is_secure(&uri) { self.add_tls(&uri, Box::pin(wire)) } else { Box::pin(wire) }
    }

    fn connect_through(&self, proxy: &Proxy, uri: Uri) -> WireFuture {
        let direct = Self { proxy: None, server_name: None, ..self.clone() };
        if !is_secure(&uri) {
            let wire = direct.connect_directly(proxy.uri.clone());
            return Box::pin(wire.map_ok(|wire| Wire { is_proxy: true, ..wire }));
        }
        let mut tunnel = Tunnel::new(proxy.uri.clone(), direct);
        if let Some(authorization) = &proxy.authorization {
            tunnel = tunnel.with_auth(authorization.clone());
        }
        let host = authority(&uri);
        let wire =
            tunnel.call(uri.clone()).map_err(|error| ConnectError::Tunnel { host, source: error.into() });
        self.add_tls(&uri, Box::pin(wire))
    }

    fn add_tls(&self, uri: &Uri, wire: WireFuture) -> WireFuture {
        let host = authority(uri);
        let tls = self.tls.clone();
        let limit = self.handshake_timeout;
        let host_name = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let name = self.server_name.clone().unwrap_or(host_name);
        Box::pin(async move {
            let wire = wire.await?;
            let tls = tls.ok_or_else(|| ConnectError::NoTls(host.clone()))?;
            let name = ServerName::try_from(name).map_err(|_| ConnectError::Name(host.clone()))?;
            let handshake = TlsConnector::from(tls).connect(name, TokioIo::new(wire));
            match tokio::time::timeout(limit, handshake).await {
                Ok(Ok(stream)) => Ok(Wire { io: Box::new(TokioIo::new(stream)), is_proxy: false }),
                Ok(Err(source)) => Err(ConnectError::Tls { host, source }),
                Err(_) => Err(ConnectError::Late { host, limit }),
            }
        })
    }
}

impl Service<Uri> for Connect {
    type Response = Wire;
    type Error = ConnectError;
    type Future = WireFuture;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        match &self.proxy {
            Some(proxy) => self.connect_through(proxy, uri),
            None => self.connect_directly(uri),
        }
    }
}

fn authority(uri: &Uri) -> String {
    uri.authority().map(ToString::to_string).unwrap_or_default()
}

fn is_secure(uri: &Uri) -> bool {
    uri.scheme() == Some(&Scheme::HTTPS)
}

trait Io: Read + Write + Send + Unpin {}

impl<T: Read + Write + Send + Unpin> Io for T {}

/// A connection with or without TLS.
pub struct Wire {
    io: Box<dyn Io>,
    /// Whether a proxy reads the requests, which then name their whole URL.
    is_proxy: bool,
}

impl Connection for Wire {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_proxy)
    }
}

impl Read for Wire {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl Write for Wire {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, data)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(context, data)
    }
}
