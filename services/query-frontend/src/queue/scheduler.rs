//! Assigns queued pieces to workers. All operations return immediately.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use larch_proto::{Piece, PieceId, ReportHead};
use larch_rpc::{Deadline, SPARE_SLOTS};
use larch_types::{Monotonic, NodeId};
use tokio::sync::mpsc;

use super::fifo::{Fifo, QueuePosition};
use super::{Event, Owner, QueueError, Share};

#[derive(Default)]
pub(super) struct Scheduler {
    fifo: Fifo,
    pieces: BTreeMap<u64, QueuedPiece>,
    workers: BTreeMap<NodeId, Worker>,
    /// Owners that may use only some of the workers.
    shares: BTreeMap<Arc<str>, Share>,
    /// Disconnected workers and when they left. They keep their place in shares for a while. Otherwise a
    /// query that crashes workers would move on to the next ones.
    disconnected: BTreeMap<NodeId, Monotonic>,
    /// Maximum number of queued pieces for each owner.
    max_waiting: usize,
    forget_after: Duration,
    next_piece: u64,
    next_pull: u64,
    is_closed: bool,
    /// Owner and time of the newest piece, and of the newest piece before it with another paying tenant.
    latest: [Option<(Arc<str>, Monotonic)>; 2],
}

/// Slots of a worker that no single owner gets while others are active. With one, the panels of a small tenant's dashboard
/// would wait for each other.
const RESERVED_SLOTS: usize = 2;
/// Smaller workers reserve nothing.
const MIN_SHARED_CONCURRENCY: usize = 4;
/// How long an owner without queued pieces still counts as active. People who look at logs send a query every
/// few seconds.
const ACTIVE_AFTER_PIECE: Duration = Duration::from_secs(10);

/// Limits the memory for disconnected workers.
const MAX_DISCONNECTED: usize = 1000;

/// A submitted piece whose caller still waits.
struct QueuedPiece {
    owner: Arc<str>,
    /// `None` once a worker received it.
    piece: Option<Box<Piece>>,
    deadline: Deadline,
    submitted: Monotonic,
    /// If all senders are dropped before the last part, the piece is lost.
    events: mpsc::Sender<Event>,
    holder: Option<NodeId>,
    is_reporting: bool,
}

struct Worker {
    /// Number of its newest pull. Older pulls end.
    pull: u64,
    concurrency: usize,
    /// Pieces that the worker holds, including cancelled ones until it is told.
    held: BTreeSet<u64>,
    /// Cancelled pieces that the worker does not know about yet.
    cancels: VecDeque<u64>,
    /// Time since when it has no pull, if it may reconnect.
    absent_since: Option<Monotonic>,
}

/// A piece to queue.
pub(super) struct Submission<'o> {
    pub(super) owner: &'o Owner,
    pub(super) piece: Piece,
    pub(super) deadline: Deadline,
    pub(super) position: QueuePosition,
    /// Receives the progress of the piece.
    pub(super) events: mpsc::Sender<Event>,
}

/// Next message for a worker.
pub(super) enum PullOutcome {
    /// A piece, and its time in the queue.
    Piece(Box<Piece>, Duration),
    Cancel(PieceId),
    /// No piece is available for this worker.
    Wait,
    /// The pull is over.
    Closed,
}

impl Scheduler {
    pub(super) fn new(max_waiting: usize, forget_after: Duration) -> Self {
        Self { max_waiting, forget_after, ..Self::default() }
    }

    /// Queues a piece. The limit applies only to new pieces, not to repeated ones.
    pub(super) fn submit(
        &mut self,
        submission: Submission<'_>,
        now: Monotonic,
    ) -> Result<PieceId, QueueError> {
        let Submission { owner: Owner { name: owner, share }, piece, deadline, position, events } =
            submission;
        if self.is_closed {
            return Err(QueueError::Closed);
        }
        if position == QueuePosition::Back && self.fifo.len(owner) >= self.max_waiting {
            return Err(QueueError::Full);
        }
        self.record_owner(owner, now);
        if share.is_unlimited() {
            self.shares.remove(owner);
        } else {
            self.shares.insert(Arc::clone(owner), *share);
        }
        self.next_piece += 1;
        let id = self.next_piece;
        let queued = QueuedPiece {
            owner: Arc::clone(owner),
            piece: Some(Box::new(Piece { id: PieceId(id), ..piece })),
            deadline,
            submitted: now,
            events,
            holder: None,
            is_reporting: false,
        };
        self.pieces.insert(id, queued);
        self.fifo.push(owner, id, position);
        Ok(PieceId(id))
    }

    fn record_owner(&mut self, owner: &Arc<str>, now: Monotonic) {
        let [newest, before] = &mut self.latest;
        if newest.as_ref().is_some_and(|(known, _)| paying_tenant(known) != paying_tenant(owner)) {
            *before = newest.take();
        }
        *newest = Some((Arc::clone(owner), now));
    }

    /// Registers a pull and returns its number. It replaces an earlier pull of the same worker.
    pub(super) fn enter(&mut self, worker: NodeId, concurrency: u32) -> u64 {
        self.next_pull += 1;
        self.disconnected.remove(&worker);
        let known = self.workers.entry(worker).or_insert_with(|| Worker {
            pull: 0,
            concurrency: 0,
            held: BTreeSet::new(),
            cancels: VecDeque::new(),
            absent_since: None,
        });
        known.pull = self.next_pull;
        known.concurrency = usize::try_from(concurrency).unwrap_or(usize::MAX);
        known.absent_since = None;
        self.next_pull
    }

    pub(super) fn next_up(&mut self, node: NodeId, pull: u64, now: Monotonic) -> PullOutcome {
        let Some(worker) = self.workers.get_mut(&node).filter(|worker| worker.pull == pull) else {
            return PullOutcome::Closed;
        };
        if self.is_closed {
            return PullOutcome::Closed;
        }
        if let Some(id) = worker.cancels.pop_front() {
            worker.held.remove(&id);
            return PullOutcome::Cancel(PieceId(id));
        }
        while let Some(id) = self.pop_for(node, now) {
            let Some(queued) = self.pieces.get_mut(&id) else { continue };
            let piece = queued.piece.take().filter(|_| !queued.deadline.has_passed());
            let Some(mut piece) = piece else {
                self.pieces.remove(&id);
                continue;
            };
            let time = now.since(queued.submitted);
            // The channel is still empty, so this cannot fail for lack of space.
            queued.events.try_send(Event::Started { at: now, waited: time }).ok();
            queued.holder = Some(node);
            if let Some(worker) = self.workers.get_mut(&node) {
                worker.held.insert(id);
            }
            piece.time_left = queued.deadline.time_left();
            return PullOutcome::Piece(piece, time);
        }
        PullOutcome::Wait
    }

    /// Takes the next piece that a worker may run. If its regular slots are taken, that is a piece of a tenant that has none
    /// there, unless another worker could run it in a regular slot.
    fn pop_for(&mut self, node: NodeId, now: Monotonic) -> Option<u64> {
        let Self { fifo, pieces, workers, shares, disconnected, latest, .. } = self;
        let worker = workers.get(&node)?;
        if worker.held.len() >= worker.concurrency.saturating_add(SPARE_SLOTS) {
            return None;
        }
        let mut running: BTreeMap<&str, usize> = BTreeMap::new();
        for queued in worker.held.iter().filter_map(|id| pieces.get(id)) {
            *running.entry(paying_tenant(&queued.owner)).or_default() += 1;
        }
        let ranked: Vec<NodeId> = match shares.is_empty() {
            true => Vec::new(),
            false => workers.keys().chain(disconnected.keys()).copied().collect(),
        };
        fifo.pop(|owner| {
            let share = shares.get(owner).copied().unwrap_or_default();
            let tenant = paying_tenant(owner);
            let own = running.get(tenant).copied().unwrap_or(0);
            let has_room = if worker.has_free_slot() {
                let is_dominant = worker.concurrency >= MIN_SHARED_CONCURRENCY
                    && own >= worker.concurrency - RESERVED_SLOTS;
                !(is_dominant && is_another_active(latest, tenant, now))
            } else {
                let is_better = |(id, other): (&NodeId, &Worker)| {
                    other.absent_since.is_none()
                        && other.has_free_slot()
                        && share.includes(owner, *id, &ranked)
                };
                own == 0 && !workers.iter().any(is_better)
            };
            has_room && share.includes(owner, node, &ranked)
        })
    }

    /// Ends a pull. If the worker is not expected to reconnect, its pieces are lost.
    pub(super) fn leave(&mut self, node: NodeId, pull: u64, reconnects: bool, now: Monotonic) {
        let Some(worker) = self.workers.get_mut(&node).filter(|worker| worker.pull == pull) else { return };
        if reconnects {
            worker.absent_since = Some(now);
        } else {
            self.lose(node, now);
        }
    }

    /// Removes workers that did not reconnect in time, and forgets those that left long ago.
    pub(super) fn lose_absent(&mut self, now: Monotonic, patience: Duration) {
        let forget_after = self.forget_after;
        self.disconnected.retain(|_, since| now.since(*since) < forget_after);
        let fifo = &self.fifo;
        self.shares.retain(|owner, _| fifo.len(owner) > 0);
        let is_late = |worker: &Worker| worker.absent_since.is_some_and(|since| now.since(since) >= patience);
        let late: Vec<NodeId> =
            self.workers.iter().filter(|(_, worker)| is_late(worker)).map(|(node, _)| *node).collect();
        for node in late {
            self.lose(node, now);
        }
    }

    /// A running report continues, because it may still be complete.
    fn lose(&mut self, node: NodeId, now: Monotonic) {
        let Some(worker) = self.workers.remove(&node) else { return };
        if !self.forget_after.is_zero() && self.disconnected.len() < MAX_DISCONNECTED {
            self.disconnected.insert(node, now);
        }
        for id in worker.held {
            if self.pieces.get(&id).is_some_and(|queued| !queued.is_reporting) {
                self.pieces.remove(&id);
            }
        }
    }

    /// Returns the channel for the parts of a result, or `None` if nobody waits for the piece or another
    /// worker holds it.
    pub(super) fn begin_report(&mut self, head: ReportHead) -> Option<mpsc::Sender<Event>> {
        let queued = self.pieces.get_mut(&head.piece.0)?;
        if queued.holder != Some(head.worker) || queued.is_reporting {
            return None;
        }
        queued.is_reporting = true;
        Some(queued.events.clone())
    }

    /// Removes the piece after its report has ended, complete or not.
    pub(super) fn end_report(&mut self, id: PieceId) {
        let holder = self.pieces.remove(&id.0).and_then(|queued| queued.holder);
        if let Some(worker) = holder.and_then(|node| self.workers.get_mut(&node)) {
            worker.held.remove(&id.0);
        }
    }

    /// Cancels a piece.
    pub(super) fn cancel(&mut self, id: PieceId) {
        // A running report notices by itself that the caller is gone.
        let Some(queued) = self.pieces.get(&id.0).filter(|queued| !queued.is_reporting) else { return };
        match queued.holder.and_then(|node| self.workers.get_mut(&node)) {
            Some(worker) => worker.cancels.push_back(id.0),
            None => self.fifo.remove(&queued.owner, id.0),
        }
        self.pieces.remove(&id.0);
    }

    /// Rejects new pieces and drops the queued ones.
    pub(super) fn close(&mut self) {
        self.is_closed = true;
        self.fifo = Fifo::default();
        self.pieces.retain(|_, queued| queued.holder.is_some());
    }

    /// Returns the number of queued pieces by owner.
    pub(super) fn lengths(&self) -> Vec<(Arc<str>, usize)> {
        self.fifo.lengths().map(|(owner, length)| (Arc::clone(owner), length)).collect()
    }

    /// Returns the number of connected workers.
    pub(super) fn workers(&self) -> usize {
        self.workers.values().filter(|worker| worker.absent_since.is_none()).count()
    }
}

impl Worker {
    fn has_free_slot(&self) -> bool {
        self.held.len() < self.concurrency
    }
}

/// The first tenant of an owner such as `a|b`. The pieces count as its own.
fn paying_tenant(owner: &str) -> &str {
    owner.split('|').next().unwrap_or(owner)
}

/// Returns true if another tenant was active recently.
fn is_another_active(latest: &[Option<(Arc<str>, Monotonic)>; 2], tenant: &str, now: Monotonic) -> bool {
    let mut owners = latest.iter().flatten();
    owners.any(|(known, time)| paying_tenant(known) != tenant && now.since(*time) < ACTIVE_AFTER_PIECE)
}
