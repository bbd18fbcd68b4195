//! The whole agent in the simulator, with faults. Each scenario runs once undisturbed, and then with random kills.

mod archives;
mod containers;
mod deletions;
mod delivery;
mod disk;
mod neighbours;
mod rotations;
mod server;
mod twins;
mod warnings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use larch_config::Environment;
use larch_runtime::{Pause, Scope};
use larch_telemetry::{Format, Registry};
use larch_testkit::sim::{self, SimDir, World};
use larch_testkit::soak;

use self::disk::SimDisk;
use self::server::SimServer;
use crate::agent::{Agent, Outside, Shared};
use crate::collect::Control;
use crate::intake::{Board, Discovered, Discovery};
use crate::settings::{self, Settings};

const LOG: &str = "/log/app.log";

/// One job for `/log/*.log`. A scenario appends its own keys to the job or the file.
const FILES: &str = "
clients: [{url: 'http://larch'}]
scrape_configs:
  - job_name: app
    static_configs: [{labels: {__path__: /log/*.log}}]
";

struct Scene {
    world: World,
    disk: Arc<SimDisk>,
    /// The saved rests. They outlive a kill, but not a power cut.
    saved: SimDir,
    /// One for each client.
    servers: Vec<Arc<SimServer>>,
    server: Arc<SimServer>,
    settings: Settings,
    /// Keeps its counts across restarts.
    registry: Registry,
    running: Option<(Agent, Pause, Discovery)>,
    /// The answer of a discovery, which each start gets again.
    discovered: Discovered,
    /// Whether waits kill the agent at random.
    kills: bool,
    has_events: bool,
    /// The lines that the server must have in the end.
    expected: Vec<String>,
}

/// Runs a scenario for all seeds. Afterwards, the first server must have each expected line once.
fn check(configuration: &str, scenario: impl AsyncFn(&mut Scene)) {
    for seed in soak::seeds(3, 100) {
        check_seed(seed, configuration, &scenario);
    }
}

/// Like [`check`], for a scenario that is too large for more seeds than `0..=last`.
fn check_seeds(last: u64, configuration: &str, scenario: impl AsyncFn(&mut Scene)) {
    for seed in 0..=last {
        println!("seed {seed}");
        check_seed(seed, configuration, &scenario);
    }
}

/// Seed 0 has no random kills.
fn check_seed(seed: u64, configuration: &str, scenario: &impl AsyncFn(&mut Scene)) {
    let settings = settings::load("agent.yaml", configuration, None, &Environment::from_pairs([])).unwrap();
    sim::run(seed, async |world| {
        let mut scene = Scene::new(world, settings, seed > 0);
        scene.start().await;
        scenario(&mut scene).await;
        scene.settle().await;
        scene.assert_lines(0);
    });
}

impl Scene {
    fn new(world: World, settings: Settings, kills: bool) -> Self {
        let servers: Vec<_> =
            settings.clients.iter().map(|_| Arc::new(SimServer::new(world.env.clone()))).collect();
        Self {
            disk: Arc::new(SimDisk::new(Arc::clone(&world.env.clock))),
            saved: SimDir::new(0),
            server: Arc::clone(&servers[0]),
            servers,
            world,
            settings,
            registry: Registry::default(),
            running: None,
            discovered: Discovered::default(),
            kills,
            has_events: true,
            expected: Vec::new(),
        }
    }

    async fn start(&mut self) {
        let pause = Pause::default();
        let control = Arc::new(Control::default());
        self.disk.state.lock().watcher = self.has_events.then(|| Arc::clone(&control));
        self.disk.deleted_writes.lock().clear();
        let shared = Shared {
            env: self.world.env.clone(),
            scope: Scope::with_pause(pause.clone()),
            registry: self.registry.clone(),
            counters: Arc::default(),
            board: Board::default(),
            hostname: "node".into(),
        };
        let outside = Outside {
            control,
            disk: Arc::clone(&self.disk) as _,
            ledger: Some(Arc::new(self.world.wal_dir.clone())),
            saved: Some(Arc::new(self.saved.clone())),
            keeps_positions: false,
            transports: self.servers.iter().map(|server| Arc::clone(server) as _).collect(),
            inspector: None,
        };
        let agent = Agent::start(&self.settings, &shared, outside).await.unwrap();
        let discovery = agent.jobs[0].discovery("pods");
        self.running = Some((agent, pause, discovery));
        self.publish(self.discovered.clone()).await;
    }

    /// Cuts the power of the agent and its ledger.
    fn kill(&mut self) {
        let (agent, pause, _) = self.running.take().unwrap();
        pause.begin();
        self.world.wal_dir.power_cut();
        // Its tasks never run again. The stop aborts them after its deadlines, which closes their files.
        Scope::default().spawn("dead", agent.stop());
    }

    /// Ends the agent as SIGTERM does.
    async fn stop(&mut self) {
        self.running.take().unwrap().0.stop().await;
    }

    async fn restart(&mut self) {
        self.kill();
        self.start().await;
    }

    async fn publish(&mut self, discovered: Discovered) {
        self.discovered = discovered.clone();
        self.running.as_mut().unwrap().2.publish(discovered).await.unwrap();
    }

    /// Lets time pass. The agent is killed about every two seconds, or once in a longer wait.
    async fn wait(&mut self, millis: u64) {
        let moment = self.world.env.random.below(millis.max(2000));
        if self.kills && self.running.is_some() && moment < millis {
            self.world.env.sleep(Duration::from_millis(moment)).await;
            self.restart().await;
            self.world.env.sleep(Duration::from_millis(millis - moment)).await;
        } else {
            self.world.env.sleep(Duration::from_millis(millis)).await;
        }
    }

    /// Waits until all is sent, with two more kills on the way.
    async fn settle(&mut self) {
        for _ in 0..2 {
            self.wait(20_000).await;
        }
        self.world.env.sleep(Duration::from_secs(40)).await;
    }

    /// Appends lines with unique numbers, and expects them.
    fn write(&mut self, path: &str, count: usize) {
        let first = self.expected.len();
        self.write_lines(
            path,
            (first..first + count).map(|number| format!("line {number} of the simulated application")),
        );
    }

    fn write_lines(&mut self, path: &str, lines: impl IntoIterator<Item = String>) {
        let first = self.expected.len();
        self.expected.extend(lines);
        self.disk
            .append(path, self.expected[first..].iter().map(|line| format!("{line}\n")).collect::<String>());
    }

    /// Sum of the samples that begin with this text.
    fn metric(&self, start: &str) -> u64 {
        let text = self.registry.encode(Format::Prometheus);
        let samples = text.lines().filter(|line| line.starts_with(start));
        samples.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    }

    fn assert_lines(&self, server: usize) {
        let mut surplus: BTreeMap<String, i64> = BTreeMap::new();
        let stored = self.servers[server].lines().into_iter().map(|line| (line, 1));
        for (line, count) in stored.chain(self.expected.iter().map(|line| (line.clone(), -1))) {
            *surplus.entry(line).or_default() += count;
        }
        surplus.retain(|_, count| *count != 0);
        let shown: Vec<_> =
            surplus.iter().take(10).map(|(line, count)| format!("{count:+} {line:.80}")).collect();
        assert!(surplus.is_empty(), "{} lines differ: {shown:#?}", surplus.len());
    }
}
