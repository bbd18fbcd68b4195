//! The commands of `larchctl`, run against a server as users run them.

mod analyze;
mod around;
mod delete;
mod export;
mod import;
mod incomplete;
mod ingest_rules;
pub(crate) mod mcp;
mod proxy;
mod push;
mod read;
mod rules;
mod sql;
mod tail;
pub(crate) mod terminal;

use std::io::Write;
use std::net::SocketAddr;
use std::process::{Command, Stdio};

use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{binary, flush_all, push_json, push_rows, start_larch};
use serde_json::{Value, json};
use tempfile::TempDir;

/// 2026-10-01T00:00:00Z in nanoseconds. Expected texts have fixed times.
pub(crate) const START: i64 = 1_790_812_800 * SECOND;
pub(crate) const SECOND: i64 = 1_000_000_000;

/// The range of the day that begins at [`START`].
pub(crate) const DAY: [&str; 4] = ["--from", "2026-10-01", "--to", "2026-10-02"];

/// A single process that accepts old lines at any rate.
struct Larch {
    process: ServerProcess,
    folder: TempDir,
}

/// The result of a command.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Larch {
    fn start() -> Self {
        Self::with_settings("", "")
    }

    /// `limits` are members of `limits_config` in YAML's flow style, and `settings` are further blocks.
    fn with_settings(limits: &str, settings: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let settings = format!(
            "auth_enabled: false
server: {{http_listen_address: 127.0.0.1, http_listen_port: 0, grpc_listen_address: 127.0.0.1, grpc_listen_port: 0}}
common: {{path_prefix: data}}
ingester: {{wal: {{disk_full_threshold: 0}}}}
limits_config: {{reject_old_samples: false, ingestion_rate_mb: 1000, ingestion_burst_size_mb: 1000, {limits}}}
{settings}"
        );
        Self { process: start_larch(folder.path(), &settings), folder }
    }

    fn address(&self) -> SocketAddr {
        self.process.address()
    }

    /// Pushes lines with their times in nanoseconds.
    fn push(&self, labels: Value, lines: impl IntoIterator<Item = (i64, String)>) {
        push_rows(&self.process, None, &labels, lines);
    }

    fn flush(&self) {
        flush_all(&self.process);
    }

    /// A command for this server that runs in its folder.
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = larchctl(self.address(), arguments);
        command.current_dir(self.folder.path());
        command
    }

    fn run(&self, arguments: &[&str]) -> Outcome {
        run(self.command(arguments))
    }
}

impl Outcome {
    /// Stdout of a command that must have succeeded.
    #[track_caller]
    pub(crate) fn ok(self) -> String {
        assert_eq!(self.code, Some(0), "{}", self.stderr);
        self.stdout
    }

    /// Everything, for expected files.
    pub(crate) fn transcript(&self) -> String {
        let stderr = String::from_iter(self.stderr.lines().map(|line| format!("stderr: {line}\n")));
        format!("{}{stderr}exit {}\n", self.stdout, self.code.unwrap_or(-1))
    }
}

/// A command with only the address and the zone UTC in its environment.
pub(crate) fn larchctl(address: SocketAddr, arguments: &[&str]) -> Command {
    let mut command = binary("larchctl");
    command.env_clear().env("TZ", "UTC").env("LARCH_ADDR", address.to_string()).args(arguments);
    command
}

pub(crate) fn run(command: Command) -> Outcome {
    run_with_input(command, "")
}

pub(crate) fn run_with_input(mut command: Command, input: &str) -> Outcome {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("larchctl starts");
    let mut stdin = child.stdin.take().expect("its stdin");
    let output = std::thread::scope(|scope| {
        // The command may end without reading it.
        scope.spawn(move || drop(stdin.write_all(input.as_bytes())));
        child.wait_with_output().expect("larchctl ends")
    });
    let [stdout, stderr] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("UTF-8"));
    Outcome { code: output.status.code(), stdout, stderr }
}
