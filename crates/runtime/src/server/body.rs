//! Request bodies with limits on size and time, and bodies that are watched while they are read.

use std::error::Error;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use tokio::time::Sleep;

/// Reasons why a request's body could not be read completely.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BodyError {
    #[error("http: request body too large")]
    TooLarge,
    #[error("the request's body did not arrive in time")]
    Late,
    #[error("the client went away while it sent its body")]
    Broken,
    /// Invalid chunked encoding. The client may still be connected.
    #[error("the request's body is malformed")]
    Malformed,
}

/// A request body with a limit on its size, and on the time to receive all of it.
#[derive(Debug)]
pub struct BoundedBody<B> {
    inner: B,
    left: u64,
    allowed: Duration,
    timer: Option<Pin<Box<Sleep>>>,
}

impl<B> BoundedBody<B> {
    /// `allowed` is the time for the whole body. Zero means no limit.
    pub fn new(inner: B, max_bytes: u64, allowed: Duration) -> Self {
        Self { inner, left: max_bytes, allowed, timer: None }
    }
}

impl<B: Body<Data = Bytes, Error: Error + 'static> + Unpin> Body for BoundedBody<B> {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let this = &mut *self;
        match Pin::new(&mut this.inner).poll_frame(cx) {
            Poll::Ready(Some(Ok(frame))) => {
                match this.left.checked_sub(data_bytes(&frame)) {
                    Some(left) => this.left = left,
                    None => return Poll::Ready(Some(Err(BodyError::TooLarge))),
                }
                Poll::Ready(Some(Ok(frame)))
            }
            Poll::Ready(Some(Err(error))) => Poll::Ready(Some(Err(broken_or_malformed(&error)))),
            Poll::Ready(None) => Poll::Ready(None),
            Poll::Pending if this.allowed.is_zero() => Poll::Pending,
            Poll::Pending => {
                let allowed = this.allowed;
                // The timer starts with the first wait. A body that has already arrived needs none.
                let timer = this.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep(allowed)));
                match timer.as_mut().poll(cx) {
                    Poll::Ready(()) => Poll::Ready(Some(Err(BodyError::Late))),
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

/// The result of polling a body.
pub type FramePoll = Poll<Option<Result<Frame<Bytes>, axum::Error>>>;

/// Returns a body that calls `poll` for each frame of `inner`. It reports the size and the end of `inner`, so `poll` must
/// pass on its bytes unchanged, or fail.
pub fn intercept_body<F>(inner: axum::body::Body, poll: F) -> axum::body::Body
where
    F: FnMut(Pin<&mut axum::body::Body>, &mut Context<'_>) -> FramePoll + Send + Unpin + 'static,
{
    axum::body::Body::new(InterceptedBody { inner, poll })
}

struct InterceptedBody<F> {
    inner: axum::body::Body,
    poll: F,
}

impl<F> Body for InterceptedBody<F>
where
    F: FnMut(Pin<&mut axum::body::Body>, &mut Context<'_>) -> FramePoll + Unpin,
{
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> FramePoll {
        let Self { inner, poll } = self.get_mut();
        poll(Pin::new(inner), cx)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

/// The payload of a frame. Trailers count as empty.
pub fn data_bytes(frame: &Frame<Bytes>) -> u64 {
    frame.data_ref().map_or(0, |data| data.len() as u64)
}

/// Hyper reports invalid chunked encoding as invalid input or invalid data.
fn broken_or_malformed(error: &(dyn Error + 'static)) -> BodyError {
    let mut cause = Some(error);
    while let Some(error) = cause {
        let kind = error.downcast_ref::<io::Error>().map(io::Error::kind);
        if matches!(kind, Some(io::ErrorKind::InvalidInput | io::ErrorKind::InvalidData)) {
            return BodyError::Malformed;
        }
        cause = error.source();
    }
    BodyError::Broken
}

/// Keeps a value until the body is sent or dropped, which may be long after its handler has ended.
pub(super) fn keep_with_body(body: axum::body::Body, kept: impl Send + 'static) -> axum::body::Body {
    axum::body::Body::new(body.inspect_frame(move |_| {
        let _owned_by_the_closure = &kept;
    }))
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use http_body_util::{BodyExt, StreamBody};

    use super::*;

    fn chunks(
        parts: &'static [&'static str],
        wait: Duration,
    ) -> Pin<Box<dyn Body<Data = Bytes, Error = std::io::Error> + Send>> {
        let frames = stream::unfold(0, move |index| async move {
            let part = parts.get(index)?;
            tokio::time::sleep(wait).await;
            Some((Ok(Frame::data(Bytes::from_static(part.as_bytes()))), index + 1))
        });
        Box::pin(StreamBody::new(Box::pin(frames)))
    }

    async fn read(parts: &'static [&'static str], wait: u64) -> Result<usize, BodyError> {
        let body = chunks(parts, Duration::from_secs(wait));
        let bounded = BoundedBody::new(body, 5, Duration::from_secs(10));
        Ok(bounded.collect().await?.to_bytes().len())
    }

    #[tokio::test(start_paused = true)]
    async fn bounds() {
        assert_eq!(read(&["ab", "cde"], 1).await, Ok(5));
        assert_eq!(read(&["ab", "cde", "f"], 1).await, Err(BodyError::TooLarge));
        assert_eq!(read(&["a", "b", "c", "d", "e"], 3).await, Err(BodyError::Late));
    }
}
