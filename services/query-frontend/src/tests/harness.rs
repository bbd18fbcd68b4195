//! Runs a query-frontend in the simulator, with workers that return what a test defines.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, Request, Response};
use http_body_util::BodyExt;
use larch_api::Tenancy;
use larch_limits::LimitsSettings;
use larch_membership::{Members, ServiceKind};
use larch_proto::{
    Assignment, Estimate, Piece, PieceId, PullRequest, QueryStatistics, Question, ReportHead, ResultPart,
    ResultSummary,
};
use larch_role::{Host, TenantLimits};
use larch_rpc::{CallContext, CallError, Deadline, LocalTransport, WorkQueue};
use larch_runtime::{Module, Scope};
use larch_settings::SharedSettings;
use larch_store::{Backing, Catalog, Deletes, Segments, Store, StoreOptions};
use larch_telemetry::{Format, Registry};
use larch_testkit::sim;
use larch_types::{Address, NodeId, RequestId, TraceContext};
use parking_lot::Mutex;
use tower::ServiceExt;

use crate::role::with_config;
use crate::settings::Config;

/// Settings of the frontend under test.
pub(super) struct TestOptions {
    pub(super) limits: LimitsSettings,
    pub(super) config: Config,
}

impl Default for TestOptions {
    fn default() -> Self {
        let mut config = Config::default();
        config.frontend.multi_tenant_queries_enabled = true;
        Self { limits: LimitsSettings::default(), config }
    }
}

pub(super) struct TestFrontend {
    pub(super) world: sim::World,
    pub(super) router: Router,
    pub(super) host: Host,
    pub(super) metrics: Registry,
    pub(super) modules: Vec<Arc<dyn Module>>,
    pub(super) scope: Scope,
    /// Estimated bytes that workers report for each query with a filter or an aggregation. These estimate
    /// pieces are not recorded in `WorkerLog`.
    pub(super) estimate: Arc<AtomicU64>,
}

/// Runs a test with these settings and returns the simulator's trace.
pub(super) fn with_frontend(options: TestOptions, test: impl AsyncFnOnce(TestFrontend)) -> sim::Trace {
    let ((), trace) = sim::run(7, |world| async {
        let frontend = build(options, world);
        for module in &frontend.modules {
            module.start(&frontend.scope).await.expect("the queue starts");
        }
        test(frontend).await;
    });
    trace
}

/// Runs a test with default settings.
pub(super) fn with_default_frontend(test: impl AsyncFnOnce(TestFrontend)) -> sim::Trace {
    with_frontend(TestOptions::default(), test)
}

fn build(options: TestOptions, world: sim::World) -> TestFrontend {
    let metrics = Registry::default();
    let local = LocalTransport::new();
    let dir = world.wal_dir.clone();
    let backing = Backing::other(Arc::new(world.store.clone()));
    let store = Store::new(backing, StoreOptions::default(), world.env.clone(), &metrics);
    let catalog = Catalog::new(store.clone(), world.env.clone(), &metrics);
    let host = Host {
        env: world.env.clone(),
        metrics: metrics.clone(),
        settings: Arc::new(settings()),
        limits: TenantLimits::new(options.limits, Default::default()),
        tenancy: Tenancy::new(true, "fake").expect("a tenancy"),
        usage: Default::default(),
        open_dir: Arc::new(move |_| Ok(Arc::new(dir.clone()))),
        segments: Segments::new(catalog.clone(), &Default::default(), &metrics),
        catalog,
        deletes: Deletes::new(store.clone(), world.env.clone()),
        store,
        transport: Arc::new(local.clone()),
        local,
        members: Members::default(),
        here: "here:1".parse().expect("an address"),
    };
    let service = with_config(options.config).build(&host).expect("a frontend");
    let scope = Scope::default();
    let router = service.http;
    let modules = service.modules;
    let estimate = Arc::default();
    TestFrontend { world, router, host, metrics, modules, scope, estimate }
}

#[derive(Debug)]
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) headers: HeaderMap,
    pub(super) body: Vec<u8>,
}

impl Answer {
    pub(super) fn text(&self) -> &str {
        std::str::from_utf8(&self.body).expect("an answer in UTF-8")
    }

    pub(super) fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    pub(super) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map(|value| value.to_str().expect("a plain header")).unwrap_or_default()
    }
}

impl TestFrontend {
    /// Sends a GET request for the tenant `acme`.
    pub(super) async fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Answer {
        self.get_as("acme", path, parameters, &[]).await
    }

    pub(super) async fn get_as(
        &self,
        tenant: &str,
        path: &str,
        parameters: &[(&str, &str)],
        headers: &[(&str, &str)],
    ) -> Answer {
        let uri = format!("{path}?{}", encoded(parameters));
        let mut request = Request::get(uri).header("x-scope-orgid", tenant);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        self.ask(request.body(Body::empty()).expect("a request")).await
    }

    pub(super) async fn ask(&self, request: Request<Body>) -> Answer {
        let response = self.respond(request).await;
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        let body = response.into_body().collect().await.expect("a body").to_bytes().to_vec();
        Answer { status, headers, body }
    }

    /// Sends a request and returns the response before its body is read.
    pub(super) async fn respond(&self, request: Request<Body>) -> Response<Body> {
        self.router.clone().oneshot(request).await.expect("an answer")
    }

    /// Returns the queue's RPC interface.
    pub(super) fn queue(&self) -> Arc<dyn WorkQueue> {
        self.host.transport.work_queue(&self.address())
    }

    /// Returns the address of the queue.
    pub(super) fn address(&self) -> Address {
        self.host.members.view().of(ServiceKind::WorkQueue).next().expect("a queue").address.clone()
    }

    /// Starts a worker. It records its pieces and cancellations.
    pub(super) fn worker(&self, node: u128, concurrency: u32, answer: impl Responder) -> Arc<Worker> {
        let node = NodeId::from_u128(node);
        let estimate = Arc::clone(&self.estimate);
        let worker = Arc::new(Worker { node, seen: Mutex::default(), estimate });
        let queue = self.queue();
        let scope = self.scope.clone();
        let seen = Arc::clone(&worker);
        let answer: Arc<dyn Responder> = Arc::new(answer);
        self.scope.spawn("worker", async move { seen.work(queue, scope, concurrency, answer).await });
        worker
    }

    /// Returns the lines of a metric.
    pub(super) fn metric(&self, name: &str) -> Vec<String> {
        let text = self.metrics.encode(Format::Prometheus);
        text.lines().filter(|line| line.starts_with(name)).map(str::to_owned).collect()
    }
}

pub(super) fn encoded(parameters: &[(&str, &str)]) -> String {
    let mut out = String::new();
    for (name, value) in parameters {
        for (text, end) in [(name, '='), (value, '&')] {
            for byte in text.bytes() {
                if byte.is_ascii_alphanumeric() {
                    out.push(char::from(byte));
                } else {
                    out.push_str(&format!("%{byte:02X}"));
                }
            }
            out.push(end);
        }
    }
    out
}

/// Reaction of a worker to a piece.
pub(super) enum Reply {
    Parts(Vec<ResultPart>),
    Failure(CallError),
    /// Never reports a result.
    Silence,
    /// Disconnects.
    Death,
}

pub(super) trait Responder: Fn(&Piece) -> Reply + Send + Sync + 'static {}
impl<F: Fn(&Piece) -> Reply + Send + Sync + 'static> Responder for F {}

/// Messages that a worker received.
#[derive(Debug, Default)]
pub(super) struct WorkerLog {
    pub(super) pieces: Vec<Piece>,
    pub(super) cancelled: Vec<PieceId>,
    /// Answer to each report: true if the caller waited until its end.
    pub(super) wanted: Vec<bool>,
}

pub(super) struct Worker {
    node: NodeId,
    seen: Mutex<WorkerLog>,
    estimate: Arc<AtomicU64>,
}

impl Worker {
    pub(super) fn seen<T>(&self, look: impl FnOnce(&mut WorkerLog) -> T) -> T {
        look(&mut self.seen.lock())
    }

    pub(super) fn pieces(&self) -> Vec<Piece> {
        self.seen(|seen| seen.pieces.clone())
    }

    async fn work(
        self: Arc<Self>,
        queue: Arc<dyn WorkQueue>,
        scope: Scope,
        concurrency: u32,
        answer: Arc<dyn Responder>,
    ) {
        let request = PullRequest { worker: self.node, concurrency };
        let mut assignments = queue.pull(context(3600), request).await.expect("a pull");
        while let Some(Some(assignment)) = scope.until_cancelled(assignments.next()).await {
            match assignment.expect("an assignment") {
                Assignment::Cancel(id) => self.seen(|seen| seen.cancelled.push(id)),
                Assignment::Piece(piece) if matches!(piece.question, Question::Estimate { .. }) => {
                    let bytes = self.estimate.load(Ordering::Relaxed);
                    let parts = [ResultPart::Stats(Estimate { bytes, ..Estimate::default() }), done()];
                    let head = ReportHead { piece: piece.id, worker: self.node };
                    let parts = stream::iter(parts.map(Ok)).boxed();
                    queue.report(context(60), head, parts).await.expect("an answer to a report");
                }
                Assignment::Piece(piece) => {
                    self.seen(|seen| seen.pieces.push((*piece).clone()));
                    let parts = match answer(&piece) {
                        Reply::Silence => continue,
                        Reply::Death => return,
                        Reply::Parts(parts) => parts.into_iter().map(Ok).collect(),
                        Reply::Failure(error) => vec![Err(error)],
                    };
                    let queue = Arc::clone(&queue);
                    let worker = Arc::clone(&self);
                    scope.spawn("report", async move { worker.report(&*queue, piece.id, parts).await });
                }
            }
        }
    }

    async fn report(&self, queue: &dyn WorkQueue, piece: PieceId, parts: Vec<Result<ResultPart, CallError>>) {
        let head = ReportHead { piece, worker: self.node };
        let answer = queue.report(context(60), head, stream::iter(parts).boxed()).await;
        self.seen(|seen| seen.wanted.push(answer.expect("an answer to a report").wanted));
    }
}

pub(super) fn context(seconds: u64) -> CallContext {
    CallContext {
        request: RequestId::from_random(1),
        trace: TraceContext::new(1, 1, 0).expect("ids that are not 0"),
        deadline: Deadline::after(Duration::from_secs(seconds)),
    }
}

pub(super) fn done() -> ResultPart {
    ResultPart::Done(Box::default())
}

pub(super) fn done_with(statistics: QueryStatistics, warnings: &[&str]) -> ResultPart {
    let warnings = warnings.iter().map(|text| (*text).to_owned()).collect();
    ResultPart::Done(Box::new(ResultSummary { statistics, warnings, ..ResultSummary::default() }))
}

/// Returns an empty result.
pub(super) fn nothing(_: &Piece) -> Reply {
    Reply::Parts(vec![done()])
}

/// Lets all tasks run until they wait.
pub(super) async fn settle() {
    tokio::time::sleep(Duration::from_millis(1)).await;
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
