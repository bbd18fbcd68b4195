//! Clusters of the built binaries on this machine, with an S3 server in the process of the test.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::Command;

use larch_testkit::http::Client;
use larch_testkit::process::ServerProcess;
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::binaries::binary;
use crate::store::StoreServer;

/// One process of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Node {
    /// Also the name of its directory.
    pub name: &'static str,
    /// `larch-querier`, or `larch` with a target.
    pub binary: &'static str,
    pub target: &'static str,
    pub zone: &'static str,
}

/// Shorthand for a process with one role: `node("querier-1", "querier", "a")`.
pub const fn node(name: &'static str, binary: &'static str, zone: &'static str) -> Node {
    Node { name, binary, target: "all", zone }
}

impl Node {
    fn roles(&self) -> Vec<&'static str> {
        match (self.binary.strip_prefix("larch-"), self.target) {
            (Some(role), _) => vec![role],
            (None, "all") => vec!["ingester", "query-frontend", "index-gateway"],
            (None, "read") => vec!["query-frontend"],
            (None, "write") => vec!["ingester"],
            (None, "backend") => vec!["index-gateway"],
            (None, roles) => roles.split(',').collect(),
        }
    }
}

/// Pages that list the members with a role.
const RINGS: [(&str, &str); 3] =
    [("/ring", "ingester"), ("/scheduler/ring", "query-frontend"), ("/indexgateway/ring", "index-gateway")];

fn is_active(ring: &Value, address: &str) -> bool {
    let shards = ring["shards"].as_array();
    shards.is_some_and(|shards| {
        shards.iter().any(|shard| shard["address"] == address && shard["state"] == "ACTIVE")
    })
}

/// Flags for three copies in three zones.
pub const REPLICATED: [&str; 2] =
    ["-common.replication-factor=3", "-common.ring.zone-awareness-enabled=true"];

/// A running cluster. All processes are killed when it is dropped.
pub struct Cluster {
    nodes: Vec<Node>,
    flags: Vec<String>,
    running: BTreeMap<&'static str, ServerProcess>,
    ports: PortBlock,
    folder: TempDir,
    pub store: StoreServer,
    /// The header `Authorization` with which the test waits for the processes, if access control is on.
    pub authorization: Option<String>,
}

/// Ports of one process: HTTP, gRPC, gossip.
const PORTS_PER_NODE: u16 = 3;

/// Members that new ones contact first.
const SEEDS: usize = 3;

impl Cluster {
    /// Starts all processes and waits until they know each other. `settings` are further blocks of the configuration.
    pub fn start(nodes: &[Node], settings: &str) -> Self {
        Self::start_with(nodes, settings, &[])
    }

    /// Like [`Cluster::start`], with flags for all processes.
    pub fn start_with(nodes: &[Node], settings: &str, flags: &[&str]) -> Self {
        let mut cluster = Self::prepare(nodes, settings, flags);
        for node in nodes {
            cluster.launch(node.name);
        }
        cluster.wait_until_complete();
        cluster
    }

    /// Like [`Cluster::start_with`], but starts only the store.
    pub fn prepare(nodes: &[Node], settings: &str, flags: &[&str]) -> Self {
        let cluster = Self {
            flags: flags.iter().map(ToString::to_string).collect(),
            nodes: nodes.to_vec(),
            running: BTreeMap::new(),
            ports: PortBlock::reserve(),
            folder: tempfile::tempdir().expect("a folder"),
            store: StoreServer::start(),
            authorization: None,
        };
        for (file, seeds) in [("larch.yaml", SEEDS), ("single.yaml", 0)] {
            let configuration = cluster.configuration(settings, seeds);
            std::fs::write(cluster.folder.path().join(file), configuration).expect("write the configuration");
        }
        cluster
    }

    /// All processes share one file. Flags hold the differences.
    fn configuration(&self, settings: &str, seeds: usize) -> String {
        let seeds: Vec<String> = (0..self.nodes.len().min(seeds))
            .map(|seed| format!("127.0.0.1:{}", self.port(seed, 2)))
            .collect();
        format!(
            "
common: {{path_prefix: ./data, replication_factor: 1, storage: {storage}}}
memberlist: {{join_members: [{seeds}], gossip_interval: 200ms}}
# However full the disk of the test is.
ingester: {{wal: {{disk_full_threshold: 0}}}}
{settings}",
            storage = self.store.settings(),
            seeds = seeds.join(", "),
        )
    }

    fn port(&self, number: usize, offset: u16) -> u16 {
        self.ports.first + 1 + number as u16 * PORTS_PER_NODE + offset
    }

    /// Adds a process without starting it.
    pub fn add(&mut self, node: Node) {
        self.nodes.push(node);
    }

    /// Deletes the disk of a process that does not run.
    pub fn wipe(&self, name: &str) {
        std::fs::remove_dir_all(self.folder.path().join(name)).expect("delete a directory");
    }

    /// Hands a running process over to the caller.
    pub fn take(&mut self, name: &str) -> ServerProcess {
        self.running.remove(name).expect(name)
    }

    /// The id of the ingester in a running process.
    pub fn ingester_id(&self, name: &str) -> String {
        let answer = self.node(name).request("GET", "/ring", &[("accept", "application/json")], "");
        let ring: Value = serde_json::from_str(&answer.body).expect("JSON");
        let own = ring["shards"].as_array().into_iter().flatten().find(|shard| shard["name"] == name);
        own.and_then(|shard| shard["id"].as_str()).expect("an ingester").to_owned()
    }

    /// Starts a process without waiting until it is ready.
    pub fn launch(&mut self, name: &str) {
        self.launch_with(name, |command| command);
    }

    /// Starts a process without seeds.
    pub fn launch_single(&mut self, name: &str) {
        self.launch_from("single.yaml", name, |command| command);
    }

    pub fn launch_with(&mut self, name: &str, change: impl FnOnce(&mut Command) -> &mut Command) {
        self.launch_from("larch.yaml", name, change);
    }

    fn launch_from(&mut self, file: &str, name: &str, change: impl FnOnce(&mut Command) -> &mut Command) {
        let number = self.nodes.iter().position(|node| node.name == name).expect(name);
        let node = self.nodes[number];
        let folder = self.folder.path().join(node.name);
        std::fs::create_dir_all(&folder).expect("a folder for the process");
        let mut command = self.command(node, number, &folder);
        change(command.arg(format!("-config.file=../{file}")).args(&self.flags));
        self.running.insert(node.name, ServerProcess::start(command));
    }

    fn command(&self, node: Node, number: usize, folder: &Path) -> Command {
        let mut command = binary(node.binary);
        command.current_dir(folder).env_clear().args([
            "-server.http-listen-address=127.0.0.1",
            "-server.grpc-listen-address=127.0.0.1",
            "-memberlist.bind-addr=127.0.0.1",
        ]);
        command.args([
            format!("-target={}", node.target),
            format!("-server.http-listen-port={}", self.port(number, 0)),
            format!("-server.grpc-listen-port={}", self.port(number, 1)),
            format!("-memberlist.bind-port={}", self.port(number, 2)),
            format!("-common.ring.instance-availability-zone={}", node.zone),
            format!("-common.ring.instance-id={}", node.name),
        ]);
        command
    }

    /// Waits until each running process is ready and knows the others.
    pub fn wait_until_complete(&self) {
        for server in self.running.values() {
            server.get_until("/ready", |answer| answer.status == 200);
        }
        let mut headers = vec![("accept", "application/json")];
        headers.extend(self.authorization.as_deref().map(|value| ("authorization", value)));
        for server in self.running.values() {
            for (page, role) in RINGS {
                let members = self.grpc_addresses(role);
                server.request_until(page, &headers, |answer| {
                    let Ok(ring) = &serde_json::from_str::<Value>(&answer.body) else { return false };
                    // Queries need all ingesters of the ring, so it must have no others.
                    let is_exact = role != "ingester" || ring["shards"][members.len()].is_null();
                    is_exact && members.iter().all(|address| is_active(ring, address))
                });
            }
            // Pages of other rings do not exist. A process that knows no member answers 503.
            for path in ["/loki/api/v1/push", "/loki/api/v1/tail"] {
                let headers = [&headers[..], &[("x-scope-orgid", "probe")]].concat();
                let headers = if self.authorization.is_some() { &headers[..] } else { &[] };
                server.request_until(path, headers, |answer| answer.status != 503);
            }
        }
    }

    /// The gRPC address of each running process with this role.
    fn grpc_addresses(&self, role: &str) -> Vec<String> {
        let runs = |node: &Node| self.running.contains_key(node.name) && node.roles().contains(&role);
        let nodes = self.nodes.iter().enumerate().filter(|(_, node)| runs(node));
        nodes.map(|(number, _)| format!("127.0.0.1:{}", self.port(number, 1))).collect()
    }

    pub fn node(&self, name: &str) -> &ServerProcess {
        self.running.get(name).expect(name)
    }

    /// One client for each running process.
    pub fn clients(&self) -> Vec<Client> {
        self.running.values().map(ServerProcess::client).collect()
    }

    /// The HTTP address of each process, running or not.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        (0..self.nodes.len()).map(|number| (Ipv4Addr::LOCALHOST, self.port(number, 0)).into()).collect()
    }

    /// The addresses of the gRPC port and of gossip.
    pub fn inner_addresses(&self, name: &str) -> [SocketAddr; 2] {
        let number = self.nodes.iter().position(|node| node.name == name).expect(name);
        [1, 2].map(|offset| (Ipv4Addr::LOCALHOST, self.port(number, offset)).into())
    }

    /// Directory with the configuration and a directory for each process.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Appends the new log lines of each process to the file `log` in its directory.
    pub fn write_logs(&mut self) {
        for (name, server) in &mut self.running {
            let path = self.folder.path().join(name).join("log");
            let mut file = OpenOptions::new().create(true).append(true).open(path).expect("a log file");
            for line in server.take_lines() {
                writeln!(file, "{line}").expect("write a log file");
            }
        }
    }

    /// Stops all processes at once. Without `signal`, they were asked to stop already.
    pub fn stop_all(&mut self, signal: bool) {
        let mut running = std::mem::take(&mut self.running);
        if signal {
            running.values().for_each(|server| server.signal(Signal::TERM));
        }
        for server in running.values_mut() {
            server.wait();
        }
    }

    /// Kills a process as a crash would.
    pub fn kill(&mut self, name: &str) {
        self.take(name).kill();
    }

    /// Stops a process in order. Fails the test if it logs an error.
    pub fn stop(&mut self, name: &str) {
        let (status, log) = self.take(name).stop();
        assert!(status.success(), "{name}: {log:#?}");
    }
}

impl Drop for Cluster {
    #[expect(clippy::print_stdout, reason = "the test harness shows the logs with a failure")]
    fn drop(&mut self) {
        for (name, server) in self.running.iter_mut().filter(|_| std::thread::panicking()) {
            for line in server.take_lines().iter().filter(|line| !line.contains(" level=info ")) {
                println!("{name}: {line}");
            }
        }
    }
}

/// Free ports of the loopback address, one after another.
///
/// They are below those that the system gives to clients, so that none is taken between the choice and the start of a
/// process. The first one stays bound and marks the block as taken.
struct PortBlock {
    first: u16,
    _marker: TcpListener,
}

impl PortBlock {
    const SIZE: usize = 64;

    fn reserve() -> Self {
        for first in (20_000..32_000).step_by(Self::SIZE) {
            if let Ok(marker) = TcpListener::bind((Ipv4Addr::LOCALHOST, first)) {
                return Self { first, _marker: marker };
            }
        }
        panic!("all ports from 20000 to 32000 are taken")
    }
}
