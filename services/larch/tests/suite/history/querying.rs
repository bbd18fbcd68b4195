//! The readers: a planner and a querier in a separate process, and a queue that collects results.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt;
use futures_util::stream::unfold;
use larch_api::Tenancy;
use larch_membership::{Members, ServiceKind};
use larch_proto::{
    AccessPolicy, Assignment, Direction, Piece, PieceId, PieceTenant, PullRequest, Question, ReportHead,
    ReportResponse, ResultPart,
};
use larch_role::{Host, TenantLimits};
use larch_rpc::{CallContext, CallError, CallStream, LocalTransport, WorkQueue};
use larch_runtime::{Env, Scope};
use larch_settings::SharedSettings;
use larch_store::{Backing, Catalog, Deletes, Segments, Store, StoreOptions};
use larch_telemetry::Registry;
use larch_testkit::sim::{SimDir, World};
use larch_types::{ErrorKind, NodeId, Span, TenantId};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::model::{Metric, Row, Samples, end, limits};
use super::{BASE, STREAMS, context};

/// Builds the environment of a process.
pub(crate) fn host(world: &World) -> Host {
    host_on(world, &world.env)
}

/// Builds the environment of a process on another machine.
pub(crate) fn host_on(world: &World, env: &Env) -> Host {
    let metrics = Registry::default();
    let local = LocalTransport::new();
    let dir = world.wal_dir.clone();
    let backing = Backing::other(Arc::new(world.store.clone()));
    let store = Store::new(backing, StoreOptions::default(), env.clone(), &metrics);
    let catalog = Catalog::new(store.clone(), env.clone(), &metrics);
    Host {
        env: env.clone(),
        metrics: metrics.clone(),
        settings: Arc::new(settings()),
        limits: TenantLimits::new(limits(), Default::default()).with_retention(true),
        tenancy: Tenancy::new(true, "fake").expect("a tenancy"),
        usage: Default::default(),
        open_dir: Arc::new(move |_| Ok(Arc::new(dir.clone()))),
        segments: Segments::new(catalog.clone(), &Default::default(), &metrics),
        catalog,
        deletes: Deletes::new(store.clone(), env.clone()),
        store,
        transport: Arc::new(local.clone()),
        local,
        members: Members::default(),
        here: "reader:1".parse().expect("an address"),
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

/// Planner, querier and queue.
pub(crate) struct TestReaders {
    pub(crate) host: Host,
    queue: Arc<Queue>,
    scope: Scope,
}

type Reported = Result<Vec<ResultPart>, CallError>;

#[derive(Default)]
struct Queue {
    state: Mutex<Handoff>,
}

#[derive(Default)]
struct Handoff {
    pull: Option<mpsc::Sender<Result<Assignment, CallError>>>,
    /// The current piece and the receiver of its result.
    waiting: Option<(PieceId, oneshot::Sender<Reported>)>,
    pieces: u64,
}

impl TestReaders {
    /// Starts the readers with an on-disk cache that survives restarts.
    pub(crate) async fn build(world: &World, cache: &SimDir) -> Self {
        let host = host(world);
        let scope = Scope::default();
        let queue = Arc::new(Queue::default());
        let opened = host.segments.open_disk_cache(Arc::new(cache.clone()), &scope).await;
        opened.expect("a directory that nobody has");
        let here: larch_types::Address = "queue:1".parse().expect("an address");
        host.local.add_work_queue(here.clone(), Arc::clone(&queue) as Arc<_>);
        host.members.join(ServiceKind::WorkQueue, NodeId::from_u128(9), here);
        for role in [larch_index_gateway::role(), larch_querier::role()] {
            let service = role.build(&host).expect("a reader");
            for module in &service.modules {
                module.start(&scope).await.expect("the reader starts");
            }
        }
        while queue.state.lock().pull.is_none() {
            world.env.sleep(Duration::from_millis(1)).await;
        }
        Self { host, queue, scope }
    }

    pub(crate) async fn stop(self) {
        self.scope.close(Duration::from_secs(60)).await.expect("everything stops");
    }

    /// Queries all rows of a tenant.
    pub(crate) async fn rows(&self, tenant: &TenantId) -> Result<Vec<Row>, CallError> {
        let question = Question::Logs {
            // A regex would take longer to compile than the query needs.
            query: r#"{app!=""}"#.to_owned(),
            direction: Direction::Forward,
            limit: 1_000_000,
            interval: Span::ZERO,
        };
        let mut rows = Vec::new();
        for part in self.ask(tenant, question).await? {
            let ResultPart::Entries(batch) = part else { continue };
            for entry in batch.entries {
                let labels = &batch.streams[entry.stream as usize].labels;
                let stream = STREAMS.iter().position(|(text, _)| text == labels).expect("a known stream");
                let line = String::from_utf8(entry.line.to_vec()).expect("a text");
                rows.push((stream, entry.timestamp.nanos(), line));
            }
        }
        Ok(rows)
    }

    /// Queries the samples of each day.
    pub(crate) async fn samples(&self, tenant: &TenantId, metric: Metric) -> Result<Samples, CallError> {
        let question = Question::Metric {
            query: metric.query().to_owned(),
            start: BASE,
            end: end(),
            step: Span::from_hours(24),
        };
        let mut samples = Samples::new();
        for part in self.ask(tenant, question).await? {
            let ResultPart::Samples(all) = part else { continue };
            for series in all {
                let app = series.labels.iter().find(|pair| pair.name.as_str() == "app").expect("a label");
                for (step, value) in series.steps.iter().zip(&series.values) {
                    let known = samples.insert((app.value.as_str().to_owned(), *step), *value);
                    assert_eq!(known, None, "a series comes once");
                }
            }
        }
        Ok(samples)
    }

    async fn ask(&self, tenant: &TenantId, question: Question) -> Reported {
        self.ask_with(tenant, question, |_| {}).await
    }

    /// Lets the caller change the piece, which otherwise covers all streams and days.
    pub(crate) async fn ask_with(
        &self,
        tenant: &TenantId,
        question: Question,
        change: impl FnOnce(&mut Piece),
    ) -> Reported {
        let (mut piece, reported) = self.queue.hand_out(tenant, question);
        change(&mut piece);
        let pull = self.queue.state.lock().pull.clone().expect("a querier that pulls");
        pull.send(Ok(Assignment::Piece(Box::new(piece)))).await.expect("a querier that pulls");
        reported.await.map_err(|_| CallError::new(ErrorKind::Internal, "no report"))?
    }
}

impl Queue {
    fn hand_out(&self, tenant: &TenantId, question: Question) -> (Piece, oneshot::Receiver<Reported>) {
        let mut state = self.state.lock();
        state.pieces += 1;
        let id = PieceId(state.pieces);
        let (sender, receiver) = oneshot::channel();
        state.waiting = Some((id, sender));
        let context = context(tenant);
        let piece = Piece {
            id,
            tenants: vec![PieceTenant { tenant: context.tenant, policy: AccessPolicy::Unrestricted }],
            question,
            start: BASE.plus(Span::from_hours(-24)),
            end: end().plus(Span::from_hours(24)),
            shard: None,
            time_left: Duration::from_secs(300),
            request: context.call.request,
            trace: context.call.trace,
            max_bytes: 0,
            max_series: 0,
            query_tags: String::new(),
            no_cache: false,
            is_cacheable: false,
            cached_key: None,
        };
        (piece, receiver)
    }
}

#[async_trait]
impl WorkQueue for Queue {
    async fn pull(&self, _: CallContext, _: PullRequest) -> Result<CallStream<Assignment>, CallError> {
        let (sender, receiver) = mpsc::channel(1);
        self.state.lock().pull = Some(sender);
        let next =
            |mut receiver: mpsc::Receiver<_>| async { receiver.recv().await.map(|next| (next, receiver)) };
        Ok(unfold(receiver, next).boxed())
    }

    async fn report(
        &self,
        _: CallContext,
        head: ReportHead,
        mut parts: CallStream<ResultPart>,
    ) -> Result<ReportResponse, CallError> {
        let mut taken = Vec::new();
        let end = loop {
            match parts.next().await {
                Some(Ok(ResultPart::Done(_))) => break Ok(taken),
                Some(Ok(part)) => taken.push(part),
                Some(Err(error)) => break Err(error),
                None => break Err(CallError::new(ErrorKind::Unavailable, "the report just ended")),
            }
        };
        let waiting = self.state.lock().waiting.take_if(|(id, _)| *id == head.piece);
        if let Some((_, sender)) = waiting {
            drop(sender.send(end));
        }
        Ok(ReportResponse { wanted: true })
    }
}
