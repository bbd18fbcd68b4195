//! A cluster with three copies of each line, an agent, a Prometheus that scrapes them, and a load for every panel.

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::daemon::{Daemon, free_address, now, query, until};
use crate::dev::{TemporaryFolder, free_port};
use crate::failure::{Failure, write};
use crate::http::call;

const ROLES: [&str; 9] = [
    "distributor",
    "ingester",
    "ingester",
    "ingester",
    "querier",
    "query-frontend",
    "index-gateway",
    "compactor",
    "ruler",
];

const START_TIMEOUT: Duration = Duration::from_secs(90);

/// Age of a part of the lines, because only results about the past are cached.
const PAST: Duration = Duration::from_hours(3);

pub(super) struct Cluster {
    /// Dropped before their folder.
    _processes: Vec<Daemon>,
    folder: TemporaryFolder,
    /// In the order of `ROLES`.
    addresses: Vec<SocketAddr>,
    pub(super) prometheus: SocketAddr,
}

impl Cluster {
    pub(super) fn start(root: &Path, larch: &Path) -> Result<Self, Failure> {
        let folder = TemporaryFolder::new()?;
        let mut processes = Vec::new();
        let mut addresses = Vec::new();
        let mut jobs = Vec::new();
        let seed = free_port()?;
        for (number, role) in ROLES.into_iter().enumerate() {
            let name = format!("{role}-{number}");
            let address = free_address()?;
            let gossip = if number == 0 { seed } else { free_port()? };
            let settings = settings(&name, address.port(), gossip, seed)?;
            let mut command = Command::new(larch);
            command.args([format!("-target={role}"), format!("-config.file={name}.yaml")]);
            processes.push(start(&mut command, &folder.path, &name, &settings)?);
            let labels = json!({"job": format!("larch/{role}"), "namespace": "larch"});
            jobs.push(json!({"targets": [address.to_string()], "labels": labels}));
            addresses.push(address);
        }
        let agent = free_address()?;
        let mut command = Command::new(larch.with_file_name("larch-agent"));
        command.args([format!("--url=http://{}", addresses[0]), format!("--listen={agent}")]);
        processes
            .push(Daemon::start(command.args(["--state-dir=agent", "*.log"]).current_dir(&folder.path))?);
        jobs.push(
            json!({"targets": [agent.to_string()], "labels": {"job": "larch/agent", "namespace": "larch"}}),
        );
        let prometheus = free_address()?;
        let settings = json!({
            "global": {"scrape_interval": "5s", "evaluation_interval": "5s"},
            "rule_files": [root.join("dashboards/rules/larch.yaml").to_string_lossy()],
            "scrape_configs": [{"job_name": "larch", "static_configs": jobs}],
        });
        let mut command = Command::new("prometheus");
        command.args([
            "--config.file=prometheus.yaml",
            "--storage.tsdb.path=prometheus",
            "--log.level=error",
        ]);
        command.arg(format!("--web.listen-address={prometheus}"));
        processes.push(start(&mut command, &folder.path, "prometheus", &settings)?);
        until(START_TIMEOUT, || call(prometheus, "GET", "/-/ready", ""))?;
        for &address in &addresses {
            until(START_TIMEOUT, || call(address, "GET", "/ready", ""))?;
        }
        let cluster = Self { _processes: processes, folder, addresses, prometheus };
        until(START_TIMEOUT, || call(cluster.entry(), "GET", "/loki/api/v1/labels", ""))?;
        Ok(cluster)
    }

    pub(super) fn entry(&self) -> SocketAddr {
        self.addresses[0]
    }

    /// Sends one round of pushes and queries.
    pub(super) fn load(&self, round: u64) -> Result<(), Failure> {
        let time = now();
        self.push("checkout", time)?;
        write(&self.folder.path.join(format!("{round}.log")), &format!("round {round}\n"))?;
        if round.is_multiple_of(10) {
            self.push("archive", time - PAST)?;
            if self.push("discarded", time + PAST).is_ok() {
                return Err(Failure::new("lines from the future were not discarded"));
            }
            for (&address, _) in self.addresses.iter().zip(ROLES).filter(|(_, role)| *role == "ingester") {
                call(address, "POST", "/flush", "")?;
            }
        }
        // Only a range that has ended is split by stream.
        let path = format!("/loki/api/v1/query_range?since=5m&end={}&", time.as_secs());
        query(self.entry(), &path, r#"{app="checkout"} |= "error""#)?;
        let end = time.as_secs().next_multiple_of(60);
        let path = format!("/loki/api/v1/query_range?start={}&end={end}&step=60&", end - 2 * PAST.as_secs());
        query(self.entry(), &path, r#"sum by (level) (rate({app=~".+"} | logfmt | keep level [1m]))"#)
            .map(drop)
    }

    fn push(&self, app: &str, time: Duration) -> Result<String, Failure> {
        let line = |number: u128| {
            let level = if number.is_multiple_of(5) { "error" } else { "info" };
            json!([(time.as_nanos() + number).to_string(), format!("level={level} order={number}")])
        };
        let values: Vec<Value> = (0..10).map(line).collect();
        let stream = |pod: u32| json!({"stream": {"app": app, "pod": pod.to_string()}, "values": values});
        let body = json!({"streams": (0..10).map(stream).collect::<Vec<Value>>()});
        call(self.entry(), "POST", "/loki/api/v1/push", &body.to_string())
    }
}

fn settings(name: &str, http: u16, gossip: u16, seed: u16) -> Result<Value, Failure> {
    Ok(json!({
        "auth_enabled": false,
        "server": {
            "http_listen_address": "127.0.0.1", "http_listen_port": http,
            "grpc_listen_address": "127.0.0.1", "grpc_listen_port": free_port()?,
            "log_level": "error",
        },
        "common": {
            "path_prefix": name,
            "replication_factor": 3,
            "ring": {"instance_id": name},
            "storage": {"filesystem": {"chunks_directory": "objects"}},
        },
        "memberlist": {"bind_addr": ["127.0.0.1"], "bind_port": gossip, "join_members": [format!("127.0.0.1:{seed}")]},
        // The disk of this machine may be nearly full.
        "ingester": {"wal": {"disk_full_threshold": 0}},
        "compactor": {"compaction_interval": "20s", "sweep_interval": "20s"},
        "query_range": {"cache_results": true},
        // Lets small queries split by stream.
        "limits_config": {"tsdb_max_bytes_per_shard": "8KB"},
    }))
}

/// Writes the settings to `NAME.yaml` and starts the program.
fn start(command: &mut Command, folder: &Path, name: &str, settings: &Value) -> Result<Daemon, Failure> {
    write(&folder.join(format!("{name}.yaml")), &settings.to_string())?;
    Daemon::start(command.current_dir(folder).stdout(Stdio::null()))
}
