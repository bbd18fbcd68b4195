//! Opens connections: TCP, then a tunnel through the proxy, then TLS.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http::header::{HOST, PROXY_AUTHORIZATION};
use http::{Request, StatusCode, Uri};
use hyper_util::client::legacy::connect::HttpConnector;
use larch_types::with_causes;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::UnixStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tower::ServiceExt;

use crate::connection::{Connection, RequestBody};
use crate::error::HttpClientError;
use crate::options::HttpOptions;
use crate::tls::{ClientTls, TlsError};
use crate::transport::Stream;
use crate::url::{InvalidUrl, Origin, Url};

/// Finds a machine that has vanished during an endless response, and keeps the connection in the tables of firewalls.
const KEEPALIVE: Duration = Duration::from_secs(30);

pub(crate) struct Connector {
    options: HttpOptions,
    /// Tries the IPv4 and IPv6 addresses of a name side by side.
    tcp: HttpConnector,
    system_tls: OnceLock<Arc<ClientConfig>>,
}

/// The way to a server.
#[derive(Clone, Copy)]
pub(crate) enum Route<'a> {
    Direct,
    Socket(&'a Path),
    /// The proxy reads the requests, which name their whole URL.
    Forwarded(&'a Url),
    /// The proxy copies bytes.
    Tunnel(&'a Url),
}

impl Route<'_> {
    /// Tells a refusal of a forwarding proxy from an answer of the server.
    pub(crate) fn check_answer(self, server: &Origin, status: StatusCode) -> Result<(), HttpClientError> {
        match self {
            Self::Forwarded(proxy) if status == StatusCode::PROXY_AUTHENTICATION_REQUIRED => {
                Err(refused(proxy, server, status))
            }
            _ => Ok(()),
        }
    }
}

impl Connector {
    pub(crate) fn new(options: &HttpOptions) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(KEEPALIVE));
        tcp.set_connect_timeout(Some(options.connect_timeout));
        Self { options: options.clone(), tcp, system_tls: OnceLock::new() }
    }

    /// Proxies forward only plain HTTP/1.1. `leaves_http1` asks for a route that carries any protocol.
    pub(crate) fn route(&self, server: &Origin, leaves_http1: bool) -> Result<Route<'_>, HttpClientError> {
        if let Some(path) = &self.options.socket {
            return Ok(Route::Socket(path));
        }
        Ok(match self.options.proxies.choose(server)? {
            None => Route::Direct,
            Some(proxy) if server.is_secure || leaves_http1 => Route::Tunnel(proxy),
            Some(proxy) => Route::Forwarded(proxy),
        })
    }

    /// `protocol` is offered to the server in the TLS handshake (ALPN).
    pub(crate) async fn connect(
        &self,
        server: &Origin,
        route: Route<'_>,
        protocol: Option<&[u8]>,
    ) -> Result<Box<dyn Stream>, HttpClientError> {
        let stream = match route {
            Route::Socket(path) => return connect_socket(path).await,
            Route::Forwarded(proxy) => return self.connect_proxy(proxy, server).await,
            Route::Tunnel(proxy) => self.open_tunnel(proxy, server).await?,
            Route::Direct => self.connect_tcp(server).await.map_err(|error| not_connected(server, error))?,
        };
        if !server.is_secure {
            return Ok(stream);
        }
        let name = if self.options.server_name.is_empty() { &server.host } else { &self.options.server_name };
        self.start_tls(stream, name, protocol).await.map_err(|error| not_connected(server, error))
    }

    async fn connect_proxy(&self, proxy: &Url, server: &Origin) -> Result<Box<dyn Stream>, HttpClientError> {
        let origin = proxy.origin();
        let failed = |error| not_connected(server, through(proxy, &error));
        let stream = self.connect_tcp(&origin).await.map_err(failed)?;
        if !origin.is_secure {
            return Ok(stream);
        }
        self.start_tls(stream, &origin.host, None).await.map_err(failed)
    }

    async fn open_tunnel(&self, proxy: &Url, server: &Origin) -> Result<Box<dyn Stream>, HttpClientError> {
        let mut request = Request::connect(server.to_string()).header(HOST, server.to_string());
        if let Some(authorization) = &proxy.authorization {
            request = request.header(PROXY_AUTHORIZATION, authorization);
        }
        let request = request.body(RequestBody::default()).or(Err(InvalidUrl))?;
        let stream = self.connect_proxy(proxy, server).await?;
        let error = match timeout(self.options.handshake_timeout, ask_for_tunnel(stream, request)).await {
            Ok(Ok(TunnelAnswer::Open(tunnel))) => return Ok(tunnel),
            Ok(Ok(TunnelAnswer::Refused(status))) if is_final(status) => {
                return Err(refused(proxy, server, status));
            }
            Ok(Ok(TunnelAnswer::Refused(status))) => io::Error::other(format!("it answers {status}")),
            Ok(Err(error)) => io::Error::other(with_causes(&error)),
            Err(_) => self.late("answer"),
        };
        Err(not_connected(server, through(proxy, &error)))
    }

    async fn connect_tcp(&self, to: &Origin) -> io::Result<Box<dyn Stream>> {
        let uri = Uri::try_from(format!("http://{to}")).map_err(io::Error::other)?;
        // The connector's own timeout, which it divides among the addresses, leaves out the lookup of the name.
        let limit = self.options.connect_timeout;
        let late = |_| io::Error::new(ErrorKind::TimedOut, format!("no connection within {limit:?}"));
        match timeout(limit, self.tcp.clone().oneshot(uri)).await.map_err(late)? {
            Ok(stream) => Ok(Box::new(stream.into_inner())),
            Err(error) => Err(match error.source().and_then(|source| source.downcast_ref::<io::Error>()) {
                Some(cause) => io::Error::new(cause.kind(), cause.to_string()),
                None => io::Error::other(with_causes(&error)),
            }),
        }
    }

    async fn start_tls(
        &self,
        stream: Box<dyn Stream>,
        name: &str,
        protocol: Option<&[u8]>,
    ) -> io::Result<Box<dyn Stream>> {
        let invalid = |text: String| io::Error::new(ErrorKind::InvalidData, text);
        let name = ServerName::try_from(name.to_owned()).map_err(|error| invalid(error.to_string()))?;
        let mut config = self.tls().map_err(|error| invalid(with_causes(&error)))?;
        if let Some(protocol) = protocol {
            Arc::make_mut(&mut config).alpn_protocols = vec![protocol.to_vec()];
        }
        let handshake = Box::pin(TlsConnector::from(config).connect(name, stream));
        let stream = timeout(self.options.handshake_timeout, handshake).await;
        Ok(Box::new(stream.map_err(|_| self.late("TLS handshake"))??))
    }

    fn tls(&self) -> Result<Arc<ClientConfig>, TlsError> {
        if let Some(config) = self.options.tls.as_ref().or(self.system_tls.get()) {
            return Ok(Arc::clone(config));
        }
        let config = Arc::new(ClientTls::default().config()?);
        Ok(Arc::clone(self.system_tls.get_or_init(|| config)))
    }

    fn late(&self, step: &str) -> io::Error {
        io::Error::new(ErrorKind::TimedOut, format!("no {step} within {:?}", self.options.handshake_timeout))
    }
}

enum TunnelAnswer {
    Open(Box<dyn Stream>),
    Refused(StatusCode),
}

async fn ask_for_tunnel(
    proxy: Box<dyn Stream>,
    request: Request<RequestBody>,
) -> hyper::Result<TunnelAnswer> {
    let mut connection = Connection::start(proxy).await?;
    let mut response = connection.send(request).await.map_err(|error| error.into_error())?;
    if !response.status().is_success() {
        return Ok(TunnelAnswer::Refused(response.status()));
    }
    connection.upgrade(hyper::upgrade::on(&mut response)).await.map(TunnelAnswer::Open)
}

/// Whether a proxy would refuse another try too.
fn is_final(status: StatusCode) -> bool {
    status.is_client_error() && !matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS)
}

async fn connect_socket(path: &Path) -> Result<Box<dyn Stream>, HttpClientError> {
    match UnixStream::connect(path).await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(source) => Err(HttpClientError::Connect { server: format!("unix://{}", path.display()), source }),
    }
}

fn refused(proxy: &Url, server: &Origin, status: StatusCode) -> HttpClientError {
    HttpClientError::ProxyRefuses { proxy: proxy.origin().to_string(), server: server.to_string(), status }
}

fn through(proxy: &Url, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("through the proxy {}: {error}", proxy.origin()))
}

fn not_connected(server: &Origin, source: io::Error) -> HttpClientError {
    let server = server.to_string();
    // rustls reports its own errors with this kind. All others come from the network.
    if source.kind() == ErrorKind::InvalidData {
        HttpClientError::Tls { server, source }
    } else {
        HttpClientError::Connect { server, source }
    }
}
