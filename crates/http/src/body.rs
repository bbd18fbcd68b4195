//! The body of a response, read piece by piece.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};

use crate::connection::Connection;
use crate::error::HttpClientError;
use crate::pool::Pool;
use crate::url::Origin;

/// A response body that is still arriving. It has no timeout. Dropping it before its end has arrived closes the connection.
pub struct Body {
    incoming: Incoming,
    /// `None` after the end of the body.
    lease: Option<Box<Lease>>,
}

/// A connection in use.
pub(crate) struct Lease {
    pub(crate) connection: Connection,
    pub(crate) server: Origin,
    /// `None` if the connection serves only one request.
    pub(crate) pool: Option<Arc<Pool>>,
}

impl Body {
    pub(crate) fn new(incoming: Incoming, lease: Lease) -> Self {
        Self { incoming, lease: Some(Box::new(lease)) }
    }

    /// Returns the next piece, or `None` at the end.
    ///
    /// # Cancel safety
    /// No data is lost.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, HttpClientError> {
        while let Some(frame) = self.frame().await {
            // Trailers are skipped.
            if let Ok(data) = frame?.into_data() {
                return Ok(Some(data));
            }
        }
        Ok(None)
    }

    /// Reads the rest into memory.
    pub async fn read_all(mut self, max_bytes: usize) -> Result<Bytes, HttpClientError> {
        let mut all = BytesMut::new();
        while let Some(chunk) = self.chunk().await? {
            if all.len() + chunk.len() > max_bytes {
                return Err(HttpClientError::TooLarge(max_bytes));
            }
            all.extend_from_slice(&chunk);
        }
        Ok(all.freeze())
    }

    /// Closes the connection, even if it could serve another request.
    pub fn close(mut self) {
        self.lease = None;
    }

    pub(crate) fn into_connection(mut self) -> Option<Connection> {
        self.lease.take().map(|lease| lease.connection)
    }
}

impl HttpBody for Body {
    type Data = Bytes;
    type Error = HttpClientError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpClientError>>> {
        let Some(lease) = &mut self.lease else { return Poll::Ready(None) };
        lease.connection.poll_socket(cx);
        let frame = ready!(Pin::new(&mut self.incoming).poll_frame(cx));
        if frame.is_none()
            && let Some(lease) = self.lease.take()
            && let Lease { connection, server, pool: Some(pool) } = *lease
        {
            pool.put_back(server, connection);
        }
        Poll::Ready(frame.map(|frame| Ok(frame?)))
    }

    fn size_hint(&self) -> SizeHint {
        self.incoming.size_hint()
    }
}

impl Drop for Body {
    /// Keeps the connection if only the end is left to read. Callers do not read a body that they expect to be empty.
    fn drop(&mut self) {
        drop(Pin::new(self).poll_frame(&mut Context::from_waker(Waker::noop())));
    }
}
