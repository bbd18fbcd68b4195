//! Measures the resource usage of a server, from its metrics and from `/proc`.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use larch_client::BlockingClient;
use larch_testkit::process::{cpu_time, memory};

use crate::Result;
use crate::bodies::MIB;
use crate::server::connect;

/// Operations of the object store, with their names in metrics.
const OPERATIONS: [&str; 6] = ["upload", "get", "get_range", "attributes", "iter", "delete"];

const COLUMNS: &str =
    "  wall s    cpu s  res MiB peak MiB   upload      get get_range     head     list   delete";

/// Prints a table with the usage of one step per row.
pub(crate) struct UsageTable {
    client: BlockingClient,
    pid: u32,
}

/// Totals since the start of the server.
struct Totals {
    operations: [f64; OPERATIONS.len()],
    cpu: Duration,
}

impl UsageTable {
    /// Prints the head.
    pub(crate) fn start(address: SocketAddr, pid: u32) -> Result<Self> {
        fs::metadata(format!("/proc/{pid}")).map_err(|error| format!("find the process {pid}: {error}"))?;
        println!("{:24} {COLUMNS}", "step");
        Ok(Self { client: connect(address)?, pid })
    }

    pub(crate) fn measure(&self, step: &str, work: impl FnOnce() -> Result<()>) -> Result<()> {
        // Resets the peak memory, if the system allows it.
        drop(fs::write(format!("/proc/{}/clear_refs", self.pid), "5"));
        let before = self.totals()?;
        let start = Instant::now();
        work()?;
        let after = self.totals()?;
        let wall = start.elapsed().as_secs_f64();
        let cpu = after.cpu.saturating_sub(before.cpu).as_secs_f64();
        let [resident, peak] = ["VmRSS", "VmHWM"].map(|field| memory(self.pid, field) as f64 / MIB);
        print!("{step:24} {wall:8.2} {cpu:8.2} {resident:8.0} {peak:8.0}");
        for (after, before) in after.operations.iter().zip(before.operations) {
            print!(" {:8.0}", after - before);
        }
        println!();
        Ok(())
    }

    pub(crate) fn metrics(&self) -> Result<String> {
        Ok(self.client.wait(self.client.metrics())?)
    }

    fn totals(&self) -> Result<Totals> {
        let metrics = self.metrics()?;
        let operations = OPERATIONS.map(|name| {
            let label = format!("operation=\"{name}\"");
            let samples =
                metrics.lines().filter(|line| line.starts_with("loki_objstore_bucket_operations_total"));
            samples.filter(|line| line.contains(&label)).filter_map(value).sum()
        });
        Ok(Totals { operations, cpu: cpu_time(self.pid) })
    }
}

/// Adds up all samples of a metric.
pub(crate) fn sum(metrics: &str, name: &str) -> f64 {
    metrics.lines().filter(|line| line.starts_with(name)).filter_map(value).sum()
}

fn value(line: &str) -> Option<f64> {
    line.rsplit(' ').next()?.parse().ok()
}

/// Returns the number of files and their total size.
pub(crate) fn count_files(dir: &Path) -> Result<(u64, u64)> {
    let mut count = 0;
    let mut bytes = 0;
    let mut dirs = vec![dir.to_owned()];
    while let Some(dir) = dirs.pop() {
        for entry in
            fs::read_dir(&dir).map_err(|error| format!("read directory {}: {error}", dir.display()))?
        {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                dirs.push(entry.path());
            } else {
                count += 1;
                bytes += entry.metadata()?.len();
            }
        }
    }
    Ok((count, bytes))
}
