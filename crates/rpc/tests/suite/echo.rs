//! Fake services that return their requests, fail, or hang, as a script says.

use std::fmt::Debug;
use std::future::pending;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::stream::{StreamExt, iter, once};
use larch_proto::{
    AccessPolicy, AppendRequest, AppendResponse, Assignment, Estimate, EstimateRequest, Failure,
    FlushRequest, FlushResponse, HistogramBatch, HistogramRequest, LabelsRequest, Piece, PieceId,
    PieceTenant, PlanEstimateRequest, PlanHead, PlanHistogramRequest, PlanLabelsRequest, PlanRequest,
    PlannedSegment, PullRequest, Question, ReadBatch, ReadHead, ReadRequest, ReportHead, ReportResponse,
    ResultPart, RingDigest, Row, RowBatch, StateResponse, StreamOutcome, SubscribeRequest, TailEvent,
    TailStart, TextBatch, WalPosition,
};
use larch_rpc::{
    CallContext, CallError, CallStream, Ingester, Planner, StreamResponse, Tail, TenantContext, WorkQueue,
};
use larch_types::{ErrorKind, NodeId, Timestamp};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::requests::segment_entry;

#[derive(Debug, Clone)]
pub(crate) enum Script {
    Answer,
    /// Fails the call itself.
    Fail(CallError),
    /// Fails after the first part.
    FailInStream(CallError),
    Hang,
    /// Hangs after the first part.
    HangInStream,
    /// Sends parts of this size forever.
    Flood(usize),
}

#[derive(Clone)]
pub(crate) struct Echo {
    script: Script,
    pub(crate) seen: Arc<CallLog>,
}

/// Records the calls that the services received.
pub(crate) struct CallLog {
    calls: Mutex<Vec<String>>,
    /// Remaining time of the last call when it arrived.
    time_left: Mutex<Duration>,
    hanging: watch::Sender<u64>,
    let_go: watch::Sender<u64>,
    flooded: watch::Sender<u64>,
}

/// Counts a hanging call, and its cancellation when it is dropped.
struct HangingCall(Arc<CallLog>);

impl HangingCall {
    fn begin(seen: &Arc<CallLog>) -> Self {
        seen.hanging.send_modify(|count| *count += 1);
        Self(seen.clone())
    }
}

impl Drop for HangingCall {
    fn drop(&mut self) {
        self.0.let_go.send_modify(|count| *count += 1);
    }
}

impl CallLog {
    pub(crate) fn calls(&self) -> Vec<String> {
        self.calls.lock().clone()
    }

    pub(crate) fn time_left(&self) -> Duration {
        *self.time_left.lock()
    }

    pub(crate) async fn wait_hanging(&self, count: u64) {
        self.hanging.subscribe().wait_for(|seen| *seen >= count).await.unwrap();
    }

    pub(crate) async fn wait_cancelled(&self, count: u64) {
        self.let_go.subscribe().wait_for(|seen| *seen >= count).await.unwrap();
    }

    /// Waits until no call hangs. On a slow machine, a call can end before it arrives here.
    pub(crate) async fn wait_none_hanging(&self) {
        let hanging = *self.hanging.subscribe().borrow();
        self.wait_cancelled(hanging).await;
    }

    /// Waits until the service has sent this many bytes.
    pub(crate) async fn wait_flooded(&self, bytes: u64) {
        self.flooded.subscribe().wait_for(|seen| *seen >= bytes).await.unwrap();
    }
}

impl Echo {
    pub(crate) fn new(script: Script) -> Self {
        let seen = CallLog {
            calls: Mutex::default(),
            time_left: Mutex::default(),
            hanging: watch::Sender::default(),
            let_go: watch::Sender::default(),
            flooded: watch::Sender::default(),
        };
        Self { script, seen: Arc::new(seen) }
    }

    async fn tenant_call(&self, context: TenantContext, request: impl Debug) -> Result<String, CallError> {
        self.call(context.call, format!("{:?} {request:?}", context.tenant)).await
    }

    /// Records the call and returns everything received as text.
    async fn call(&self, context: CallContext, request: impl Debug) -> Result<String, CallError> {
        let text = format!("{:?} {:?} {request:?}", context.request, context.trace);
        self.seen.calls.lock().push(text.clone());
        *self.seen.time_left.lock() = context.deadline.time_left();
        match &self.script {
            Script::Fail(error) => Err(error.clone()),
            Script::Hang => {
                let _hanging = HangingCall::begin(&self.seen);
                pending().await
            }
            _ => Ok(text),
        }
    }

    fn body<T: Send + 'static>(&self, parts: Vec<T>) -> CallStream<T> {
        let mut parts = parts.into_iter().map(Ok);
        match &self.script {
            Script::FailInStream(error) => {
                let first = iter(parts.next()).chain(iter([Err(error.clone())]));
                // Parts after an error are never received.
                first.chain(iter(parts)).boxed()
            }
            Script::HangInStream => {
                let hanging = HangingCall::begin(&self.seen);
                let never = once(async move {
                    let _hanging = hanging;
                    pending().await
                });
                iter(parts.next()).chain(never).boxed()
            }
            _ => iter(parts).boxed(),
        }
    }

    fn rows(&self, text: String) -> CallStream<RowBatch> {
        let Script::Flood(bytes) = self.script else {
            return self.body(vec![row_batch(&text, 1), row_batch(&text, 2), row_batch(&text, 3)]);
        };
        let seen = self.seen.clone();
        let batches = iter(std::iter::repeat_with(move || {
            let mut batch = row_batch(&text, 1);
            batch.rows[0].line = Bytes::from(vec![b'x'; bytes]);
            seen.flooded.send_modify(|flooded| *flooded += bytes as u64);
            Ok(batch)
        }));
        batches.boxed()
    }
}

fn number(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    hasher.finish()
}

pub(crate) fn node() -> NodeId {
    NodeId::from_u128(0x0123_4567_89ab_cdef)
}

fn row_batch(text: &str, rows: i64) -> RowBatch {
    let row = |place: i64| Row {
        stream: 0,
        timestamp: Timestamp::from_nanos(place),
        line: Bytes::from(text.to_owned()),
        metadata: Vec::new(),
        level: None,
        tie: None,
    };
    RowBatch { streams: vec![text.to_owned()], levels: Vec::new(), rows: (0..rows).map(row).collect() }
}

fn read_head(text: &str) -> ReadHead {
    ReadHead {
        comparisons: Vec::new(),
        node: node(),
        ring_digest: RingDigest(number(text)),
        wal_position: WalPosition(number(text)),
        handed_over: vec![segment_entry()],
        deletes_applied: Vec::new(),
        warnings: vec!["ü".to_owned()],
    }
}

fn plan_head(text: &str) -> PlanHead {
    PlanHead {
        view_age: Duration::from_nanos(number(text)),
        deletes: Vec::new(),
        segments_in_range: number(text),
        chunks_in_range: 2,
        chunks_of_segments: 9,
        chunks_in_time: 8,
        warnings: vec!["ü".to_owned()],
    }
}

fn texts(text: &str) -> Vec<TextBatch> {
    vec![TextBatch { texts: vec![text.to_owned()] }, TextBatch { texts: vec![text.to_owned(); 2] }]
}

fn histogram(text: &str) -> Vec<HistogramBatch> {
    vec![HistogramBatch { streams: vec![text.to_owned()], ..HistogramBatch::default() }]
}

fn estimate(text: &str) -> Estimate {
    Estimate { streams: number(text), chunks: 1, rows: 2, bytes: 3 }
}

#[async_trait]
impl Ingester for Echo {
    async fn append(
        &self,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<AppendResponse, CallError> {
        let text = self.tenant_call(context, request).await?;
        let refusal = Some(Failure { kind: ErrorKind::Conflict, text: text.clone() });
        Ok(AppendResponse {
            node: node(),
            outcomes: vec![StreamOutcome::default(), StreamOutcome { refusal, ..StreamOutcome::default() }],
        })
    }

    async fn read(
        &self,
        context: TenantContext,
        request: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError> {
        let text = self.tenant_call(context, request).await?;
        Ok(StreamResponse {
            head: read_head(&text),
            body: self.rows(text).map(|batch| batch.map(ReadBatch::Rows)).boxed(),
        })
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError> {
        let text = self.tenant_call(context, request).await?;
        Ok(StreamResponse { head: read_head(&text), body: self.body(texts(&text)) })
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError> {
        let text = self.tenant_call(context, request).await?;
        Ok(StreamResponse { head: read_head(&text), body: self.body(histogram(&text)) })
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: EstimateRequest,
    ) -> Result<Estimate, CallError> {
        Ok(estimate(&self.tenant_call(context, request).await?))
    }

    async fn flush(&self, context: CallContext, request: FlushRequest) -> Result<FlushResponse, CallError> {
        let text = self.call(context, request).await?;
        Ok(FlushResponse { segments: number(&text) })
    }

    async fn state(&self, context: CallContext) -> Result<StateResponse, CallError> {
        let text = self.call(context, "state").await?;
        Ok(StateResponse { node: node(), disk_age: Some(Duration::from_nanos(number(&text))) })
    }
}

#[async_trait]
impl Planner for Echo {
    async fn plan(
        &self,
        context: TenantContext,
        request: PlanRequest,
    ) -> Result<StreamResponse<PlanHead, PlannedSegment>, CallError> {
        let text = self.tenant_call(context, request).await?;
        let segment = PlannedSegment {
            entry: segment_entry(),
            streams: vec![format!("{{request={}}}", larch_types::quoted(&text))],
            chunks: Vec::new(),
        };
        Ok(StreamResponse { head: plan_head(&text), body: self.body(vec![segment.clone(), segment]) })
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: PlanLabelsRequest,
    ) -> Result<StreamResponse<PlanHead, TextBatch>, CallError> {
        let text = self.tenant_call(context, request).await?;
        Ok(StreamResponse { head: plan_head(&text), body: self.body(texts(&text)) })
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: PlanHistogramRequest,
    ) -> Result<StreamResponse<PlanHead, HistogramBatch>, CallError> {
        let text = self.tenant_call(context, request).await?;
        Ok(StreamResponse { head: plan_head(&text), body: self.body(histogram(&text)) })
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: PlanEstimateRequest,
    ) -> Result<Estimate, CallError> {
        Ok(estimate(&self.tenant_call(context, request).await?))
    }
}

#[async_trait]
impl WorkQueue for Echo {
    async fn pull(
        &self,
        context: CallContext,
        request: PullRequest,
    ) -> Result<CallStream<Assignment>, CallError> {
        let request_id = context.request.clone();
        let trace = context.trace;
        let text = self.call(context, request).await?;
        let piece = Piece {
            id: PieceId(number(&text)),
            tenants: vec![PieceTenant {
                tenant: "acme".parse().unwrap(),
                policy: AccessPolicy::Unrestricted,
            }],
            question: Question::Stats { any_of: Vec::new() },
            start: Timestamp::EPOCH,
            end: Timestamp::MAX,
            shard: None,
            time_left: Duration::from_secs(1),
            request: request_id,
            trace,
            max_bytes: 1,
            max_series: 2,
            query_tags: text,
            no_cache: true,
            is_cacheable: true,
            cached_key: Some(1 << 127),
        };
        Ok(self.body(vec![Assignment::Piece(Box::new(piece)), Assignment::Cancel(PieceId(9))]))
    }

    async fn report(
        &self,
        context: CallContext,
        head: ReportHead,
        mut parts: CallStream<ResultPart>,
    ) -> Result<ReportResponse, CallError> {
        if let Script::HangInStream = self.script {
            // Runs as long as the worker sends. Nobody receives the response.
            let _hanging = HangingCall::begin(&self.seen);
            while let Some(Ok(_)) = parts.next().await {}
        }
        if let Script::Flood(_) = self.script {
            // The result is no longer wanted.
            return Ok(ReportResponse { wanted: false });
        }
        let mut all = Vec::new();
        while let Some(part) = parts.next().await {
            all.push(part);
        }
        self.call(context, (head, all)).await?;
        Ok(ReportResponse { wanted: true })
    }
}

#[async_trait]
impl Tail for Echo {
    async fn subscribe(
        &self,
        context: TenantContext,
        request: SubscribeRequest,
    ) -> Result<StreamResponse<TailStart, TailEvent>, CallError> {
        let text = self.tenant_call(context, request).await?;
        let rows = |rows: i64| TailEvent::Rows {
            batch: row_batch(&text, rows),
            position: WalPosition(rows.unsigned_abs()),
        };
        let dropped =
            TailEvent::Dropped { rows: 3, examples: Vec::new(), position: WalPosition(number(&text)) };
        let head = TailStart { node: node(), position: WalPosition(1), process_start: Timestamp::EPOCH };
        Ok(StreamResponse { head, body: self.body(vec![rows(1), dropped, rows(0)]) })
    }
}
