//! `inputs`: compares the server's CPU for the same records through each input, and with rules for incoming lines.
//!
//! Each case gets a new server in each run, and its cheapest run counts. The time ends when the server is idle.

mod encode;

use std::net::SocketAddr;
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use larch_testkit::process::ServerProcess;
use prost::bytes::Bytes;
use tonic::transport::Channel;
use tower::ServiceExt;

use crate::Result;
use crate::flags::Flags;
use crate::server::start;
use crate::usage::sum;
use encode::{BATCH_RECORDS, Record};

const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1}
runtime_config: {file: overrides.yaml}";

const GRPC: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

/// Half of them are for other streams, and half must read each line.
const TEN_RULES: &str = r#"
      - {name: a, action: drop, selector: '{service_name="batch"}'}
      - {name: b, action: drop, selector: '{service_name=~"cron-.*"} |= "tick"'}
      - {name: c, action: sample, keep: 0.1, selector: '{env="dev"} | json | level="debug"'}
      - {name: d, action: redact, patterns: [card], selector: '{service_name="billing"}'}
      - {name: e, action: move_to_metadata, labels: [pod], selector: '{namespace="ci"}'}
      - {name: f, action: drop, selector: '{} |= "GET /healthz"'}
      - {name: g, action: drop, selector: '{} |= "kube-probe"'}
      - {name: h, action: drop, selector: '{} |~ "heartbeat (sent|received)"'}
      - {name: i, action: sample, keep: 0.5, selector: '{} |= "cache hit"'}
      - {name: j, action: drop, selector: '{} |= "verbose" | json | level="verbose"'}"#;
const ALL_PATTERNS: &str = "
      - {name: all, action: redact, patterns: [token, password, email, ip, card]}";

struct Case {
    name: &'static str,
    path: &'static str,
    encode: fn(&[Record]) -> Vec<u8>,
    rules: &'static str,
    /// The most CPU that it should take, as a multiple of the first case.
    target: f64,
}

const LOKI: Case =
    Case { name: "Loki JSON", path: "/loki/api/v1/push", encode: encode::loki, rules: " []", target: 1.0 };
const INPUT: Case = Case { target: 1.5, ..LOKI };

const CASES: [Case; 8] = [
    LOKI,
    Case { name: "OTLP over gRPC", path: GRPC, encode: encode::otlp, ..INPUT },
    Case { name: "Seq Events", path: "/api/events/raw", encode: encode::seq_events, ..INPUT },
    Case { name: "Seq CLEF", path: "/ingest/clef", encode: encode::clef, ..INPUT },
    Case { name: "Elasticsearch bulk", path: "/elasticsearch/_bulk", encode: encode::bulk, ..INPUT },
    Case {
        name: "JSON lines",
        path: "/larch/api/v1/lines?_label_fields=service_name=service",
        encode: encode::lines,
        ..INPUT
    },
    Case { name: "Loki JSON, ten rules", rules: TEN_RULES, target: 1.05, ..LOKI },
    Case { name: "Loki JSON, all patterns", rules: ALL_PATTERNS, target: 1.4, ..LOKI },
];

pub(crate) fn run(binary: &str, arguments: &[&str]) -> Result<()> {
    let mut flags = Flags::parse(arguments)?;
    let batches = flags.take::<usize>("--records")?.unwrap_or(1_000_000).div_ceil(BATCH_RECORDS).max(1);
    let runs = flags.take::<usize>("--runs")?.unwrap_or(5).max(1);
    flags.finish()?;
    let mut best = [Duration::MAX; CASES.len()];
    for run in 1..=runs {
        eprintln!("run {run} of {runs}");
        for (case, best) in CASES.iter().zip(&mut best) {
            let cpu = measure(binary, case, batches).map_err(|error| format!("{}: {error}", case.name))?;
            *best = cpu.min(*best);
        }
    }
    println!(
        "| {} records | CPU s | µs per record | ratio | target |\n|---|--:|--:|--:|--:|",
        batches * BATCH_RECORDS
    );
    for (case, cpu) in CASES.iter().zip(best) {
        let (seconds, ratio) = (cpu.as_secs_f64(), cpu.div_duration_f64(best[0]));
        let micros = seconds * 1e6 / (batches * BATCH_RECORDS) as f64;
        let verdict = if ratio > case.target { ", missed" } else { "" };
        println!("| {} | {seconds:.2} | {micros:.2} | {ratio:.2} | {:.2}{verdict} |", case.name, case.target);
    }
    Ok(())
}

fn measure(binary: &str, case: &Case, batches: usize) -> Result<Duration> {
    let folder = tempfile::tempdir()?;
    let key = "0123456789abcdef".repeat(2);
    let overrides =
        format!("overrides:\n  fake:\n    ingest_rules_key: k{key}\n    ingest_rules:{}\n", case.rules);
    std::fs::write(folder.path().join("overrides.yaml"), overrides)?;
    // Encoding them in between would give the server idle time, which costs CPU too.
    let bodies: Vec<Vec<u8>> = (0..batches).map(|batch| (case.encode)(&encode::records(batch))).collect();
    let server = start(binary, folder.path(), SETTINGS, &[])?;
    let before = server.cpu_time();
    if case.path == GRPC {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?
            .block_on(export(server.address(), bodies))?;
    } else {
        post(&server, case.path, &bodies)?;
    }
    server.wait_until_idle();
    let cpu = server.cpu_time().saturating_sub(before);
    let metrics = server.get("/metrics").body;
    let received = sum(&metrics, "loki_distributor_lines_received_total");
    if received != (batches * BATCH_RECORDS) as f64 || sum(&metrics, "loki_discarded_samples_total") > 0.0 {
        return Err("the server has not accepted all records".into());
    }
    if (sum(&metrics, "larch_ingest_rule_lines_total") > 0.0) != (case.rules == ALL_PATTERNS) {
        return Err("the patterns must match, and no other rule".into());
    }
    Ok(cpu)
}

fn post(server: &ServerProcess, path: &str, bodies: &[Vec<u8>]) -> Result<()> {
    let mut client = server.client();
    for body in bodies {
        let answer = client.post(path, &[("content-type", "application/json")], body)?;
        if answer.status >= 300 {
            return Err(format!("{} {}", answer.status, answer.body).into());
        }
    }
    Ok(())
}

/// The metrics tell afterwards whether the calls have succeeded.
async fn export(address: SocketAddr, frames: Vec<Vec<u8>>) -> Result<()> {
    let channel = Channel::from_shared(format!("http://{address}"))?.connect().await?;
    for frame in frames {
        let request = http::Request::post(GRPC).header("content-type", "application/grpc");
        let request = request.body(tonic::body::Body::new(Full::new(Bytes::from(frame))))?;
        channel.clone().oneshot(request).await?.into_body().collect().await?;
    }
    Ok(())
}
