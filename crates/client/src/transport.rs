//! A TCP connection, with or without TLS.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::endpoint::Endpoint;
use crate::error::ClientError;

/// A machine that has vanished must not use up the whole timeout of a call. Linux sends four SYNs in this time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

trait Socket: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> Socket for T {}

/// A byte stream that discards writes after the server has closed it.
///
/// A server that refuses a push by its headers responds and closes without reading the body. The failed write must not hide
/// that response. If there is none, the next read fails.
pub(crate) struct Transport(Pin<Box<dyn Socket>>);

impl Transport {
    pub(crate) async fn connect(
        endpoint: &Endpoint,
        tls: Option<&Arc<ClientConfig>>,
    ) -> Result<Self, ClientError> {
        let not_connected = |cause| ClientError::Connect { server: endpoint.to_string(), cause };
        let stream = connect_tcp(endpoint).await.map_err(not_connected)?;
        let Some(tls) = tls else { return Ok(Self(Box::pin(stream))) };
        match Box::pin(start_tls(stream, tls, &endpoint.host)).await {
            Ok(stream) => Ok(Self(Box::pin(stream))),
            // rustls reports its own errors with this kind. All others come from the network.
            Err(cause) if cause.kind() == ErrorKind::InvalidData => {
                Err(ClientError::Tls { server: endpoint.to_string(), cause })
            }
            Err(cause) => Err(not_connected(cause)),
        }
    }
}

async fn connect_tcp(endpoint: &Endpoint) -> io::Result<TcpStream> {
    let stream =
        timeout(CONNECT_TIMEOUT, TcpStream::connect((endpoint.host.as_str(), endpoint.port))).await??;
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn start_tls(
    stream: TcpStream,
    tls: &Arc<ClientConfig>,
    host: &str,
) -> io::Result<impl Socket + use<>> {
    let name = ServerName::try_from(host.to_owned())
        .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
    timeout(CONNECT_TIMEOUT, TlsConnector::from(Arc::clone(tls)).connect(name, stream)).await?
}

/// Replaces the error of a write to a closed connection by `success`.
fn ignore_closed<T>(poll: Poll<io::Result<T>>, success: T) -> Poll<io::Result<T>> {
    match poll {
        Poll::Ready(Err(error))
            if matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) =>
        {
            Poll::Ready(Ok(success))
        }
        other => other,
    }
}

impl AsyncRead for Transport {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_read(cx, buffer)
    }
}

impl AsyncWrite for Transport {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ignore_closed(self.0.as_mut().poll_write(cx, bytes), bytes.len())
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum();
        ignore_closed(self.0.as_mut().poll_write_vectored(cx, slices), length)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ignore_closed(self.0.as_mut().poll_flush(cx), ())
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_shutdown(cx)
    }
}
