//! The environment of this process: its variables, its clock, and Ctrl-C.

#![expect(clippy::disallowed_methods, reason = "a command line tool never runs in the simulator")]

use std::io;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use larch_types::Timestamp;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::failure::{Failure, INTERRUPTED};

/// Runs one command after the other. Ctrl-C ends only the current one.
pub(crate) struct Interruptible(Runtime);

impl Interruptible {
    pub(crate) fn new() -> Result<Self, Failure> {
        start_runtime().map(Self)
    }

    /// Drops the command at Ctrl-C, which closes its connections.
    pub(crate) fn run(&self, command: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
        self.0.block_on(async {
            let mut interrupts = signal(SignalKind::interrupt()).map_err(runtime_failure)?;
            match select(pin!(interrupts.recv()), Box::pin(command)).await {
                Either::Left(_) => Err(Failure::Interrupted),
                Either::Right((result, _)) => result,
            }
        })
    }
}

/// The value of an environment variable. An empty one counts as unset.
pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

pub(crate) fn now() -> Timestamp {
    Timestamp::from_nanos(i64::try_from(jiff::Timestamp::now().as_nanosecond()).unwrap_or(i64::MAX))
}

/// Runs a command to its end. Ctrl-C ends the process at once, so the command must be as safe as after `kill -9`.
pub(crate) fn block_on(command: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    block_on_with_grace(Duration::ZERO, |_| command)
}

/// Like [`block_on`], but Ctrl-C first cancels the token, and ends the process after `grace` or at a second Ctrl-C.
pub(crate) fn block_on_with_grace<F: Future<Output = Result<(), Failure>>>(
    grace: Duration,
    command: impl FnOnce(CancellationToken) -> F,
) -> Result<(), Failure> {
    let runtime = start_runtime()?;
    let _entered = runtime.enter();
    let mut interrupts = signal(SignalKind::interrupt()).map_err(runtime_failure)?;
    let stop = CancellationToken::new();
    let command = Box::pin(command(stop.clone()));
    runtime.spawn(async move {
        interrupts.recv().await;
        stop.cancel();
        drop(tokio::time::timeout(grace, interrupts.recv()).await);
        std::process::exit(INTERRUPTED.into());
    });
    let result = runtime.block_on(command);
    // A thread may still wait for stdin.
    runtime.shutdown_background();
    result
}

/// The command runs on this thread and may block on a pipe. The worker drives connections and waits for Ctrl-C.
fn start_runtime() -> Result<Runtime, Failure> {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().map_err(runtime_failure)
}

fn runtime_failure(error: io::Error) -> Failure {
    Failure::Command(format!("cannot start a runtime: {error}"))
}
