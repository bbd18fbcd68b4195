//! Serves one live tail, from the upgrade of its connection to the close frame.

use std::pin::pin;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, Utf8Bytes, WebSocket};
use futures_util::future::{Either, select};
use futures_util::{SinkExt, StreamExt};
use larch_runtime::Scope;
use tokio::sync::mpsc;
use tracing::{Instrument, info};

use super::feed::Feed;
use super::session::Session;
use super::socket::drive;

/// Close codes of the websocket protocol.
const INTERNAL_ERROR: u16 = 1011;
const GOING_AWAY: u16 = 1001;
const POLICY_VIOLATION: u16 = 1008;

/// A control frame has at most 125 bytes, and the code takes two.
const MAX_REASON_BYTES: usize = 123;

/// Timeout for sending the close frame.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a tail ends.
enum TailEnd {
    Disconnected,
    Close { code: u16, reason: String },
}

pub(super) async fn serve(session: Session, socket: WebSocket, scope: Scope) {
    let span = session.span.clone();
    serve_inside(session, socket, scope).instrument(span).await;
}

async fn serve_inside(session: Session, socket: WebSocket, scope: Scope) {
    let own_scope = scope.child();
    let (mut sink, mut stream) = socket.split();
    let end = match session.tails.open(&session.tenant) {
        Err(reason) => TailEnd::Close { code: INTERNAL_ERROR, reason },
        Ok(_open_tail) => {
            // One frame can wait while another is written. Rows wait in the feed, which limits their memory.
            let (frames, waiting) = mpsc::channel(1);
            let feed = pin!(Feed::new(&session, own_scope.clone(), frames).run());
            let drive = pin!(drive(&mut sink, &mut stream, waiting));
            let max_duration = session.tails.deps.config.querier.tail_max_duration.to_std();
            let timeout = pin!(tokio::time::sleep(max_duration));
            let denial = pin!(session.wait_for_denial());
            // The denial is polled first, so that a busy feed cannot delay it.
            let ended = scope.until_cancelled(select(select(denial, feed), select(drive, timeout))).await;
            // A feed that runs while the process stops may first see that its ingester has left.
            match ended.filter(|_| !scope.is_cancelled()) {
                None => TailEnd::Close { code: GOING_AWAY, reason: "the server is stopping".to_owned() },
                Some(Either::Left((Either::Left((denial, _)), _))) => {
                    TailEnd::Close { code: POLICY_VIOLATION, reason: denial.text }
                }
                Some(Either::Left((Either::Right((reason, _)), _))) => {
                    TailEnd::Close { code: INTERNAL_ERROR, reason }
                }
                Some(Either::Right((Either::Left(_), _))) => TailEnd::Disconnected,
                Some(Either::Right((Either::Right(_), _))) => {
                    let reason = "reached tail max duration limit".to_owned();
                    TailEnd::Close { code: INTERNAL_ERROR, reason }
                }
            }
        }
    };
    let close = async {
        if let TailEnd::Close { code, reason } = &end {
            info!(code, reason, query = %session.request.query, "tail closed");
            let frame = CloseFrame { code: *code, reason: truncate(reason) };
            sink.send(Message::Close(Some(frame))).await.ok();
        }
        // Also sends the reply to the client's close frame.
        sink.flush().await.ok();
        // Reads what the client still sends. Closing a socket with unread data resets it, and the client
        // would lose the close frame.
        while let Some(Ok(_)) = stream.next().await {}
    };
    tokio::time::timeout(CLOSE_TIMEOUT, close).await.ok();
    own_scope.close(CLOSE_TIMEOUT).await.ok();
}

fn truncate(reason: &str) -> Utf8Bytes {
    reason[..reason.floor_char_boundary(MAX_REASON_BYTES)].into()
}
