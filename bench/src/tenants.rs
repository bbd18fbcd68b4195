//! `tenants`: loads a running server with many small tenants, or with one tenant with many streams.
//!
//! Pushes the rows of one hour per round, and prints the resource usage of each step: time, memory, and
//! requests to the object store.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::value_parser;
use larch_client::{BlockingClient, Client, ClientError, PushFormat, Query, TimeRange, VolumeQuery};

use crate::Result;
use crate::server::{connect, with_clients};
use crate::usage::{UsageTable, count_files, sum};

/// Concurrent connections that push.
const CLIENTS: usize = 8;

/// Streams per push. A client that sends every second may have this many.
const STREAMS_A_PUSH: u64 = 1000;

/// Pushes per tenant and hour. Small tenants push rarely.
const PUSHES_A_TENANT: u64 = 2;

/// Timeout for uploading all rows.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(600);

const SECONDS_AN_HOUR: u64 = 3600;

const ALL_APPS: &str = r#"{app=~".+"}"#;

const READS: [(&str, Read); 9] = [
    ("query: labels", Read::Labels),
    ("query: series", Read::Series(r#"{app="app-7"}"#)),
    ("query: newest rows", Read::Rows(ALL_APPS)),
    ("query: one stream", Read::Rows(r#"{pod="pod-77"}"#)),
    ("query: a word", Read::Rows(r#"{app=~".+"}|="user 7919 ""#)),
    ("query: count", Read::Metric(r#"sum by (app) (count_over_time({app="shop"}[5m]))"#)),
    ("query: volume", Read::Volume),
    ("query: stats", Read::Stats),
    // Now with warm caches.
    ("query: newest again", Read::Rows(ALL_APPS)),
];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The server
    #[arg(long, value_name = "IP:PORT")]
    address: SocketAddr,
    /// The server's process
    #[arg(long)]
    pid: u32,
    /// The directory of the server's objects
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Number of tenants
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = value_parser!(u64).range(1..))]
    tenants: u64,
    /// Lines per tenant and hour
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u64).range(1..))]
    lines: u64,
    /// If above 0, there is one tenant with this many streams
    #[arg(long, value_name = "N", default_value_t = 0)]
    streams: u64,
    /// Number of hours to push
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u64).range(1..))]
    rounds: u64,
    /// Only query the rows that an earlier run has pushed, starting at this second
    #[arg(long, value_name = "SECOND")]
    query_since: Option<u64>,
}

struct Push {
    tenant: String,
    body: String,
}

/// A request to the query API.
#[derive(Clone, Copy)]
enum Read {
    Labels,
    Series(&'static str),
    Rows(&'static str),
    Metric(&'static str),
    Volume,
    Stats,
}

/// Fails if the server rejects a request.
pub(crate) fn run(options: &Options) -> Result<()> {
    let client = connect(options.address)?;
    let table = UsageTable::start(options.address, options.pid)?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    if let Some(first) = options.query_since {
        let range = TimeRange::new(first, first + options.rounds * SECONDS_AN_HOUR);
        return query_all(&table, &client, options, &range);
    }
    // All rounds are in the past, because servers reject rows from the future.
    let first = now.saturating_sub(options.rounds * SECONDS_AN_HOUR);
    let range = TimeRange::new(first, now);
    println!("the first row is at second {first}");
    for round in 0..options.rounds {
        let begin = first + round * SECONDS_AN_HOUR;
        table.measure(&format!("push, round {}", round + 1), || push_all(options, begin))?;
        if round + 1 == options.rounds {
            // Queries rows in memory, in files and in the store.
            query_all(&table, &client, options, &range)?;
        }
        table.measure(&format!("flush, round {}", round + 1), || flush(&client))?;
    }
    query_all(&table, &client, options, &range)?;
    let (objects, bytes) = count_files(&options.data)?;
    println!("objects in {}: {objects}, with {bytes} bytes", options.data.display());
    Ok(())
}

fn query_all(
    table: &UsageTable,
    client: &BlockingClient,
    options: &Options,
    range: &TimeRange,
) -> Result<()> {
    for (name, read) in READS {
        table.measure(name, || {
            for tenant in options.queried_tenants() {
                let sent = client.wait(read.send(&client.with_tenant(&tenant), range));
                sent.map_err(|error| format!("{name}: {error}"))?;
            }
            Ok(())
        })?;
    }
    Ok(())
}

impl Read {
    async fn send(self, client: &Client, range: &TimeRange) -> std::result::Result<(), ClientError> {
        match self {
            Self::Labels => client.labels(range).await.map(drop),
            Self::Series(selector) => client.series(selector, range).await.map(drop),
            Self::Rows(text) => {
                client.query_range(&Query { limit: Some(100), ..Query::new(text) }, range).await.map(drop)
            }
            Self::Metric(text) => {
                let query = Query { step: Some("300".to_owned()), ..Query::new(text) };
                client.query_range(&query, range).await.map(drop)
            }
            Self::Volume => {
                let query = VolumeQuery { selector: ALL_APPS.to_owned(), ..VolumeQuery::default() };
                client.volume(&query, range).await.map(drop)
            }
            Self::Stats => client.stats(ALL_APPS, range).await.map(drop),
        }
    }
}

impl Options {
    fn pushes(&self) -> u64 {
        match self.streams {
            0 => self.tenants * PUSHES_A_TENANT,
            streams => streams.div_ceil(STREAMS_A_PUSH),
        }
    }

    fn push(&self, number: u64, begin: u64) -> Push {
        if self.streams > 0 {
            let mut streams = Vec::new();
            for stream in number * STREAMS_A_PUSH..self.streams.min((number + 1) * STREAMS_A_PUSH) {
                let labels = format!(r#""app":"app-{}","pod":"pod-{stream}""#, stream % 200);
                streams.push(encode_stream(&labels, &[row(begin + stream % SECONDS_AN_HOUR, stream)]));
            }
            return Push::new("wide".to_owned(), &streams);
        }
        let tenant = number % self.tenants;
        let part = number / self.tenants;
        let lines = self.lines.div_ceil(PUSHES_A_TENANT);
        let spread = SECONDS_AN_HOUR / (lines * PUSHES_A_TENANT).max(1);
        let rows: Vec<String> =
            (part * lines..(part + 1) * lines).map(|line| row(begin + line * spread, line)).collect();
        Push::new(format!("tenant-{tenant:05}"), &[encode_stream(r#""app":"shop","env":"prod""#, &rows)])
    }

    /// The tenants to query: at most 100.
    fn queried_tenants(&self) -> Vec<String> {
        match self.streams {
            0 => (0..self.tenants.min(100)).map(|tenant| format!("tenant-{tenant:05}")).collect(),
            _ => vec!["wide".to_owned()],
        }
    }
}

impl Push {
    fn new(tenant: String, streams: &[String]) -> Self {
        Self { tenant, body: format!(r#"{{"streams":[{}]}}"#, streams.join(",")) }
    }
}

fn encode_stream(labels: &str, rows: &[String]) -> String {
    format!(r#"{{"stream":{{{labels}}},"values":[{}]}}"#, rows.join(","))
}

fn row(second: u64, number: u64) -> String {
    format!(
        "[\"{second}000000000\",\"level=info request {number} of user {} took {} ms\"]",
        number * 7919 % 10_007,
        number * 31 % 997
    )
}

fn push_all(options: &Options, begin: u64) -> Result<()> {
    let next = AtomicU64::new(0);
    with_clients(options.address, CLIENTS, |client| {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= options.pushes() {
                return Ok(());
            }
            let Push { tenant, body } = options.push(number, begin);
            client.wait(client.with_tenant(&tenant).push(PushFormat::Json, body))?;
        }
    })?;
    Ok(())
}

/// Waits until the server has uploaded all rows.
fn flush(client: &BlockingClient) -> Result<()> {
    client.wait(client.start_flush())?;
    let begun = Instant::now();
    loop {
        let metrics = client.wait(client.metrics())?;
        let streams = sum(&metrics, "loki_ingester_memory_chunks");
        let bytes = sum(&metrics, "larch_ingester_segment_file_bytes{state=\"waiting\"}");
        if streams == 0.0 && bytes == 0.0 {
            return Ok(());
        }
        if begun.elapsed() > UPLOAD_TIMEOUT {
            return Err(
                format!("{streams} streams are in memory, and {bytes} bytes wait for their upload").into()
            );
        }
        // With ten thousand tenants, the metrics are megabytes long, and reading them often would distort the
        // measurement.
        std::thread::sleep(Duration::from_secs(2));
    }
}
