//! Drops responses that a client does not read.
//!
//! A large response keeps its rows in memory until they are written. If an HTTP/1 client reads nothing, the socket
//! times out. But an HTTP/2 client can leave a single stream unread, and any client can read a few bytes now and
//! then. So each connection regularly checks how much of its responses was read.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http_body::{Body as HttpBody, Frame, SizeHint};
use parking_lot::Mutex;

use crate::server::body::data_bytes;

/// Minimum speed. A slower client counts as not reading. Mobile networks are ten times as fast.
const MIN_BYTES_PER_SECOND: u64 = 4 << 10;

/// The open responses of one connection. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct UnreadAnswers(Arc<Mutex<AnswerTable>>);

#[derive(Default)]
struct AnswerTable {
    next: u64,
    answers: BTreeMap<u64, Arc<Mutex<Answer>>>,
}

struct Answer {
    /// `None` once the response was dropped.
    body: Option<Body>,
    /// Whether the client must read a piece before the next one is created.
    waits_for_client: bool,
    /// Bytes read by the client since the last check.
    bytes_read: u64,
    /// Whether the response was waiting for the client at the last check.
    was_waiting: bool,
}

/// Response body that can be dropped before its end.
pub(super) struct WatchedBody {
    answer: Arc<Mutex<Answer>>,
    list: UnreadAnswers,
    number: u64,
}

impl UnreadAnswers {
    pub(super) fn watch(&self, body: Body) -> Body {
        if body.is_end_stream() {
            return body;
        }
        let answer = Answer { body: Some(body), waits_for_client: true, bytes_read: 0, was_waiting: false };
        let answer = Arc::new(Mutex::new(answer));
        let mut list = self.0.lock();
        let number = list.next;
        list.next += 1;
        list.answers.insert(number, Arc::clone(&answer));
        Body::new(WatchedBody { answer, list: self.clone(), number })
    }

    /// Checks all responses at this interval. Never resolves.
    pub(super) async fn give_up_unread(&self, interval: Duration) -> Infallible {
        let min_bytes = interval.as_secs().saturating_mul(MIN_BYTES_PER_SECOND).max(1);
        loop {
            tokio::time::sleep(interval).await;
            let answers: Vec<_> = self.0.lock().answers.values().cloned().collect();
            for answer in answers {
                // Dropped without holding the lock, because dropping a body can run any code.
                drop(answer.lock().check(min_bytes));
            }
        }
    }
}

impl Answer {
    /// Removes the body if the client has read too little of it since the last check.
    fn check(&mut self, min_bytes: u64) -> Option<Body> {
        let is_unread = self.waits_for_client && self.was_waiting && self.bytes_read < min_bytes;
        (self.was_waiting, self.bytes_read) = (self.waits_for_client, 0);
        if is_unread { self.body.take() } else { None }
    }
}

impl HttpBody for WatchedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let mut answer = self.answer.lock();
        let Some(body) = &mut answer.body else {
            return Poll::Ready(Some(Err(axum::Error::new(io::Error::from(io::ErrorKind::TimedOut)))));
        };
        let polled = Pin::new(&mut *body).poll_frame(cx);
        let has_more = !body.is_end_stream();
        answer.waits_for_client = polled.is_ready() && has_more;
        if let Poll::Ready(Some(Ok(frame))) = &polled {
            answer.bytes_read += data_bytes(frame);
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.answer.lock().body.as_ref().is_some_and(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.answer.lock().body.as_ref().map_or_else(SizeHint::default, Body::size_hint)
    }
}

impl Drop for WatchedBody {
    fn drop(&mut self) {
        self.list.0.lock().answers.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::{Either, select};
    use futures_util::{StreamExt, stream};
    use http_body_util::BodyExt;

    use super::*;

    const INTERVAL: Duration = Duration::from_secs(30);

    /// A body that creates pieces of 64 KiB with a pause between them.
    fn pieces(count: usize, pause: Duration) -> Body {
        let pieces = stream::iter(0..count).then(move |_| async move {
            tokio::time::sleep(pause).await;
            Ok::<_, Infallible>(vec![b'x'; 64 << 10])
        });
        Body::from_stream(Box::pin(pieces))
    }

    /// Reads one piece at a time, with a pause after each. Returns the number of pieces if none failed.
    async fn read(body: Body, pause: Duration) -> Option<usize> {
        let unread = UnreadAnswers::default();
        let mut body = unread.watch(body);
        let reading = async {
            let mut count = 0;
            while !body.is_end_stream()
                && let Some(piece) = body.frame().await
            {
                piece.ok()?;
                count += 1;
                tokio::time::sleep(pause).await;
            }
            Some(count)
        };
        let watching = unread.give_up_unread(INTERVAL);
        match select(std::pin::pin!(reading), std::pin::pin!(watching)).await {
            Either::Left((count, _)) => count,
            Either::Right((never, _)) => match never {},
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_unread_answers_are_given_up() {
        let (none, second, hour) = (Duration::ZERO, Duration::from_secs(1), Duration::from_secs(3600));
        assert_eq!(read(pieces(100, none), second).await, Some(100));
        assert_eq!(read(pieces(3, hour), none).await, Some(3), "the server may take its time");
        assert_eq!(read(pieces(3, none), hour).await, None);
        assert_eq!(read(pieces(100, none), INTERVAL * 2).await, None, "a trickle is not enough");
        assert_eq!(read(Body::from("x"), hour).await, Some(1));
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_was_never_touched_is_dropped() {
        let unread = UnreadAnswers::default();
        let held = Arc::new(());
        let kept = crate::server::body::keep_with_body(Body::from("x"), Arc::clone(&held));
        let _body = unread.watch(kept);
        drop(tokio::time::timeout(INTERVAL * 3, unread.give_up_unread(INTERVAL)).await);
        assert_eq!(Arc::strong_count(&held), 1);
    }
}
