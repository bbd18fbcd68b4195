//! A socket that closes if its client is too slow.
//!
//! A client has limited time to send the head of a request, and to read the response. Request bodies have
//! their own timeout, and [`Connection`] closes idle connections.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

use crate::server::anonymous::Frames;
use crate::server::connections::Connection;

/// Timeouts for the client.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClientTimeouts {
    /// Maximum time from the first to the last byte of a request's head.
    pub(super) head: Duration,
    /// Maximum time without progress while a response is written.
    pub(super) write: Duration,
}

pub(super) struct GuardedIo<S, K> {
    inner: S,
    timeouts: ClientTimeouts,
    connection: Connection,
    /// Whether bytes have arrived since the last response.
    head_begun: bool,
    frames: Frames,
    read_timer: Option<Pin<Box<Sleep>>>,
    write_timer: Option<Pin<Box<Sleep>>>,
    /// Dropped with the socket.
    _kept: K,
}

impl<S, K> GuardedIo<S, K> {
    pub(super) fn new(inner: S, timeouts: ClientTimeouts, connection: Connection, kept: K) -> Self {
        Self {
            inner,
            timeouts,
            connection,
            head_begun: false,
            frames: Frames::default(),
            read_timer: None,
            write_timer: None,
            _kept: kept,
        }
    }

    fn is_reading_head(&self) -> bool {
        self.head_begun && !self.frames.is_http2() && !self.connection.has_requests()
    }
}

/// Fails once the timer has run out. The first call starts the timer.
fn poll_timer(
    timer: &mut Option<Pin<Box<Sleep>>>,
    allowed: Duration,
    cx: &mut Context<'_>,
) -> Poll<io::Result<()>> {
    // Longer timeouts are shortened to this, because tokio's timers would overflow.
    const LONGEST: Duration = Duration::from_secs(365 * 86_400);
    let deadline = || Instant::now() + allowed.min(LONGEST);
    let timer = timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline())));
    match timer.as_mut().poll(cx) {
        Poll::Ready(()) => Poll::Ready(Err(io::ErrorKind::TimedOut.into())),
        Poll::Pending => Poll::Pending,
    }
}

impl<S: AsyncRead + Unpin, K: Unpin> AsyncRead for GuardedIo<S, K> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        match this.frames.poll_read(&mut this.inner, this.connection.account(), cx, buf) {
            Poll::Ready(done) => {
                this.head_begun = true;
                Poll::Ready(done)
            }
            Poll::Pending if this.is_reading_head() => {
                poll_timer(&mut this.read_timer, this.timeouts.head, cx)
            }
            Poll::Pending => {
                this.head_begun = false;
                this.read_timer = None;
                Poll::Pending
            }
        }
    }
}

impl<S: AsyncWrite + Unpin, K> GuardedIo<S, K> {
    fn guard_write<T>(&mut self, cx: &mut Context<'_>, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if polled.is_ready() {
            // Bytes that arrive after a response start a new head.
            self.write_timer = None;
            self.head_begun = false;
            self.read_timer = None;
            return polled;
        }
        match poll_timer(&mut self.write_timer, self.timeouts.write, cx) {
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            _ => Poll::Pending,
        }
    }
}

impl<S: AsyncWrite + Unpin, K: Unpin> AsyncWrite for GuardedIo<S, K> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.inner).poll_write(cx, buf);
        self.guard_write(cx, polled)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.inner).poll_write_vectored(cx, bufs);
        self.guard_write(cx, polled)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

    use super::*;
    use crate::server::connections::tests::new_connection;

    const CLIENT_TIMEOUT: ClientTimeouts =
        ClientTimeouts { head: Duration::from_secs(30), write: Duration::from_secs(10) };

    fn guarded(server: DuplexStream) -> GuardedIo<DuplexStream, ()> {
        GuardedIo::new(server, CLIENT_TIMEOUT, new_connection(), ())
    }

    async fn seconds_until_error<T>(wait: impl Future<Output = io::Result<T>>) -> u64 {
        let begun = Instant::now();
        let error = wait.await.err().expect("the connection is ended");
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        begun.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn a_trickle_of_bytes_does_not_lengthen_the_head() {
        let (mut client, server) = duplex(64);
        let mut server = guarded(server);
        let reading = async {
            let mut byte = [0];
            loop {
                server.read_exact(&mut byte).await?;
            }
            #[expect(unreachable_code, reason = "names the type of the error")]
            Ok::<(), io::Error>(())
        };
        let trickle = async {
            while client.write_all(b"x").await.is_ok() {
                tokio::time::sleep(Duration::from_secs(4)).await;
            }
        };
        let reading = std::pin::pin!(seconds_until_error(reading));
        let trickle = std::pin::pin!(trickle);
        match futures_util::future::select(reading, trickle).await {
            futures_util::future::Either::Left((seconds, _)) => assert_eq!(seconds, 30),
            futures_util::future::Either::Right(_) => panic!("the trickle ended first"),
        }
    }

    /// A client may be silent before a head, while its request is processed, and between HTTP/2 frames.
    #[tokio::test(start_paused = true)]
    async fn only_heads_and_unread_answers_have_a_deadline() {
        let hour = Duration::from_secs(3600);
        let mut bytes = [0; 8];
        let (_client, server) = duplex(64);
        let mut idle = guarded(server);
        assert!(tokio::time::timeout(hour, idle.read(&mut bytes)).await.is_err());

        let (mut client, server) = duplex(64);
        let mut http2 = guarded(server);
        client.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.unwrap();
        http2.read_exact(&mut [0; 24]).await.unwrap();
        assert!(tokio::time::timeout(hour, http2.read(&mut bytes)).await.is_err());

        let (mut client, server) = duplex(8);
        let mut server = guarded(server);
        client.write_all(b"GET / HT").await.unwrap();
        server.read_exact(&mut bytes).await.unwrap();
        let request = server.connection.begin_request();
        assert!(tokio::time::timeout(hour, server.read(&mut bytes)).await.is_err());
        drop(request);
        assert_eq!(seconds_until_error(server.write_all(&[0; 9])).await, 10);
    }
}
