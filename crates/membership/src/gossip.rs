//! Exchanges the members with other processes.
//!
//! `chitchat` spreads the keys of each process (see `record`) and their heartbeats. This module publishes the own
//! services, and turns the keys of others into members.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use chitchat::transport::Transport;
use chitchat::{Chitchat, ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig};
use futures_util::future::{BoxFuture, Either, select};
use larch_runtime::{Env, Module, Scope, StartError, StopPhase};
use larch_types::{Address, Monotonic};
use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::{error, info};

use crate::gate::Gate;
use crate::member::Heartbeat;
use crate::members::Members;
use crate::record::{LOAD, ProcessPhase, decode, encode};
use crate::search::{SeedSearch, resolve};
use crate::seeds::seed;
use crate::settings::MemberlistSettings;
use crate::socket::EncryptedUdp;
use crate::table::{Beat, FORGET_AFTER, Table};

/// A change reaches all of some hundred processes in this many rounds, as each tells three others per round.
const ROUNDS_TO_ALL: u32 = 5;

/// A minute by default, as long as the search for seeds.
const CONTACT_ROUNDS: u32 = 60;

/// Wait before the gossip task is restarted.
const RESTART_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub struct GossipOptions {
    pub listen: SocketAddr,
    /// Where others reach this process. Port 0 means the port of `listen`.
    pub advertise: SocketAddr,
    /// As `host:port`.
    pub seeds: Vec<String>,
    pub interval: Duration,
    /// Silence after which a process counts as unhealthy. 0 disables this.
    pub heartbeat_timeout: Duration,
    /// Processes with another name are ignored.
    pub cluster: String,
    /// Measures the load of this process, in MB of memory.
    pub load: fn() -> u64,
}

impl GossipOptions {
    /// `address` is that of this process as other processes see it.
    pub fn new(settings: &MemberlistSettings, address: IpAddr, heartbeat_timeout: Duration) -> Self {
        let any = IpAddr::from([0, 0, 0, 0]);
        let listen = settings.bind_addr.first().and_then(|addr| addr.parse().ok()).unwrap_or(any);
        let port = if settings.advertise_port == 0 { settings.bind_port } else { settings.advertise_port };
        let seeds = settings.join_members.iter();
        Self {
            listen: SocketAddr::new(listen, settings.bind_port),
            advertise: SocketAddr::new(settings.advertise_addr.parse().unwrap_or(address), port),
            seeds: seeds.map(|entry| seed(entry, settings.bind_port)).collect(),
            interval: settings.gossip_interval.to_std(),
            heartbeat_timeout,
            cluster: settings.cluster_label.clone(),
            load: || 0,
        }
    }
}

/// Module that gossips. It starts before the services, so that these know the cluster, and announces them as joining
/// until [`Gossip::announce`].
#[derive(Clone)]
pub struct Gossip(Arc<Shared>);

struct Shared {
    options: GossipOptions,
    members: Members,
    env: Env,
    phase: watch::Sender<ProcessPhase>,
    /// Replaces the UDP socket in tests.
    transport: Option<Arc<dyn Transport>>,
    /// Where others reach this process. Set at the start.
    address: OnceLock<SocketAddr>,
    /// Addresses to contact besides the seeds, each with the number of rounds that are left.
    contacts: Mutex<HashMap<SocketAddr, u32>>,
    announced: OnceLock<Monotonic>,
    search: SeedSearch,
    gate: Gate,
}

impl Gossip {
    pub fn new(options: GossipOptions, members: Members, env: Env) -> Self {
        Self::over(None, options, members, env)
    }

    fn over(
        transport: Option<Arc<dyn Transport>>,
        options: GossipOptions,
        members: Members,
        env: Env,
    ) -> Self {
        let phase = watch::Sender::new(ProcessPhase::Joining);
        Self(Arc::new(Shared {
            options,
            members,
            env,
            phase,
            transport,
            address: OnceLock::new(),
            contacts: Mutex::default(),
            announced: OnceLock::new(),
            search: SeedSearch::default(),
            gate: Gate::default(),
        }))
    }

    /// Tells other processes that the services of this one accept requests.
    pub fn announce(&self) {
        self.0.phase.send_replace(ProcessPhase::Active);
        self.0.announced.get_or_init(|| self.0.env.clock.monotonic());
    }

    /// Where others reach this process, once it has started.
    pub fn address(&self) -> Option<SocketAddr> {
        self.0.address.get().copied()
    }

    /// Tries another seed for a while.
    pub fn contact(&self, address: SocketAddr) {
        self.0.contacts.lock().insert(address, CONTACT_ROUNDS);
        self.0.phase.send_modify(|_| ());
    }

    /// Whether this is a single process, which has nobody to wait for.
    fn is_alone(&self) -> bool {
        self.0.options.seeds.is_empty() && !self.0.members.has_others()
    }

    async fn start(&self, scope: &Scope) -> Result<(), StartError> {
        let options = &self.0.options;
        let mut advertise = options.advertise;
        let transport = match &self.0.transport {
            Some(transport) => Arc::clone(transport),
            None => {
                let refused = |error: io::Error| {
                    StartError::caused_by(format!("listen on {}/udp for gossip", options.listen), error)
                };
                let Shared { members, gate, env, .. } = &*self.0;
                let bind =
                    |listen| EncryptedUdp::bind(listen, members.keyring().clone(), gate.clone(), env.clone());
                let socket = match bind(options.listen).await {
                    // Several single processes can run on one machine. Others find them through their buckets.
                    Err(_) if options.seeds.is_empty() => {
                        advertise.set_port(0);
                        bind(SocketAddr::new(options.listen.ip(), 0)).await.map_err(refused)?
                    }
                    socket => socket.map_err(refused)?,
                };
                if advertise.port() == 0 {
                    advertise.set_port(socket.port().map_err(refused)?);
                }
                Arc::new(socket)
            }
        };
        info!(%advertise, seeds = options.seeds.join(","), "gossip started");
        self.0.address.get_or_init(|| advertise);
        let exchange = Exchange {
            shared: Arc::clone(&self.0),
            transport,
            advertise,
            process: self.0.env.new_node_id().to_string(),
            table: Table::new(options.heartbeat_timeout),
        };
        scope.spawn("gossip", exchange.run(scope.clone()));
        if options.seeds.iter().any(|seed| seed.parse::<SocketAddr>().is_err()) {
            let shared = Arc::clone(&self.0);
            let stop = scope.clone();
            scope.spawn("seed search", async move {
                let Shared { search, env, options, .. } = &*shared;
                stop.until_cancelled(search.run(env, options.interval, || resolve(&options.seeds))).await;
            });
        }
        Ok(())
    }

    /// Publishes a phase and waits until all others should know it.
    async fn spread(&self, phase: ProcessPhase) {
        self.0.phase.send_replace(phase);
        if self.address().is_some() && !self.is_alone() {
            self.0.env.sleep(self.0.options.interval * ROUNDS_TO_ALL).await;
        }
    }
}

impl Module for Gossip {
    fn name(&self) -> &'static str {
        "memberlist-kv"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.start(scope))
    }

    /// A process that is ready knows the others, and they know it. A rolling restart relies on that.
    fn unready(&self) -> Option<String> {
        let announced = *self.0.announced.get().filter(|_| !self.0.options.seeds.is_empty())?;
        let joined = self.0.search.last_miss().map_or(announced, |miss| miss.max(announced));
        let age = self.0.env.clock.monotonic().since(joined);
        (age < self.0.options.interval * ROUNDS_TO_ALL).then(|| "Joining the cluster".to_owned())
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            match phase {
                StopPhase::Withdraw => self.spread(ProcessPhase::Leaving).await,
                StopPhase::Leave => self.spread(ProcessPhase::Left).await,
                StopPhase::Refuse | StopPhase::Drain | StopPhase::Flush | StopPhase::Close => {}
            }
        })
    }
}

/// The running exchange.
struct Exchange {
    shared: Arc<Shared>,
    transport: Arc<dyn Transport>,
    advertise: SocketAddr,
    /// Id of this process. A restart is another process.
    process: String,
    table: Table,
}

impl Exchange {
    /// Runs until the scope stops. The library's task is restarted if it fails.
    async fn run(mut self, scope: Scope) {
        while !scope.is_cancelled() {
            match self.shared.gate.spawn(self.config(), self.own_pairs(), &*self.transport).await {
                Ok(handle) => {
                    self.exchange(&handle, &scope).await;
                    if let Err(error) = handle.shutdown().await {
                        error!(%error, "gossip failed and restarts");
                    }
                }
                Err(error) => error!(%error, "gossip cannot start and tries again"),
            }
            scope.until_cancelled(self.shared.env.sleep(RESTART_AFTER)).await;
        }
    }

    fn config(&self) -> ChitchatConfig {
        let options = &self.shared.options;
        // Each start of the task needs a higher generation.
        let generation = u64::try_from(self.shared.env.clock.now().millis()).unwrap_or(0);
        ChitchatConfig {
            chitchat_id: ChitchatId::new(self.process.as_str(), generation, self.advertise),
            cluster_id: options.cluster.clone(),
            gossip_interval: options.interval,
            listen_addr: options.listen,
            seed_nodes: options.seeds.clone(),
            failure_detector_config: FailureDetectorConfig {
                dead_node_grace_period: FORGET_AFTER,
                initial_interval: options.interval,
                ..FailureDetectorConfig::default()
            },
            marked_for_deletion_grace_period: FORGET_AFTER,
            catchup_callback: None,
            extra_liveness_predicate: None,
        }
    }

    fn own_pairs(&self) -> Vec<(String, String)> {
        let members = &self.shared.members;
        let pairs = encode(members.own_process(), *self.shared.phase.borrow(), &members.own());
        pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
    }

    /// Copies state in both directions, once per round, until the task or the scope ends.
    async fn exchange(&mut self, handle: &ChitchatHandle, scope: &Scope) {
        let mut phases = self.shared.phase.subscribe();
        let mut ended = std::pin::pin!(handle.termination_watcher());
        loop {
            let mut pairs = self.own_pairs();
            let load = (self.shared.options.load)();
            pairs.push((LOAD.to_owned(), load.to_string()));
            handle.with_chitchat(|chitchat| publish(chitchat, &pairs)).await;
            handle.with_chitchat(|chitchat| self.observe(chitchat, load)).await;
            for seed in self.seeds_of_round() {
                if seed != self.advertise && handle.gossip(seed).is_err() {
                    return;
                }
            }
            let now = self.shared.env.clock.monotonic();
            if self.shared.transport.is_none() && self.shared.members.keyring().keys().is_empty() {
                self.shared.search.miss(now);
            }
            let members = self.table.members(now);
            self.shared.members.set_others(members);
            let round = std::pin::pin!(self.shared.env.sleep(self.shared.options.interval));
            let phase = std::pin::pin!(phases.changed());
            let wait = select(round, phase);
            match select(&mut ended, std::pin::pin!(scope.until_cancelled(wait))).await {
                Either::Left(_) | Either::Right((None, _)) => return,
                Either::Right((Some(_), _)) => {}
            }
        }
    }

    fn seeds_of_round(&self) -> Vec<SocketAddr> {
        let mut seeds = self.shared.search.take_found();
        let mut contacts = self.shared.contacts.lock();
        seeds.extend(contacts.keys());
        contacts.values_mut().for_each(|rounds| *rounds -= 1);
        contacts.retain(|_, rounds| *rounds > 0);
        seeds
    }

    fn observe(&mut self, chitchat: &Chitchat, load: u64) {
        let now = self.shared.env.clock.monotonic();
        let mut heartbeats: HashMap<Address, Heartbeat> = HashMap::new();
        for (id, state) in chitchat.node_states() {
            if *id.node_id == *self.process {
                continue;
            }
            self.shared.search.finish();
            let beat = Beat { generation: id.generation_id, count: state.heartbeat().into() };
            self.table.observe(now, &id.node_id, beat, decode(|key| state.get(key)));
            // After a restart, two processes have the same address.
            if let Some((address, at)) = self.table.last_heard(&id.node_id)
                && heartbeats.get(&address).is_none_or(|known| known.at < at)
            {
                let load = state.get(LOAD).and_then(|load| load.parse().ok()).unwrap_or(0);
                heartbeats.insert(address, Heartbeat { at, load });
            }
        }
        for own in self.shared.members.own() {
            heartbeats.insert(own.address, Heartbeat { at: now, load });
        }
        self.shared.members.set_heartbeats(heartbeats);
    }
}

/// Writes the pairs of this process and deletes those of services that have stopped.
fn publish(chitchat: &mut Chitchat, pairs: &[(String, String)]) {
    let own = chitchat.self_node_state();
    let is_current = |key: &str| pairs.iter().any(|(current, _)| current == key);
    let old: Vec<String> =
        own.key_values().map(|(key, _)| key.to_owned()).filter(|key| !is_current(key)).collect();
    for key in old {
        own.delete(&key);
    }
    for (key, value) in pairs {
        if own.get(key) != Some(value) {
            own.set(key, value);
        }
    }
}

#[cfg(test)]
mod tests;
