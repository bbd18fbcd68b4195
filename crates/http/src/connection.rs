//! One HTTP/1.1 connection.
//!
//! No task runs in the background. A connection makes progress only while its caller waits for it, so dropping a call closes
//! its connection at once, and the server stops working on it.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::Context;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt};
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use hyper::client::conn::TrySendError;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;

use crate::transport::{Stream, Transport};

/// One type for all bodies, so that hyper's client is compiled once.
pub(crate) type RequestBody = UnsyncBoxBody<Bytes, io::Error>;

pub(crate) struct Connection {
    sender: SendRequest<RequestBody>,
    /// Reads and writes the socket. `None` after the connection has ended. The mutex only makes bodies `Sync`.
    driver: Mutex<Option<BoxFuture<'static, hyper::Result<()>>>>,
}

impl Connection {
    pub(crate) async fn start(stream: Box<dyn Stream>) -> hyper::Result<Self> {
        let (sender, driver) = handshake(TokioIo::new(Transport(stream))).await?;
        Ok(Self { sender, driver: Mutex::new(Some(driver.with_upgrades().boxed())) })
    }

    /// Returns when the response begins. The error holds the request if no byte of it was sent.
    pub(crate) async fn send(
        &mut self,
        request: Request<RequestBody>,
    ) -> Result<Response<Incoming>, Box<TrySendError<Request<RequestBody>>>> {
        let response = self.sender.try_send_request(request);
        self.drive(response).await.map_err(Box::new)
    }

    /// Takes over the socket after the status 101, or after a proxy has opened a tunnel.
    pub(crate) async fn upgrade(mut self, upgrade: OnUpgrade) -> hyper::Result<Box<dyn Stream>> {
        Ok(Box::new(TokioIo::new(self.drive(upgrade).await?)))
    }

    /// Whether an idle connection can take a request. Servers close them at any time.
    pub(crate) async fn is_usable(&mut self) -> bool {
        // Lets the runtime check its sockets. That of a blocking client has not run since the last response.
        tokio::task::yield_now().await;
        self.drive(async {}).await;
        self.sender.is_ready()
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.driver.get_mut().is_none()
    }

    /// Reads and writes the socket. Errors arrive through the response or its body.
    pub(crate) fn poll_socket(&mut self, cx: &mut Context<'_>) {
        let driver = self.driver.get_mut();
        if driver.as_mut().is_some_and(|driver| driver.as_mut().poll(cx).is_ready()) {
            *driver = None;
        }
    }

    async fn drive<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|cx| {
            self.poll_socket(cx);
            work.as_mut().poll(cx)
        })
        .await
    }
}
