//! HTTP/1.1 connections, and the pool that keeps them between requests.
//!
//! No task runs in the background. A connection makes progress only while its caller waits for it, so dropping a call closes
//! its connection at once, and the server stops working on it.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt};
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::ClientConfig;

use crate::endpoint::Endpoint;
use crate::error::ClientError;
use crate::transport::Transport;

/// More calls than this may run at once. Their connections are closed afterwards.
const MAX_IDLE_CONNECTIONS: usize = 16;

/// Connections to one server.
pub(crate) struct Pool {
    pub(crate) endpoint: Endpoint,
    tls: Option<Arc<ClientConfig>>,
    idle: Mutex<Vec<Connection>>,
}

pub(crate) struct Connection {
    sender: SendRequest<Full<Bytes>>,
    /// Reads and writes the socket. `None` after the connection has ended.
    driver: Option<BoxFuture<'static, hyper::Result<()>>>,
}

impl Pool {
    pub(crate) fn new(endpoint: Endpoint, tls: Option<ClientConfig>) -> Self {
        Self { endpoint, tls: tls.map(Arc::new), idle: Mutex::default() }
    }

    /// Returns an idle connection that is still open, or a new one.
    pub(crate) async fn take(&self) -> Result<Connection, ClientError> {
        while let Some(mut connection) = self.pop_idle() {
            if connection.is_usable().await {
                return Ok(connection);
            }
        }
        let transport = Transport::connect(&self.endpoint, self.tls.as_ref()).await?;
        let started = handshake(TokioIo::new(transport)).await;
        let (sender, driver) = started.map_err(|error| ClientError::broken(&self.endpoint, &error))?;
        Ok(Connection { sender, driver: Some(driver.with_upgrades().boxed()) })
    }

    /// Keeps a connection whose response was read to its end.
    pub(crate) fn put_back(&self, connection: Connection) {
        let mut idle = self.idle.lock();
        if connection.driver.is_some() && idle.len() < MAX_IDLE_CONNECTIONS {
            idle.push(connection);
        }
    }

    fn pop_idle(&self) -> Option<Connection> {
        self.idle.lock().pop()
    }
}

impl Connection {
    /// Sends a request and returns when its response begins.
    pub(crate) async fn send(&mut self, request: Request<Bytes>) -> hyper::Result<Response<Incoming>> {
        let response = self.sender.send_request(request.map(Full::new));
        self.drive(response).await
    }

    /// Reads and writes the socket until `work` is done. Errors of the connection arrive through `work`.
    pub(crate) async fn drive<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|cx| {
            if self.driver.as_mut().is_some_and(|driver| driver.as_mut().poll(cx).is_ready()) {
                self.driver = None;
            }
            work.as_mut().poll(cx)
        })
        .await
    }

    async fn is_usable(&mut self) -> bool {
        // Lets the runtime check its sockets. That of a blocking client has not run since the last response.
        tokio::task::yield_now().await;
        self.drive(async {}).await;
        self.sender.is_ready()
    }
}
