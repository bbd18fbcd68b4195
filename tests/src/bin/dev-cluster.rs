//! A cluster to develop with: `cargo xtask dev --cluster` builds and runs it.
//!
//! Every role has processes of its own, and an S3 server runs in this one. Ctrl-C stops all.

#![expect(clippy::print_stdout, clippy::expect_used, reason = "a command line tool for developers")]

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use larch_tests::{Cluster, Node, REPLICATED};
use tokio::signal::unix::{SignalKind, signal};

const fn node(name: &'static str, target: &'static str, zone: &'static str) -> Node {
    Node { name, binary: "larch", target, zone }
}

const NODES: [Node; 13] = [
    node("distributor-1", "distributor", "a"),
    node("distributor-2", "distributor", "b"),
    node("ingester-1", "ingester", "a"),
    node("ingester-2", "ingester", "b"),
    node("ingester-3", "ingester", "c"),
    node("index-gateway-1", "index-gateway", "a"),
    node("index-gateway-2", "index-gateway", "b"),
    node("querier-1", "querier", "a"),
    node("querier-2", "querier", "b"),
    node("query-frontend-1", "query-frontend", "a"),
    node("query-frontend-2", "query-frontend", "b"),
    node("compactor", "compactor", "a"),
    node("ruler", "ruler", "a"),
];

const SETTINGS: &str = "auth_enabled: false\n";

/// How often logs are written to their files.
const LOG_INTERVAL: Duration = Duration::from_millis(200);

/// Runs a cluster with an S3 server.
#[derive(Parser)]
struct Options {
    /// Stop after this time, not on Ctrl-C
    seconds: Option<u64>,
}

fn main() -> ExitCode {
    let limit = Options::parse().seconds.map_or(Duration::MAX, Duration::from_secs);
    println!("starting {} processes and an S3 server", NODES.len());
    let mut cluster = Cluster::start_with(&NODES, SETTINGS, &REPLICATED);
    describe(&cluster);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let is_interrupt = runtime.block_on(async {
        let mut interrupts = signal(SignalKind::interrupt()).expect("a signal handler");
        let mut terminations = signal(SignalKind::terminate()).expect("a signal handler");
        let begun = tokio::time::Instant::now();
        loop {
            cluster.write_logs();
            if tokio::time::timeout(LOG_INTERVAL, interrupts.recv()).await.is_ok() {
                return true;
            }
            let is_asked = tokio::time::timeout(Duration::ZERO, terminations.recv()).await.is_ok();
            if is_asked || begun.elapsed() >= limit {
                return false;
            }
        }
    });
    println!("stopping");
    // The terminal has sent its interrupt to all processes.
    cluster.stop_all(!is_interrupt);
    ExitCode::SUCCESS
}

fn describe(cluster: &Cluster) {
    println!("\n{:<18} {:<5} HTTP", "process", "zone");
    for (node, address) in NODES.iter().zip(cluster.addresses()) {
        println!("{:<18} {:<5} http://{address}", node.name, node.zone);
    }
    let entry = cluster.addresses()[0];
    println!(
        "\nS3 server: {}\nconfiguration, data and logs: {}\n\n\
         Any process answers any request. Push a line and read it back:\n\n\
         curl -H 'Content-Type: application/json' http://{entry}/loki/api/v1/push \\\n  \
         -d '{{\"streams\":[{{\"stream\":{{\"app\":\"demo\"}},\"values\":[[\"'$(date +%s)'000000000\",\"hello\"]]}}]}}'\n\
         curl -G http://{entry}/loki/api/v1/query_range --data-urlencode 'query={{app=\"demo\"}}'\n\n\
         Ctrl-C stops all.",
        cluster.store.settings(),
        cluster.folder().display(),
    );
}
