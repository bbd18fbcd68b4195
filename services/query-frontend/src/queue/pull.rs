//! Serves workers: hands out pieces and receives results.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt;
use futures_util::future::{Either, select};
use futures_util::stream::unfold;
use larch_proto::{Assignment, PieceId, PullRequest, ReportHead, ReportResponse, ResultPart};
use larch_rpc::{CallContext, CallError, CallStream, Deadline, WorkQueue};
use larch_runtime::{Job, Next};
use larch_types::{NodeId, Timestamp};
use tokio::sync::{mpsc, watch};

use super::scheduler::PullOutcome;
use super::{Event, Queue};

/// The queue's RPC interface for workers.
pub(crate) struct WorkQueueService(pub(crate) Arc<Queue>);

#[async_trait]
impl WorkQueue for WorkQueueService {
    async fn pull(
        &self,
        context: CallContext,
        request: PullRequest,
    ) -> Result<CallStream<Assignment>, CallError> {
        let number = self.0.change(|scheduler| scheduler.enter(request.worker, request.concurrency));
        let pull = Pull {
            changes: self.0.changed.subscribe(),
            queue: Arc::clone(&self.0),
            worker: request.worker,
            number,
            deadline: context.deadline,
        };
        let assignments = unfold(pull, |mut pull| async {
            let assignment = pull.next().await?;
            Some((Ok(assignment), pull))
        });
        Ok(assignments.boxed())
    }

    async fn report(
        &self,
        _: CallContext,
        head: ReportHead,
        parts: CallStream<ResultPart>,
    ) -> Result<ReportResponse, CallError> {
        let Some(events) = self.0.change(|scheduler| scheduler.begin_report(head)) else {
            return Ok(ReportResponse { wanted: false });
        };
        let report = Report { queue: Arc::clone(&self.0), piece: head.piece, events };
        Ok(ReportResponse { wanted: report.forward(parts).await })
    }
}

/// Stream of assignments for one worker.
struct Pull {
    queue: Arc<Queue>,
    changes: watch::Receiver<u64>,
    worker: NodeId,
    number: u64,
    deadline: Deadline,
}

impl Pull {
    async fn next(&mut self) -> Option<Assignment> {
        loop {
            // A later change ends the wait below.
            self.changes.borrow_and_update();
            match self.queue.next_up(self.worker, self.number) {
                PullOutcome::Piece(piece, _) => return Some(Assignment::Piece(piece)),
                PullOutcome::Cancel(id) => return Some(Assignment::Cancel(id)),
                PullOutcome::Closed => return None,
                PullOutcome::Wait => self.changes.changed().await.ok()?,
            }
        }
    }
}

impl Drop for Pull {
    /// After its deadline, the worker opens a new stream and keeps its pieces. If the stream ends earlier,
    /// the worker is gone.
    fn drop(&mut self) {
        let reconnects = self.deadline.has_passed();
        let now = self.queue.now();
        self.queue.change(|scheduler| scheduler.leave(self.worker, self.number, reconnects, now));
    }
}

/// Forwards one result to the caller that waits for it.
struct Report {
    queue: Arc<Queue>,
    piece: PieceId,
    events: mpsc::Sender<Event>,
}

impl Report {
    /// Returns true if the caller waited for the whole result.
    async fn forward(self, mut parts: CallStream<ResultPart>) -> bool {
        loop {
            let part = match select(pin!(self.events.closed()), parts.next()).await {
                Either::Left(_) => return false,
                Either::Right((part, _)) => part,
            };
            let (event, is_last) = match part {
                Some(Ok(part)) => {
                    let is_last = matches!(part, ResultPart::Done(_));
                    (Event::Part(part), is_last)
                }
                Some(Err(error)) => (Event::Failed(error), true),
                // Without a last part, the piece is lost.
                None => return true,
            };
            if self.events.send(event).await.is_err() {
                return false;
            }
            if is_last {
                return true;
            }
        }
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        self.queue.change(|scheduler| scheduler.end_report(self.piece));
    }
}

/// How long a worker may take to open a new stream after the deadline of the previous one.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval of the check for absent workers.
pub(crate) const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Removes workers that did not reconnect.
pub(crate) struct AbsenceSweep(pub(crate) std::sync::Weak<Queue>);

impl Job for AbsenceSweep {
    const NAME: &'static str = "queue-sweep";

    async fn run_once(&mut self, _: Timestamp) -> Next {
        let Some(queue) = self.0.upgrade() else { return Next::Stop };
        let now = queue.now();
        queue.change(|scheduler| scheduler.lose_absent(now, RECONNECT_TIMEOUT));
        Next::Wait
    }
}
