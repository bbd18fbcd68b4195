//! Local and remote calls return the same responses.

use std::fmt::Debug;

use bytes::Bytes;
use futures_util::stream::{StreamExt, iter};
use larch_proto::{
    AnswerPath, EntryBatch, PieceId, PlanEstimateRequest, PlanHistogramRequest, PlanLabelsRequest,
    PullRequest, QueryStatistics, ReadBatch, ReportHead, ResultPart, ResultSummary, SampleSeries,
};
use larch_rpc::{CallError, CallStream, Ingester, Planner, StreamResponse, Tail, WorkQueue};
use larch_types::{ErrorKind, NodeId};

use crate::echo::{Echo, Script};
use crate::harness::{Harness, TRANSPORTS, TransportKind};
use crate::requests::{self, PATIENCE};

/// All responses of the four services, as text.
struct Transcript(Vec<String>);

impl Transcript {
    fn single(&mut self, answer: Result<impl Debug, CallError>) {
        self.0.push(format!("{answer:?}"));
    }

    async fn stream(&mut self, answer: Result<CallStream<impl Debug>, CallError>) {
        let parts: Vec<_> = answer.unwrap().collect().await;
        assert!(parts.len() > 1, "streams of several messages are what is tested");
        self.0.push(format!("{parts:?}"));
    }

    async fn head_and_body<B: Debug>(&mut self, answer: Result<StreamResponse<impl Debug, B>, CallError>) {
        let answer = answer.unwrap();
        let body: Vec<_> = answer.body.collect().await;
        self.0.push(format!("{:?} {body:?}", answer.head));
    }

    async fn ingester(&mut self, ingester: &dyn Ingester) {
        let call = requests::call(PATIENCE);
        let tenant = requests::tenant(PATIENCE);
        let line = Bytes::from_static(b"a line \xff that is not UTF-8");
        self.single(ingester.append(tenant.clone(), requests::append(line)).await);
        self.head_and_body(ingester.read(tenant.clone(), requests::read()).await).await;
        self.head_and_body(ingester.labels(tenant.clone(), requests::labels()).await).await;
        self.head_and_body(ingester.histogram(tenant.clone(), requests::histogram()).await).await;
        self.single(ingester.estimate(tenant, requests::estimate()).await);
        self.single(ingester.flush(call.clone(), requests::flush()).await);
        self.single(ingester.state(call).await);
    }

    async fn planner(&mut self, planner: &dyn Planner) {
        let tenant = requests::tenant(PATIENCE);
        let scope = requests::plan_scope();
        self.head_and_body(planner.plan(tenant.clone(), requests::plan()).await).await;
        let query = requests::labels().query;
        let labels = PlanLabelsRequest { scope: scope.clone(), query };
        self.head_and_body(planner.labels(tenant.clone(), labels).await).await;
        let minutes_per_cell = requests::histogram().minutes_per_cell;
        let histogram = PlanHistogramRequest {
            scope: scope.clone(),
            minutes_per_cell,
            labels: larch_proto::CountedLabels::All,
        };
        self.head_and_body(planner.histogram(tenant.clone(), histogram).await).await;
        self.single(planner.estimate(tenant, PlanEstimateRequest { scope, needles: Vec::new() }).await);
    }

    async fn work_queue(&mut self, queue: &dyn WorkQueue) {
        let call = requests::call(PATIENCE);
        let pull = PullRequest { worker: NodeId::from_u128(8), concurrency: 4 };
        self.stream(queue.pull(call.clone(), pull).await).await;
        let head = ReportHead { piece: PieceId(u64::MAX), worker: NodeId::from_u128(8) };
        for parts in reports() {
            self.single(queue.report(call.clone(), head, iter(parts).boxed()).await);
        }
    }

    async fn tail(&mut self, tail: &dyn Tail) {
        self.head_and_body(tail.subscribe(requests::tenant(PATIENCE), requests::subscribe()).await).await;
    }
}

/// Complete, failed and truncated reports.
fn reports() -> [Vec<Result<ResultPart, CallError>>; 4] {
    let entries = ResultPart::Entries(EntryBatch::default());
    let samples =
        ResultPart::Samples(vec![SampleSeries { steps: vec![1], values: vec![0.1], ..Default::default() }]);
    let statistics = QueryStatistics { rows: 7, ..QueryStatistics::default() };
    let done = ResultSummary {
        statistics,
        cache_key: Some(1 << 127),
        warnings: vec!["ü".into()],
        unchanged: true,
        path: AnswerPath::Histograms,
        reasons: vec!["columns: ä".into()],
    };
    let done = ResultPart::Done(Box::new(done));
    let failed = CallError::new(ErrorKind::Unprocessable, "ü %41");
    [
        vec![Ok(entries.clone()), Ok(samples.clone()), Ok(done)],
        vec![Ok(samples), Err(failed), Ok(entries.clone())],
        vec![Ok(entries)],
        vec![],
    ]
}

#[tokio::test]
async fn local_and_remote_responses_are_equal() {
    let direct = Echo::new(Script::Answer);
    let mut expected = Transcript(Vec::new());
    expected.ingester(&direct).await;
    expected.planner(&direct).await;
    expected.tail(&direct).await;
    let mut queues = Vec::new();
    for kind in TRANSPORTS.into_iter().chain([TransportKind::Compressed]) {
        let echo = Echo::new(Script::Answer);
        let harness = Harness::start(kind, &echo).await;
        let transport = &harness.transport;
        let address = &harness.address;
        let mut transcript = Transcript(Vec::new());
        transcript.ingester(&*transport.ingester(address)).await;
        transcript.planner(&*transport.planner(address)).await;
        transcript.tail(&*transport.tail(address)).await;
        assert_eq!(transcript.0, expected.0, "{kind:?}");
        assert_eq!(echo.seen.calls(), direct.seen.calls(), "{kind:?}");
        let mut queue = Transcript(Vec::new());
        queue.work_queue(&*transport.work_queue(address)).await;
        queue.0.extend(echo.seen.calls());
        queues.push(queue.0);
    }
    assert!(queues.iter().all(|queue| *queue == queues[0]), "{queues:#?}");
    // The echo repeats requests and contexts in its responses.
    for known in ["team_a!", "request-7/x", "TraceContext", "needle", "Unprocessable", "before its last part"]
    {
        let said = expected.0.iter().chain(&queues[1]).any(|text| text.contains(known));
        assert!(said, "{known} is nowhere");
    }
}

#[tokio::test]
async fn long_streams_arrive_in_order() {
    for kind in TRANSPORTS {
        let echo = Echo::new(Script::Flood(1000));
        let harness = Harness::start(kind, &echo).await;
        let ingester = harness.transport.ingester(&harness.address);
        let answer = ingester.read(requests::tenant(PATIENCE), requests::read()).await.unwrap();
        let batches: Vec<_> = answer.body.take(5000).collect().await;
        assert_eq!(batches.len(), 5000);
        assert!(
            batches
                .iter()
                .all(|batch| matches!(batch, Ok(ReadBatch::Rows(batch)) if batch.rows[0].line.len() == 1000))
        );
    }
}

/// The queue may respond before it received the whole report.
#[tokio::test]
async fn a_report_that_is_not_wanted_ends_early() {
    for kind in TRANSPORTS {
        let echo = Echo::new(Script::Flood(0));
        let harness = Harness::start(kind, &echo).await;
        let queue = harness.transport.work_queue(&harness.address);
        let head = ReportHead { piece: PieceId(1), worker: NodeId::from_u128(1) };
        let endless = iter(std::iter::repeat_with(|| Ok(ResultPart::Texts(requests::texts("x"))))).boxed();
        let answer = queue.report(requests::call(PATIENCE), head, endless).await;
        assert!(!answer.unwrap().wanted, "{kind:?}");
    }
}
