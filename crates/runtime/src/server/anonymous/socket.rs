//! Charges the bytes that a connection receives, below TLS, and keeps unread responses out of the kernel.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::account::Account;

/// Buffers grow by doubling.
const BYTES_PER_BYTE: usize = 2;

/// The most that one charged read takes. A push is then authenticated before much of its body is read.
const MAX_READ_BYTES: usize = 16 << 10;

/// A socket whose reads are charged to an account, and wait for it.
pub(crate) struct MeteredSocket {
    socket: TcpStream,
    pub(crate) account: Account,
    is_unsent_limited: bool,
}

impl MeteredSocket {
    pub(crate) fn new(socket: TcpStream, account: Account) -> Self {
        Self { socket, account, is_unsent_limited: false }
    }

    /// An anonymous client's response must wait in this process, where it is charged. In the kernel, it would outlast its
    /// connection.
    fn limit_unsent_while_anonymous(&mut self) {
        let is_anonymous = self.account.is_anonymous();
        if is_anonymous != self.is_unsent_limited {
            self.is_unsent_limited = is_anonymous;
            kernel::limit_unsent(&self.socket, is_anonymous);
        }
    }
}

impl Drop for MeteredSocket {
    fn drop(&mut self) {
        // Otherwise the kernel keeps unread responses for minutes.
        if self.account.is_evicted() {
            drop(self.socket.set_zero_linger());
        } else if self.is_unsent_limited {
            kernel::expire_unsent(&self.socket);
        }
    }
}

impl AsyncRead for MeteredSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let is_charged = ready!(self.account.poll_read_permit(cx));
        if !is_charged {
            return Pin::new(&mut self.socket).poll_read(cx, buf);
        }
        if self.account.is_evicted() {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        let count = ready!(poll_read_at_most(&mut self.socket, cx, buf, MAX_READ_BYTES))?;
        self.account.change(|balance| {
            balance.charge(BYTES_PER_BYTE * count, count);
            balance.turn_bytes += count;
        });
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for MeteredSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.limit_unsent_while_anonymous();
        Pin::new(&mut self.socket).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.limit_unsent_while_anonymous();
        Pin::new(&mut self.socket).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

/// Returns the number of bytes that it has added to `buf`.
pub(super) fn poll_read_at_most(
    reader: &mut (impl AsyncRead + Unpin),
    cx: &mut Context<'_>,
    buf: &mut ReadBuf<'_>,
    max_bytes: usize,
) -> Poll<io::Result<usize>> {
    let room = buf.remaining().min(max_bytes);
    let mut part = ReadBuf::new(buf.initialize_unfilled_to(room));
    ready!(Pin::new(reader).poll_read(cx, &mut part))?;
    let count = part.filled().len();
    buf.advance(count);
    Poll::Ready(Ok(count))
}

/// A socket works without these options, so errors are ignored.
#[cfg(target_os = "linux")]
mod kernel {
    use std::time::Duration;

    use socket2::SockRef;
    use tokio::net::TcpStream;

    /// One TLS record. The kernel exceeds it by up to 64 KiB. Bytes on their way do not count, so downloads stay fast.
    const MAX_UNSENT_BYTES: u32 = 16 << 10;

    /// Time without progress after which the kernel drops a closed socket. Several retransmissions fit.
    const UNSENT_TIMEOUT: Duration = Duration::from_secs(10);

    pub(super) fn limit_unsent(socket: &TcpStream, is_limited: bool) {
        // Zero restores the system's default.
        drop(SockRef::from(socket).set_tcp_notsent_lowat(if is_limited { MAX_UNSENT_BYTES } else { 0 }));
    }

    pub(super) fn expire_unsent(socket: &TcpStream) {
        drop(SockRef::from(socket).set_tcp_user_timeout(Some(UNSENT_TIMEOUT)));
    }
}

/// Other systems keep their defaults.
#[cfg(not(target_os = "linux"))]
mod kernel {
    use tokio::net::TcpStream;

    pub(super) fn limit_unsent(_socket: &TcpStream, _is_limited: bool) {}

    pub(super) fn expire_unsent(_socket: &TcpStream) {}
}
