//! Reads the CPU time and the peak memory of a process from `/proc`.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use larch_testkit::process::{cpu_time, memory};

use crate::Result;
use crate::bodies::MIB;

/// The total of a process is the sum of two counts of 10 ms.
const TICK_ERROR: Duration = Duration::from_millis(20);

/// Measures a process from the moment of [`Meter::start`].
pub(super) struct Meter {
    pid: u32,
    threads: BTreeMap<PathBuf, u64>,
    total: Duration,
}

impl Meter {
    pub(super) fn start(pid: u32) -> Result<Self> {
        Ok(Self { pid, threads: thread_nanos(pid)?, total: cpu_time(pid) })
    }

    /// Threads count nanoseconds, but take them along when they end. Then the coarse total of the process is closer.
    pub(super) fn cpu(&self) -> Result<Duration> {
        let mut nanos = 0;
        for (thread, now) in thread_nanos(self.pid)? {
            nanos += now.saturating_sub(self.threads.get(&thread).copied().unwrap_or(0));
        }
        Ok(Duration::from_nanos(nanos).max(cpu_time(self.pid).saturating_sub(self.total + TICK_ERROR)))
    }

    pub(super) fn peak_mib(&self) -> f64 {
        memory(self.pid, "VmHWM") as f64 / MIB
    }
}

fn thread_nanos(pid: u32) -> Result<BTreeMap<PathBuf, u64>> {
    let mut threads = BTreeMap::new();
    for entry in fs::read_dir(format!("/proc/{pid}/task"))? {
        let path = entry?.path().join("schedstat");
        // A thread may have ended since the listing.
        if let Ok(text) = fs::read_to_string(&path) {
            threads.insert(path, text.split(' ').next().unwrap_or_default().parse::<u64>()?);
        }
    }
    Ok(threads)
}
