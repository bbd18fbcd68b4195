//! Websockets through this process: bytes pass unchanged in both directions.

use std::io;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::select;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tracing::debug;

/// Queriers send a ping every second. One that is silent for so long is gone.
const MAX_SILENCE: Duration = Duration::from_secs(8);

/// Upgrades follow the response at once.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(10);

const BUFFER_BYTES: usize = 16 << 10;

/// Passes bytes on until one side closes its connection.
pub(crate) async fn connect(client: OnUpgrade, server: OnUpgrade) {
    let upgrades = futures_util::future::try_join(client, server);
    let (client, server) = match tokio::time::timeout(UPGRADE_TIMEOUT, upgrades).await {
        Ok(Ok(upgraded)) => upgraded,
        Ok(Err(error)) => return debug!(%error, "the upgrade to a websocket failed"),
        Err(_) => return debug!("the upgrade to a websocket took too long"),
    };
    let (from_client, to_client) = tokio::io::split(TokioIo::new(client));
    let (from_server, to_server) = tokio::io::split(TokioIo::new(server));
    let down = pin!(copy(from_server, to_client, MAX_SILENCE));
    // Clients only answer pings. The server notices when they do not.
    let up = pin!(copy(from_client, to_server, Duration::MAX));
    select(down, up).await;
}

/// Ends at the end of the input, after an error, and when nothing arrives for too long.
async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    max_silence: Duration,
) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let count = tokio::time::timeout(max_silence, from.read(&mut buffer)).await??;
        if count == 0 {
            return to.shutdown().await;
        }
        to.write_all(&buffer[..count]).await?;
        to.flush().await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn copies_until_the_end_or_silence() {
        let (mut sender, from) = tokio::io::duplex(64);
        let (to, mut receiver) = tokio::io::duplex(64);
        sender.write_all(b"frame").await.unwrap();
        drop(sender);
        copy(from, to, MAX_SILENCE).await.unwrap();
        let mut text = String::new();
        receiver.read_to_string(&mut text).await.unwrap();
        assert_eq!(text, "frame");

        let (_silent, from) = tokio::io::duplex(64);
        let error = copy(from, tokio::io::sink(), MAX_SILENCE).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
