//! Accepts connections and serves them until the scope stops.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::ConnectInfo;
use futures_util::future::{Either, select};
use http::header::{ALLOW, CONNECTION, HeaderValue};
use http::{Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use larch_telemetry::{Registry, Spec};
use tokio::net::{TcpListener, TcpStream};
use tower::ServiceExt;
use tracing::{debug, warn};

use crate::Scope;
use crate::server::anonymous::{Budget, MeteredSocket, RequestCharge};
use crate::server::answers::plain;
use crate::server::body::keep_with_body;
use crate::server::connections::{Admission, CLOSE_TIME, Connection, Connections};
use crate::server::handshake::{AcceptedStream, Handshake, Peer};
use crate::server::io::{ClientTimeouts, GuardedIo};
use crate::server::path::{PathCleanup, clean};
use crate::server::unread::UnreadAnswers;

/// Limits of one listener.
#[derive(Debug, Clone)]
pub(crate) struct Bounds {
    pub(crate) connections: usize,
    pub(crate) timeouts: ClientTimeouts,
    /// Time without a request after which a connection is closed.
    pub(crate) idle: Duration,
    /// Interval at which unread responses are checked. Members are exempt: a querier may pause reading from one
    /// ingester while it processes rows of others.
    pub(crate) unread: Duration,
    /// Whether the port tells members from strangers. When it is full, it closes connections of strangers at once.
    pub(crate) has_members: bool,
    pub(crate) http2_only: bool,
    pub(crate) http2_streams: Option<u32>,
    /// Time without data after which the client is pinged, and the timeout of the ping.
    pub(crate) http2_keepalive: Option<(Duration, Duration)>,
    /// Maximum age of a connection, and the time that its requests then have to finish.
    pub(crate) age: Duration,
    pub(crate) age_grace: Duration,
}

/// Bound sockets, each with its routes, and their common settings. `protocol` is their name in metrics and logs.
pub(super) struct Listener {
    pub(crate) protocol: &'static str,
    pub(crate) sockets: Vec<(TcpListener, axum::Router)>,
    pub(crate) handshake: Handshake,
    pub(crate) bounds: Bounds,
    pub(crate) budget: Budget,
    pub(crate) metrics: Registry,
}

/// After its credential has expired, a peer has this long to move new calls to another connection.
const EXPIRY_NOTICE: Duration = Duration::from_secs(10);

/// Time for running calls to finish after that, or after a stalled response: twice the default timeout of queries.
const GRACE: Duration = Duration::from_mins(2);

/// The default of Go's servers. Requests with large cookies and long queries fit.
const MAX_HEAD_BYTES: u32 = 1 << 20;

/// HTTP/1 allows 100 headers. With HTTP/2, browsers send each of up to 180 cookies as a header of its own.
const MAX_HEADERS: usize = 256;

/// Longer than a TLS handshake takes over a slow network.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// HTTP/2 flow control windows, per stream and per connection. With the default of 64 KiB, a push would wait
/// for the network after every piece. The window of a connection covers several streams, so that an unread
/// stream does not block the others.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 16 << 20;

/// Pause after a failed accept, which usually means that there are no free file descriptors. It avoids a busy
/// loop, and clients do not notice it.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

impl Listener {
    /// Starts accepting connections. They are tasks of the same scope and end with it.
    pub(crate) fn spawn(self, scope: &Scope) {
        let gauge = self.metrics.gauge(CONNECTIONS).with([self.protocol]);
        let connections = Connections::new(self.bounds.connections, gauge, self.budget);
        self.metrics
            .gauge(CONNECTIONS_LIMIT)
            .with([self.protocol])
            .set(i64::try_from(self.bounds.connections).unwrap_or(i64::MAX));
        let server = Arc::new(ConnectionServer {
            protocol: self.protocol,
            handshake: self.handshake,
            builder: builder(&self.bounds),
            bounds: self.bounds,
            connections,
        });
        for (socket, router) in self.sockets {
            scope.spawn("accept", accept_all(Arc::clone(&server), socket, router, scope.clone()));
        }
    }
}

async fn accept_all(server: Arc<ConnectionServer>, socket: TcpListener, router: axum::Router, scope: Scope) {
    loop {
        let Some(accepted) = scope.until_cancelled(socket.accept()).await else { return };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                warn!(protocol = server.protocol, %error, "accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        // Further clients wait in the kernel's queue, which has a limit.
        let Some(admission) = scope.until_cancelled(server.connections.admit(peer.ip())).await else {
            return;
        };
        let server = Arc::clone(&server);
        let router = router.clone();
        let inner = scope.clone();
        scope.spawn("connection", async move {
            let account = admission.entry.connection.account().clone();
            let serving = pin!(server.serve(stream, peer, router, admission, &inner));
            match select(pin!(account.evicted()), pin!(account.take_turns(serving))).await {
                Either::Left(_) => debug!(%peer, "connection gave way to others"),
                Either::Right((Err(error), _)) => debug!(%peer, %error, "connection ended early"),
                Either::Right((Ok(()), _)) => {}
            }
        });
    }
}

/// Declares the metrics of listeners, so that they exist before a listener starts.
pub(crate) fn declare(metrics: &Registry) {
    metrics.gauge(CONNECTIONS);
    metrics.gauge(CONNECTIONS_LIMIT);
}

const CONNECTIONS: Spec<1> =
    Spec { name: "loki_tcp_connections", help: "Open connections.", labels: ["protocol"] };
const CONNECTIONS_LIMIT: Spec<1> = Spec {
    name: "loki_tcp_connections_limit",
    help: "Maximum number of open connections.",
    labels: ["protocol"],
};

/// Serves the connections of a listener.
struct ConnectionServer {
    protocol: &'static str,
    handshake: Handshake,
    builder: auto::Builder<TokioExecutor>,
    bounds: Bounds,
    connections: Connections,
}

/// The reason for closing a connection.
enum CloseReason {
    Stop,
    Age,
    /// The key or the certificate of the peer is no longer trusted.
    Expired,
    /// It was idle for too long, another client needs its permit, or it holds too much.
    Idle,
}

type ConnectionError = Box<dyn std::error::Error + Send + Sync>;

impl ConnectionServer {
    /// Returns `None` if the connection must close before its handshake has ended.
    async fn accept(
        &self,
        stream: TcpStream,
        connection: &Connection,
        scope: &Scope,
    ) -> io::Result<Option<AcceptedStream>> {
        // Responses are written in large pieces, so waiting for more data would only delay them.
        stream.set_nodelay(true)?;
        let unknown = Peer::default();
        let closed = pin!(self.asked_to_close(connection, &unknown, scope));
        let handshake = Box::pin(async {
            let mut first = [0];
            stream.peek(&mut first).await?;
            let stream = MeteredSocket::new(stream, connection.account().clone());
            tokio::time::timeout(HANDSHAKE_TIMEOUT, self.handshake.accept(stream, first[0])).await?
        });
        match select(handshake, closed).await {
            Either::Left((accepted, _)) => accepted.map(Some),
            Either::Right(_) => Ok(None),
        }
    }

    async fn serve(
        &self,
        stream: TcpStream,
        address: SocketAddr,
        router: axum::Router,
        admission: Admission,
        scope: &Scope,
    ) -> Result<(), ConnectionError> {
        let connection = admission.entry.connection.clone();
        connection.set_stranger(self.bounds.has_members);
        let accepted = self.accept(stream, &connection, scope).await?;
        let Some(AcceptedStream { stream, mut peer }) = accepted else { return Ok(()) };
        peer.credential = peer.credential.filter(|_| self.bounds.has_members);
        connection.set_stranger(self.bounds.has_members && peer.credential.is_none());
        if peer.credential.is_some() {
            connection.account().exempt();
        }
        let Admission { permit, entry: _entry } = admission;
        let io = TokioIo::new(GuardedIo::new(stream, self.bounds.timeouts, connection.clone(), permit));
        let unread = UnreadAnswers::default();
        let service = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(ConnectInfo(address));
            if let Some(certificate) = &peer.certificate {
                request.extensions_mut().insert(certificate.names.clone());
            }
            let unread = peer.credential.is_none().then(|| unread.clone());
            begin_request(request, router.clone(), connection.clone(), unread)
        });
        let mut serving = pin!(self.builder.serve_connection_with_upgrades(io, service));
        let done = pin!(async {
            let asked = pin!(self.asked_to_close(&connection, &peer, scope));
            match select(serving.as_mut(), asked).await {
                Either::Left((done, _)) => done,
                Either::Right((reason, _)) => {
                    serving.as_mut().graceful_shutdown();
                    let late = pin!(self.is_late(reason, &connection));
                    match select(serving, late).await {
                        Either::Left((done, _)) => done,
                        Either::Right(((), _)) => Ok(()),
                    }
                }
            }
        });
        match select(done, pin!(self.is_stalled(&unread, &connection))).await {
            Either::Left((done, _)) => done,
            Either::Right(_) => Err("the client does not read a response".into()),
        }
    }

    /// Asks the connection to close after a stalled response, and resolves when it must be closed by force. It may come
    /// from a proxy, and have requests of other clients.
    async fn is_stalled(&self, unread: &UnreadAnswers, connection: &Connection) {
        unread.give_up_unread(self.bounds.unread).await;
        connection.close();
        let further = async {
            loop {
                unread.give_up_unread(self.bounds.unread).await;
            }
        };
        select(pin!(tokio::time::sleep(GRACE)), pin!(further)).await;
    }

    async fn asked_to_close(&self, connection: &Connection, peer: &Peer, scope: &Scope) -> CloseReason {
        let idle = pin!(connection.idle_for(self.bounds.idle));
        let closed = pin!(connection.must_close());
        let expired = pin!(self.handshake.expiry(peer));
        let aged = pin!(tokio::time::sleep(self.bounds.age));
        match select(pin!(scope.cancelled()), select(select(expired, aged), select(idle, closed))).await {
            Either::Left(_) => CloseReason::Stop,
            Either::Right((Either::Left((Either::Left(_), _)), _)) => CloseReason::Expired,
            Either::Right((Either::Left((Either::Right(_), _)), _)) => CloseReason::Age,
            Either::Right((Either::Right(_), _)) => CloseReason::Idle,
        }
    }

    /// Resolves when a connection that was asked to close must be closed by force.
    async fn is_late(&self, reason: CloseReason, connection: &Connection) {
        match reason {
            // The scope ends its tasks.
            CloseReason::Stop => std::future::pending().await,
            CloseReason::Age => tokio::time::sleep(self.bounds.age_grace).await,
            CloseReason::Expired => {
                tokio::time::sleep(EXPIRY_NOTICE).await;
                connection.set_stranger(true);
                tokio::time::sleep(GRACE).await;
            }
            CloseReason::Idle if connection.is_stranger() => tokio::time::sleep(CLOSE_TIME).await,
            // A request may have arrived just before.
            CloseReason::Idle => connection.idle_for(CLOSE_TIME).await,
        }
    }
}

fn builder(bounds: &Bounds) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    if bounds.http2_only {
        builder = builder.http2_only();
    }
    // `GuardedIo` has the timeout for heads, because it can distinguish an idle connection from a slow head.
    builder.http1().timer(TokioTimer::new()).header_read_timeout(None).max_buf_size(MAX_HEAD_BYTES as usize);
    let mut http2 = builder.http2();
    http2.timer(TokioTimer::new()).max_header_list_size(MAX_HEAD_BYTES);
    http2.max_concurrent_streams(bounds.http2_streams);
    http2.initial_stream_window_size(STREAM_WINDOW).initial_connection_window_size(CONNECTION_WINDOW);
    if let Some((after, within)) = bounds.http2_keepalive {
        http2.keep_alive_interval(after).keep_alive_timeout(within);
    }
    builder
}

/// Counts and charges a request at once, before its task runs. `unread` is `None` for a member.
fn begin_request(
    mut request: Request<Incoming>,
    router: axum::Router,
    connection: Connection,
    unread: Option<UnreadAnswers>,
) -> impl Future<Output = io::Result<Response<Body>>> {
    request.extensions_mut().insert(connection.clone());
    let active = connection.begin_request();
    let charge = unread.is_some().then(|| RequestCharge::new(connection.account(), &mut request));
    async move {
        if connection.account().is_evicted() {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        let version = request.version();
        let mut response = answer(router, request.map(Body::new)).await;
        let (Some(unread), Some(charge)) = (unread, charge) else {
            return Ok(response.map(|body| keep_with_body(body, active)));
        };
        charge.answer(&response);
        // A websocket needs its own header `Connection`.
        let has_grown = charge.has_large_head() && response.status() != StatusCode::SWITCHING_PROTOCOLS;
        match has_grown || connection.account().is_overdrawn() {
            true if version == Version::HTTP_2 => connection.close(),
            true => drop(response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"))),
            false => {}
        }
        Ok(response.map(|body| unread.watch(body, (active, charge))))
    }
}

async fn answer(router: axum::Router, mut request: Request<Body>) -> Response<Body> {
    if request.headers().len() > MAX_HEADERS {
        let text =
            format!("the request has more than {MAX_HEADERS} headers; send fewer headers or cookies\n");
        return plain(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, text);
    }
    match clean(request.uri()) {
        PathCleanup::AsIs => {}
        PathCleanup::Rewritten(uri) => *request.uri_mut() = uri,
        PathCleanup::Redirect(redirect) => drop(request.extensions_mut().insert(redirect)),
    }
    let mut response = match router.oneshot(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    };
    remove_head_from_allow(&mut response);
    response
}

/// Removes HEAD from `Allow`: the router adds it to each GET route, but it is refused.
fn remove_head_from_allow(response: &mut Response<Body>) {
    let Some(allowed) = response.headers().get(ALLOW).and_then(|value| value.to_str().ok()) else { return };
    let served: Vec<&str> = allowed.split(',').map(str::trim).filter(|method| *method != "HEAD").collect();
    if let Ok(served) = HeaderValue::try_from(served.join(", ")) {
        response.headers_mut().insert(ALLOW, served);
    }
}
