//! Deduplicates pieces that run at the same time (single flight). Identical pieces share one result. The work
//! stops when nobody waits for it any more.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use larch_proto::Piece;
use parking_lot::Mutex;

use super::gather::PieceResult;
use crate::error::ReadError;

pub(super) type SharedResult = Result<Arc<PieceResult>, ReadError>;
type Flight = BoxFuture<'static, SharedResult>;

/// Running pieces, by key.
#[derive(Default)]
pub(super) struct Flights {
    table: Mutex<FlightTable>,
}

#[derive(Default)]
struct FlightTable {
    open: HashMap<Arc<str>, (u64, WeakShared<Flight>)>,
    next: u64,
}

/// Maximum number of shared pieces, about what a hundred tenants can queue by default. Further pieces run
/// unshared.
const MAX_OPEN: usize = 100_000;

/// Builds a key from all fields that affect the result, including limits, which can turn it into an error.
/// The tenants include their label policies. Texts are quoted, so different pieces never have the same key.
pub(super) fn piece_key(piece: &Piece) -> Arc<str> {
    let Piece { tenants, question, start, end, shard, max_bytes, max_series, no_cache, .. } = piece;
    let range = (start.nanos(), end.nanos());
    format!("{tenants:?} {question:?} {range:?} {shard:?} {max_bytes} {max_series} {no_cache}").into()
}

impl Flights {
    /// Joins a running piece or starts it. Returns the future result, and true if this call started it.
    pub(super) fn enter<F>(
        self: &Arc<Self>,
        key: &Arc<str>,
        begin: impl FnOnce() -> F,
    ) -> (Shared<Flight>, bool)
    where
        F: Future<Output = SharedResult> + Send + 'static,
    {
        let mut table = self.table.lock();
        if let Some(known) = table.open.get(key).and_then(|(_, flight)| flight.upgrade()) {
            return (known, false);
        }
        table.next += 1;
        let guard = FlightGuard { flights: Arc::clone(self), key: Arc::clone(key), number: table.next };
        let running = begin();
        let flight: Flight = async move {
            let answer = running.await;
            drop(guard);
            answer
        }
        .boxed();
        let shared = flight.shared();
        if table.open.len() < MAX_OPEN
            && let Some(weak) = shared.downgrade()
        {
            let number = table.next;
            table.open.insert(Arc::clone(key), (number, weak));
        }
        (shared, true)
    }
}

/// Removes a piece from the map when it ends or nobody waits for it.
struct FlightGuard {
    flights: Arc<Flights>,
    key: Arc<str>,
    number: u64,
}

impl Drop for FlightGuard {
    fn drop(&mut self) {
        let mut table = self.flights.table.lock();
        // The same piece may have been started again.
        if table.open.get(&self.key).is_some_and(|(number, _)| *number == self.number) {
            table.open.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join;
    use tokio::sync::oneshot;

    use super::*;

    async fn flight(answer: oneshot::Receiver<u64>) -> SharedResult {
        let bytes = answer.await.map_err(|_| ReadError::Cancelled)?;
        Ok(Arc::new(PieceResult { bytes, ..PieceResult::default() }))
    }

    #[tokio::test]
    async fn identical_pieces_run_once() {
        let flights = Arc::new(Flights::default());
        let key: Arc<str> = "a".into();
        let (sender, receiver) = oneshot::channel();
        let (first, is_own) = flights.enter(&key, || flight(receiver));
        let (second, joined) = flights.enter(&key, || async { Err(ReadError::Cancelled) });
        let (other, is_other) = flights.enter(&"b".into(), || async { Err(ReadError::TimedOut) });
        assert!(is_own && !joined && is_other);
        // The caller that started the piece leaves, but the other one still gets the result.
        drop(first);
        sender.send(7).expect("somebody waits");
        let (second, other) = join(second, other).await;
        assert_eq!(second.expect("an answer").bytes, 7);
        assert_eq!(other.expect_err("a failure"), ReadError::TimedOut);
        assert!(flights.table.lock().open.is_empty());
    }

    #[tokio::test]
    async fn cancels_a_flight_without_callers() {
        let flights = Arc::new(Flights::default());
        let key: Arc<str> = "a".into();
        let (sender, receiver) = oneshot::channel();
        let (first, _) = flights.enter(&key, || flight(receiver));
        drop(first);
        assert!(sender.is_closed() && flights.table.lock().open.is_empty());
        let (again, is_own) = flights.enter(&key, || async { Err(ReadError::TimedOut) });
        assert!(is_own && again.await.is_err());
    }
}
