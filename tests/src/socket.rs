//! A websocket client for live tails.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use larch_testkit::http::{DEADLINE, open};
use serde_json::Value;
use tungstenite::http::Uri;
use tungstenite::protocol::frame::coding::CloseCode;
use tungstenite::{ClientRequestBuilder, Message, WebSocket};

#[derive(Debug)]
pub struct Socket(WebSocket<TcpStream>);

/// A received message.
#[derive(Debug, Clone, PartialEq)]
pub enum SocketEvent {
    Frame(Value),
    Ping,
    Closed {
        code: u16,
        reason: String,
    },
    /// The connection closed without a close frame.
    Gone,
}

impl Socket {
    /// Opens a websocket and panics if the server refuses it.
    pub fn open(address: SocketAddr, target: &str, headers: &[(&str, &str)]) -> Self {
        Self::try_open(address, target, headers, DEADLINE).expect("a websocket")
    }

    pub fn try_open(
        address: SocketAddr,
        target: &str,
        headers: &[(&str, &str)],
        patience: Duration,
    ) -> Result<Self, String> {
        let uri: Uri = format!("ws://{address}{target}").parse().expect(target);
        let mut request = ClientRequestBuilder::new(uri);
        for (name, value) in headers {
            request = request.with_header(*name, *value);
        }
        let stream = open(address, patience).map_err(|error| error.to_string())?;
        let (socket, _) = tungstenite::client(request, stream).map_err(|error| error.to_string())?;
        Ok(Self(socket))
    }

    /// Sets how long to wait for a message before the test fails.
    pub fn set_patience(&mut self, patience: Duration) {
        self.0.get_ref().set_read_timeout(Some(patience)).expect("a time");
    }

    /// Returns the next message and answers pings.
    pub fn receive(&mut self) -> SocketEvent {
        self.try_receive().expect("the server says nothing any more")
    }

    /// Like [`Socket::receive`], but returns an error if the server stays silent or the connection breaks.
    pub fn try_receive(&mut self) -> std::io::Result<SocketEvent> {
        loop {
            match self.0.read() {
                Ok(Message::Text(text)) => {
                    return Ok(SocketEvent::Frame(serde_json::from_str(&text).expect("JSON")));
                }
                Ok(Message::Ping(_)) => return Ok(SocketEvent::Ping),
                Ok(Message::Close(frame)) => {
                    let (code, reason) =
                        frame.map_or((CloseCode::Status, String::new()), |f| (f.code, f.reason.to_string()));
                    return Ok(SocketEvent::Closed { code: code.into(), reason });
                }
                Ok(_) => {}
                Err(tungstenite::Error::Io(error)) => return Err(error),
                Err(_) => return Ok(SocketEvent::Gone),
            }
        }
    }

    /// Returns the next frame. Any other message except a ping fails the test.
    pub fn next_frame(&mut self) -> Value {
        loop {
            match self.receive() {
                SocketEvent::Frame(frame) => return frame,
                SocketEvent::Ping => {}
                end => panic!("{end:?} where a frame was expected"),
            }
        }
    }

    /// Returns the streams of as many frames as needed for `count` rows. Each stream has one row.
    pub fn rows(&mut self, count: usize) -> Vec<Value> {
        let mut rows = Vec::new();
        while rows.len() < count {
            let frame = self.next_frame();
            rows.extend(frame["streams"].as_array().expect("streams").iter().cloned());
        }
        rows
    }

    pub fn send(&mut self, message: Message) {
        self.0.send(message).expect("send");
    }

    /// Closes the websocket and waits for the server to close it too.
    pub fn close(mut self) {
        self.0.close(None).expect("say goodbye");
        while !matches!(self.receive(), SocketEvent::Closed { .. } | SocketEvent::Gone) {}
    }
}
