//! Queue between requests and the workers, which are queriers. Workers pull pieces and report the results
//! here.
//!
//! Each piece is queued, held by one worker, or lost. The caller learns about a lost piece and decides
//! whether to submit it again.

mod fifo;
mod metrics;
mod pull;
mod scheduler;
mod share;

use std::sync::Arc;
use std::time::Duration;

use larch_proto::{Piece, PieceId, ResultPart};
use larch_rpc::{CallError, Deadline};
use larch_runtime::{Env, OrderedWatch};
use larch_types::{ErrorKind, Monotonic, NodeId};
use parking_lot::Mutex;
use tokio::sync::mpsc;

pub(crate) use fifo::QueuePosition;
pub(crate) use metrics::QueueMetrics;
pub(crate) use pull::{AbsenceSweep, SWEEP_INTERVAL, WorkQueueService};
use scheduler::{PullOutcome, Scheduler, Submission};
pub(crate) use share::Share;

pub(crate) struct Queue {
    scheduler: Mutex<Scheduler>,
    /// Number of changes. It wakes pulls that wait for a piece.
    changed: OrderedWatch<u64>,
    env: Env,
    metrics: QueueMetrics,
}

/// Tenants of a request. The queue serves owners in turn.
#[derive(Debug, Clone)]
pub(crate) struct Owner {
    pub(crate) name: Arc<str>,
    pub(crate) share: Share,
}

/// Reason for rejecting a piece.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum QueueError {
    #[error("too many outstanding requests")]
    Full,
    #[error("the query-frontend is shutting down")]
    Closed,
}

impl QueueError {
    pub(crate) fn kind(self) -> ErrorKind {
        match self {
            Self::Full => ErrorKind::TooMany,
            Self::Closed => ErrorKind::Unavailable,
        }
    }
}

/// Progress of a submitted piece.
#[derive(Debug)]
pub(crate) enum Event {
    /// A worker received the piece after some time in the queue.
    Started {
        at: Monotonic,
        waited: Duration,
    },
    Part(ResultPart),
    /// The worker reported an error.
    Failed(CallError),
}

/// Maximum number of buffered parts for each piece. Each part is at most as large as a message.
const MAX_BUFFERED_PARTS: usize = 4;

/// Receives the result of a submitted piece. Dropping it cancels the piece.
pub(crate) struct Ticket {
    queue: Arc<Queue>,
    piece: PieceId,
    events: mpsc::Receiver<Event>,
}

impl Queue {
    /// Creates a queue with at most `max_waiting` pieces for each owner. A disconnected worker keeps its
    /// place in the shares of owners for `forget_after`.
    pub(crate) fn new(
        env: Env,
        metrics: QueueMetrics,
        max_waiting: usize,
        forget_after: Duration,
    ) -> Arc<Self> {
        let queue = Arc::new(Self {
            scheduler: Mutex::new(Scheduler::new(max_waiting, forget_after)),
            changed: OrderedWatch::new(0),
            env,
            metrics,
        });
        queue.metrics.export(&queue);
        queue
    }

    /// Queues a piece and sets its id and remaining time.
    pub(crate) fn submit(
        self: &Arc<Self>,
        owner: &Owner,
        piece: Piece,
        deadline: Deadline,
        position: QueuePosition,
    ) -> Result<Ticket, QueueError> {
        let (sender, events) = mpsc::channel(MAX_BUFFERED_PARTS);
        let submission = Submission { owner, piece, deadline, position, events: sender };
        let now = self.now();
        match self.change(|scheduler| scheduler.submit(submission, now)) {
            Ok(piece) => {
                self.metrics.enqueued(&owner.name);
                Ok(Ticket { queue: Arc::clone(self), piece, events })
            }
            Err(error) => {
                self.metrics.discarded(&owner.name);
                Err(error)
            }
        }
    }

    /// Rejects new pieces and ends all pulls.
    pub(crate) fn close(&self) {
        self.change(Scheduler::close);
    }

    /// Returns the number of queued pieces by owner.
    pub(crate) fn lengths(&self) -> Vec<(Arc<str>, usize)> {
        self.scheduler.lock().lengths()
    }

    /// Returns the number of connected workers.
    pub(crate) fn workers(&self) -> usize {
        self.scheduler.lock().workers()
    }

    fn next_up(&self, worker: NodeId, pull: u64) -> PullOutcome {
        let next = self.scheduler.lock().next_up(worker, pull, self.now());
        if let PullOutcome::Piece(_, waited) = &next {
            // Other workers may have left pieces to this one, which could be full now.
            self.change(|_| ());
            self.metrics.observe_wait(*waited);
        }
        next
    }

    fn change<T>(&self, change: impl FnOnce(&mut Scheduler) -> T) -> T {
        let changed = change(&mut self.scheduler.lock());
        self.changed.modify(|count| *count = count.wrapping_add(1));
        changed
    }

    pub(crate) fn now(&self) -> Monotonic {
        self.env.clock.monotonic()
    }
}

impl Ticket {
    /// Returns the number of connected workers.
    pub(crate) fn workers(&self) -> usize {
        self.queue.workers()
    }

    /// Returns `None` if the worker disconnected or the queue closed before the last part.
    pub(crate) async fn next(&mut self) -> Option<Event> {
        self.events.recv().await
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.queue.change(|scheduler| scheduler.cancel(self.piece));
    }
}
