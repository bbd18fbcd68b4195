//! Turns the backlog and live rows of a tail into frames. Sorts rows by time and removes copies.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use larch_logql::{LabelSet, LivePipeline, LogRow, QueryBudget, StopFlag};
use larch_membership::{ServiceKind, View};
use larch_proto::{RowBatch, TailEvent};
use larch_rpc::CallError;
use larch_runtime::Scope;
use larch_types::{Labels, NodeId, Timestamp};
use tokio::sync::{mpsc, watch};

use super::backlog::Backlog;
use super::buffer::Buffer;
use super::seen_rows::{RowKey, SeenRows};
use super::session::Session;
use super::subscription::{Event, LiveIngester, Subscriber};
use crate::cpu::Cpu;
use crate::rows::{Budget, InputRows, Streams, rows_of_batch, to_call_error};

/// Batches that wait for the feed, each up to 1 MB. Further rows wait in the ingesters, which drop the oldest
/// and report that.
const EVENTS_WAITING: usize = 2;

/// The calls of a backlog time out earlier, because their errors say who did not answer.
const BACKLOG_MARGIN: Duration = Duration::from_secs(1);

pub(super) struct Feed<'a> {
    session: &'a Session,
    scope: Scope,
    frames: mpsc::Sender<String>,
    cpu: Cpu,
    /// Memory of rows that are being processed.
    memory: Arc<QueryBudget>,
    buffer: Buffer,
    seen: SeenRows,
    streams: Streams,
    /// All ingesters that the tail has seen. One that has left may return with rows.
    followed: BTreeSet<NodeId>,
}

enum Wake {
    /// The client can receive a frame.
    Room,
    /// Delayed rows can be released.
    Due,
    Event(Event),
    /// Ingesters joined or left.
    Members(Arc<View>),
}

impl<'a> Feed<'a> {
    pub(super) fn new(session: &'a Session, scope: Scope, frames: mpsc::Sender<String>) -> Self {
        let deps = &session.tails.deps;
        let cpu = deps.cpu().in_turns(&session.tails.evaluators, &session.tenant);
        let max_memory = deps.config.querier.engine.max_memory;
        Self {
            session,
            scope,
            frames,
            memory: QueryBudget::of_tenant(max_memory, &deps.memory, &session.tenant, cpu.stop_flag()),
            cpu,
            buffer: Buffer::new(session.request.delay.to_std(), session.tails.shares.clone()),
            seen: SeenRows::default(),
            streams: Streams::new(false),
            followed: BTreeSet::new(),
        }
    }

    /// Returns why the tail ended.
    pub(super) async fn run(mut self) -> String {
        match self.follow().await {
            Ok(reason) => reason,
            Err(error) => error.text().to_owned(),
        }
    }

    async fn follow(&mut self) -> Result<String, CallError> {
        let start = match self.session.check_limits() {
            Ok(start) => start,
            Err(reason) => return Ok(reason),
        };
        let expr = self.session.request.query.clone();
        let memory = Arc::clone(&self.memory);
        let pipeline = self.cpu.run(move |_| LivePipeline::new(&expr, &memory)).await?;
        let mut pipeline = pipeline.map_err(|error| to_call_error(&error))?;
        let deps = &self.session.tails.deps;
        // Longer than the tail, so that its end does not look like a lost ingester.
        let timeout = deps.config.querier.tail_max_duration.to_std() + Duration::from_secs(60);
        let subscriber = Subscriber::new(self.session, self.session.call_context(timeout)?);
        let mut views = deps.members.watch();
        let patience = deps.limits.limits(&self.session.tenant).query_timeout.to_std() + BACKLOG_MARGIN;
        let backlog =
            tokio::time::timeout(patience, self.session.read_backlog(start, &subscriber, &self.cpu));
        let Ok(backlog) = backlog.await else {
            return Ok("reading the lines from before the tail timed out, choose a later start".to_owned());
        };
        let backlog = backlog?;
        let (sender, mut events) = mpsc::channel(EVENTS_WAITING);
        self.add_backlog(backlog, &subscriber, &sender);
        self.follow_members(&Arc::clone(&views.borrow_and_update()), &subscriber, &sender);
        while deps.members.view().of(ServiceKind::Ingester).next().is_some() {
            match self.wake(&mut events, &mut views).await {
                Wake::Room => self.send_frame(),
                Wake::Due => self.buffer.release(self.session.tails.deps.env.clock.monotonic()),
                Wake::Event(event) => pipeline = self.add_event(event, pipeline).await?,
                Wake::Members(view) => self.follow_members(&view, &subscriber, &sender),
            }
        }
        Ok("all ingesters closed the connection".to_owned())
    }

    /// Adds the rows from before the tail, and follows the ingesters that returned them.
    fn add_backlog(&mut self, backlog: Backlog, subscriber: &Subscriber, events: &mpsc::Sender<Event>) {
        for (node, live) in backlog.live {
            self.follow_ingester(node, Some(live), subscriber, events);
        }
        let now = self.session.tails.deps.env.clock.monotonic();
        let seen_rows = self.session.tails.shares.seen_rows();
        for (origin, row) in &backlog.rows {
            self.seen.is_new((row.timestamp, origin.identity), now, seen_rows);
        }
        self.buffer.add_backlog(backlog.rows.into_iter().rev().map(|(_, row)| row));
    }

    async fn wake(&self, events: &mut mpsc::Receiver<Event>, views: &mut watch::Receiver<Arc<View>>) -> Wake {
        let room = pin!(async {
            // Reserving fails if the client is gone. The session then drops this feed.
            if !self.buffer.has_waiting() || self.frames.reserve().await.is_err() {
                std::future::pending::<()>().await;
            }
        });
        let due = self.buffer.due_in(self.session.tails.deps.env.clock.monotonic());
        let due = pin!(async {
            match due {
                Some(wait) => tokio::time::sleep(wait).await,
                None => std::future::pending().await,
            }
        });
        // Neither can end while the feed holds a sender and the members.
        let event = pin!(async {
            match events.recv().await {
                Some(event) => event,
                None => std::future::pending().await,
            }
        });
        let view = pin!(async {
            if views.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
            Arc::clone(&views.borrow_and_update())
        });
        match select(select(room, due), select(event, view)).await {
            Either::Left((Either::Left(_), _)) => Wake::Room,
            Either::Left((Either::Right(_), _)) => Wake::Due,
            Either::Right((Either::Left((event, _)), _)) => Wake::Event(event),
            Either::Right((Either::Right((view, _)), _)) => Wake::Members(view),
        }
    }

    fn send_frame(&mut self) {
        let Ok(room) = self.frames.clone().try_reserve_owned() else { return };
        let (rows, dropped) = self.buffer.take_frame();
        self.session.tails.deps.metrics.tail_bytes.add(rows.iter().map(|row| row.line.len() as u64).sum());
        room.send(self.session.shape.frame(&rows, &dropped));
    }

    /// Subscribes to new ingesters.
    fn follow_members(&mut self, view: &View, subscriber: &Subscriber, events: &mpsc::Sender<Event>) {
        for member in view.of(ServiceKind::Ingester) {
            if !self.followed.contains(&member.node) {
                self.follow_ingester(member.node, None, subscriber, events);
            }
        }
    }

    fn follow_ingester(
        &mut self,
        node: NodeId,
        live: Option<LiveIngester>,
        subscriber: &Subscriber,
        events: &mpsc::Sender<Event>,
    ) {
        let subscriber = subscriber.clone();
        let events = events.clone();
        let scope = self.scope.clone();
        let deps = Arc::clone(&self.session.tails.deps);
        self.scope.spawn("tail of an ingester", async move {
            scope.until_cancelled(subscriber.follow(&deps, node, live, events)).await;
        });
        self.followed.insert(node);
    }

    async fn add_event(&mut self, event: Event, pipeline: LivePipeline) -> Result<LivePipeline, CallError> {
        match event {
            Event::Gap => {
                self.report_gap();
                Ok(pipeline)
            }
            Event::Ingester(TailEvent::Rows { batch, .. }) => self.add_rows(batch, pipeline).await,
            Event::Ingester(TailEvent::Dropped { examples, .. }) => {
                for row in examples {
                    let labels: Labels = row.labels.parse().unwrap_or_default();
                    self.buffer.drop_row(row.timestamp, Arc::new(LabelSet::from(&labels)));
                }
                Ok(pipeline)
            }
        }
    }

    /// A dropped entry without labels stands for rows that are not known.
    fn report_gap(&mut self) {
        let now = self.session.tails.deps.env.clock.now();
        self.buffer.drop_row(now, Arc::new(LabelSet::from(&Labels::default())));
    }

    async fn add_rows(
        &mut self,
        batch: RowBatch,
        mut pipeline: LivePipeline,
    ) -> Result<LivePipeline, CallError> {
        if batch.rows.is_empty() {
            return Ok(pipeline);
        }
        if self.streams.len() >= self.session.tails.shares.streams() {
            self.streams = Streams::new(false);
        }
        let deps = &self.session.tails.deps;
        // Budget for one batch. Streams stay in memory longer, but their number is limited.
        let mut budget = Budget::new(&self.memory);
        let rows = rows_of_batch(batch, &self.session.tenant, &mut self.streams, &mut budget)?;
        let now = deps.env.clock.now();
        let step = move |_: &StopFlag| {
            let shown = run(&mut pipeline, &InputRows::new(&rows), now);
            (pipeline, shown)
        };
        let (pipeline, shown) = self.cpu.run(step).await?;
        let now = deps.env.clock.monotonic();
        let seen_rows = self.session.tails.shares.seen_rows();
        for (key, row) in shown.map_err(|error| to_call_error(&error))? {
            if self.seen.is_new(key, now, seen_rows) {
                self.buffer.add(row, now);
            }
        }
        self.buffer.release(now);
        Ok(pipeline)
    }
}

/// Runs the stages of the query. Returns the resulting rows, each with its key.
fn run(
    pipeline: &mut LivePipeline,
    rows: &InputRows<'_>,
    now: Timestamp,
) -> Result<Vec<(RowKey, LogRow)>, larch_logql::EvalError> {
    let shown = pipeline.run(rows.iter(), now)?;
    let keyed = shown.into_iter().map(|(place, row)| ((row.timestamp, rows.row(place).identity()), row));
    Ok(keyed.collect())
}
