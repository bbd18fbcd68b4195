//! Sends one attempt to its replicas. The result comes as soon as it is certain; slower calls finish in the background.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{Either, join_all, pending, select};
use futures_util::stream::FuturesUnordered;
use larch_membership::Member;
use larch_proto::{Attempt, AttemptSet, ReplicateResponse, Settlement, StreamOutcome};
use larch_ring::quorum;
use larch_rpc::{CallError, TenantContext};
use larch_types::{ErrorKind, NodeId};
use tokio::sync::oneshot;

use super::ingesters::{Ingesters, check_outcomes};
use super::shortage::Failures;

/// After this time, a push tries other ingesters. A healthy primary may slow it down by half a second.
const SLOW_AFTER: Duration = Duration::from_millis(1500);

/// The primary's outcome for each stream.
pub(super) type AttemptResult = Result<Vec<StreamOutcome>, AttemptFailure>;

#[derive(Debug)]
pub(super) enum AttemptFailure {
    /// Other ingesters would fail too.
    Final(CallError),
    Retry {
        error: CallError,
        without: Failures,
    },
}

pub(super) struct AttemptCall {
    pub(super) context: TenantContext,
    pub(super) attempt: Attempt,
    /// The primary, then the backups.
    pub(super) replicas: Vec<Member>,
    /// Number of rows in each stream.
    pub(super) rows: Vec<u64>,
    pub(super) factor: u32,
    /// Whether a slow ingester could be replaced.
    pub(super) has_spare: bool,
}

/// The responses so far.
#[derive(Default)]
struct Tally {
    outcomes: Option<Vec<StreamOutcome>>,
    stored: BTreeSet<NodeId>,
    failed: Failures,
}

impl AttemptCall {
    /// # Cancel safety
    /// The calls go on.
    pub(super) async fn send(self, ingesters: &Arc<Ingesters>) -> AttemptResult {
        let (sender, result) = oneshot::channel();
        ingesters.spawn("distributor-attempt", self.run(Arc::clone(ingesters), sender));
        result.await.unwrap_or_else(|_| Err(AttemptFailure::Final(not_running())))
    }

    async fn run(self, ingesters: Arc<Ingesters>, sender: oneshot::Sender<AttemptResult>) {
        let mut calls = FuturesUnordered::new();
        for replica in &self.replicas {
            let call = ingesters.replicate(replica, self.context.clone(), self.attempt.clone());
            calls.push(async move { (replica.node, call.await) });
        }
        let mut slow = pin!(async {
            if self.has_spare { tokio::time::sleep(SLOW_AFTER).await } else { pending().await }
        });
        let mut tally = Tally::default();
        let result = loop {
            let Either::Left((Some((node, response)), _)) = select(calls.next(), &mut slow).await else {
                break Err(self.give_up(&ingesters, &tally));
            };
            if let Some(result) = self.count(&mut tally, node, response) {
                break result;
            }
        };
        let accepted =
            result.iter().flatten().zip(&self.rows).filter(|(outcome, _)| outcome.refusal.is_none());
        let acknowledged_rows: u64 = accepted.map(|(_, rows)| rows).sum();
        // The client may be gone.
        drop(sender.send(result));
        while let Some((node, response)) = calls.next().await {
            self.count(&mut tally, node, response);
        }
        // Discard only after all calls have ended. A settlement that overtakes its copy would leave the copy behind.
        if acknowledged_rows == 0 {
            self.discard(&ingesters, &tally).await;
        } else if tally.stored.len() < self.factor as usize {
            ingesters.metrics.underreplicated_rows.add(acknowledged_rows);
        }
    }

    /// Adds a response. Returns the result if it is certain.
    fn count(
        &self,
        tally: &mut Tally,
        node: NodeId,
        response: Result<ReplicateResponse, CallError>,
    ) -> Option<AttemptResult> {
        let is_primary = node == self.attempt.primary;
        let needed = quorum(self.factor);
        let outcomes = match response {
            Ok(ReplicateResponse::Stored(response)) if is_primary => {
                check_outcomes(response, self.rows.len()).map(Some)
            }
            Ok(ReplicateResponse::Stored(_)) => Ok(None),
            Ok(ReplicateResponse::Fenced(fenced)) => {
                let error = CallError::new(ErrorKind::Unavailable, "an ingester is leaving the ring");
                let without = fenced.into_iter().map(|node| (node, error.clone())).collect();
                return Some(Err(AttemptFailure::Retry { error, without }));
            }
            Err(error) => Err(error),
        };
        match outcomes {
            Ok(outcomes) => {
                tally.stored.insert(node);
                tally.outcomes = tally.outcomes.take().or(outcomes);
                // No result before the primary has answered: only it applies limits and serves the rows. Backups alone
                // could form a quorum, but queries would not read their copies while the primary answers.
                let is_refused = tally.outcomes.as_ref()?.iter().all(|outcome| outcome.refusal.is_some());
                tally.outcomes.take_if(|_| is_refused || tally.stored.len() >= needed).map(Ok)
            }
            Err(error) if is_primary && matches!(error.kind(), ErrorKind::Invalid | ErrorKind::TooLarge) => {
                Some(Err(AttemptFailure::Final(error)))
            }
            Err(error) => {
                tally.failed.insert(node, error.clone());
                let is_hopeless = is_primary || self.replicas.len() - tally.failed.len() < needed;
                is_hopeless.then(|| Err(AttemptFailure::Retry { error, without: tally.failed.clone() }))
            }
        }
    }

    /// Slow ingesters become suspects, so the next round uses them only if it must.
    fn give_up(&self, ingesters: &Arc<Ingesters>, tally: &Tally) -> AttemptFailure {
        for node in self.attempt.replicas().filter(|node| !tally.stored.contains(node)) {
            ingesters.suspect(node);
        }
        let error = CallError::new(ErrorKind::Unavailable, "the ingesters are too slow");
        AttemptFailure::Retry { error, without: tally.failed.clone() }
    }

    /// No client relies on the attempt. Without this, a tenant above its limits would fill the disks of backups.
    async fn discard(&self, ingesters: &Ingesters, tally: &Tally) {
        let tenant = self.context.tenant.clone();
        let attempts = AttemptSet::of(self.attempt.id);
        let settlement = Settlement { tenant, attempts, segments: Vec::new() };
        let mut calls = Vec::new();
        for backup in self.replicas[1..].iter().filter(|backup| tally.stored.contains(&backup.node)) {
            calls.push(ingesters.settle(backup, settlement.clone()));
        }
        join_all(calls).await;
    }
}

pub(super) fn not_running() -> CallError {
    CallError::new(ErrorKind::Unavailable, "the distributor is starting or stopping")
}
