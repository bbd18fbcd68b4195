//! A connection to another process behind its circuit breaker.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use http::{Request, Response};
use larch_types::Address;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::Service;
use tracing::{info, warn};

use super::breaker::{Breaker, Change};

/// Cheap to clone.
#[derive(Clone)]
pub(super) struct Peer {
    pub(super) address: Address,
    pub(super) channel: Channel,
    /// Shared by all connections to the process.
    pub(super) breaker: Arc<Breaker>,
}

impl Service<Request<Body>> for Peer {
    type Response = Response<Body>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Response<Body>, Self::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.channel.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if !self.breaker.admits() {
            let text = format!("{} has not answered several times; it is tried again soon", self.address);
            return Box::pin(async { Err(io::Error::new(io::ErrorKind::NotConnected, text).into()) });
        }
        let answer = self.channel.call(request);
        let breaker = Arc::clone(&self.breaker);
        let address = self.address.clone();
        Box::pin(async move {
            let answer = answer.await;
            let change = match &answer {
                Ok(_) => breaker.succeeded(),
                // A closed port costs no time, and a process that restarts must be usable at once.
                Err(error) if is_refused(error) => {
                    breaker.succeeded();
                    None
                }
                Err(_) => breaker.failed(),
            };
            match (change, &answer) {
                (Some(Change::Opened), Err(error)) => {
                    warn!(%address, %error, "a process does not answer, calls to it fail until it does");
                }
                (Some(_), _) => info!(%address, "a process answers again"),
                (None, _) => {}
            }
            Ok(answer?)
        })
    }
}

fn is_refused(error: &(dyn Error + 'static)) -> bool {
    let causes = std::iter::successors(Some(error), |error| (*error).source());
    causes
        .filter_map(|cause| cause.downcast_ref::<io::Error>())
        .any(|cause| cause.kind() == io::ErrorKind::ConnectionRefused)
}
