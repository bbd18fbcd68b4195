//! Starts other programs, waits for them and calls their APIs.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Child, Command};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use serde_json::Value;

use crate::dev::free_port;
use crate::failure::Failure;
use crate::http::call;

const PAUSE: Duration = Duration::from_millis(500);

/// A process that is killed on drop.
pub(crate) struct Daemon(Child);

impl Daemon {
    pub(crate) fn start(command: &mut Command) -> Result<Self, Failure> {
        let name = command.get_program().display().to_string();
        command.spawn().map(Self).map_err(|error| Failure::because(format!("start {name}"), error))
    }

    pub(crate) fn wait_for_success(&mut self, patience: Duration) -> Result<(), Failure> {
        let status = until(patience, || {
            self.0.try_wait().ok().flatten().ok_or_else(|| Failure::new("it still runs"))
        })?;
        status.success().then_some(()).ok_or_else(|| Failure::new(format!("it ended with {status}")))
    }
}

impl From<Child> for Daemon {
    fn from(process: Child) -> Self {
        Self(process)
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        // It may have ended by itself.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

pub(crate) fn free_address() -> Result<SocketAddr, Failure> {
    Ok((Ipv4Addr::LOCALHOST, free_port()?).into())
}

/// Repeats a check until it passes. Returns its last failure after `patience`.
#[expect(clippy::disallowed_methods, reason = "waits for other processes")]
pub(crate) fn until<T>(
    patience: Duration,
    mut check: impl FnMut() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let start = Instant::now();
    loop {
        match check() {
            Err(_) if start.elapsed() < patience => sleep(PAUSE),
            outcome => return outcome,
        }
    }
}

/// Time since 1970.
#[expect(clippy::disallowed_methods, reason = "other processes use the real clock")]
pub(crate) fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Runs LogQL or PromQL and returns the series or streams. `path` ends with `?` or `&`.
pub(crate) fn query(address: SocketAddr, path: &str, expression: &str) -> Result<Vec<Value>, Failure> {
    let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let body = call(address, "GET", &format!("{path}query={encoded}"), "")?;
    let answer: Value =
        serde_json::from_str(&body).map_err(|error| Failure::because("read a result", error))?;
    Ok(answer["data"]["result"].as_array().cloned().unwrap_or_default())
}
