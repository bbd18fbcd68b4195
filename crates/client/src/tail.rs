//! Live tail: new lines over a websocket.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use http::header::{CONNECTION, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION, UPGRADE};
use http::{HeaderValue, Request, StatusCode};
use larch_http::{HttpClient, Stream};
use larch_routes::queries::{CATEGORIZE_LABELS, ENCODING_FLAGS, TAIL};
use larch_types::Timestamp;
use serde_json::Value;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::client::generate_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::api::request;
use crate::body::Body;
use crate::client::Client;
use crate::error::ClientError;

/// An open live tail.
pub struct Tail {
    socket: WebSocketStream<Box<dyn Stream>>,
    server: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TailEvent {
    /// New lines in `streams`, and perhaps `dropped_entries`.
    Frame(Value),
    /// The server is alive. The tail answers by itself.
    Ping,
    Closed {
        code: u16,
        reason: String,
    },
    /// The connection has ended without a close frame, or after one.
    Disconnected,
}

impl Client {
    /// Opens a live tail whose frames suit [`Row::from_streams`](crate::Row::from_streams). It begins with at most one old line,
    /// which is not older than `start`.
    pub async fn tail_rows(&self, query: &str, start: Timestamp) -> Result<Tail, ClientError> {
        let start = start.nanos().to_string();
        let request =
            request(&TAIL, &[], &[("query", Some(query)), ("start", Some(&start)), ("limit", Some("1"))]);
        self.tail(request.header(ENCODING_FLAGS.name, CATEGORIZE_LABELS).body(Bytes::new())?).await
    }

    /// Opens a live tail. The request is a GET of `/loki/api/v1/tail?query=…`, as for [`Client::send`].
    pub async fn tail(&self, mut request: Request<Bytes>) -> Result<Tail, ClientError> {
        let headers = request.headers_mut();
        headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
        headers.insert(SEC_WEBSOCKET_KEY, HeaderValue::try_from(generate_key()).map_err(http::Error::from)?);
        let response = self.stream(request).await?;
        let status = response.status();
        if status != StatusCode::SWITCHING_PROTOCOLS {
            let text = self.within_timeout(response.into_body().collect(self.max_response_bytes)).await?;
            return Err(ClientError::status(status, &text));
        }
        let server = self.endpoint().to_string();
        let upgraded = HttpClient::upgrade(response.map(Body::into_inner)).await;
        let upgraded = upgraded.map_err(|error| ClientError::from_http(&server, error))?;
        let limit = Some(self.max_response_bytes);
        let config = WebSocketConfig::default().max_message_size(limit).max_frame_size(limit);
        let socket = WebSocketStream::from_raw_socket(upgraded, Role::Client, Some(config)).await;
        Ok(Tail { socket, server })
    }
}

impl fmt::Debug for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tail").field("server", &self.server).finish_non_exhaustive()
    }
}

impl Tail {
    /// Waits at most `limit` for the next event. The tail stays usable after a timeout.
    ///
    /// # Cancel safety
    /// No event is lost.
    pub async fn next(&mut self, limit: Duration) -> Result<TailEvent, ClientError> {
        let event = timeout(limit, self.receive()).await;
        event.map_err(|_| ClientError::Timeout { server: self.server.clone(), limit })?
    }

    /// Closes the tail, and waits at most `limit` until the server has closed it too.
    pub async fn close(mut self, limit: Duration) -> Result<(), ClientError> {
        let closing = async {
            self.socket.close(None).await.map_err(|error| ClientError::broken(&self.server, &error))?;
            while matches!(self.receive().await?, TailEvent::Frame(_) | TailEvent::Ping) {}
            Ok(())
        };
        let closed = timeout(limit, closing).await;
        closed.map_err(|_| ClientError::Timeout { server: self.server, limit })?
    }

    async fn receive(&mut self) -> Result<TailEvent, ClientError> {
        while let Some(message) = self.socket.next().await {
            match message {
                Ok(Message::Text(text)) => return Ok(TailEvent::Frame(serde_json::from_str(&text)?)),
                Ok(Message::Ping(_)) => return Ok(TailEvent::Ping),
                Ok(Message::Close(Some(frame))) => {
                    return Ok(TailEvent::Closed {
                        code: frame.code.into(),
                        reason: frame.reason.to_string(),
                    });
                }
                Ok(Message::Close(None)) => {
                    return Ok(TailEvent::Closed { code: CloseCode::Status.into(), reason: String::new() });
                }
                Ok(_) => {}
                Err(Error::Protocol(ProtocolError::ResetWithoutClosingHandshake)) => break,
                Err(error) => return Err(ClientError::broken(&self.server, &error)),
            }
        }
        Ok(TailEvent::Disconnected)
    }
}
