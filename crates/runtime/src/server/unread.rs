//! Drops responses that a client does not read, and closes their connection.
//!
//! A large response keeps its rows in memory until they are written. If an HTTP/1 client reads nothing, the socket
//! times out. But an HTTP/2 client can leave a single stream unread, and any client can read a few bytes now and
//! then. So responses leave in pieces that report when they are written, and each connection regularly checks their
//! progress.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http_body::{Body as HttpBody, Frame, SizeHint};
use parking_lot::Mutex;

/// Minimum speed. A slower client counts as not reading. Mobile networks are ten times as fast.
const MIN_BYTES_PER_SECOND: usize = 4 << 10;

/// The size of an HTTP/2 frame and of a TLS record.
const PIECE_BYTES: usize = 16 << 10;

/// The open responses of one connection. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct UnreadAnswers(Arc<Mutex<AnswerTable>>);

#[derive(Default)]
struct AnswerTable {
    next: u64,
    answers: BTreeMap<u64, Weak<Answer>>,
}

/// A response. It ends when its body and all of its pieces are dropped.
///
/// HTTP/2 drops pieces while it holds a lock that a body may need. So pieces never lock or drop the source.
struct Answer {
    /// `None` once the response was dropped.
    source: Mutex<Option<Source>>,
    progress: Mutex<Progress>,
    list: UnreadAnswers,
    number: u64,
}

struct Source {
    body: Body,
    /// The part of the last frame that is not cut into pieces yet.
    rest: Bytes,
}

struct Progress {
    /// Kept until the response is written or dropped.
    request: Option<Box<dyn Send>>,
    unwritten_pieces: usize,
    /// Since the last check.
    written_bytes: usize,
    /// Whether there were unwritten pieces all the time since the last check.
    was_waiting: bool,
}

/// Response body that can be dropped before its end.
struct WatchedBody(Arc<Answer>);

/// A part of a response. The connection drops it when it is written.
struct ResponsePiece {
    bytes: Bytes,
    answer: Arc<Answer>,
}

impl UnreadAnswers {
    /// Keeps `request` until the last byte is written, or the response is dropped.
    pub(super) fn watch(&self, body: Body, request: impl Send + 'static) -> Body {
        if body.is_end_stream() {
            return body;
        }
        let source = Mutex::new(Some(Source { body, rest: Bytes::new() }));
        let request: Option<Box<dyn Send>> = Some(Box::new(request));
        let progress =
            Mutex::new(Progress { request, unwritten_pieces: 0, written_bytes: 0, was_waiting: false });
        let mut list = self.0.lock();
        let number = list.next;
        list.next += 1;
        let answer = Arc::new(Answer { source, progress, list: self.clone(), number });
        list.answers.insert(number, Arc::downgrade(&answer));
        Body::new(WatchedBody(answer))
    }

    /// Checks all responses at this interval. Resolves when it has dropped any.
    pub(super) async fn give_up_unread(&self, interval: Duration) {
        let seconds = usize::try_from(interval.as_secs()).unwrap_or(usize::MAX);
        // The client may have read most of a further piece.
        let min_bytes = seconds.saturating_mul(MIN_BYTES_PER_SECOND).saturating_sub(PIECE_BYTES).max(1);
        let mut has_dropped = false;
        while !has_dropped {
            tokio::time::sleep(interval).await;
            let answers: Vec<_> = self.0.lock().answers.values().filter_map(Weak::upgrade).collect();
            for answer in answers {
                let request = answer.progress.lock().check(min_bytes);
                if request.is_some() {
                    answer.drop_source();
                    has_dropped = true;
                }
            }
        }
    }
}

impl Progress {
    /// Removes the request if the client has read too little since the last check.
    fn check(&mut self, min_bytes: usize) -> Option<Box<dyn Send>> {
        let is_unread = self.was_waiting && self.written_bytes < min_bytes;
        self.was_waiting = self.unwritten_pieces > 0;
        self.written_bytes = 0;
        if is_unread { self.request.take() } else { None }
    }
}

impl Answer {
    fn drop_source(&self) {
        // Dropped without holding the lock, because dropping a body can run any code.
        let source = self.source.lock().take();
        drop(source);
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        self.list.0.lock().answers.remove(&self.number);
    }
}

impl HttpBody for WatchedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let mut source = self.0.source.lock();
        let Some(Source { body, rest }) = &mut *source else {
            return Poll::Ready(Some(Err(axum::Error::new(io::Error::from(io::ErrorKind::TimedOut)))));
        };
        if rest.is_empty() {
            let Some(frame) = ready!(Pin::new(body).poll_frame(cx)?) else { return Poll::Ready(None) };
            match frame.into_data() {
                Ok(data) => *rest = data,
                Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
            }
        }
        let piece =
            ResponsePiece { bytes: rest.split_to(rest.len().min(PIECE_BYTES)), answer: Arc::clone(&self.0) };
        self.0.progress.lock().unwritten_pieces += 1;
        Poll::Ready(Some(Ok(Frame::data(Bytes::from_owner(piece)))))
    }

    fn is_end_stream(&self) -> bool {
        self.0
            .source
            .lock()
            .as_ref()
            .is_some_and(|source| source.rest.is_empty() && source.body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        let mut hint = SizeHint::new();
        if let Some(Source { body, rest }) = &*self.0.source.lock() {
            let later = body.size_hint();
            hint.set_lower(later.lower().saturating_add(rest.len() as u64));
            if let Some(upper) = later.upper() {
                hint.set_upper(upper.saturating_add(rest.len() as u64));
            }
        }
        hint
    }
}

impl Drop for WatchedBody {
    fn drop(&mut self) {
        self.0.drop_source();
    }
}

impl AsRef<[u8]> for ResponsePiece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for ResponsePiece {
    fn drop(&mut self) {
        let mut progress = self.answer.progress.lock();
        progress.unwritten_pieces -= 1;
        progress.written_bytes += self.bytes.len();
        progress.was_waiting &= progress.unwritten_pieces > 0;
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::pin::pin;

    use futures_util::future::{Either, select};
    use futures_util::{FutureExt, StreamExt, stream};
    use http_body_util::BodyExt;

    use super::*;

    const INTERVAL: Duration = Duration::from_secs(30);
    const HOUR: Duration = Duration::from_hours(1);

    /// A body that creates frames of four pieces with a pause between them.
    fn frames(count: usize, pause: Duration) -> Body {
        let frames = stream::iter(0..count).then(move |_| async move {
            tokio::time::sleep(pause).await;
            Ok::<_, Infallible>(vec![b'x'; 4 * PIECE_BYTES])
        });
        Body::from_stream(Box::pin(frames))
    }

    /// Takes `pause` to write each piece. Like a connection, it fetches the next one meanwhile, if there is one. Returns
    /// the number of pieces unless the response is dropped.
    async fn write(body: Body, pause: Duration) -> Option<usize> {
        let unread = UnreadAnswers::default();
        let mut body = unread.watch(body, ());
        let writing = async {
            let mut count = 0;
            let mut next = body.frame().await;
            while let Some(piece) = next {
                count += 1;
                let ready = body.frame().now_or_never();
                tokio::time::sleep(pause).await;
                drop(piece);
                next = match ready {
                    Some(next) => next,
                    None => body.frame().await,
                };
            }
            count
        };
        match select(pin!(writing), pin!(unread.give_up_unread(INTERVAL))).await {
            Either::Left((count, _)) => Some(count),
            Either::Right(_) => None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_unread_answers_are_given_up() {
        let large = || Body::from(vec![b'x'; 100 * PIECE_BYTES]);
        assert_eq!(write(large(), Duration::from_secs(4)).await, Some(100), "the minimum speed");
        assert_eq!(write(large(), Duration::from_secs(8)).await, None, "a trickle is not enough");
        assert_eq!(write(frames(3, HOUR), Duration::ZERO).await, Some(12), "the server may take its time");
        assert_eq!(write(frames(3, Duration::ZERO), HOUR).await, None);
        assert_eq!(write(Body::from("x"), HOUR).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_piece_keeps_the_request_until_it_is_given_up() {
        let unread = UnreadAnswers::default();
        let request = Arc::new(());
        let piece = unread.watch(Body::from("x"), Arc::clone(&request)).frame().await;
        assert_eq!(Arc::strong_count(&request), 2);
        unread.give_up_unread(INTERVAL).await;
        assert_eq!(Arc::strong_count(&request), 1);
        drop(piece);
        assert!(unread.0.lock().answers.is_empty());
    }
}
