//! Limits for the delete requests of a tenant. Every reader keeps them in memory, and they are never deleted.

use std::time::Duration;

use larch_limits::DeletionMode;
use larch_runtime::{FairQueue, Turn};
use larch_store::{DeleteRequest, DeleteState, FilterPanic, MAX_FILTER_BYTES, NewDelete};
use larch_types::{ErrorKind, Span, TenantId};

/// The compactor makes a few calls to the store for each of them in each round.
const MAX_UNPROCESSED: usize = 1_000;

/// Cancelled requests count only for these limits. They allow for the most unprocessed requests every three days, which
/// is how long processing takes.
const RECENT_DAYS: i64 = 30;
const MAX_RECENT: usize = 10_000;
const MAX_RECENT_BYTES: usize = 4 << 20;

/// Half of the limit of readers, because two compactors can accept requests at the same moment, and a restore adds some.
pub(super) const MAX_COMPILED_BYTES: u64 = MAX_FILTER_BYTES / 2;

/// Calls of each kind that run at the same time. They mostly wait for the store.
const PARALLEL_CALLS: usize = 32;

/// The ruler's API waits as long.
const MAX_WAIT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "the tenant has {MAX_UNPROCESSED} delete requests that are not processed yet; wait for them, or delete more \
         with one request: |= \"a\" or \"b\""
    )]
    Unprocessed,
    #[error(
        "the tenant has created too many delete requests in the last {RECENT_DAYS} days (limit: {MAX_RECENT} requests \
         with {MAX_RECENT_BYTES} bytes of queries); try again later"
    )]
    Recent,
    #[error(
        "the delete requests of the tenant would need too much memory (limit: {MAX_COMPILED_BYTES} bytes); use fewer \
         or simpler regular expressions, or cancel older requests, processed ones with force=processed"
    )]
    Memory,
    #[error("invalid query expression: {0}")]
    Query(String),
    #[error("too many calls about delete requests are waiting; try again later")]
    Busy,
    #[error(transparent)]
    Panic(#[from] FilterPanic),
}

/// A tenant creates one request at a time, so that parallel calls cannot exceed the limits together. Cancelling never waits.
#[derive(Debug)]
pub(crate) struct Turns {
    pub(super) create: FairQueue,
    pub(super) list: FairQueue,
}

impl Default for Turns {
    fn default() -> Self {
        Self { create: FairQueue::new(PARALLEL_CALLS, 1), list: FairQueue::new(PARALLEL_CALLS, 1) }
    }
}

impl Refusal {
    pub(super) const fn kind(&self) -> ErrorKind {
        match self {
            Self::Unprocessed | Self::Recent | Self::Busy => ErrorKind::TooMany,
            Self::Memory | Self::Query(_) => ErrorKind::Invalid,
            Self::Panic(_) => ErrorKind::Internal,
        }
    }
}

pub(super) async fn turn(queue: &FairQueue, tenant: &TenantId) -> Result<Turn, Refusal> {
    tokio::time::timeout(MAX_WAIT, queue.turn(tenant)).await.map_err(|_| Refusal::Busy)
}

/// Checks the limits that need no compiling.
pub(super) fn check_counts(
    known: &[DeleteRequest],
    new: &NewDelete,
    mode: DeletionMode,
) -> Result<(), Refusal> {
    let unprocessed =
        known.iter().filter(|one| matches!(one.state, DeleteState::Received | DeleteState::Started));
    // In other modes, no request is ever processed.
    if mode == DeletionMode::FilterAndDelete && unprocessed.count() >= MAX_UNPROCESSED {
        return Err(Refusal::Unprocessed);
    }
    let recent = known.iter().filter(|one| new.created.since(one.created) < Span::from_days(RECENT_DAYS));
    let bytes: usize = recent.clone().map(|one| one.query.len()).sum();
    if recent.count() >= MAX_RECENT || bytes + new.query.len() > MAX_RECENT_BYTES {
        return Err(Refusal::Recent);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use larch_types::{DeleteRequestId, Timestamp};

    use super::*;

    #[test]
    fn numbers_and_texts_are_limited() {
        use DeleteState::{Cancelled, Finished, Received, Started};
        use DeletionMode::{FilterAndDelete, FilterOnly};
        let now = Timestamp::from_secs(1_790_000_000);
        let new = NewDelete { query: "{}".to_owned(), start: now, end: now, created: now };
        for (count, state, days, length, mode, want) in [
            (999, Received, 0, 9, FilterAndDelete, Ok(())),
            (1_000, Received, 0, 9, FilterAndDelete, Err(Refusal::Unprocessed)),
            (1_000, Started, 99, 9, FilterAndDelete, Err(Refusal::Unprocessed)),
            (1_000, Received, 0, 9, FilterOnly, Ok(())),
            (9_999, Finished, 29, 9, FilterAndDelete, Ok(())),
            (10_000, Cancelled, 29, 9, FilterAndDelete, Err(Refusal::Recent)),
            (10_000, Cancelled, 30, 9, FilterAndDelete, Ok(())),
            (64, Cancelled, 0, 1 << 16, FilterOnly, Err(Refusal::Recent)),
        ] {
            let id = DeleteRequestId::from_u128(1);
            let query = "x".repeat(length);
            let created = now.minus(Span::from_days(days));
            let known = vec![DeleteRequest { id, query, start: now, end: now, created, state }; count];
            assert_eq!(check_counts(&known, &new, mode), want, "{count} {state:?} {days}");
        }
    }
}
