//! `inputs`: compares the server's CPU for the same records through each input, and with rules for incoming lines.
//!
//! Each case gets a new server in each run. The speed of a shared machine changes from second to second, so the servers
//! live at the same time and take short turns. The time ends when they are idle. One case repeats the first, to show the noise.

mod encode;

use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use larch_testkit::process::ServerProcess;
use prost::bytes::Bytes;
use tempfile::TempDir;
use tonic::transport::Channel;
use tower::ServiceExt;

use crate::Result;
use crate::run::random::Random;
use crate::server::start;
use crate::usage::sum;
use encode::{BATCH_RECORDS, Record};

const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1}
runtime_config: {file: overrides.yaml}";

/// A turn takes about a tenth of a second: long enough to warm the processor's caches.
const BATCHES_PER_TURN: usize = 10;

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

#[derive(clap::Args)]
pub(crate) struct Options {
    /// A release binary of larch
    larch: String,
    /// Records for each case
    #[arg(long, value_name = "N", default_value = "1000000")]
    records: NonZeroUsize,
    /// Runs of each case
    #[arg(long, value_name = "N", default_value = "3")]
    runs: NonZeroUsize,
    /// Only these cases
    #[arg(long)]
    only: Option<CaseGroup>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum CaseGroup {
    Inputs,
    Rules,
}

struct Case {
    name: &'static str,
    path: &'static str,
    encode: fn(&[Record]) -> Vec<u8>,
    rules: &'static str,
    /// The most CPU that it should take, as a multiple of the first case.
    target: Option<f64>,
}

const LOKI: Case =
    Case { name: "Loki JSON", path: "/loki/api/v1/push", encode: encode::loki, rules: " []", target: None };
const INPUT: Case = Case { target: Some(1.5), ..LOKI };

const BASELINES: [Case; 2] = [LOKI, Case { name: "Loki JSON, again", ..LOKI }];
const INPUTS: [Case; 5] = [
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
];
const RULES: [Case; 2] = [
    Case { name: "Loki JSON, ten rules", rules: TEN_RULES, target: Some(1.05), ..LOKI },
    Case { name: "Loki JSON, all patterns", rules: ALL_PATTERNS, target: Some(1.4), ..LOKI },
];

pub(crate) fn run(options: &Options) -> Result<()> {
    let batches = options.records.get().div_ceil(BATCH_RECORDS);
    let runs = options.runs.get();
    let cases: Vec<&Case> = match options.only {
        None => BASELINES.iter().chain(&INPUTS).chain(&RULES).collect(),
        Some(CaseGroup::Inputs) => BASELINES.iter().chain(&INPUTS).collect(),
        Some(CaseGroup::Rules) => BASELINES.iter().chain(&RULES).collect(),
    };
    let mut seconds = Vec::new();
    for run in 1..=runs {
        eprintln!("run {run} of {runs}");
        seconds.push(measure(&options.larch, &cases, batches, &Random::new(2, run))?);
    }
    report(&cases, &seconds, batches * BATCH_RECORDS);
    Ok(())
}

/// Returns the seconds of CPU for each case.
fn measure(binary: &str, cases: &[&Case], batches: usize, random: &Random) -> Result<Vec<f64>> {
    let servers: Vec<_> = cases.iter().map(|case| CaseServer::start(binary, case)).collect::<Result<_>>()?;
    let before: Vec<_> = servers.iter().map(CaseServer::cpu_when_idle).collect();
    let mut order: Vec<_> = servers.iter().collect();
    for first in (0..batches).step_by(BATCHES_PER_TURN) {
        let records: Vec<_> = (first..batches).take(BATCHES_PER_TURN).map(encode::records).collect();
        // A server may still work during the next turn, so none must always follow the same one.
        order.sort_by_cached_key(|_| random.below(1 << 30));
        for server in &order {
            server.push(&records).map_err(|error| format!("{}: {error}", server.case.name))?;
        }
    }
    let after: Vec<_> = servers.iter().map(CaseServer::cpu_when_idle).collect();
    for server in &servers {
        server.check(batches * BATCH_RECORDS).map_err(|error| format!("{}: {error}", server.case.name))?;
    }
    Ok(after.iter().zip(before).map(|(after, before)| after.saturating_sub(before).as_secs_f64()).collect())
}

/// Takes the seconds of each case in each run. The ratio is that of their sums.
fn report(cases: &[&Case], runs: &[Vec<f64>], records: usize) {
    let total = |place: usize| runs.iter().map(|run| run[place]).sum::<f64>();
    println!("| {records} records | µs per record | ratio | in each run | target |\n|---|--:|--:|---|--:|");
    for (place, case) in cases.iter().enumerate() {
        let micros = total(place) * 1e6 / (records * runs.len()) as f64;
        let ratio = total(place) / total(0);
        let each: Vec<_> = runs.iter().map(|run| format!("{:.3}", run[place] / run[0])).collect();
        let target = match case.target {
            Some(target) if ratio > target => format!("{target:.2}, missed"),
            Some(target) => format!("{target:.2}"),
            None => String::new(),
        };
        println!("| {} | {micros:.2} | {ratio:.3} | {} | {target} |", case.name, each.join(", "));
    }
}

struct CaseServer<'c> {
    case: &'c Case,
    process: ServerProcess,
    /// Removed after the process has ended.
    _folder: TempDir,
}

impl<'c> CaseServer<'c> {
    fn start(binary: &str, case: &'c Case) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let key = "0123456789abcdef".repeat(2);
        let overrides =
            format!("overrides:\n  fake:\n    ingest_rules_key: k{key}\n    ingest_rules:{}\n", case.rules);
        std::fs::write(folder.path().join("overrides.yaml"), overrides)?;
        Ok(Self { case, process: start(binary, folder.path(), SETTINGS, &[])?, _folder: folder })
    }

    fn cpu_when_idle(&self) -> Duration {
        self.process.wait_until_idle();
        self.process.cpu_time()
    }

    fn push(&self, batches: &[Vec<Record>]) -> Result<()> {
        let bodies: Vec<_> = batches.iter().map(|records| (self.case.encode)(records)).collect();
        if self.case.path != GRPC {
            return post(&self.process, self.case.path, &bodies);
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(export(self.process.address(), bodies))
    }

    fn check(&self, records: usize) -> Result<()> {
        let metrics = self.process.get("/metrics").body;
        let received = sum(&metrics, "loki_distributor_lines_received_total");
        if received != records as f64 || sum(&metrics, "loki_discarded_samples_total") > 0.0 {
            return Err("the server has not accepted all records".into());
        }
        if (sum(&metrics, "larch_ingest_rule_lines_total") > 0.0) != (self.case.rules == ALL_PATTERNS) {
            return Err("the patterns must match, and no other rule".into());
        }
        Ok(())
    }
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
