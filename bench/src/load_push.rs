//! `load-push`: sends small pushes from many clients to a running server and prints latencies.
//!
//! Each push has one stream, encoded like the pushes of agents: protobuf in a snappy block. Pushes cycle
//! through all streams, so that all stay active.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::builder::RangedU64ValueParser;
use clap::value_parser;
use larch_client::{BlockingClient, ClientError, PushFormat};
use prost::encoding::encode_varint;

use crate::Result;
use crate::bodies::put_stream;
use crate::server::with_clients;

/// Timeout of one push.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Length of a line in bytes.
const LINE_BYTES: usize = 100;

/// Larger values are probably mistakes. Each client is a thread.
const MAX_CLIENTS: u64 = 1024;
const MAX_PUSHES: u64 = 100_000_000;
const MAX_BYTES: u64 = 1 << 20;

#[derive(clap::Parser)]
pub(crate) struct Options {
    /// The server
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:3100")]
    address: SocketAddr,
    /// Concurrent clients
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = up_to(MAX_CLIENTS))]
    clients: usize,
    /// Active streams
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = value_parser!(u64).range(1..))]
    streams: u64,
    /// Pushes of all clients together
    #[arg(long, value_name = "N", default_value_t = 100_000)]
    #[arg(value_parser = value_parser!(u64).range(1..=MAX_PUSHES))]
    pushes: u64,
    /// Total length of the lines in a push
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = up_to(MAX_BYTES))]
    bytes: usize,
    /// The tenant to push to
    #[arg(long, value_name = "NAME", default_value = "load", value_parser = parse_tenant)]
    tenant: String,
}

/// The results of one client.
#[derive(Default)]
struct ClientReport {
    latencies: Vec<Duration>,
    rejected: u64,
    first_error: Option<String>,
}

fn up_to(most: u64) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=most)
}

fn parse_tenant(name: &str) -> Result<String> {
    if !name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Err("the tenant may only have letters and digits".into());
    }
    Ok(name.to_owned())
}

/// Fails if the server rejects a push.
pub(crate) fn run(options: &Options) -> Result<()> {
    let next = AtomicU64::new(0);
    let start = Instant::now();
    let reports =
        with_clients(options.address, options.clients, |client| send_pushes(client, options, &next))?;
    let wall = start.elapsed();
    let mut all = ClientReport::default();
    for report in reports {
        all.latencies.extend(report.latencies);
        all.rejected += report.rejected;
        all.first_error = all.first_error.or(report.first_error);
    }
    all.latencies.sort_unstable();
    let percentile = |share: f64| {
        let place = (all.latencies.len() as f64 * share) as usize;
        all.latencies
            .get(place.min(all.latencies.len().saturating_sub(1)))
            .map_or(0.0, |latency| latency.as_secs_f64() * 1e3)
    };
    println!(
        "{} pushes of {} bytes, {} streams, {} clients: {:.1} s, {:.0} pushes/s; \
         p50 {:.1} ms, p99 {:.1} ms, max {:.1} ms; {} rejected",
        all.latencies.len(),
        options.bytes,
        options.streams,
        options.clients,
        wall.as_secs_f64(),
        all.latencies.len() as f64 / wall.as_secs_f64(),
        percentile(0.5),
        percentile(0.99),
        percentile(1.0),
        all.rejected
    );
    if let Some(error) = &all.first_error {
        println!("first error: {error:.1024}");
        return Err("the server has rejected pushes".into());
    }
    Ok(())
}

/// Sends pushes over one connection until all clients together have sent enough.
fn send_pushes(client: &BlockingClient, options: &Options, next: &AtomicU64) -> Result<ClientReport> {
    let tenant = client.with_tenant(&options.tenant).with_timeout(TIMEOUT);
    let mut report = ClientReport::default();
    loop {
        let number = next.fetch_add(1, Ordering::Relaxed);
        if number >= options.pushes {
            return Ok(report);
        }
        let body = snappy_block(&push(options, number, SystemTime::now().duration_since(UNIX_EPOCH)?));
        let sent = Instant::now();
        let outcome = client.wait(tenant.push(PushFormat::Protobuf, body));
        report.latencies.push(sent.elapsed());
        match outcome {
            Err(ClientError::Status { status, text }) => {
                report.rejected += 1;
                report.first_error.get_or_insert_with(|| format!("{} {text}", status.as_u16()));
            }
            other => other?,
        }
    }
}

fn push(options: &Options, number: u64, now: Duration) -> Vec<u8> {
    let mut lines = Vec::new();
    for row in 0..options.bytes.div_ceil(LINE_BYTES) {
        let length = LINE_BYTES.min(options.bytes - row * LINE_BYTES);
        let text = format!("level=info push={number} row={row} msg=\"request served\" path=/api/v1/orders ");
        let mut line = text.into_bytes();
        line.resize(length, b'x');
        lines.push(line);
    }
    let labels = format!("{{app=\"load\", pod=\"load-{}\"}}", number % options.streams);
    let mut push = Vec::new();
    put_stream(&mut push, labels, lines.iter().map(|line| (now, line)));
    push
}

/// Encodes bytes as a single literal, without compression.
fn snappy_block(bytes: &[u8]) -> Vec<u8> {
    let mut block = Vec::with_capacity(bytes.len() + 8);
    encode_varint(bytes.len() as u64, &mut block);
    // The tag of a literal with its length − 1 in the next four bytes.
    block.push(63 << 2);
    block.extend_from_slice(&(bytes.len() as u32 - 1).to_le_bytes());
    block.extend_from_slice(bytes);
    block
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    fn parse(arguments: &[&str]) -> Result<Options> {
        Ok(Options::try_parse_from([&["load-push"], arguments].concat())?)
    }

    #[test]
    fn parses_arguments() {
        let usual = parse(&[]).unwrap();
        assert_eq!((usual.clients, usual.streams, usual.bytes), (64, 10_000, 1000));
        let own = parse(&["--address", "127.0.0.1:9", "--pushes", "7", "--tenant", "a1"]).unwrap();
        assert_eq!((own.address.port(), own.pushes, own.tenant.as_str()), (9, 7, "a1"));
        for wrong in [
            &["--pushes"][..],
            &["--pushes", "x"],
            &["--clients", "0"],
            &["--bytes", "9999999"],
            &["--tenant", "a b"],
            &["x", "y"],
        ] {
            assert!(parse(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn push_has_the_requested_size() {
        let options = Options { bytes: 250, streams: 3, ..parse(&[]).unwrap() };
        let body = push(&options, 7, Duration::new(5, 6));
        let text = String::from_utf8_lossy(&body);
        assert!(text.contains("pod=\"load-1\""), "{text}");
        assert_eq!(text.matches("push=7").count(), 3);
        let block = snappy_block(&body);
        assert!(block.ends_with(&body) && block.len() <= body.len() + 8);
    }
}
