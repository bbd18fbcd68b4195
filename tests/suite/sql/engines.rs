//! Watches the `larch-sql` processes of a server, through `/proc`.

use std::time::Duration;

use larch_testkit::http::DEADLINE;
use rustix::process::{Pid, Signal, kill_process};

use super::Server;

/// An engine that has computed this long is past its start and any small statement.
const BUSY: Duration = Duration::from_millis(700);

const PAUSE: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, Copy)]
pub(super) struct Engine {
    pub(super) pid: u32,
    parent: u32,
    pub(super) cpu_time: Duration,
}

impl Engine {
    /// `None` if the process has ended.
    pub(super) fn read(pid: u32) -> Option<Self> {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let fields: Vec<&str> = stat.rsplit(')').next()?.split_whitespace().collect();
        let number = |place: usize| fields.get(place)?.parse::<u32>().ok();
        // Time in user mode and in the kernel, in hundredths of a second.
        let cpu_time = Duration::from_millis(10) * (number(11)? + number(12)?);
        (fields[0] != "Z").then_some(Self { pid, parent: number(1)?, cpu_time })
    }

    /// Bytes in memory, without the pages of the binary, which all engines share.
    pub(super) fn memory(self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid)).unwrap_or_default();
        let value = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
        value.map_or(0, |value| value.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") * 1024)
    }

    pub(super) fn kill(self) {
        let pid = Pid::from_raw(self.pid.cast_signed()).expect("a process id");
        kill_process(pid, Signal::KILL).expect("send a signal");
        self.wait_for_end();
    }

    #[track_caller]
    pub(super) fn wait_for_end(self) {
        wait_for("the end of an engine", || Self::read(self.pid).is_none().then_some(()));
    }
}

pub(super) fn engines(server: &Server) -> Vec<Engine> {
    let entries = std::fs::read_dir("/proc").expect("list the processes").flatten();
    let processes = entries.filter_map(|entry| Engine::read(entry.file_name().to_str()?.parse().ok()?));
    processes.filter(|process| process.parent == server.larch.pid()).collect()
}

/// Calls `start`, and waits for the engine that becomes busy.
#[track_caller]
pub(super) fn keep_busy<T>(server: &Server, start: impl FnOnce() -> T) -> (Engine, T) {
    let before = engines(server);
    let started = start();
    let is_busy = |engine: &Engine| {
        let earlier = before.iter().find(|earlier| earlier.pid == engine.pid);
        engine.cpu_time > earlier.map_or(Duration::ZERO, |earlier| earlier.cpu_time) + BUSY
    };
    (wait_for("a busy engine", || engines(server).into_iter().find(is_busy)), started)
}

#[track_caller]
pub(super) fn wait_for<T>(what: &str, mut find: impl FnMut() -> Option<T>) -> T {
    // Half of the deadline, so that `query_timeout` never brings the result about.
    for _ in 0..DEADLINE.as_millis() / PAUSE.as_millis() / 2 {
        if let Some(found) = find() {
            return found;
        }
        std::thread::park_timeout(PAUSE);
    }
    panic!("waited in vain for {what}")
}
