//! Many clients of two tenants query at once. Every query succeeds or hits a limit, and the large tenant does not slow
//! down the small one.
//!
//! In `cargo xtask soak`, the test uses fifty clients and more rows, runs for minutes and measures latencies.

#![allow(clippy::print_stdout, reason = "the soak shows the measurements")]

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use larch_testkit::http::{Client, with_query};
use larch_testkit::process::ServerProcess;
use larch_testkit::soak;
use larch_tests::{now, push_streams, start_larch};
use larch_types::{Span, Timestamp};
use serde_json::{Value, json};

const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}
# However full the disk of the test is.
ingester: {wal: {disk_full_threshold: 0}}
limits_config: {ingestion_rate_mb: 1000, ingestion_burst_size_mb: 1000, per_stream_rate_limit: 1GB,
  per_stream_rate_limit_burst: 1GB}
";

/// Typical queries: searches, counts, numbers from lines, labels.
const QUERIES: [(&str, &str); 8] = [
    ("/loki/api/v1/query_range", r#"{app=~".+"}"#),
    ("/loki/api/v1/query_range", r#"{app=~".+"} |= "status=500""#),
    ("/loki/api/v1/query_range", r#"{app=~".+"} |~ "took=9[0-9]+ms""#),
    ("/loki/api/v1/query_range", r#"sum by (app) (count_over_time({app=~".+"} |= "status=500" [5m]))"#),
    (
        "/loki/api/v1/query_range",
        r#"quantile_over_time(0.9, {app="a1"} | logfmt | unwrap size [5m]) by (app)"#,
    ),
    ("/loki/api/v1/query", r#"topk(3, sum by (status) (rate({app=~".+"} | logfmt [30m])))"#),
    ("/loki/api/v1/labels", r#"{app=~".+"}"#),
    ("/loki/api/v1/series", r#"{app="a2"}"#),
];

/// Number of clients and duration.
struct Load {
    large_clients: usize,
    small_clients: usize,
    large_rows: usize,
    lasts: Lasts,
}

#[derive(Clone, Copy)]
enum Lasts {
    Queries(usize),
    Time(Duration),
}

/// Maximum slowdown of the small tenant next to the large one.
const MOST_SLOWER: u32 = 3;
/// Latencies below this are noise.
const NOISE: Duration = Duration::from_millis(5);

const QUICK_LOAD: Load =
    Load { large_clients: 6, small_clients: 2, large_rows: 2_000, lasts: Lasts::Queries(8) };
const SOAK_LOAD: Load = Load {
    large_clients: 45,
    small_clients: 5,
    large_rows: 200_000,
    lasts: Lasts::Time(Duration::from_mins(1)),
};

#[test]
fn many_clients_of_two_tenants() {
    let load = soak::size(QUICK_LOAD, SOAK_LOAD);
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start_larch(folder.path(), SETTINGS);
    let end = now();
    push_orders(&larch, "large", load.large_rows, end);
    push_orders(&larch, "small", 500, end);
    let alone = run(larch.address(), &[("small", load.small_clients)], load.lasts, end);
    let both = [("large", load.large_clients), ("small", load.small_clients)];
    let together = run(larch.address(), &both, load.lasts, end);
    if matches!(load.lasts, Lasts::Time(_)) {
        let before = p99(&alone, "small");
        let beside = p99(&together, "small");
        println!("{} queries alone, {} together", alone.len(), together.len());
        println!("p99 of the small tenant: {before:?} alone, {beside:?} beside the large one");
        println!("p99 of the large tenant: {:?}", p99(&together, "large"));
        assert!(beside <= before.max(NOISE) * MOST_SLOWER, "{beside:?} beside, {before:?} alone");
    }
    let metrics = larch.get("/metrics").body;
    let waits = |line: &&str| line.starts_with("loki_query_frontend_queue_length{") && !line.ends_with(" 0");
    assert_eq!(metrics.lines().find(waits), None, "the queue is empty again");
    larch.stop();
}

/// Pushes rows of the last hour in eight streams.
fn push_orders(larch: &ServerProcess, tenant: &str, rows: usize, end: Timestamp) {
    const BATCH: usize = 5_000;
    let apart = Span::from_hours(1).nanos() / rows as i64;
    for first in (0..rows).step_by(BATCH) {
        let mut streams: Vec<Vec<Value>> = vec![Vec::new(); 8];
        for row in first..(first + BATCH).min(rows) {
            let time = end.minus(Span::from_nanos(apart * (rows - row) as i64));
            let status = if row % 50 == 0 { 500 } else { 200 };
            let took = row * 7919 % 1000;
            let size = row * 104_729 % 65_536;
            let line =
                format!("level=info status={status} took={took}ms size={size} path=/api/v1/orders/{row}");
            streams[row % 8].push(json!([time.nanos().to_string(), line]));
        }
        let stream = |(number, values): (usize, Vec<Value>)| json!({"stream": {"app": format!("a{number}")}, "values": values});
        let streams: Vec<Value> = streams.into_iter().enumerate().map(stream).collect();
        push_streams(larch, Some(tenant), &streams);
    }
}

/// Returns the duration of each query by tenant.
fn run(
    address: SocketAddr,
    tenants: &[(&'static str, usize)],
    lasts: Lasts,
    end: Timestamp,
) -> Vec<(&'static str, Duration)> {
    let mut times = Vec::new();
    std::thread::scope(|scope| {
        let mut clients = Vec::new();
        for (tenant, count) in tenants {
            for number in 0..*count {
                clients.push(scope.spawn(move || ask(address, tenant, number, lasts, end)));
            }
        }
        for client in clients {
            times.extend(client.join().expect("a client that goes on"));
        }
    });
    times
}

#[expect(clippy::disallowed_methods, reason = "it measures how long a server takes")]
fn ask(
    address: SocketAddr,
    tenant: &'static str,
    number: usize,
    lasts: Lasts,
    end: Timestamp,
) -> Vec<(&'static str, Duration)> {
    let mut client = Client::new(address);
    let mut times = Vec::new();
    let begun = Instant::now();
    for round in number.. {
        let is_over = match lasts {
            Lasts::Queries(queries) => times.len() == queries,
            Lasts::Time(time) => begun.elapsed() >= time,
        };
        if is_over {
            break;
        }
        let (path, query) = QUERIES[round % QUERIES.len()];
        // Makes queries unique, because identical concurrent queries share one result.
        let start = end.minus(Span::from_mins(60)).minus(Span::from_millis((round * 64 + number) as i64));
        let start = start.nanos().to_string();
        let end = end.nanos().to_string();
        let parameters = [
            ("query", query),
            ("match[]", query),
            ("start", &start),
            ("end", &end),
            ("time", &end),
            ("step", "60"),
        ];
        let asked = Instant::now();
        let answer = client.get(&with_query(path, parameters), &[("x-scope-orgid", tenant)]);
        let answer = answer.expect("an answer");
        let is_refused = answer.status == 429 && answer.body == "too many outstanding requests";
        assert!(answer.status == 200 || is_refused, "{tenant} {query}: {} {}", answer.status, answer.body);
        times.push((tenant, asked.elapsed()));
    }
    times
}

fn p99(times: &[(&str, Duration)], of: &str) -> Duration {
    let mut times: Vec<Duration> =
        times.iter().filter(|(tenant, _)| *tenant == of).map(|(_, took)| *took).collect();
    times.sort_unstable();
    times.get(times.len() * 99 / 100).copied().unwrap_or_default()
}
