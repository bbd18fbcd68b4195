//! A live tail that blocks, and fails the test on errors.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use larch_client::{BlockingClient, Tail, TailEvent};
use larch_testkit::http::{DEADLINE, build_request, client_without_retries, to_io_error};
use serde_json::Value;

#[derive(Debug)]
pub struct Socket {
    tail: Tail,
    client: BlockingClient,
    patience: Duration,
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
        let client = client_without_retries(address);
        let request = build_request("GET", target, headers, b"");
        let tail =
            client.wait(client.with_timeout(patience).tail(request)).map_err(|error| error.to_string())?;
        Ok(Self { tail, client, patience })
    }

    /// Sets how long to wait for a message before the test fails.
    pub fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// Returns the next message and answers pings.
    pub fn receive(&mut self) -> TailEvent {
        self.try_receive().expect("the server says nothing any more")
    }

    /// Like [`Socket::receive`], but returns an error if the server stays silent or the connection breaks.
    pub fn try_receive(&mut self) -> io::Result<TailEvent> {
        self.client.wait(self.tail.next(self.patience)).map_err(to_io_error)
    }

    /// Returns the next frame. Any other message except a ping fails the test.
    pub fn next_frame(&mut self) -> Value {
        loop {
            match self.receive() {
                TailEvent::Frame(frame) => return frame,
                TailEvent::Ping => {}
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

    /// Closes the websocket and waits for the server to close it too.
    pub fn close(self) {
        self.client.wait(self.tail.close(self.patience)).expect("close the tail");
    }
}
