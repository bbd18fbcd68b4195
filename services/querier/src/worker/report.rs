//! Answers one piece and sends the parts of the answer while it runs.

use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{Either, select};
use futures_util::stream::unfold;
use larch_proto::{Piece, ReportHead, ResultPart, ResultSummary};
use larch_rpc::{CallContext, CallError, CallStream, Deadline, WorkQueue};
use larch_telemetry::join_trace;
use larch_types::{ErrorKind, Monotonic};
use tokio::sync::mpsc;
use tracing::{Instrument, debug, info, info_span};

use super::Worker;
use crate::answer::{Output, answer};
use crate::cpu::{Cpu, LONG_QUERY_BYTES};
use crate::rows::nanos;
use crate::slots::Slot;
use crate::task::{Task, paying_tenant};

/// Number of parts that can wait for the queue.
const WAITING_PARTS: usize = 4;

/// The report may take this much longer than the piece, so that it can still report a timeout.
const REPORT_GRACE: Duration = Duration::from_secs(5);

/// Loki also logs queries as slow from this duration.
const SLOW: Duration = Duration::from_secs(10);

/// Each piece logs its query, and a query can have thousands of pieces. The query-frontend logs more of it.
const MAX_LOGGED_QUERY_BYTES: usize = 2 << 10;

impl Worker {
    /// Waits for a free slot, then answers the piece.
    pub(super) async fn answer_piece(&self, queue: &dyn WorkQueue, piece: Piece, deadline: Deadline) {
        let span = info_span!("piece", request_id = piece.request.as_str(), tenant = tenants(&piece));
        let trace = join_trace(&span, Some(piece.trace), self.deps.env.random.next_u128());
        let call = CallContext { request: piece.request.clone(), trace, deadline };
        self.answer_and_report(queue, piece, call).instrument(span).await;
    }

    async fn answer_and_report(&self, queue: &dyn WorkQueue, piece: Piece, call: CallContext) {
        let received = self.deps.env.clock.monotonic();
        let slot = call.deadline.wait_for("a free slot of a querier", async {
            Ok(self.slots.take(paying_tenant(&piece)?).await)
        });
        let slot = slot.await;
        let _in_flight = self.deps.metrics.inflight.hold(1);
        let (sender, parts) = mpsc::channel(WAITING_PARTS);
        let output = Output::new(sender);
        let head = ReportHead { piece: piece.id, worker: self.id };
        let report_call = CallContext {
            deadline: Deadline::after(call.deadline.time_left() + REPORT_GRACE),
            ..call.clone()
        };
        let reporting = pin!(queue.report(report_call, head, stream_of(parts)));
        let answering = pin!(self.answer(&piece, call, slot, output, received));
        let reported = match select(reporting, answering).await {
            // The report has ended early, so nobody needs the answer.
            Either::Left((reported, _)) => reported.map(|response| response.wanted),
            Either::Right(((), reporting)) => reporting.await.map(|response| response.wanted),
        };
        let status = match reported {
            Ok(_) => "200".to_owned(),
            Err(error) => {
                debug!(%error, "the frontend did not accept the report");
                error.kind().http().to_string()
            }
        };
        let took = self.deps.env.clock.monotonic().since(received);
        self.deps.metrics.piece_duration.with([piece.question.kind(), &status]).observe_duration(took);
    }

    /// Sends all parts of the answer, including the last one.
    async fn answer(
        &self,
        piece: &Piece,
        call: CallContext,
        slot: Result<Slot, CallError>,
        output: Output,
        received: Monotonic,
    ) {
        let clock = &self.deps.env.clock;
        let begun = clock.monotonic();
        let wait_ns = nanos(begun.since(received));
        let end = match slot {
            Err(error) => Err(error),
            Ok(slot) => self.run_task(piece, call, slot, output.clone()).await,
        };
        let end = end.map(|mut summary| {
            summary.statistics.wait_ns = wait_ns;
            summary
        });
        self.log_answer(piece, &end, clock.monotonic().since(begun));
        output.end(end.map(|summary| ResultPart::Done(Box::new(summary)))).await;
    }

    async fn run_task(
        &self,
        piece: &Piece,
        call: CallContext,
        slot: Slot,
        output: Output,
    ) -> Result<ResultSummary, CallError> {
        let cpu = Cpu::new(&self.deps.env, self.deps.metrics.panics.clone(), Some(slot));
        let deadline = call.deadline;
        // The waits inside end first, because their errors say who did not answer.
        let call = CallContext { deadline: deadline.before_reply(), ..call };
        let mut task = Task::new(&self.deps, piece, call, cpu)?;
        let question = piece.question.clone();
        let is_long = question.bytes() > LONG_QUERY_BYTES;
        // Boxed, because the future has the state of every kind of question.
        let work = Box::pin(async move { answer(&mut task, &question, &output).await });
        let running = self.threads.run(paying_tenant(piece)?, || is_long, work);
        let panicked = |_| CallError::new(ErrorKind::Internal, "evaluating the query failed");
        within(deadline, async { running.await.map_err(panicked)? }).await
    }

    /// Logs one line for each piece. It has the fields that dashboards and alerts for Loki's logs use.
    fn log_answer(&self, piece: &Piece, end: &Result<ResultSummary, CallError>, took: Duration) {
        let kind = piece.question.kind();
        let status = end.as_ref().map_or_else(|error| error.kind().http(), |_| 200);
        self.deps.metrics.query_latency.with([kind, &status.to_string()]).observe_duration(took);
        let statistics = end.as_ref().map(|done| done.statistics).unwrap_or_default();
        let query = piece.question.text();
        let error = end.as_ref().err().map(CallError::text);
        info!(
            component = "querier",
            org_id = tenants(piece),
            latency = if took > SLOW { "slow" } else { "fast" },
            query = &query[..query.floor_char_boundary(MAX_LOGGED_QUERY_BYTES)],
            query_type = kind,
            length = %piece.end.since(piece.start),
            duration = ?took,
            status,
            total_bytes = statistics.line_bytes,
            total_lines = statistics.rows,
            post_filter_lines = statistics.rows_after_filters,
            duplicates = statistics.duplicate_rows,
            queue_time = ?Duration::from_nanos(statistics.wait_ns),
            ingester_requests = statistics.ingesters_asked,
            source = piece.query_tags,
            error,
            "piece answered"
        );
    }
}

fn tenants(piece: &Piece) -> String {
    let names: Vec<&str> = piece.tenants.iter().map(|tenant| tenant.tenant.as_str()).collect();
    names.join("|")
}

fn stream_of(parts: mpsc::Receiver<Result<ResultPart, CallError>>) -> CallStream<ResultPart> {
    unfold(parts, |mut parts| async { parts.recv().await.map(|part| (part, parts)) }).boxed()
}

/// Applies the deadline to the work, as it applies to the calls that the work makes.
async fn within<T>(
    deadline: Deadline,
    work: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    let late = || CallError::new(ErrorKind::Timeout, "deadline exceeded");
    tokio::time::timeout(deadline.time_left(), work).await.unwrap_or_else(|_| Err(late()))
}
