//! Simulated machines, and a replacement for gossip that the seed controls.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use larch_membership::{Member, MemberState, Members, ServiceKind};
use larch_ring::Roster;
use larch_role::Role;
use larch_runtime::{OrderedWatch, Scope};
use larch_store::{Catalog, NodeRegistry};
use larch_telemetry::Registry;
use larch_testkit::sim::World;
use larch_types::{Address, ByteSize, Monotonic};

use super::client::{Client, post};
use super::machine::{Machine, Options};

const HEARTBEAT_TIMEOUT: Duration = Duration::from_mins(1);

pub(crate) struct Cluster {
    pub(crate) world: World,
    pub(crate) options: Options,
    pub(crate) ingesters: Vec<Machine>,
    pub(crate) gateways: Vec<Machine>,
    pub(crate) client: Client,
    /// The members of each running process.
    running: Arc<OrderedWatch<BTreeMap<Address, Members>>>,
    /// The task that tells each process about the others.
    gossip: BTreeMap<Address, Scope>,
}

impl Cluster {
    /// Starts one ingester for each entry of `zones`, and two gateways.
    pub(crate) async fn start(world: World, zones: &[&'static str], options: Options) -> Self {
        let gateways =
            ["gateway-0", "gateway-1"].map(|name| Machine::new(&world, name, "", gateway_roles)).into();
        let (client, running, gossip) = Default::default();
        let mut cluster = Self { world, options, ingesters: Vec::new(), gateways, client, running, gossip };
        for zone in zones {
            let number = cluster.add_machine(zone);
            cluster.boot(number).await;
        }
        for number in 0..cluster.gateways.len() {
            cluster.restart_gateway(number).await;
        }
        cluster.wait_until_ready().await;
        cluster
    }

    /// Adds a machine for an ingester without starting it.
    pub(crate) fn add_machine(&mut self, zone: &'static str) -> usize {
        let number = self.ingesters.len();
        self.ingesters.push(Machine::new(&self.world, &format!("ingester-{number}"), zone, ingester_roles));
        number
    }

    /// Starts an ingester unless it runs.
    pub(crate) async fn boot(&mut self, number: usize) {
        let machine = &mut self.ingesters[number];
        if machine.process.is_none() {
            machine.repair_disks();
            machine.start(&self.world, self.options).await;
            let host = machine.process().host.clone();
            self.start_gossip(host.here, host.members);
        }
    }

    pub(crate) async fn kill(&mut self, number: usize) {
        self.ingesters[number].kill().await;
        self.stop_gossip(&self.ingesters[number].address.clone());
    }

    /// Nobody notices the end of its connections.
    pub(crate) async fn vanish(&mut self, number: usize) {
        self.world.net.vanish(&self.ingesters[number].address);
        self.kill(number).await;
    }

    pub(crate) async fn stop(&mut self, number: usize) {
        self.ingesters[number].stop().await;
        self.stop_gossip(&self.ingesters[number].address.clone());
    }

    /// Scales down.
    pub(crate) async fn leave(&mut self, number: usize) {
        post(&self.ingesters[number], "/ingester/shutdown").await;
        self.stop(number).await;
    }

    /// The new process knows nothing about the cluster.
    pub(crate) async fn restart_gateway(&mut self, number: usize) {
        self.gateways[number].kill().await;
        // Only the second gateway splits queries and caches results.
        let options = if number == 0 {
            Options { piece_bytes: Options::default().piece_bytes, ..self.options }
        } else {
            self.options
        };
        self.gateways[number].start(&self.world, options).await;
        let host = self.gateways[number].process().host.clone();
        self.start_gossip(host.here, host.members);
    }

    /// Starts a flush of all running ingesters.
    pub(crate) async fn flush(&self) {
        for machine in self.running_ingesters() {
            post(machine, "/flush").await;
        }
    }

    pub(crate) async fn sleep(&self, seconds: u64) {
        self.world.env.sleep(Duration::from_secs(seconds)).await;
    }

    /// Waits until all running ingesters take pushes, and the gateways know it.
    pub(crate) async fn wait_until_ready(&self) {
        for _ in 0..120 {
            if self.running_ingesters().all(Machine::is_ready) {
                return self.sleep(15).await;
            }
            self.sleep(10).await;
        }
        panic!("the ingesters do not become ready: {:#?}", self.registered().await);
    }

    pub(crate) fn running_ingesters(&self) -> impl Iterator<Item = &Machine> {
        self.ingesters.iter().filter(|machine| machine.process.is_some())
    }

    pub(crate) fn metric(&self, name: &str) -> f64 {
        self.running_ingesters().map(|machine| machine.metric(name)).sum()
    }

    /// The roster in the object store; empty if the store fails.
    pub(crate) async fn registered(&self) -> Roster {
        let registry =
            NodeRegistry::new(self.gateways[0].process().host.store.clone(), self.world.env.clone());
        drop(registry.refresh(Duration::ZERO).await);
        registry.view().roster.clone()
    }

    /// Rows in live segments, duplicates included.
    pub(crate) async fn stored_rows(&self) -> u64 {
        self.stored_rows_by_tenant().await.iter().sum()
    }

    pub(crate) async fn stored_rows_by_tenant(&self) -> Vec<u64> {
        let store = self.gateways[0].process().host.store.clone();
        let catalog = Catalog::new(store, self.world.env.clone(), &Registry::default());
        let mut counts = Vec::new();
        for tenant in catalog.tenants().await.expect("tenants") {
            let mut rows = 0;
            for partition in catalog.partitions(&tenant).await.expect("partitions") {
                let view = catalog.view(&tenant, partition, Duration::ZERO).await.expect("a view");
                rows += view.segments().map(|entry| entry.rows).sum::<u64>();
            }
            counts.push(rows);
        }
        counts
    }

    /// Frees the memory of all processes, and fails if one of their tasks has panicked.
    pub(crate) async fn end(&mut self) {
        std::mem::take(&mut self.gossip).values().for_each(Scope::cancel);
        self.running.modify(BTreeMap::clear);
        for machine in self.ingesters.iter_mut().chain(&mut self.gateways) {
            machine.kill().await;
        }
    }

    fn start_gossip(&mut self, here: Address, members: Members) {
        self.stop_gossip(&here);
        self.running.modify(|running| drop(running.insert(here.clone(), members.clone())));
        let scope = self.gossip.entry(here.clone()).or_default().clone();
        let task = self.world.net.pause(&here).run(gossip(
            self.world.clone(),
            here,
            members,
            Arc::clone(&self.running),
            self.options.shares_work,
        ));
        scope.clone().spawn("gossip", async move {
            scope.until_cancelled(task).await;
        });
    }

    fn stop_gossip(&mut self, here: &Address) {
        self.running.modify(|running| drop(running.remove(here)));
        self.gossip.remove(here).inspect(|scope| scope.cancel());
    }
}

fn ingester_roles(options: Options) -> Vec<Box<dyn Role>> {
    let mut config = larch_ingester::Config::default();
    config.ingester.sealing.min_size = ByteSize::bytes(options.seal_bytes);
    vec![larch_ingester::with_config(config)]
}

fn gateway_roles(options: Options) -> Vec<Box<dyn Role>> {
    let mut config = larch_query_frontend::Config::default();
    config.query_range.cache_results = options.piece_bytes < Options::default().piece_bytes;
    config.query_range.cache_instant_metric_results = config.query_range.cache_results;
    vec![
        larch_index_gateway::role(),
        larch_distributor::role(),
        larch_query_frontend::with_config(config),
        larch_querier::role(),
    ]
}

/// Shows a process the ingesters that can reach it, up to two seconds late. Unless they share their work, gateways do
/// not see each other, so each keeps its own view of the catalog.
async fn gossip(
    world: World,
    here: Address,
    members: Members,
    running: Arc<OrderedWatch<BTreeMap<Address, Members>>>,
    shares_work: bool,
) {
    let mut heard: BTreeMap<Address, (Monotonic, Vec<Member>)> = BTreeMap::new();
    let mut changes = running.subscribe();
    let mut views = members.watch();
    let mut own = members.own();
    loop {
        world.env.sleep(Duration::from_millis(world.env.random.below(2000))).await;
        if own != members.own() {
            own = members.own();
            running.modify(|_| ());
        }
        let now = world.env.clock.monotonic();
        for (address, other) in changes.borrow_and_update().iter() {
            if *address != here && !world.net.is_cut(address, &here) && !world.net.pause(address).is_on() {
                heard.insert(address.clone(), (now, other.own()));
            }
        }
        let mut others = Vec::new();
        for (at, services) in heard.values() {
            for member in services.iter().filter(|member| shares_work || member.kind == ServiceKind::Ingester)
            {
                let state =
                    if now.since(*at) < HEARTBEAT_TIMEOUT { member.state } else { MemberState::Unhealthy };
                others.push(Member { state, ..member.clone() });
            }
        }
        members.set_others(others);
        let change = pin!(changes.changed());
        let view = pin!(views.changed());
        drop(tokio::time::timeout(Duration::from_secs(10), select(change, view)).await);
    }
}
