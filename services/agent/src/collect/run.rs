//! The task of the collector: takes turns, and commits them to the ledger while the next ones go on.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{Either, select};
use larch_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tracing::{error, info, warn};

use super::collector::{Collector, Phase};
use crate::intake::Request;
use crate::ledger::Ledger;

/// How long a stop waits for the servers. Kubernetes and Docker wait for 30 s and 10 s before they kill.
const STOP_TIME: Duration = Duration::from_secs(5);

/// Wait after a failed commit.
const COMMIT_RETRY: Duration = Duration::from_secs(1);

/// The ways in which other tasks and threads reach the collector.
pub(crate) struct Control {
    /// Notified when something may be done.
    pub(crate) wake: Arc<Notify>,
    has_events: AtomicBool,
    phase: Mutex<Phase>,
}

/// The ledger, and the state of its commits. A dry run has no ledger.
struct Commits {
    ledger: Option<Ledger>,
    is_running: bool,
    /// When a commit is due even without changes: at the start, and after a failure.
    forced: Option<Monotonic>,
    has_failed: bool,
}

impl Default for Control {
    fn default() -> Self {
        Self { wake: Arc::default(), has_events: AtomicBool::new(false), phase: Mutex::new(Phase::Running) }
    }
}

impl Control {
    /// Tells that a file was created, renamed or removed.
    pub(crate) fn notify_event(&self) {
        if !self.has_events.swap(true, Ordering::AcqRel) {
            self.wake.notify_one();
        }
    }

    /// Phases never go back.
    pub(crate) fn enter(&self, phase: Phase) {
        let mut current = self.phase.lock();
        *current = phase.max(*current);
        self.wake.notify_one();
    }
}

/// Returns after a drain or a stop. An error ends the process.
pub(crate) async fn run(
    mut collector: Box<Collector>,
    ledger: Option<Ledger>,
    mut requests: mpsc::Receiver<Request>,
    control: Arc<Control>,
) -> Result<(), String> {
    let env = collector.env.clone();
    let mut commits =
        Commits { ledger, is_running: false, forced: Some(env.clock.monotonic()), has_failed: false };
    let mut deadline = None;
    loop {
        // In this order, a phase comes after all requests that were sent before it.
        let phase = *control.phase.lock();
        while let Ok(request) = requests.try_recv() {
            collector.accept(request);
        }
        let has_events = control.has_events.swap(false, Ordering::AcqRel);
        let turn = env.compute(move || (collector.turn(phase, has_events), collector)).await;
        let mut next;
        (next, collector) = turn.map_err(|error| error.to_string())?;

        let now = env.clock.monotonic();
        deadline = deadline.or((phase == Phase::Stopping).then(|| now.plus(STOP_TIME)));
        if deadline.is_some_and(|deadline| now >= deadline) {
            warn!(bytes = collector.unacked_bytes(), "the next start sends the unacknowledged lines");
            break;
        }
        let is_deleted = commits.ledger.as_ref().is_some_and(Ledger::is_deleted);
        if is_deleted || (!commits.is_running && collector.is_done(phase)) {
            break;
        }
        next = commits.begin_if_due(&mut collector, phase, now).map_or(next, |due| due.min(next));

        let pause = async {
            match next.since(now) {
                // A timer would wait for the next millisecond.
                Duration::ZERO => tokio::task::yield_now().await,
                time => drop(tokio::time::timeout(time, control.wake.notified()).await),
            }
        };
        let (outcome, request) =
            match select(pin!(commits.outcome()), select(pin!(requests.recv()), pin!(pause))).await {
                Either::Left((outcome, _)) => (Some(outcome), None),
                Either::Right((Either::Left((request, _)), _)) => (None, request),
                Either::Right((Either::Right(_), _)) => (None, None),
            };
        if let Some(outcome) = outcome {
            commits.end(outcome, &mut collector);
        }
        if let Some(request) = request {
            collector.accept(request);
        }
    }
    env.compute(move || collector.finish()).await.map_err(|error| error.to_string())?;
    let Some(ledger) = commits.ledger else { return Ok(()) };
    if ledger.is_deleted() {
        return Err("the ledger was deleted: the next start continues from the positions file".to_owned());
    }
    ledger.close().await;
    Ok(())
}

impl Commits {
    /// Returns when a commit will be due, if that is later.
    fn begin_if_due(&mut self, collector: &mut Collector, phase: Phase, now: Monotonic) -> Option<Monotonic> {
        let due = self.forced.or_else(|| collector.commit_due(phase)).filter(|_| !self.is_running)?;
        if due > now {
            return Some(due);
        }
        let is_whole = self.ledger.as_ref().is_some_and(Ledger::needs_whole_state);
        let record = collector.begin_commit(is_whole);
        if let Some(ledger) = &mut self.ledger {
            ledger.begin(record, is_whole);
        }
        self.is_running = true;
        self.forced = None;
        None
    }

    async fn outcome(&mut self) -> Result<(), String> {
        match &mut self.ledger {
            _ if !self.is_running => std::future::pending().await,
            Some(ledger) => ledger.committed().await,
            None => Ok(()),
        }
    }

    fn end(&mut self, outcome: Result<(), String>, collector: &mut Collector) {
        self.is_running = false;
        match outcome {
            Ok(()) => {
                collector.end_commit();
                if std::mem::take(&mut self.has_failed) {
                    info!("the ledger can be written again");
                }
            }
            Err(error) => {
                collector.metrics.ledger_errors.inc();
                self.forced = Some(collector.env.clock.monotonic().plus(COMMIT_RETRY));
                if !std::mem::replace(&mut self.has_failed, true) {
                    error!(
                        error,
                        "cannot write the ledger, so no line is sent: free space in the state directory"
                    );
                }
            }
        }
    }
}
