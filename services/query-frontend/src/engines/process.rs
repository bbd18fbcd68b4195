//! One `larch-sql` process. `proto/larch/sql/v1/engine.proto` describes its messages.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Stdio;

use larch_proto::Failure;
use larch_proto::sql::{FromEngine, ToEngine, decode_frame, encode_frame, from_engine, to_engine};
use larch_types::{ByteSize, ErrorKind};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

use super::error::SqlError;

/// The engine sends its output in smaller parts, and a plan is hardly larger than its statement.
const MAX_FRAME_BYTES: u32 = 1 << 20;

/// Rust raises it if an allocation fails, or if the stack overflows.
const SIGABRT: i32 = 6;

/// Dropping it kills the process.
pub(crate) struct Engine {
    pub(super) id: u32,
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    max_memory: ByteSize,
}

impl Engine {
    pub(super) fn start(binary: &Path, max_memory: ByteSize) -> Result<Self, SqlError> {
        let mut command = Command::new(binary);
        command.arg(format!("--max-memory={}", max_memory.as_u64()));
        // The environment has credentials. With its own group, the process is not stopped by Ctrl-C while the server drains.
        command.env_clear().process_group(0).kill_on_drop(true);
        let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
        let mut child = started.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => SqlError::NotInstalled,
            _ => SqlError::Start(error.to_string()),
        })?;
        let (Some(id), Some(input), Some(output)) = (child.id(), child.stdin.take(), child.stdout.take())
        else {
            return Err(SqlError::Start("it has no pipes".to_owned()));
        };
        Ok(Self { id, child, input, output: BufReader::new(output), max_memory })
    }

    pub(crate) async fn send(&mut self, message: to_engine::Kind) -> Result<(), SqlError> {
        let frame = encode_frame(&ToEngine { kind: Some(message) });
        match self.input.write_all(&frame).await {
            Ok(()) => Ok(()),
            Err(_) => Err(self.explain_end().await),
        }
    }

    pub(crate) async fn receive(&mut self) -> Result<from_engine::Kind, SqlError> {
        let Ok(length) = self.output.read_u32_le().await else { return Err(self.explain_end().await) };
        if length > MAX_FRAME_BYTES {
            return Err(SqlError::Protocol("it is too large"));
        }
        let mut frame = vec![0; length as usize];
        if self.output.read_exact(&mut frame).await.is_err() {
            return Err(self.explain_end().await);
        }
        let message = decode_frame(frame).ok().and_then(|message: FromEngine| message.kind);
        match message.ok_or(SqlError::Protocol("it cannot be decoded"))? {
            from_engine::Kind::Failed(failure)
                if Failure::from(failure.clone()).kind == ErrorKind::TooLarge =>
            {
                Err(SqlError::StatementMemory(self.max_memory))
            }
            message => Ok(message),
        }
    }

    /// Its pipes close only when it ends. The caller's deadline limits the wait.
    async fn explain_end(&mut self) -> SqlError {
        match self.child.wait().await {
            Ok(status) if status.signal() == Some(SIGABRT) => SqlError::StatementMemory(self.max_memory),
            Ok(status) => SqlError::Ended(status.to_string()),
            Err(error) => SqlError::Ended(error.to_string()),
        }
    }
}

/// The resident memory of a process without its code, which all share. 0 on systems other than Linux.
pub(super) fn private_memory(process_id: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{process_id}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap_or_default();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap_or(0) << 10
}
