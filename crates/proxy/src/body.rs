//! Bodies of forwarded requests and responses.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http_body::{Body as HttpBody, Frame, SizeHint};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use tokio::time::{Instant, Sleep};

use crate::connections::Lease;

/// Larger bodies are not kept for a second attempt. Forms of queries are far smaller.
const MAX_KEPT_BYTES: u64 = 64 << 10;

/// The body of a request, which may have to be sent more than once.
pub(crate) enum RequestBody {
    /// Can be sent again.
    Kept(Bytes),
    /// `None` once a part of it may have been sent.
    Streamed(Option<Body>),
}

impl RequestBody {
    /// Reads a small body into memory if the request may be repeated. Fails if the client does not send it.
    pub(crate) async fn new(body: Body, may_repeat: bool) -> Result<Self, axum::Error> {
        let is_small = body.size_hint().upper().is_some_and(|bytes| bytes <= MAX_KEPT_BYTES);
        if may_repeat && is_small {
            return Ok(Self::Kept(body.collect().await?.to_bytes()));
        }
        Ok(Self::Streamed(Some(body)))
    }

    pub(crate) fn take(&mut self) -> Option<Body> {
        match self {
            Self::Kept(bytes) => Some(Body::from(bytes.clone())),
            Self::Streamed(body) => body.take(),
        }
    }

    /// Puts back a body of which nothing was sent.
    pub(crate) fn put_back(&mut self, unsent: Body) {
        if let Self::Streamed(body) = self {
            *body = Some(unsent);
        }
    }
}

/// The body of a response. Returns the connection at its end, and fails if the other process is silent for too long.
pub(crate) struct ResponseBody {
    inner: Incoming,
    lease: Option<Lease>,
    max_silence: Duration,
    timer: Pin<Box<Sleep>>,
    is_waiting: bool,
    has_ended: bool,
}

impl ResponseBody {
    pub(crate) fn new(inner: Incoming, lease: Lease, max_silence: Duration) -> Self {
        let timer = Box::pin(tokio::time::sleep(max_silence));
        Self { inner, lease: Some(lease), max_silence, timer, is_waiting: false, has_ended: false }
    }
}

impl HttpBody for ResponseBody {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let this = &mut *self;
        match Pin::new(&mut this.inner).poll_frame(cx) {
            Poll::Ready(frame) => {
                this.is_waiting = false;
                this.has_ended = frame.is_none();
                Poll::Ready(frame.map(|frame| frame.map_err(Into::into)))
            }
            Poll::Pending => {
                if !this.is_waiting {
                    this.is_waiting = true;
                    this.timer.as_mut().reset(Instant::now() + this.max_silence);
                }
                match this.timer.as_mut().poll(cx) {
                    Poll::Ready(()) => {
                        Poll::Ready(Some(Err(io::Error::from(io::ErrorKind::TimedOut).into())))
                    }
                    Poll::Pending => Poll::Pending,
                }
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        // Hyper reports the end of a body without a length only once.
        if (self.has_ended || self.inner.is_end_stream())
            && let Some(lease) = self.lease.take()
        {
            lease.give_back();
        }
    }
}
