//! A querier with fake ingesters, a fake planner and a fake queue.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use larch_limits::{LimitsSettings, OperationalSettings};
use larch_membership::{Members, ServiceKind};
use larch_proto::{AccessPolicy, Assignment, Piece, PieceId, PieceTenant, Question, Selector};
use larch_role::TenantLimits;
use larch_rpc::LocalTransport;
use larch_runtime::{Env, Scope};
use larch_store::{Backing, Catalog, ChunkStoreSettings, Segments, Store, StoreOptions};
use larch_telemetry::Registry;
use larch_types::{Address, NodeId, RequestId, Timestamp, TraceContext};

use super::fakes::{FakeIngester, FakeQueue, PieceReport};
use super::planner::FakePlanner;
use crate::cpu::shared_threads;
use crate::deps::{Deps, query_memory};
use crate::ingesters::Ingesters;
use crate::metrics::Metrics;
use crate::settings::Config;
use crate::worker::Worker;

pub(super) struct Harness {
    pub(super) deps: Arc<Deps>,
    pub(super) local: LocalTransport,
    pub(super) members: Members,
    pub(super) ingesters: Vec<Arc<FakeIngester>>,
    pub(super) planner: Arc<FakePlanner>,
    pub(super) queue: Arc<FakeQueue>,
    pub(super) scope: Scope,
}

pub(super) const PLANNER: NodeId = NodeId::from_u128(98);
pub(super) const QUEUE: NodeId = NodeId::from_u128(99);

impl Harness {
    pub(super) fn new(ingesters: Vec<FakeIngester>) -> Self {
        Self::with(ingesters, Config::default(), LimitsSettings::default())
    }

    pub(super) fn with(ingesters: Vec<FakeIngester>, config: Config, limits: LimitsSettings) -> Self {
        let local = LocalTransport::new();
        let members = Members::default();
        let env = Env::system();
        let registry = Registry::default();
        let store = Store::new(Backing::memory(), StoreOptions::default(), env.clone(), &registry);
        let catalog = Catalog::new(store.clone(), env.clone(), &registry);
        let segments = Segments::new(catalog, &ChunkStoreSettings::default(), &registry);
        let deletes = larch_store::Deletes::new(store.clone(), env.clone());
        let planner = Arc::new(FakePlanner::new(store, segments.clone()));
        let deps = Deps {
            planner_suspects: crate::deps::planner_suspects(&env),
            env,
            members: members.clone(),
            ingesters: Ingesters::without_cluster(members.clone(), Arc::new(local.clone())),
            transport: Arc::new(local.clone()),
            queues: Arc::new(local.clone()),
            limits: TenantLimits::new(limits, OperationalSettings::default()),
            segments,
            deletes,
            chunks_ahead: 3,
            usage: Default::default(),
            shared_threads: shared_threads(),
            low_priority: Default::default(),
            untied: crate::untied::Untied::default(),
            memory: query_memory(&config),
            metrics: Metrics::new(&registry),
            config,
        };
        let mut harness = Self {
            deps: Arc::new(deps),
            local,
            members,
            ingesters: Vec::new(),
            planner,
            queue: Arc::default(),
            scope: Scope::default(),
        };
        for ingester in ingesters {
            harness.add_ingester(Arc::new(ingester));
        }
        let here: Address = "planner:1".parse().unwrap();
        harness.local.add_planner(here.clone(), harness.planner.clone());
        harness.members.join(ServiceKind::Planner, PLANNER, here);
        let here: Address = "queue:1".parse().unwrap();
        harness.local.add_work_queue(here.clone(), harness.queue.clone());
        harness.members.join(ServiceKind::WorkQueue, QUEUE, here);
        harness
    }

    pub(super) fn add_ingester(&mut self, ingester: Arc<FakeIngester>) {
        let address: Address = format!("ingester-{}:1", self.ingesters.len()).parse().unwrap();
        self.local.add_ingester(address.clone(), ingester.clone());
        self.members.join(ServiceKind::Ingester, ingester.node, address);
        self.ingesters.push(ingester);
    }

    pub(super) fn start(&self) {
        let worker = Worker::new(self.deps.clone());
        self.scope.spawn("worker", worker.run(self.scope.clone()));
    }

    /// Sends a piece to the worker and waits for its report.
    pub(super) async fn ask(&self, piece: Piece) -> PieceReport {
        let mut report = self.queue.expect(piece.id);
        self.queue.send(Assignment::Piece(Box::new(piece))).await;
        report.recv().await.expect("a report")
    }

    pub(super) async fn stop(self) {
        self.scope.close(Duration::from_secs(60)).await.expect("everything stops");
    }
}

/// A piece that covers all times.
pub(super) fn piece(id: u64, tenants: &[&str], question: Question) -> Piece {
    let tenant =
        |tenant: &&str| PieceTenant { tenant: tenant.parse().unwrap(), policy: AccessPolicy::Unrestricted };
    Piece {
        id: PieceId(id),
        tenants: tenants.iter().map(tenant).collect(),
        question,
        start: Timestamp::from_secs(0),
        end: Timestamp::from_secs(10_000_000_000),
        shard: None,
        time_left: Duration::from_secs(600),
        request: RequestId::from_random(id),
        trace: TraceContext::new(1, 1, 0).unwrap(),
        max_bytes: 0,
        max_series: 0,
        query_tags: String::new(),
        no_cache: false,
        is_cacheable: false,
        cached_key: None,
    }
}

pub(super) fn selector(text: &str) -> Selector {
    Selector { matchers: larch_logql::parse_any_selector(text).expect(text) }
}

/// Time of the first call. It stays the same, so that tests can build a row twice.
pub(super) fn now() -> Timestamp {
    static ASKED: OnceLock<Timestamp> = OnceLock::new();
    *ASKED.get_or_init(|| Env::system().clock.now())
}
