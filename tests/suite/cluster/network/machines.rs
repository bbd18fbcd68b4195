//! Machines: each is a network namespace on one bridge, with one process and a directory.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use larch_testkit::http::{Client, HttpResponse};
use larch_tests::{Node, binary, node};
use larch_types::Span;
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};

use super::report::Report;
use super::{execute, wait_until};

pub(super) const ZONES: [&str; 3] = ["a", "b", "c"];

pub(super) const STORE: Node = node("store", "minio", "");

pub(super) const SERVERS: [Node; 13] = [
    server("ingester-a1", "ingester", "a"),
    server("ingester-a2", "ingester", "a"),
    server("ingester-b", "ingester", "b"),
    server("ingester-c", "ingester", "c"),
    server("frontend-a", "distributor,query-frontend", "a"),
    server("frontend-b", "distributor,query-frontend", "b"),
    server("frontend-c", "distributor,query-frontend", "c"),
    server("querier-a", "querier", "a"),
    server("querier-b", "querier", "b"),
    server("querier-c", "querier", "c"),
    server("gateway-b", "index-gateway", "b"),
    server("gateway-c", "index-gateway", "c"),
    server("compactor", "compactor", "a"),
];

/// Makes the bridge, on which the clients are too. `ip` keeps the names of namespaces in `/run`. The firewall is on the
/// bridge, because a sender would get an error from a firewall of its own.
pub(super) const PREPARE: &str = "
mount -t tmpfs tmpfs /run
ip link set lo up
ip link add switch address 02:00:00:00:00:01 type bridge
ip address add 10.77.0.1/16 dev switch
ip link set switch up
nft 'add table bridge soak; add chain bridge soak faults
  add chain bridge soak arriving { type filter hook prerouting priority 0; }
  add chain bridge soak leaving { type filter hook output priority 0; }
  add rule bridge soak arriving jump faults; add rule bridge soak leaving jump faults'";

const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 2);

/// Used as the name and the password.
const STORE_KEY: &str = "larch-soak";

/// Takeovers, uploads and merges happen many times in a run. The detection of failures has its default settings.
const SETTINGS: &str = "
server: {http_listen_address: 0.0.0.0, grpc_listen_address: 0.0.0.0}
ingester: {takeover_after: 25s, max_chunk_age: 1m, wal: {disk_full_threshold: 0}}
compactor: {retention_enabled: true, compaction_interval: 1m}
limits_config: {ingestion_tenant_shard_size: 9, retention_period: 744h, max_entries_limit_per_query: 1000000}";

/// Enough for a replay and for joining, on a busy host.
const START_TIME: Span = Span::from_mins(2);

pub(super) struct Machines<'a> {
    folder: PathBuf,
    report: &'a Report,
    state: Mutex<Processes>,
}

#[derive(Default)]
struct Processes {
    addresses: BTreeMap<&'static str, Ipv4Addr>,
    processes: BTreeMap<&'static str, Child>,
    /// Addresses that never answer again.
    vanished: Vec<Ipv4Addr>,
    /// Groups of machines that reach no machine outside the group.
    partitions: Vec<Vec<&'static str>>,
}

const fn server(name: &'static str, target: &'static str, zone: &'static str) -> Node {
    Node { target, ..node(name, "larch", zone) }
}

impl<'a> Machines<'a> {
    /// Starts all machines, and waits until they are ready.
    pub(super) fn start(folder: &Path, report: &'a Report) -> Self {
        shell(PREPARE);
        let machines = Self { folder: folder.to_owned(), report, state: Mutex::default() };
        for node in SERVERS.iter().chain([&STORE]) {
            machines.state.lock().connect(node.name);
        }
        // MinIO takes a directory for a bucket.
        fs::create_dir_all(machines.disk(STORE).join("logs")).expect("a bucket");
        for nodes in [&[STORE][..], &SERVERS] {
            nodes.iter().for_each(|node| machines.launch(*node));
            assert!(nodes.iter().all(|node| machines.wait_until_ready(*node)), "the cluster does not start");
        }
        machines
    }

    pub(super) fn address(&self, node: Node) -> SocketAddr {
        (self.state.lock().addresses[node.name], if node == STORE { 9000 } else { 3100 }).into()
    }

    pub(super) fn disk(&self, node: Node) -> PathBuf {
        self.folder.join(node.name)
    }

    pub(super) fn launch(&self, node: Node) {
        let disk = self.disk(node);
        let mut state = self.state.lock();
        fs::create_dir_all(&disk).expect("a disk");
        let mut command = Command::new("ip");
        command.current_dir(&disk).args(["netns", "exec", &state.addresses[node.name].to_string()]);
        if node == STORE {
            command.args([
                "minio",
                "server",
                "--quiet",
                "--address=:9000",
                "--certs-dir=../certificates",
                ".",
            ]);
            command.envs([("MINIO_ROOT_USER", STORE_KEY), ("MINIO_ROOT_PASSWORD", STORE_KEY)]);
            command.envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")]);
        } else {
            let file = disk.with_extension("yaml");
            fs::write(&file, state.configuration(node)).expect("write the configuration");
            // A proxy in the environment of the host is out of reach.
            command.args(["env", "-i"]).arg(binary(node.binary).get_program());
            command.args([format!("-config.file={}", file.display()), format!("-target={}", node.target)]);
        }
        let log =
            OpenOptions::new().create(true).append(true).open(disk.with_extension("log")).expect("a log");
        command.stdout(log.try_clone().expect("a log")).stderr(log);
        state.processes.insert(node.name, command.spawn().expect("the process starts"));
    }

    /// Returns `None` if the process does not answer.
    pub(super) fn readiness(&self, node: Node) -> Option<HttpResponse> {
        let path = if node == STORE { "/minio/health/cluster" } else { "/ready" };
        Client::new(self.address(node)).with_timeout(Span::from_secs(5).to_std()).get(path, &[]).ok()
    }

    pub(super) fn wait_until_ready(&self, node: Node) -> bool {
        let is_ready =
            wait_until(START_TIME, || self.readiness(node).is_some_and(|answer| answer.status == 200));
        if !is_ready {
            self.report.violation(
                "a process does not recover",
                format!("{}: {:?}", node.name, self.readiness(node)),
            );
        }
        is_ready
    }

    pub(super) fn kill(&self, node: Node) {
        self.check_processes();
        let Some(mut process) = self.state.lock().processes.remove(node.name) else { return };
        process.kill().expect("kill a process");
        process.wait().expect("the process ends");
    }

    /// Stops all threads of a process while the action runs.
    pub(super) fn freeze(&self, node: Node, action: impl FnOnce()) {
        self.check_processes();
        let Some(process) = self.state.lock().processes.get(node.name).map(Pid::from_child) else {
            return action();
        };
        kill_process(process, Signal::STOP).expect("stop a process");
        waitpid(Some(process), WaitOptions::UNTRACED).expect("the process stops");
        action();
        kill_process(process, Signal::CONT).expect("continue a process");
    }

    /// Drops all packets of a machine for ever, and kills its process. Its successor gets another address.
    pub(super) fn vanish(&self, node: Node) {
        let mut state = self.state.lock();
        let address = state.addresses[node.name];
        state.vanished.push(address);
        state.write_firewall();
        state.connect(node.name);
        state.write_firewall();
        drop(state);
        self.kill(node);
    }

    /// Cuts machines off from all others and from the store while the action runs. Clients still reach them.
    pub(super) fn partition(&self, nodes: &[Node], action: impl FnOnce()) {
        let names: Vec<&str> = nodes.iter().map(|node| node.name).collect();
        let mut state = self.state.lock();
        state.partitions.push(names.clone());
        state.write_firewall();
        drop(state);
        action();
        let mut state = self.state.lock();
        state.partitions.retain(|group| *group != names);
        state.write_firewall();
    }

    /// Reports processes that have ended by themselves.
    pub(super) fn check_processes(&self) {
        self.state.lock().processes.retain(|name, process| {
            let status = process.try_wait().expect("the state of a process");
            status
                .inspect(|status| self.report.violation("a process has ended", format!("{name}: {status}")))
                .is_none()
        });
    }
}

impl Processes {
    /// Gives a machine a new namespace, which is named after its address.
    fn connect(&mut self, name: &'static str) {
        let number = self.addresses.len() + self.vanished.len();
        let address = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + number as u32);
        shell(&format!(
            "ip netns add {address}
            ip link add port{number} master switch up type veth peer name eth0 netns {address}
            ip -n {address} address add {address}/16 dev eth0
            ip -n {address} link set eth0 up
            ip -n {address} link set lo up"
        ));
        self.addresses.insert(name, address);
    }

    /// Replaces all rules in one step. ARP passes, so that senders get no "host unreachable" either.
    fn write_firewall(&self) {
        let mut conditions = Vec::new();
        for address in &self.vanished {
            conditions.extend([format!("ip saddr {address}"), format!("ip daddr {address}")]);
        }
        for group in &self.partitions {
            let list = |is_inside: bool| {
                let machines = self.addresses.iter().filter(|(name, _)| group.contains(name) == is_inside);
                Vec::from_iter(machines.map(|(_, address)| address.to_string())).join(", ")
            };
            for side in [true, false] {
                conditions.push(format!("ip saddr {{ {} }} ip daddr {{ {} }}", list(side), list(!side)));
            }
        }
        let rules =
            conditions.iter().map(|condition| format!("add rule bridge soak faults {condition} drop"));
        shell(&format!("nft 'flush chain bridge soak faults; {}'", Vec::from_iter(rules).join("; ")));
    }

    fn configuration(&self, node: Node) -> String {
        let Node { name, zone, .. } = node;
        let address = self.addresses[name];
        let store = self.addresses[STORE.name];
        let seeds = SERVERS.map(|seed| self.addresses[seed.name].to_string()).join(", ");
        format!(
            "
common:
  path_prefix: ./data
  replication_factor: 3
  instance_addr: {address}
  ring: {{zone_awareness_enabled: true, instance_id: {name}, instance_availability_zone: {zone}}}
  storage:
    s3: {{endpoint: '{store}:9000', insecure: true, s3forcepathstyle: true, bucketnames: logs,
         access_key_id: {STORE_KEY}, secret_access_key: {STORE_KEY}}}
memberlist: {{join_members: [{seeds}], cluster_secret: {STORE_KEY}}}{SETTINGS}"
        )
    }
}

fn shell(script: &str) {
    execute(Command::new("sh").args(["-ec", script])).expect(script);
}
