//! Messages to and from the query-frontend. `proto/larch/sql/v1/engine.proto` describes them.
//!
//! Calls block, because the process has nothing else to do meanwhile.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use larch_proto::sql::{FromEngine, ToEngine, decode_frame, encode_frame, from_engine, to_engine};
use parking_lot::Mutex;

/// A warning for aggregates of numbers.
pub(crate) const NO_NUMBERS: &str =
    "an aggregate of numbers has left out values that are no numbers; convert a time with to_unixtime()";

#[derive(Debug)]
pub(crate) struct Connection(Mutex<Receiver<to_engine::Kind>>);

/// Reads the standard input on a thread of its own, so that the process notices its end during a statement.
pub(crate) struct Input(SyncSender<to_engine::Kind>);

impl Connection {
    pub(crate) fn new() -> (Arc<Self>, Input) {
        // The frontend sends a message only when the engine waits for one.
        let (sender, receiver) = sync_channel(1);
        (Arc::new(Self(Mutex::new(receiver))), Input(sender))
    }

    pub(crate) fn receive(&self) -> io::Result<to_engine::Kind> {
        self.0.lock().recv().map_err(io::Error::other)
    }

    /// The frontend removes repetitions. Clients tell these warnings by their first word from those about missing rows.
    pub(crate) fn warn(&self, text: &str) -> io::Result<()> {
        self.send(from_engine::Kind::Warning(format!("note: {text}")))
    }

    pub(crate) fn send(&self, message: from_engine::Kind) -> io::Result<()> {
        let mut output = io::stdout().lock();
        output.write_all(&encode_frame(&FromEngine { kind: Some(message) }))?;
        output.flush()
    }
}

impl Input {
    /// Returns at the end of the input.
    pub(crate) fn read_all(self) -> io::Result<()> {
        let mut input = io::stdin().lock();
        let mut length = [0; 4];
        while input.read_exact(&mut length).is_ok() {
            let mut frame = vec![0; u32::from_le_bytes(length) as usize];
            input.read_exact(&mut frame)?;
            let message: ToEngine = decode_frame(frame).map_err(io::Error::other)?;
            let kind = message.kind.ok_or_else(|| io::Error::other("a message is of an unknown kind"))?;
            self.0.send(kind).map_err(io::Error::other)?;
        }
        Ok(())
    }
}
