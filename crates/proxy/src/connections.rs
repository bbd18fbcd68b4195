//! Connections to the HTTP ports of other processes. They speak HTTP/1.1, which websockets need.

use std::collections::HashMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::BoxError;
use axum::body::Body;
use futures_util::future::{pending, select};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use larch_runtime::{MemberConnector, Scope, ServerSettings};
use larch_types::Address;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::headers::set_host;
use crate::keepalive::Keepalive;

/// Within a cluster, a process that does not accept a connection by then is gone or cannot be reached.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Shorter than `server.http_server_idle_timeout`, after which the other side closes a connection.
const MAX_IDLE: Duration = Duration::from_secs(30);

/// Idle connections to one process.
const MAX_KEPT: usize = 64;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Connections(Arc<Pool>);

struct Pool {
    connector: MemberConnector,
    /// Connections are tasks of this scope.
    scope: Scope,
    idle: Mutex<HashMap<Address, Vec<Idle>>>,
    keepalive: Keepalive,
    probe_path: String,
}

struct Idle {
    sender: SendRequest<Body>,
    since: Instant,
}

/// The other process did not answer.
pub(crate) struct SendError {
    pub(crate) source: BoxError,
    /// The request, if no part of it was sent.
    pub(crate) unsent: Option<Box<Request<Body>>>,
}

/// A connection in use.
pub(crate) struct Lease {
    sender: SendRequest<Body>,
    address: Address,
    connections: Connections,
}

impl Connections {
    pub(crate) fn new(scope: Scope, connector: MemberConnector, server: &ServerSettings) -> Self {
        let probe_path = format!("{}/ready", server.http_path_prefix.trim_end_matches('/'));
        Self(Arc::new(Pool {
            connector,
            scope,
            idle: Mutex::default(),
            keepalive: Keepalive::new(server),
            probe_path,
        }))
    }

    /// Sends a request and waits for the head of its response. The lease ends with the body of the response.
    ///
    /// # Cancel safety
    /// Dropping the future closes the connection, so that the other process gives up the request.
    pub(crate) async fn send(
        &self,
        address: &Address,
        mut request: Request<Body>,
    ) -> Result<(Response<Incoming>, Lease), SendError> {
        // An idle connection may be closed by the other side just now. The request then comes back unsent.
        while let Some(mut sender) = self.take_idle(address) {
            match sender.try_send_request(request).await {
                Ok(response) => return Ok((response, self.lease(address, sender))),
                Err(mut error) => match error.take_message() {
                    Some(unsent) => request = unsent,
                    None => return Err(SendError { source: error.into_error().into(), unsent: None }),
                },
            }
        }
        let mut sender = match self.open(address).await {
            Ok(sender) => sender,
            Err(source) => return Err(SendError { source, unsent: Some(Box::new(request)) }),
        };
        match sender.try_send_request(request).await {
            Ok(response) => Ok((response, self.lease(address, sender))),
            Err(mut error) => {
                let unsent = error.take_message().map(Box::new);
                Err(SendError { source: error.into_error().into(), unsent })
            }
        }
    }

    fn lease(&self, address: &Address, sender: SendRequest<Body>) -> Lease {
        Lease { sender, address: address.clone(), connections: self.clone() }
    }

    /// Whether the process has stopped answering a short while ago.
    pub(crate) fn is_silent(&self, address: &Address) -> bool {
        self.0.keepalive.is_silent(address)
    }

    /// The connection breaks when the process becomes silent.
    async fn open(&self, address: &Address) -> Result<SendRequest<Body>, BoxError> {
        let watch = self.0.keepalive.watch(address, || {
            let this = self.clone();
            let address = address.clone();
            self.0.scope.spawn("forwarding keepalive", async move {
                let probes = this.0.keepalive.run(&address, |sender| this.probe(&address, sender));
                this.0.scope.until_cancelled(Box::pin(probes)).await;
            });
        });
        match tokio::time::timeout(CONNECT_TIMEOUT, self.connect(address, watch.silence())).await {
            Ok(connected) => connected,
            Err(_) => Err(io::Error::from(io::ErrorKind::TimedOut).into()),
        }
    }

    /// Any response and any error shows that the machine is there. Returns the connection for the next probe.
    async fn probe(&self, address: &Address, sender: Option<SendRequest<Body>>) -> Option<SendRequest<Body>> {
        let mut sender = match sender.filter(SendRequest::is_ready) {
            Some(sender) => sender,
            None => self.connect(address, pending()).await.ok()?,
        };
        let mut request = Request::head(&self.0.probe_path).body(Body::empty()).ok()?;
        set_host(request.headers_mut(), address);
        sender.send_request(request).await.ok().map(|_| sender)
    }

    /// The connection is closed when `end` resolves.
    async fn connect(
        &self,
        address: &Address,
        end: impl Future<Output = ()> + Send + 'static,
    ) -> Result<SendRequest<Body>, BoxError> {
        let stream = self.0.connector.connect(address).await?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        let scope = self.0.scope.clone();
        self.0.scope.spawn("forwarding connection", async move {
            // Requests get the error too.
            drop(scope.until_cancelled(select(pin!(connection.with_upgrades()), pin!(end))).await);
        });
        Ok(sender)
    }

    /// Returns the connection that was used last, so that surplus ones stay idle and close.
    fn take_idle(&self, address: &Address) -> Option<SendRequest<Body>> {
        let mut idle = self.0.idle.lock();
        let kept = idle.get_mut(address)?;
        kept.retain(|idle| !idle.sender.is_closed() && idle.since.elapsed() < MAX_IDLE);
        let ready = kept.iter().rposition(|idle| idle.sender.is_ready());
        let sender = ready.map(|place| kept.remove(place).sender);
        if kept.is_empty() {
            idle.remove(address);
        }
        sender
    }
}

impl Lease {
    /// Returns the connection for further requests. Call it when the response was read to its end; otherwise drop the
    /// lease.
    pub(crate) fn give_back(self) {
        let mut idle = self.connections.0.idle.lock();
        // Members that are gone would stay in the map.
        idle.retain(|_, kept| {
            kept.retain(|idle| !idle.sender.is_closed() && idle.since.elapsed() < MAX_IDLE);
            !kept.is_empty()
        });
        let kept = idle.entry(self.address).or_default();
        if kept.len() < MAX_KEPT {
            kept.push(Idle { sender: self.sender, since: Instant::now() });
        }
    }
}
