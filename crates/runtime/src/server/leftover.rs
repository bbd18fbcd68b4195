//! Reads the rest of a request's body after its handler has ended.
//!
//! A client that is still sending may not see the response, and cannot reuse its connection, until the server
//! has read the whole body. Go's servers do this, and clients rely on it.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;
use http::Version;
use http::header::{CONNECTION, EXPECT, HeaderValue};
use http_body::{Body as HttpBody, Frame, SizeHint};
use http_body_util::BodyExt;
use parking_lot::Mutex;

use crate::server::body::BoundedBody;

/// The same limit as in Go's servers. Above it, closing the connection is cheaper.
const MAX_BYTES: u64 = 256 << 10;
/// A client that takes longer is disconnected.
const MAX_TIME: Duration = Duration::from_secs(1);

/// Middleware that delays the response until the rest of the body is read or the limits are reached.
pub(super) async fn read_leftover(request: Request, next: Next) -> Response {
    // In HTTP/2, each request has a stream of its own, which can be reset.
    let has_own_stream = request.version() >= Version::HTTP_2;
    if has_own_stream || request.body().is_end_stream() {
        return next.run(request).await;
    }
    // Such a client sends the body only after `100 Continue`, which reading would trigger in vain.
    let expects_continue = request.headers().contains_key(EXPECT);
    let (parts, body) = request.into_parts();
    let lent = Arc::new(Mutex::new(body));
    let body = Body::new(LentBody(Arc::clone(&lent)));
    let mut response = next.run(Request::from_parts(parts, body)).await;
    // The handler may have moved the body to a task that still reads it.
    let Some(leftover) = Arc::into_inner(lent) else { return response };
    let leftover = leftover.into_inner();
    if leftover.is_end_stream() {
        return response;
    }
    let is_read = !expects_continue && tokio::time::timeout(MAX_TIME, discard(leftover)).await == Ok(true);
    if !is_read {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Reads to the end of the body within the limits. Returns whether the end was reached.
async fn discard(body: Body) -> bool {
    if body.size_hint().lower() > MAX_BYTES {
        return false;
    }
    let mut rest = BoundedBody::new(body, MAX_BYTES, Duration::ZERO);
    while let Some(frame) = rest.frame().await {
        if frame.is_err() {
            return false;
        }
    }
    true
}

/// A body that [`read_leftover`] gets back after the handler has ended. The lock is never contended, because
/// the body is taken back only after this is dropped.
struct LentBody(Arc<Mutex<Body>>);

impl HttpBody for LentBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut *self.0.lock()).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.0.lock().is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.lock().size_hint()
    }
}
