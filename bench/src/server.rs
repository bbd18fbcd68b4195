//! The server under test, and the clients that push to it.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use larch_testkit::http::{Client, HttpResponse};
use larch_testkit::process::{ServerProcess, with_config};
use tempfile::TempDir;

use crate::Result;
use crate::bodies::MIB;

const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1, storage: {filesystem: {chunks_directory: ./store}}}
limits_config: {reject_old_samples: false, max_query_length: 0, max_query_series: 100000, ingestion_rate_mb: 10000,
  ingestion_burst_size_mb: 10000, per_stream_rate_limit: 10GB, per_stream_rate_limit_burst: 10GB}
";

const CLIENTS: usize = 4;

pub(crate) struct Server {
    process: ServerProcess,
    folder: TempDir,
}

impl Server {
    pub(crate) fn start(binary: &str, flags: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut command = with_config(Command::new(std::path::absolute(binary)?), folder.path(), SETTINGS);
        command.args(flags);
        let process = ServerProcess::start(command);
        process.get_until("/ready", |answer| answer.status == 200);
        Ok(Self { process, folder })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.process.address()
    }

    /// Returns when all rows are in the store.
    pub(crate) fn flush(&self) -> Result<()> {
        body_of(self.process.request("POST", "/flush/tenant", &[], "")).map(drop)
    }

    pub(crate) fn metric(&self, name: &str) -> Result<f64> {
        let text = self.process.get("/metrics").body;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value.ok_or(format!("there is no metric {name}"))?.parse()?)
    }

    /// CPU time, peak memory and stored bytes so far.
    pub(crate) fn cost(&self) -> Result<String> {
        let (cpu, peak) = (self.process.cpu_time(), self.process.peak_memory() as f64 / MIB);
        let stored = size_of_files(&self.folder.path().join("store"))? as f64 / MIB;
        Ok(format!("CPU {cpu:.2?}, peak {peak:.0} MiB, stored {stored:.1} MiB"))
    }
}

/// Pushes `rate` bodies a second; 0 means no limit. Returns the time of the longest push.
pub(crate) fn push(address: SocketAddr, bodies: &[Vec<u8>], rate: u32) -> Result<Duration> {
    let (next, start) = (AtomicU32::new(0), Instant::now());
    let interval = Duration::from_secs(1).checked_div(rate).unwrap_or_default();
    let work = || -> Result<Duration> {
        let (mut client, mut longest) = (Client::new(address), Duration::ZERO);
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(body) = bodies.get(number as usize) else { return Ok(longest) };
            sleep((interval * number).saturating_sub(start.elapsed()));
            let sent = Instant::now();
            body_of(client.post(
                "/loki/api/v1/push",
                &[("content-type", "application/x-protobuf")],
                body,
            )?)?;
            longest = longest.max(sent.elapsed());
        }
    };
    scope(|scope| {
        let mut longest = Duration::ZERO;
        for client in [(); CLIENTS].map(|()| scope.spawn(work)) {
            longest = longest.max(client.join().map_err(|_| "a client panicked")??);
        }
        Ok(longest)
    })
}

pub(crate) fn body_of(answer: HttpResponse) -> Result<String> {
    if answer.status < 300 {
        Ok(answer.body)
    } else {
        Err(format!("{}: {}", answer.status, answer.body).into())
    }
}

fn size_of_files(path: &Path) -> Result<u64> {
    let metadata = fs::metadata(path)?;
    if metadata.is_dir() {
        fs::read_dir(path)?.map(|entry| size_of_files(&entry?.path())).sum()
    } else {
        Ok(metadata.len())
    }
}
