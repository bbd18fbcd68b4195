//! A distributor with fake ingesters in a simulated process.

use std::future::Future;
use std::sync::Arc;

use async_trait::async_trait;
use axum::Router;
use axum::body::Body;
use http::Request;
use http_body_util::BodyExt;
use larch_api::Tenancy;
use larch_limits::LimitsSettings;
use larch_membership::{Members, ServiceKind};
use larch_proto::{
    AppendRequest, AppendResponse, Estimate, EstimateRequest, Failure, FlushRequest, FlushResponse,
    HistogramBatch, HistogramRequest, LabelsRequest, ReadBatch, ReadHead, ReadRequest, RefusalReason,
    StateResponse, StreamOutcome, TextBatch,
};
use larch_role::{Host, TenantLimits};
use larch_rpc::{CallContext, CallError, Ingester, LocalTransport, StreamResponse, TenantContext};
use larch_settings::SharedSettings;
use larch_store::{Backing, Catalog, Deletes, Segments, Store, StoreOptions};
use larch_telemetry::{Format, Registry};
use larch_testkit::sim;
use larch_types::{Address, ErrorKind, NodeId, Timestamp};
use parking_lot::Mutex;
use prost::Message as _;
use tower::ServiceExt;

use super::wire::WireStatus;
use crate::distributor::Distributor;
use crate::grpc;
use crate::http::routes;
use crate::settings::DistributorSettings;

/// Options of a test.
#[derive(Default)]
pub(super) struct TestOptions {
    pub(super) limits: LimitsSettings,
    pub(super) settings: DistributorSettings,
    /// Number of ingesters and replicas per stream.
    pub(super) ingesters: Option<usize>,
    pub(super) replication_factor: Option<u32>,
    pub(super) has_retention: bool,
}

pub(super) struct TestDistributor {
    pub(super) world: sim::World,
    pub(super) router: Router,
    pub(super) ingesters: Vec<Arc<FakeIngester>>,
    pub(super) metrics: Registry,
    pub(super) local: LocalTransport,
    pub(super) usage: larch_role::UsageMeter,
}

/// Size limit for gRPC messages.
const MAX_MESSAGE_BYTES: usize = 1 << 20;

/// Runs a test with a distributor.
pub(super) fn with_distributor<F: Future<Output = ()>>(
    wanted: TestOptions,
    test: impl FnOnce(TestDistributor) -> F,
) {
    sim::run(7, |world| test(build(wanted, world)));
}

fn build(wanted: TestOptions, world: sim::World) -> TestDistributor {
    let metrics = Registry::default();
    let local = LocalTransport::new();
    let members = Members::default();
    let mut ingesters = Vec::new();
    for number in 0..wanted.ingesters.unwrap_or(1) {
        let node = NodeId::from_u128(100 + number as u128);
        let address: Address = format!("ingester-{number}:1").parse().unwrap();
        let ingester = Arc::new(FakeIngester {
            node,
            kept: Mutex::default(),
            refuse: Mutex::default(),
            reason: Mutex::default(),
        });
        local.add_ingester(address.clone(), Arc::clone(&ingester) as Arc<_>);
        members.join(ServiceKind::Ingester, node, address);
        ingesters.push(ingester);
    }
    let mut settings = settings();
    settings.common.replication_factor = wanted.replication_factor.unwrap_or(1);
    let dir = world.wal_dir.clone();
    let backing = Backing::other(Arc::new(world.store.clone()));
    let store = Store::new(backing, StoreOptions::default(), world.env.clone(), &metrics);
    let catalog = Catalog::new(store.clone(), world.env.clone(), &metrics);
    let host = Host {
        env: world.env.clone(),
        metrics: metrics.clone(),
        settings: Arc::new(settings),
        limits: TenantLimits::new(wanted.limits, Default::default()).with_retention(wanted.has_retention),
        tenancy: Tenancy::new(true, "fake").unwrap(),
        usage: Default::default(),
        open_dir: Arc::new(move |_| Ok(Arc::new(dir.clone()))),
        segments: Segments::new(catalog.clone(), &Default::default(), &metrics),
        catalog,
        deletes: Deletes::new(store.clone(), world.env.clone()),
        store,
        transport: Arc::new(local.clone()),
        local: local.clone(),
        members,
        here: "here:1".parse().unwrap(),
    };
    let distributor = Arc::new(Distributor::new(&host, wanted.settings));
    let grpc = grpc::routes(Arc::clone(&distributor), MAX_MESSAGE_BYTES);
    let router = routes(distributor).merge(grpc);
    TestDistributor { world, router, ingesters, metrics, local, usage: host.usage }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) text: String,
}

pub(super) const OTLP: &str = "/otlp/v1/logs";
pub(super) const V1: &str = "/loki/api/v1/push";
pub(super) const LEGACY: &str = "/api/prom/push";
pub(super) const JSON: (&str, &str) = ("content-type", "application/json");
pub(super) const PROTOBUF: (&str, &str) = ("content-type", "application/x-protobuf");

impl TestDistributor {
    pub(super) fn now(&self) -> Timestamp {
        self.world.env.clock.now()
    }

    /// Sends a push, by default of the tenant `t`.
    pub(super) async fn push(&self, path: &str, headers: &[(&str, &str)], body: impl Into<Body>) -> Answer {
        let mut request = Request::post(path);
        if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("x-scope-orgid")) {
            request = request.header("x-scope-orgid", "t");
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = self.router.clone().oneshot(request.body(body.into()).unwrap()).await.unwrap();
        let status = response.status().as_u16();
        let content_type = response.headers().get("content-type").cloned();
        if status >= 400 {
            assert_eq!(response.headers()["x-content-type-options"], "nosniff");
        }
        let has_retry = response.headers().contains_key("retry-after");
        assert_eq!(has_retry, matches!(status, 429 | 503), "{status}");
        let text = response.into_body().collect().await.unwrap().to_bytes();
        if path == OTLP && status != 204 && status != 401 {
            let message = match content_type.unwrap().to_str().unwrap() {
                "application/json" => {
                    let status: serde_json::Value = serde_json::from_slice(&text).unwrap();
                    status["message"].as_str().unwrap().to_owned()
                }
                "application/x-protobuf" => WireStatus::decode(text).unwrap().message,
                other => panic!("{other}"),
            };
            return Answer { status, text: message };
        }
        if status >= 400 {
            assert_eq!(content_type.unwrap(), "text/plain; charset=utf-8");
        }
        Answer { status, text: String::from_utf8(text.to_vec()).unwrap() }
    }

    /// Sends a JSON push.
    pub(super) async fn push_json(&self, body: &str) -> Answer {
        self.push(V1, &[JSON], body.to_owned()).await
    }

    pub(super) fn kept(&self) -> Vec<AppendRequest> {
        self.ingesters[0].kept.lock().iter().map(|(_, request)| request.clone()).collect()
    }

    /// Returns the stored rows with labels, metadata, level and line.
    pub(super) fn rows(&self) -> Vec<String> {
        let mut rows = Vec::new();
        for request in self.kept() {
            for stream in &request.streams {
                for entry in &stream.entries {
                    let mut row = format!("{} {}", stream.labels, String::from_utf8_lossy(&entry.line));
                    for pair in &entry.metadata {
                        row.push_str(&format!(" {}={}", pair.name, pair.value));
                    }
                    if let Some(level) = entry.level {
                        row.push_str(&format!(" [{}]", request.levels[level as usize]));
                    }
                    rows.push(row);
                }
            }
        }
        rows
    }

    /// Returns metric samples that start with this text, without the text.
    pub(super) fn scraped(&self, start: &str) -> Vec<String> {
        let scrape = self.metrics.encode(Format::Prometheus);
        scrape.lines().filter(|line| line.starts_with(start)).map(str::to_owned).collect()
    }
}

/// Decides by its labels whether a stream is rejected.
type Refuse = Box<dyn Fn(&str) -> Option<Failure> + Send>;

/// An ingester that stores rows in memory.
pub(super) struct FakeIngester {
    node: NodeId,
    pub(super) kept: Mutex<Vec<(TenantContext, AppendRequest)>>,
    pub(super) refuse: Mutex<Option<Refuse>>,
    /// Reason for rejections.
    pub(super) reason: Mutex<Option<RefusalReason>>,
}

fn not_asked() -> CallError {
    CallError::new(ErrorKind::Internal, "a distributor does not ask for this")
}

#[async_trait]
impl Ingester for FakeIngester {
    async fn append(
        &self,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<AppendResponse, CallError> {
        // A real ingester does not answer at once.
        tokio::task::yield_now().await;
        let refuse = self.refuse.lock();
        let refusal = |labels: &str| refuse.as_ref().and_then(|refuse| refuse(labels));
        let outcomes = request
            .streams
            .iter()
            .map(|stream| {
                let refusal = refusal(&stream.labels);
                let reason = refusal.as_ref().and(*self.reason.lock());
                StreamOutcome { refusal, reason, ..StreamOutcome::default() }
            })
            .collect();
        self.kept.lock().push((context, request));
        Ok(AppendResponse { node: self.node, outcomes })
    }

    async fn read(
        &self,
        _: TenantContext,
        _: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError> {
        Err(not_asked())
    }

    async fn labels(
        &self,
        _: TenantContext,
        _: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError> {
        Err(not_asked())
    }

    async fn histogram(
        &self,
        _: TenantContext,
        _: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError> {
        Err(not_asked())
    }

    async fn estimate(&self, _: TenantContext, _: EstimateRequest) -> Result<Estimate, CallError> {
        Err(not_asked())
    }

    async fn flush(&self, _: CallContext, _: FlushRequest) -> Result<FlushResponse, CallError> {
        Err(not_asked())
    }

    async fn state(&self, _: CallContext) -> Result<StateResponse, CallError> {
        Err(not_asked())
    }
}

fn settings() -> SharedSettings {
    SharedSettings {
        top: Default::default(),
        server: Default::default(),
        common: Default::default(),
        memberlist: Default::default(),
        tracing: Default::default(),
        limits: Default::default(),
        operational: Default::default(),
        runtime_config: Default::default(),
        schema: Default::default(),
        storage: Default::default(),
        chunk_store: Default::default(),
        ingester_client: Default::default(),
        serves_grpc: false,
        has_bucket: false,
        has_access: false,
        runs_all: true,
    }
}
