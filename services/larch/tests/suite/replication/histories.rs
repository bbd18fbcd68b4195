//! Random histories. Clients push and query in the background while processes, disks, clocks, the network and the
//! object store fail. Afterwards the cluster must heal by itself.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use larch_proto::NodeStatus;
use larch_ring::{Roster, RosterState};
use larch_rpc::{CallContext, Transport};
use larch_runtime::Scope;
use larch_testkit::sim::{Trace, World, run, run_into};
use larch_testkit::soak;
use larch_types::{Address, Monotonic, NodeId, Span};
use tracing::info;

use super::bucket::TenantObjects;
use super::client::{SEARCHES, TENANTS, TOTALS, post, push_expired};
use super::cluster::Cluster;
use super::inspector::Inspector;
use super::machine::{Machine, Options, Snapshot};
use super::schedules::{PrintOnPanic, READER};
use super::tails::Tail;

const ZONES: [&str; 5] = ["a", "b", "c", "a", "b"];

const STEPS: u64 = 30;

/// One in this many histories has pauses of hours, and ends with a full compaction.
const LONG_EVERY: u64 = 50;

/// Budgets for the few rows of a history: requests to the store, including retries, and the
/// memory of an ingester's rows in addition to eight times their bytes.
const REQUEST_BURST: u64 = 1000;
const MAX_REQUESTS_PER_SECOND: u64 = 20;
const MEMORY_BYTES: u64 = 256 << 10;

struct History {
    cluster: Cluster,
    /// Runs the requests of clients.
    clients: Scope,
    inspector: Inspector,
    /// Runs the inspector.
    inspections: Scope,
    totals: Arc<Totals>,
    /// The last machine whose disk was destroyed, and its id at that time.
    destroyed: Option<(usize, NodeId)>,
    /// An earlier state of the disks of each ingester.
    snapshots: Vec<Snapshot>,
    tail: Option<Tail>,
    is_long: bool,
}

#[derive(Debug, Default)]
struct Totals {
    succeeded: AtomicU64,
    failed: AtomicU64,
    inspections: AtomicU64,
    seals: AtomicU64,
    older_disks: AtomicU64,
    /// Tails that got all rows and no notice of a gap.
    complete_tails: AtomicU64,
}

impl History {
    async fn begin(world: World, is_long: bool, totals: Arc<Totals>) -> Self {
        let random = Arc::clone(&world.env.random);
        let options = Options {
            shard_size: random.below(6) as u32,
            stream_burst: 10 << 20,
            seal_bytes: random.below(16),
            piece_bytes: if is_long { 100_000 } else { 40 },
            shares_work: !is_long && random.below(4) == 0,
            ..Options::default()
        };
        let mut cluster = Cluster::start(world, &ZONES, options).await;
        cluster.client.has_ties = random.below(3) > 0;
        if is_long {
            cluster.client.add_large_row(&random);
        }
        let inspector = Inspector::new(&cluster.world, &cluster.client, &cluster.ingesters);
        let inspections = Scope::default();
        inspections.spawn("inspector", inspector.clone().run());
        let clients = Scope::default();
        let snapshots = cluster.ingesters.iter().map(Machine::snapshot).collect();
        Self {
            cluster,
            clients,
            inspector,
            inspections,
            totals,
            destroyed: None,
            snapshots,
            tail: None,
            is_long,
        }
    }

    fn below(&self, bound: u64) -> u64 {
        self.cluster.world.env.random.below(bound)
    }

    fn pick<T: Clone>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize].clone()
    }

    async fn step(&mut self) {
        self.start_request();
        let fault = self.below(32);
        let ingester = self.below(ZONES.len() as u64) as usize;
        info!(fault, ingester, "step");
        // Faults often hit a request or an upload halfway.
        let pause = self.pick(&[0, 3, 10, 200, 5000, 20_000]);
        self.cluster.world.env.sleep(Duration::from_micros(self.below(pause * 1000 + 1))).await;
        self.check();
        let machine = &self.cluster.ingesters[ingester];
        let runs = machine.process.is_some() && !machine.pause.is_on();
        match fault {
            0 | 1 => self.cluster.kill(ingester).await,
            2 => self.cluster.stop(ingester).await,
            3 if runs => self.cluster.leave(ingester).await,
            4 => self.destroy(ingester).await,
            5 => {
                self.cluster.kill(ingester).await;
                self.cluster.boot(ingester).await;
            }
            6 | 7 if runs => post(&self.cluster.ingesters[ingester], "/flush").await,
            8..=10 => self.harm_network(ingester),
            11 => self.harm_store(),
            12 => self.harm_machine(ingester),
            13 => self.cluster.restart_gateway(ingester % 2).await,
            14 if self.is_long => self.run_compactors(self.below(3 * 3600)).await,
            14 => self.run_compactors(self.below(90)).await,
            15..=17 => self.heal().await,
            18 => self.delete().await,
            19 if runs => machine.pause.begin(),
            20 => self.suspend_any().await,
            21 => self.vanish(ingester).await,
            22 => self.snapshots[ingester] = machine.snapshot(),
            23 => self.turn_back_disk(ingester).await,
            24 if !self.is_long => self.renew_tail().await,
            _ => self.start_request(),
        }
    }

    /// Fails if the inspector has found something, or if the cluster exceeds a budget.
    fn check(&self) {
        assert_eq!(self.inspections.failed().now_or_never(), None);
        let World { env, fuse, .. } = &self.cluster.world;
        let seconds = env.clock.monotonic().since(Monotonic::from_start(Duration::ZERO)).as_secs();
        let requests = fuse.calls();
        assert!(
            requests <= REQUEST_BURST + MAX_REQUESTS_PER_SECOND * seconds,
            " {requests} requests in {seconds} s"
        );
        let memory = self
            .cluster
            .running_ingesters()
            .nth(self.below(ZONES.len() as u64) as usize)
            .map_or(0.0, |machine| machine.metric("larch_ingester_memory_bytes")) as u64;
        assert!(memory <= MEMORY_BYTES + 8 * self.cluster.client.pushed_bytes(), "rows take {memory} bytes");
    }

    /// Suspends a process in the middle of its work, while the others go on.
    async fn suspend_any(&self) {
        let machines: Vec<&Machine> =
            self.cluster.running_ingesters().chain(&self.cluster.gateways).collect();
        let pause = &self.pick(&machines).pause;
        let seconds = self.pick(&[5, 90, if self.is_long { 3 * 3600 } else { 700 }]);
        pause.begin();
        self.start_request();
        self.cluster.sleep(seconds).await;
        self.start_request();
        pause.end();
    }

    fn start_request(&self) {
        let client = self.cluster.client.clone();
        let totals = Arc::clone(&self.totals);
        let machine = &self.cluster.gateways[self.pick(&[0, 1])];
        let gateway = machine.process().http.clone();
        let inspector = self.inspector.clone();
        let search = self.below(SEARCHES.len() as u64) as usize;
        let total = self.pick(&TOTALS);
        let kind = self.below(10);
        let tenant = self.pick(&[0, 0, 1]);
        let rows = 1 + self.below(4);
        let request = async move {
            let succeeded = match kind {
                0..=3 => client.push(&gateway, tenant, rows).await,
                4 => client.repeat(&gateway, tenant, rows).await,
                5 | 6 => client.query(&gateway, tenant, search).await.is_ok(),
                7 => push_expired(&gateway, tenant).await,
                _ => client.total(&gateway, tenant, total).await.is_ok(),
            };
            info!(kind, tenant, rows, succeeded, "request");
            if succeeded { &totals.succeeded } else { &totals.failed }.fetch_add(1, Ordering::Relaxed);
            drop(inspector.inspect());
        };
        self.clients.spawn("client", machine.pause.clone().run(request));
    }

    /// Starts a compactor that knows all running readers.
    async fn start_compactor(&self, name: &str) -> Machine {
        let mut compactor = Machine::new(&self.cluster.world, name, "", |_| vec![larch_compactor::role()]);
        compactor.start(&self.cluster.world, self.cluster.options).await;
        let readers =
            self.cluster.ingesters.iter().chain(&self.cluster.gateways).flat_map(|machine| &machine.process);
        compactor
            .process()
            .host
            .members
            .set_others(readers.flat_map(|process| process.host.members.own()).collect());
        compactor
    }

    /// Lets time pass while two compactors race.
    async fn run_compactors(&self, seconds: u64) {
        let compactors = [self.start_compactor("compactor").await, self.start_compactor("rival").await];
        let World { env, store, .. } = &self.cluster.world;
        // The rival is suspended after one of the first writes of a round, and continues at the end.
        self.cluster.sleep(595).await;
        let version = store.version() + self.below(6);
        for _ in 0..3000 {
            if store.version() > version {
                break;
            }
            env.sleep(Duration::from_millis(20)).await;
        }
        compactors[1].pause.begin();
        self.cluster.sleep(seconds).await;
        compactors[1].pause.end();
        self.cluster.sleep(self.below(5)).await;
        for mut compactor in compactors {
            compactor.kill().await;
        }
    }

    async fn delete(&self) {
        if self.below(4) == 0 {
            let mut compactor = self.start_compactor("compactor").await;
            self.cluster.client.delete(&compactor.process().http, 0, self.below(10)).await;
            compactor.kill().await;
        }
    }

    /// A machine drops off the network and loses power. A gateway starts again at once, still cut off.
    async fn vanish(&mut self, ingester: usize) {
        if self.below(2) == 0 {
            return self.cluster.vanish(ingester).await;
        }
        self.cluster.world.net.vanish(&self.cluster.gateways[ingester % 2].address);
        self.cluster.restart_gateway(ingester % 2).await;
    }

    async fn renew_tail(&mut self) {
        self.check_tail().await;
        if !self.cluster.gateways[READER].pause.is_on() {
            let tail = Tail::open(&self.cluster).await;
            // With faults, it may still read the rows from before it.
            let is_live = self.cluster.gateways[READER].metric("loki_querier_tail_active_streams") > 0.0;
            self.tail = is_live.then_some(tail);
        }
    }

    async fn check_tail(&mut self) {
        let Some(tail) = self.tail.take() else { return };
        self.heal().await;
        self.cluster.sleep(45).await;
        self.totals.complete_tails.fetch_add(u64::from(!tail.check(&self.cluster)), Ordering::Relaxed);
    }

    /// Wipes or damages a disk.
    async fn destroy(&mut self, ingester: usize) {
        let world = self.cluster.world.clone();
        let damaged = self.pick(&[None, None, Some(0), Some(1)]);
        self.harm_disks(ingester, |machine| match damaged {
            None => machine.replace_disks(&world),
            Some(disk) => machine.damage_log(disk),
        })
        .await;
    }

    /// Takes writes from a disk and leaves no trace. docs/replication.md promises complete answers if the other ingesters
    /// have seen the node after its writes, or if they are there when it returns.
    async fn turn_back_disk(&mut self, ingester: usize) {
        self.heal().await;
        self.cluster.sleep(45).await;
        let world = self.cluster.world.clone();
        let kind = self.below(6) as usize;
        let is_unseen = kind == 2;
        if is_unseen {
            self.snapshots[ingester] = self.cluster.ingesters[ingester].snapshot();
            self.cluster.client.push(self.cluster.gateway(0), 0, 8).await;
            // A tail cannot notice a row that is lost before it is sent.
            self.cluster.world.env.sleep(Duration::from_millis(10)).await;
        }
        let snapshot = self.snapshots[ingester].clone();
        let harm = |machine: &mut Machine| match kind {
            0 | 1 => machine.damage_last_record(kind),
            _ => machine.restore(&world, &snapshot),
        };
        let is_harmed = self.harm_disks(ingester, harm).await;
        self.totals.older_disks.fetch_add(u64::from(is_harmed), Ordering::Relaxed);
        if is_unseen || self.below(2) == 0 {
            self.cluster.boot(ingester).await;
        }
        for _ in 0..if is_unseen { 5 } else { 0 } {
            self.start_request();
            self.cluster.sleep(1).await;
        }
    }

    /// Kills an ingester and harms its disks, if the cluster can lose them.
    async fn harm_disks(&mut self, ingester: usize, harm: impl FnOnce(&mut Machine)) -> bool {
        let Some(node) = self.cluster.ingesters[ingester].node() else { return false };
        // With fewer zones, the cluster needs an operator after a loss.
        let ready = self.cluster.ingesters.iter().filter(|machine| machine.is_ready());
        let zones: BTreeSet<&str> = ready.map(|machine| machine.zone).collect();
        if !self.is_repaired().await || zones.len() < 3 {
            return false;
        }
        self.destroyed = Some((ingester, node));
        self.cluster.kill(ingester).await;
        self.inspector.destroy(ingester, &mut self.cluster.ingesters[ingester], harm);
        true
    }

    /// Whether the cluster can lose another disk. A restart costs a node its id as long as a damaged file is left.
    async fn is_repaired(&self) -> bool {
        let Some((ingester, lost)) = self.destroyed else { return true };
        let machine = &self.cluster.ingesters[ingester];
        if !machine.is_ready() || machine.has_damaged_log() {
            return false;
        }
        let NodeStatus { node, roster, compared, .. } = self.status(ingester).await;
        let has_lost_nothing =
            node == lost && roster.members().all(|other| other == node || compared.contains(&other));
        (has_lost_nothing || roster.has_reached(lost, RosterState::Removed))
            && roster.in_state(RosterState::Fenced).next().is_none()
    }

    fn harm_network(&self, ingester: usize) {
        let Cluster { world, ingesters, gateways, .. } = &self.cluster;
        let all: Vec<&Address> = ingesters.iter().chain(gateways).map(|machine| &machine.address).collect();
        let target = all[ingester];
        let others = || all.iter().filter(|other| **other != target);
        match self.below(8) {
            0 => others().for_each(|other| world.net.cut(target, other)),
            1 => others().for_each(|other| world.net.cut_one_way(other, target)),
            2 => others().for_each(|other| world.net.cut_one_way(target, other)),
            // Only the gateways still reach it.
            3 => others().take(ZONES.len() - 1).for_each(|other| world.net.cut(target, other)),
            4 => world.net.cut(target, self.pick(&all[ZONES.len()..])),
            5 => {
                let (left, right): (Vec<&Address>, Vec<&Address>) =
                    all.iter().partition(|_| self.below(2) == 0);
                left.iter().for_each(|one| right.iter().for_each(|other| world.net.cut(one, other)));
            }
            6 => world.net.lose_answers(50),
            _ => world.net.break_reads(target),
        }
    }

    fn harm_store(&self) {
        let store = &self.cluster.world.store;
        let per_mille = self.pick(&[200, 1000]);
        match self.below(7) {
            0 => store.refuse(per_mille),
            1 => store.lose_answers(per_mille),
            2 => store.delay_puts(per_mille, Duration::from_secs(self.below(86_400))),
            3 => store.repeat_puts(per_mille, Duration::from_secs(self.below(3600))),
            4 => store.set_latency(Duration::from_secs(1)),
            5 => store.set_hanging(true),
            _ => store.tear_lists(1 + self.below(3)),
        }
    }

    fn harm_machine(&self, ingester: usize) {
        let machine = &self.cluster.ingesters[ingester];
        let step = Span::from_secs(self.below(172_800) as i64 - 86_400);
        match self.below(4) {
            0 => machine.disks.iter().for_each(|disk| disk.set_capacity(1000)),
            1 => self.pick(&machine.disks).fail_syncs(1 + self.below(5) as u32),
            2 => machine.clock.step(step),
            _ => self.cluster.gateways[ingester % 2].clock.step(step),
        }
    }

    /// Ends all faults. Listings go on lagging.
    async fn heal(&mut self) {
        let World { net, store, .. } = &self.cluster.world;
        net.heal_all();
        net.lose_answers(0);
        store.refuse(0);
        store.set_hanging(false);
        store.lose_answers(0);
        store.delay_puts(0, Duration::ZERO);
        store.repeat_puts(0, Duration::ZERO);
        store.set_latency(Duration::from_millis(10));
        for ingester in 0..ZONES.len() {
            self.cluster.ingesters[ingester].pause.end();
            self.cluster.ingesters[ingester].repair_disks();
            self.cluster.boot(ingester).await;
        }
    }

    async fn status(&self, ingester: usize) -> NodeStatus {
        let replica = self.cluster.world.net.services().replica(&self.cluster.ingesters[ingester].address);
        let status =
            replica.exchange(CallContext::background(1, Duration::from_secs(1)), Roster::default()).await;
        status.expect("a running ingester")
    }

    /// In bounded time, the ring must consist of the running nodes again, and survive the loss of any zone.
    async fn recover(&mut self) {
        self.heal().await;
        self.clients.close(Duration::from_mins(10)).await.expect("all requests end");
        assert_eq!(self.clients.failed().now_or_never(), None);
        for minute in 0.. {
            self.cluster.sleep(60).await;
            let roster = self.status(0).await.roster;
            if roster.members().count() == ZONES.len() && self.cluster.ingesters.iter().all(Machine::is_ready)
            {
                break;
            }
            assert!(minute < 30, "the ring does not heal: {roster:#?}");
        }
        self.cluster.sleep(15).await;
        self.check_tail().await;
        self.totals
            .seals
            .fetch_add(self.cluster.metric("larch_ingester_seals_total") as u64, Ordering::Relaxed);
        let zone = self.pick(&ZONES);
        for ingester in (0..ZONES.len()).filter(|ingester| ZONES[*ingester] == zone) {
            self.cluster.kill(ingester).await;
        }
        assert!(self.cluster.client.push(self.cluster.gateway(0), 0, 3).await, "a push without zone {zone}");
        self.query_all().await;
    }

    /// After a flush, all rows must reach the store in bounded time, and queries must still agree.
    async fn drain(&mut self) {
        self.heal().await;
        self.cluster.wait_until_ready().await;
        self.cluster.flush().await;
        self.cluster.sleep(90).await;
        for machine in &self.cluster.ingesters {
            assert_eq!(machine.metric("loki_ingester_flush_queue_length"), 0.0, "{}", machine.address);
        }
        for (tenant, objects) in self.inspector.inspect().tenants.iter().enumerate() {
            assert!(
                self.cluster.client.durable_rows(tenant).is_subset(&objects.live),
                "rows are not uploaded"
            );
        }
        self.query_all().await;
    }

    /// Compares log queries and totals of both gateways. Returns the number of rows.
    async fn query_all(&self) -> u64 {
        let client = &self.cluster.client;
        let mut count = 0;
        for tenant in 0..TENANTS.len() {
            let query = async |gateway| {
                let search = self.below(SEARCHES.len() as u64) as usize;
                client.query(self.cluster.gateway(gateway), tenant, search).await.expect("the query succeeds")
            };
            let before = query(0).await;
            let mut sums = Vec::new();
            // The second answer of the second gateway may come from its cache.
            let one = self.pick(&TOTALS);
            let other = self.pick(&TOTALS);
            for (gateway, total) in [(0, one), (1, other), (1, other)] {
                let sum = client.total(self.cluster.gateway(gateway), tenant, total).await;
                sums.push((gateway, total, sum.expect("the query succeeds")));
            }
            // The answers can differ in rows of failed pushes, which a backup adopts at any time.
            let after = query(1).await;
            // The first gateway may have found a segment with such rows between its query and its total.
            let again = query(0).await;
            let returned = &(&before | &after) | &again;
            for (gateway, total, mut sum) in sums {
                let expected = client.sum(total, before.intersection(&after).copied())
                    ..=client.sum(total, returned.iter().copied());
                // The second gateway may have found a segment with such rows only after its totals.
                if gateway == 1 && sum < *expected.start() {
                    sum = client
                        .total(self.cluster.gateway(1), tenant, total)
                        .await
                        .expect("the query succeeds");
                }
                assert!(expected.contains(&sum), "{total:?} is {sum}, not {expected:?}");
            }
            count += after.len() as u64;
        }
        count
    }

    /// All ingesters leave. After compaction, the store alone has each row once.
    async fn compact(&mut self) {
        for ingester in 0..ZONES.len() {
            self.cluster.leave(ingester).await;
        }
        self.cluster.end().await;
        let mut compactor = self.start_compactor("compactor").await;
        self.cluster.sleep(7 * 86_400).await;
        compactor.kill().await;
        self.cluster.ingesters[0].replace_disks(&self.cluster.world);
        self.cluster.boot(0).await;
        self.cluster.restart_gateway(0).await;
        self.cluster.restart_gateway(1).await;
        self.cluster.wait_until_ready().await;
        assert_eq!(self.query_all().await, self.cluster.stored_rows().await);
        self.inspector.inspect().tenants.iter().for_each(TenantObjects::assert_tidy);
    }

    async fn end(mut self) {
        self.check();
        self.totals.inspections.fetch_add(self.inspector.inspect().inspections, Ordering::Relaxed);
        self.cluster.end().await;
    }
}

async fn history(world: World, seed: u64, totals: Arc<Totals>) {
    let is_long = seed.is_multiple_of(LONG_EVERY);
    let mut history = History::begin(world, is_long, totals).await;
    history.cluster.world.store.lag_new_objects(Duration::from_mins(history.pick(&[0, 2, 20])));
    for _ in 0..STEPS {
        history.step().await;
    }
    history.recover().await;
    history.drain().await;
    if is_long {
        history.compact().await;
    }
    history.end().await;
}

#[test]
fn no_history_loses_a_row() {
    let totals = Arc::new(Totals::default());
    if let Some(seed) = soak::replayed_seed() {
        let trace = PrintOnPanic(Trace::default());
        return run_into(&trace.0, seed, |world| history(world, seed, totals));
    }
    let seeds = soak::seeds(10, 10_000).check_in_parallel(|seed| {
        run(seed, |world| history(world, seed, Arc::clone(&totals)));
    });
    println!("{seeds} histories: {totals:?}");
    let [succeeded, failed] = [&totals.succeeded, &totals.failed].map(|count| count.load(Ordering::Relaxed));
    assert!(succeeded > failed && failed > 0, "too many faults or too few: {totals:?}");
    for count in [&totals.older_disks, &totals.complete_tails] {
        assert!(count.load(Ordering::Relaxed) > seeds / 20, "too few older disks or tails: {totals:?}");
    }
    assert!(totals.seals.load(Ordering::Relaxed) > seeds, "too few seals: {totals:?}");
}

#[test]
fn a_seed_replays_its_history() {
    for seed in soak::seeds(1, 20) {
        // Seed 0 would make a long history.
        let again = || run(seed, |world| history(world, seed + 1, Arc::default())).1.lines();
        let first = again();
        let second = again();
        assert_eq!(first.iter().zip(&second).find(|(first, second)| first != second), None);
        assert_eq!(first.len(), second.len());
    }
}

#[test]
fn rows_of_one_time_keep_their_order_around_a_deleted_row() {
    run(0, async |world: World| {
        let mut history = History::begin(world, false, Arc::default()).await;
        history.cluster.client.has_ties = true;
        assert!(history.cluster.client.push(history.cluster.gateway(0), 0, 24).await);
        history.drain().await;
        let mut compactor = history.start_compactor("compactor").await;
        // No two neighbours with the same time remain.
        for row in (1..24).step_by(3) {
            history.cluster.client.delete(&compactor.process().http, 0, row).await;
        }
        compactor.kill().await;
        for search in 0..SEARCHES.len() {
            let rows = history.cluster.client.query(history.cluster.gateway(0), 0, search).await;
            assert_eq!(rows, Ok((0..24).filter(|row| row % 3 != 1).collect()));
        }
        history.end().await;
    });
}

/// Ingesters lose power while they flush, upload and settle.
#[test]
fn a_hundred_crashes_in_a_row_leave_few_segments() {
    for seed in soak::seeds(1, 20) {
        run(seed, async |world: World| {
            let mut history = History::begin(world, true, Arc::default()).await;
            assert!(history.cluster.client.push(history.cluster.gateway(0), 0, 24).await);
            for _ in 0..100 {
                let ingester = history.below(ZONES.len() as u64) as usize;
                post(&history.cluster.ingesters[ingester], "/flush").await;
                history.cluster.world.env.sleep(Duration::from_micros(history.below(20_000))).await;
                history.cluster.kill(ingester).await;
                history.cluster.boot(ingester).await;
            }
            history.drain().await;
            // The rows lie in two days. Both backups adopt those that a primary has flushed and not settled before a crash.
            let segments = history.inspector.inspect().tenants[0].live_segments();
            assert!(segments <= 2 * 3 * ZONES.len(), "seed {seed}: {segments} segments");
            history.compact().await;
            history.end().await;
        });
    }
}
