//! A simulated machine with its clock, its disks and at most one process.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use larch_api::Tenancy;
use larch_limits::LimitsSettings;
use larch_membership::{Members, ProcessInfo, ServiceKind};
use larch_role::{Host, Role, TenantLimits};
use larch_runtime::{Env, Module, Pause, Scope, StopPhase};
use larch_settings::SharedSettings;
use larch_store::{Backing, Catalog, Deletes, Segments, Store, StoreOptions};
use larch_telemetry::{Format, Registry};
use larch_testkit::sim::{SimClock, SimDir, SimNet, World};
use larch_types::{Address, ByteSize, NodeId, Span};
use larch_wal::{Dir, FileName, read_copy};

use super::disks::names;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Options {
    pub(crate) replication_factor: u32,
    /// Primaries per tenant.
    pub(crate) shard_size: u32,
    /// A longer line exceeds the rate limit of its stream.
    pub(crate) stream_burst: u64,
    /// Rows are sealed from this size on.
    pub(crate) seal_bytes: u64,
    /// Queries are split into pieces of this size.
    pub(crate) piece_bytes: u64,
    /// Whether each gateway also uses the querier and the planner of the other one.
    pub(crate) shares_work: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            replication_factor: 3,
            shard_size: 9,
            stream_burst: 10_000,
            seal_bytes: 1,
            piece_bytes: 1 << 30,
            shares_work: false,
        }
    }
}

pub(crate) struct Machine {
    pub(crate) address: Address,
    pub(crate) zone: &'static str,
    pub(crate) clock: Arc<SimClock>,
    /// The directories of the main log and of the backup log.
    pub(crate) disks: [SimDir; 2],
    pub(crate) process: Option<Process>,
    /// Suspends the process.
    pub(crate) pause: Pause,
    roles: fn(Options) -> Vec<Box<dyn Role>>,
    env: Env,
    net: SimNet,
}

/// A copy of both directories of a machine.
pub(crate) type Snapshot = [SimDir; 2];

pub(crate) struct Process {
    pub(crate) host: Host,
    pub(crate) http: Router,
    modules: Vec<Arc<dyn Module>>,
    scope: Scope,
}

impl Machine {
    pub(crate) fn new(
        world: &World,
        name: &str,
        zone: &'static str,
        roles: fn(Options) -> Vec<Box<dyn Role>>,
    ) -> Self {
        let (env, clock) = world.another_machine();
        clock.step(world.env.clock.now().since(env.clock.now()));
        let address = format!("{name}:1").parse().expect("an address");
        Self {
            pause: world.net.pause(&address),
            address,
            zone,
            clock,
            disks: empty_disks(world),
            process: None,
            roles,
            env,
            net: world.net.clone(),
        }
    }

    pub(crate) async fn start(&mut self, world: &World, options: Options) {
        let host = self.host(world, options);
        let scope = Scope::with_pause(self.pause.clone());
        let mut http = Router::new();
        let mut modules = Vec::new();
        for role in (self.roles)(options) {
            let service = role.build(&host).expect("a role");
            http = http.merge(service.http).merge(service.http_self_bounded);
            modules.extend(service.modules);
        }
        for module in &modules {
            module.start(&scope).await.expect("the process starts");
        }
        self.process = Some(Process { host, http, modules, scope });
    }

    /// Cuts the power.
    pub(crate) async fn kill(&mut self) {
        let Some(process) = self.process.take() else { return };
        let failure = futures_util::FutureExt::now_or_never(process.scope.failed());
        assert_eq!(failure, None, "{}", self.address);
        self.net.end_process(&self.address);
        for disk in &self.disks {
            disk.power_cut();
            disk.set_read_only(true);
        }
        drop(process.scope.close(Duration::ZERO).await);
        self.pause.end();
        // Aborted tasks end meanwhile.
        self.env.sleep(Duration::from_millis(1)).await;
        self.repair_disks();
    }

    /// Stops as after SIGTERM.
    pub(crate) async fn stop(&mut self) {
        self.pause.end();
        for phase in StopPhase::ALL {
            for module in self.process.iter().flat_map(|process| &process.modules).rev() {
                drop(tokio::time::timeout(Duration::from_mins(3), module.stop(phase)).await);
            }
        }
        self.kill().await;
    }

    pub(crate) fn repair_disks(&self) {
        for disk in &self.disks {
            disk.set_read_only(false);
            disk.set_capacity(1 << 30);
            disk.fail_syncs(0);
        }
    }

    pub(crate) fn replace_disks(&mut self, world: &World) {
        self.disks = empty_disks(world);
    }

    pub(crate) fn snapshot(&self) -> Snapshot {
        self.disks.each_ref().map(SimDir::snapshot)
    }

    pub(crate) fn restore(&mut self, world: &World, snapshot: &Snapshot) {
        self.disks = snapshot.each_ref().map(|disk| disk.snapshot().watched_by(&world.changes));
    }

    /// Damages the last record of a log, so that it looks like a write that a power cut has torn.
    pub(crate) fn damage_last_record(&self, disk: usize) {
        let disk = &self.disks[disk];
        let Some(name) = names(disk, ".wal").pop() else { return };
        let mut records = 0;
        if read_copy(disk, &name, |_, _| records += 1).is_ok() && records > 0 {
            disk.damage(&name, disk.open(&name).and_then(|file| file.size()).expect("a size") - 1);
            // This file is never synced, and would show that the record was complete.
            drop(disk.remove(&"synced".parse().expect("a name")));
        }
    }

    /// Damages the first record in each file of a log that has several.
    pub(crate) fn damage_log(&self, disk: usize) {
        /// After the headers of the file and of the record.
        const OFFSET: u64 = 90;
        let disk = &self.disks[disk];
        for name in &names(disk, ".wal") {
            let mut records = 0;
            if read_copy(disk, name, |_, _| records += 1).is_ok() && records > 1 {
                disk.damage(name, OFFSET);
            }
        }
    }

    pub(crate) fn has_damaged_log(&self) -> bool {
        let is_damaged =
            |disk, name: &FileName| read_copy(disk, name, |_, _| {}).is_ok_and(|stats| stats.corruptions > 0);
        self.disks
            .iter()
            .any(|disk| names(disk, ".wal").iter().any(|name| is_damaged(disk as &dyn Dir, name)))
    }

    pub(crate) fn process(&self) -> &Process {
        self.process.as_ref().expect("a running process")
    }

    pub(crate) fn is_ready(&self) -> bool {
        !self.pause.is_on()
            && self
                .process
                .as_ref()
                .is_some_and(|process| process.modules.iter().all(|module| module.unready().is_none()))
    }

    pub(crate) fn reason_not_to_be_ready(&self) -> String {
        self.process().modules.iter().find_map(|module| module.unready()).unwrap_or_default()
    }

    /// The id of its ingester.
    pub(crate) fn node(&self) -> Option<NodeId> {
        let own = self.process.as_ref()?.host.members.own();
        own.iter().find(|member| member.kind == ServiceKind::Ingester).map(|member| member.node)
    }

    /// The sum of all samples of a metric.
    pub(crate) fn metric(&self, name: &str) -> f64 {
        let text = self.process().host.metrics.encode(Format::Prometheus);
        assert!(text.contains(name), "{name}");
        let samples = text.lines().filter(|line| line.split([' ', '{']).next() == Some(name));
        samples.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
    }

    fn host(&self, world: &World, options: Options) -> Host {
        let env = self.env.clone();
        let metrics = Registry::default();
        let store = Store::new(
            Backing::other(Arc::new(world.store.clone())),
            StoreOptions::default(),
            env.clone(),
            &metrics,
        );
        let catalog = Catalog::new(store.clone(), env.clone(), &metrics);
        let mut settings = SharedSettings::default();
        settings.memberlist.join_members = vec!["simulator".to_owned()];
        settings.common.replication_factor = options.replication_factor;
        settings.common.ring.zone_awareness_enabled = true;
        let limits = LimitsSettings {
            ingestion_tenant_shard_size: options.shard_size,
            per_stream_rate_limit_burst: ByteSize::bytes(options.stream_burst),
            max_line_size: ByteSize::mib(1),
            tsdb_max_bytes_per_shard: ByteSize::bytes(options.piece_bytes),
            split_queries_by_interval: Span::from_mins(5),
            split_instant_metric_queries_by_interval: Span::from_mins(5),
            reject_old_samples: false,
            retention_period: Span::from_days(30),
            retention_stream: serde_json::from_value(
                serde_json::json!([{"selector": r#"{app="expired"}"#, "period": "1d"}]),
            )
            .expect("a rule"),
            ..LimitsSettings::default()
        };
        let name = self.address.to_string();
        let zone = self.zone.to_owned();
        let disks = self.disks.clone();
        Host {
            settings: Arc::new(settings),

            limits: TenantLimits::new(limits, Default::default()).with_retention(true),
            tenancy: Tenancy::new(true, "fake").expect("a tenancy"),
            usage: Default::default(),
            open_dir: Arc::new(move |path| {
                Ok(Arc::new(disks[usize::from(path.ends_with("backup"))].clone()))
            }),
            segments: Segments::new(catalog.clone(), &Default::default(), &metrics),
            deletes: Deletes::new(store.clone(), env.clone()),
            transport: Arc::new(world.net.seen_from(self.address.clone())),
            local: world.net.services().clone(),
            members: Members::of_process(ProcessInfo {
                name,
                zone,
                started: env.clock.now(),
                ..ProcessInfo::default()
            }),
            here: self.address.clone(),
            catalog,
            store,
            metrics,
            env,
        }
    }
}

fn empty_disks(world: &World) -> [SimDir; 2] {
    [(); 2].map(|()| SimDir::new(world.env.random.next_u64()).watched_by(&world.changes))
}
