//! Sends requests.

use std::error::Error;
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{AUTHORIZATION, HOST, PROXY_AUTHORIZATION, UPGRADE};
use http::{Request, Response, Uri};
use http_body_util::{BodyExt, Full};
use hyper::body::Body as HttpBody;
use hyper_util::rt::TokioIo;

use crate::body::{Body, Lease};
use crate::connect::{Connector, Route};
use crate::connection::{Connection, RequestBody};
use crate::error::HttpClientError;
use crate::options::HttpOptions;
use crate::pool::Pool;
use crate::transport::Stream;
use crate::url::Url;

/// HTTP/1.1 client with a pool of connections. Clones share it.
///
/// Requests name their whole URL. A user and a password in it are sent unless the request has the header `Authorization`.
///
/// # Cancel safety
/// After a call is dropped, the server may have handled its request or not.
#[derive(Clone)]
pub struct HttpClient {
    connector: Arc<Connector>,
    pool: Arc<Pool>,
}

impl HttpClient {
    /// The first request connects.
    pub fn new(options: &HttpOptions) -> Self {
        Self {
            connector: Arc::new(Connector::new(options)),
            pool: Arc::new(Pool::new(options.idle_timeout, options.max_idle_per_host)),
        }
    }

    /// Sends a request and reads its response of at most `max_bytes`.
    pub async fn send(
        &self,
        request: Request<Bytes>,
        timeout: Duration,
        max_bytes: usize,
    ) -> Result<Response<Bytes>, HttpClientError> {
        let exchange = async {
            let (head, body) = self.stream(request.map(Full::new)).await?.into_parts();
            Ok(Response::from_parts(head, body.read_all(max_bytes).await?))
        };
        tokio::time::timeout(timeout, exchange).await.unwrap_or(Err(HttpClientError::Timeout(timeout)))
    }

    /// Like [`HttpClient::send`], for a URL as a user wrote it.
    pub async fn get(
        &self,
        url: &str,
        timeout: Duration,
        max_bytes: usize,
    ) -> Result<Response<Bytes>, HttpClientError> {
        let Url { uri, authorization } = url.parse()?;
        let mut request = Request::new(Bytes::new());
        *request.uri_mut() = uri;
        request.headers_mut().extend(authorization.map(|value| (AUTHORIZATION, value)));
        self.send(request, timeout, max_bytes).await
    }

    /// Returns when the response begins. Only connecting has a timeout, so the caller must limit the wait.
    pub fn stream<B>(&self, request: Request<B>) -> BoxFuture<'_, Result<Response<Body>, HttpClientError>>
    where
        B: HttpBody<Data = Bytes> + Send + 'static,
        B::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        // The box keeps the futures of all callers small.
        Box::pin(self.exchange(request.map(|body| body.map_err(io::Error::other).boxed_unsync())))
    }

    /// Takes over the connection of a response with the status 101, for a websocket.
    pub async fn upgrade(mut response: Response<Body>) -> Result<Box<dyn Stream>, HttpClientError> {
        let upgrade = hyper::upgrade::on(&mut response);
        match response.into_body().into_connection() {
            Some(connection) => Ok(connection.upgrade(upgrade).await?),
            None => Ok(Box::new(TokioIo::new(upgrade.await?))),
        }
    }

    /// Opens a connection on which the caller speaks HTTP/2, for gRPC.
    pub async fn connect_for_http2(&self, url: &Url) -> Result<Box<dyn Stream>, HttpClientError> {
        let server = url.origin();
        let route = self.connector.route(&server, true)?;
        self.connector.connect(&server, route, Some(b"h2")).await
    }

    async fn exchange(&self, mut request: Request<RequestBody>) -> Result<Response<Body>, HttpClientError> {
        let url = Url::try_from(request.uri().clone())?;
        let server = url.origin();
        let is_upgrade = request.headers().contains_key(UPGRADE);
        let route = self.connector.route(&server, is_upgrade)?;
        address(&mut request, url, route)?;
        // An upgrade may take another route than the other requests to its server.
        let pool = (!is_upgrade).then(|| Arc::clone(&self.pool));
        loop {
            let idle = if is_upgrade { None } else { self.pool.take(&server).await };
            let was_idle = idle.is_some();
            let mut connection = match idle {
                Some(connection) => connection,
                None => Connection::start(self.connector.connect(&server, route, None).await?).await?,
            };
            let mut error = match connection.send(request).await {
                Ok(response) => {
                    route.check_answer(&server, response.status())?;
                    let lease = Lease { connection, server, pool };
                    return Ok(response.map(|incoming| Body::new(incoming, lease)));
                }
                Err(error) => error,
            };
            match error.take_message() {
                // The server has just closed the connection, and saw nothing of the request.
                Some(unsent) if was_idle => request = unsent,
                _ => return Err(error.into_error().into()),
            }
        }
    }
}

impl fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpClient").finish_non_exhaustive()
    }
}

/// Writes the URL into the request in the form that the next hop expects.
fn address(request: &mut Request<RequestBody>, url: Url, route: Route<'_>) -> Result<(), HttpClientError> {
    let headers = request.headers_mut();
    headers.entry(HOST).or_insert(url.host_header()?);
    if let Some(authorization) = url.authorization {
        headers.entry(AUTHORIZATION).or_insert(authorization);
    }
    if let Route::Forwarded(proxy) = route {
        if let Some(authorization) = &proxy.authorization {
            headers.insert(PROXY_AUTHORIZATION, authorization.clone());
        }
        *request.uri_mut() = url.uri;
    } else {
        // An empty path equals "/", but would be sent as it is.
        let path = url.uri.path_and_query().filter(|path| path.as_str() != "/");
        *request.uri_mut() = path.cloned().map(Uri::from).unwrap_or_default();
    }
    Ok(())
}
