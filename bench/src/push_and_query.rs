//! `stored` and `fresh`: push real lines, and time queries for them in the store and in memory.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use larch_client::{BlockingClient, PushFormat};
use larch_testkit::process::ServerProcess;
use prost::bytes::Bytes;
use tempfile::TempDir;

use crate::Result;
use crate::bodies::MIB;
use crate::queries::{QUERIES, Timings};
use crate::server::{connect, start, with_clients};
use crate::usage::count_files;

const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1, storage: {filesystem: {chunks_directory: ./store}}}";

const CLIENTS: usize = 4;

/// Runs of each query.
const RUNS: usize = 15;

/// Bodies a second that fill a server without causing a flush: about 11 MiB.
const FILL_RATE: u32 = 15;

/// A server with one tenant and a temporary folder.
pub(crate) struct Server {
    process: ServerProcess,
    client: BlockingClient,
    folder: TempDir,
}

pub(crate) fn stored(server: &Server, bodies: &[Bytes], rate: u32) -> Result<()> {
    let longest = push(server.process.address(), bodies, rate)?;
    server.flush()?;
    println!("{}, longest push {longest:.0?}", server.cost()?);
    let timings = Timings::measure(server.process.address(), |runs| runs < RUNS)?;
    for (number, query) in QUERIES.iter().enumerate() {
        println!("| {} | {:.1} |", query.name, timings.median_millis(number));
    }
    Ok(())
}

pub(crate) fn fresh(server: &Server, bodies: &[Bytes], rate: u32) -> Result<()> {
    let address = server.process.address();
    let (first, last) = bodies.split_at(bodies.len() * 6 / 7);
    let (unqueried, queried) = first.split_at(bodies.len() / 2);
    push(address, unqueried, FILL_RATE)?;
    // Nobody has queried the tenant so far, so its rows are not sealed yet.
    let cold = Timings::measure(address, |runs| runs == 0)?;
    push(address, queried, FILL_RATE)?;
    let during = scope(|scope| {
        let pushes = scope.spawn(|| push(address, last, rate));
        let timings = Timings::measure(address, |runs| runs == 0 || !pushes.is_finished());
        pushes.join().map_err(|_| "a client panicked")?.and(timings)
    })?;
    let after = Timings::measure(address, |runs| runs < RUNS)?;
    if server.metric("larch_ingester_flushes_total")? > 0.0 {
        return Err("the server has flushed some rows; use fewer bodies".into());
    }
    println!("rows take {:.1} MiB of memory", server.metric("larch_ingester_memory_bytes")? / MIB);
    server.flush()?;
    // Lets the disk finish its writes.
    sleep(Duration::from_secs(1));
    let flushed = Timings::measure(address, |runs| runs < RUNS)?;
    println!("| median in ms | first round | during pushes | after them | after a flush |");
    for (number, query) in QUERIES.iter().enumerate() {
        if after.results[number] != flushed.results[number] {
            return Err(format!("the flush has changed the result of `{}`", query.name).into());
        }
        let [cold, during, after, flushed] =
            [&cold, &during, &after, &flushed].map(|timings| timings.median_millis(number));
        println!("| {} | {cold:.1} | {during:.1} | {after:.1} | {flushed:.1} |", query.name);
    }
    Ok(())
}

impl Server {
    pub(crate) fn start(binary: &str, flags: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let process = start(binary, folder.path(), SETTINGS, flags)?;
        Ok(Self { client: connect(process.address())?, process, folder })
    }

    /// Returns when all rows are in the store.
    fn flush(&self) -> Result<()> {
        Ok(self.client.wait(self.client.flush_tenant())?)
    }

    fn metric(&self, name: &str) -> Result<f64> {
        let text = self.client.wait(self.client.metrics())?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value.ok_or(format!("there is no metric {name}"))?.parse()?)
    }

    /// CPU time, peak memory and stored bytes so far.
    fn cost(&self) -> Result<String> {
        let (cpu, peak) = (self.process.cpu_time(), self.process.peak_memory() as f64 / MIB);
        let (_, bytes) = count_files(&self.folder.path().join("store"))?;
        Ok(format!("CPU {cpu:.2?}, peak {peak:.0} MiB, stored {:.1} MiB", bytes as f64 / MIB))
    }
}

/// Pushes `rate` bodies a second; 0 means no limit. Returns the time of the longest push.
fn push(address: SocketAddr, bodies: &[Bytes], rate: u32) -> Result<Duration> {
    let (next, start) = (AtomicU32::new(0), Instant::now());
    let interval = Duration::from_secs(1).checked_div(rate).unwrap_or_default();
    let longest = with_clients(address, CLIENTS, |client| {
        let mut longest = Duration::ZERO;
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(body) = bodies.get(number as usize) else { return Ok(longest) };
            sleep((interval * number).saturating_sub(start.elapsed()));
            let sent = Instant::now();
            client.wait(client.push(PushFormat::Protobuf, body.clone()))?;
            longest = longest.max(sent.elapsed());
        }
    })?;
    Ok(longest.into_iter().max().unwrap_or_default())
}
