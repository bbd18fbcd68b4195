//! Runs one piece and retries it after failures.

use std::sync::Arc;
use std::time::Duration;

use larch_logql::QueryBudget;
use larch_proto::Piece;
use larch_rpc::Deadline;
use larch_types::ErrorKind;

use super::gather::{PieceFailure, PieceResult, gather};
use crate::error::ReadError;
use crate::observe::Metrics;
use crate::queue::{Owner, Queue, QueuePosition};

/// A piece with its retry limits.
pub(super) struct PieceRun {
    pub(super) queue: Arc<Queue>,
    pub(super) metrics: Metrics,
    pub(super) max_tries: u32,
    pub(super) owner: Owner,
    pub(super) piece: Piece,
    pub(super) deadline: Deadline,
}

/// Delays before a retry if a service is unavailable or full, the same as Loki's.
const FIRST_WAIT: Duration = Duration::from_millis(250);
const LONGEST_WAIT: Duration = Duration::from_secs(5);

impl PieceRun {
    pub(super) async fn run(self, memory: &Arc<QueryBudget>) -> Result<PieceResult, ReadError> {
        let Self { queue, metrics, max_tries, owner, piece, deadline } = self;
        let mut position = QueuePosition::Back;
        let mut wait = FIRST_WAIT;
        for tries in 1.. {
            let ticket = queue.submit(&owner, piece.clone(), deadline, position)?;
            let end = match gather(ticket, memory, deadline).await {
                Ok(result) => {
                    metrics.retries.observe(f64::from(tries - 1));
                    return Ok(result);
                }
                Err(end) => end,
            };
            let is_last = tries >= max_tries || deadline.has_passed();
            match end {
                PieceFailure::Lost if is_last => return Err(ReadError::Lost(tries)),
                // The piece has already waited, so it goes to the front.
                PieceFailure::Lost => position = QueuePosition::Front,
                PieceFailure::Failed(ReadError::Piece(error))
                    if is_transient(error.kind()) && !is_last && wait < deadline.time_left() =>
                {
                    tokio::time::sleep(wait).await;
                    wait = (wait * 2).min(LONGEST_WAIT);
                    position = QueuePosition::Front;
                }
                PieceFailure::Failed(error) => return Err(error),
            }
        }
        Err(ReadError::Lost(max_tries))
    }
}

/// A querier that runs the pieces of many tenants at once may have memory again soon.
fn is_transient(kind: ErrorKind) -> bool {
    kind == ErrorKind::Unavailable || kind.http() == 429
}
