//! Lets anonymous connections take turns at the processors, those that have caused least work first.
//!
//! Otherwise a flood fills the queue of the runtime with thousands of tasks. Authenticated requests would wait behind them,
//! and a newcomer with a key would be evicted before anybody has read its request.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Anonymous connections that may be in the queue of the runtime at once. With fewer, a busy process would admit few
/// clients.
const MAX_RUNNING: usize = 32;

/// A connection reads nothing more in a turn after this much work. Headers of this size decode to 2 MiB at most.
pub(super) const MAX_TURN_BYTES: usize = 16 << 10;

/// Work is counted in bytes, and forgiven at 4 KB/s. A health check every few seconds then runs up no debt.
const DEBT_PER_BYTE: Duration = Duration::from_micros(250);

/// New connections wait in the kernel, where nothing evicts them, for those with less debt than this. It is 64 KB of work:
/// enough for a handshake and a request with a long token.
const ACCEPT_DEBT: Duration = Duration::from_secs(16);

/// Even so, one turn in this many accepts a connection. Otherwise open connections with little debt could keep all others
/// out. The remaining turns are enough for the handshake and the first request of each newcomer.
const ACCEPT_SHARE: u64 = 16;

/// Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Turns(Arc<Mutex<Queue>>);

#[derive(Default)]
struct Queue {
    running: usize,
    next: u64,
    ended_turns: u64,
    waiting: BTreeMap<Place, Waker>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    debt: Duration,
    number: u64,
}

/// A place in the queue, and later a turn. Dropping it ends either.
pub(super) struct Ticket {
    turns: Turns,
    place: Place,
}

/// The recent work of a connection, as the time until it is forgiven.
#[derive(Default)]
pub(super) struct Debt(Option<Instant>);

impl Turns {
    /// Wakes the task when it has its turn. It must yield even if a turn is free, or nobody would ever have to wait.
    pub(super) fn enter(&self, debt: Duration, cx: &Context<'_>) -> Ticket {
        let mut queue = self.0.lock();
        queue.next += 1;
        let place = Place { debt, number: queue.next };
        if queue.running < MAX_RUNNING {
            queue.running += 1;
            cx.waker().wake_by_ref();
        } else {
            queue.waiting.insert(place, cx.waker().clone());
        }
        Ticket { turns: self.clone(), place }
    }

    /// Resolves when no connection with little debt waits, or some of them have had their turn.
    pub(super) async fn let_newcomers_pass(&self) {
        let first = self.0.lock().waiting.first_key_value().map(|(place, _)| place.debt);
        if first.is_none_or(|debt| debt >= ACCEPT_DEBT) {
            return;
        }
        let mut ticket = None;
        poll_fn(|cx| {
            let ticket = ticket.get_or_insert_with(|| self.enter(ACCEPT_DEBT, cx));
            if ticket.has_turn() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}

impl Queue {
    fn pop_next(&mut self) -> Option<Waker> {
        self.ended_turns += 1;
        if self.ended_turns.is_multiple_of(ACCEPT_SHARE) {
            let listeners =
                Place { debt: ACCEPT_DEBT, number: 0 }..Place { debt: ACCEPT_DEBT, number: u64::MAX };
            let first = self.waiting.range(listeners).next().map(|(place, _)| *place);
            if let Some(place) = first {
                return self.waiting.remove(&place);
            }
        }
        self.waiting.pop_first().map(|(_, waker)| waker)
    }
}

impl Ticket {
    pub(super) fn has_turn(&self) -> bool {
        !self.turns.0.lock().waiting.contains_key(&self.place)
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut queue = self.turns.0.lock();
        if queue.waiting.remove(&self.place).is_some() {
            return;
        }
        match queue.pop_next() {
            Some(next) => next.wake(),
            None => queue.running -= 1,
        }
    }
}

impl Debt {
    pub(super) fn add(&mut self, work_bytes: usize) {
        let added = DEBT_PER_BYTE * u32::try_from(work_bytes).unwrap_or(u32::MAX);
        self.0 = Some(Instant::now() + self.remaining() + added);
    }

    pub(super) fn remaining(&self) -> Duration {
        self.0.map_or(Duration::ZERO, |end| end.saturating_duration_since(Instant::now()))
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[test]
    fn newcomers_go_before_further_connections_and_these_before_a_flood() {
        let turns = Turns::default();
        let mut cx = Context::from_waker(Waker::noop());
        let mut flood = Vec::from_iter((0..MAX_RUNNING).map(|_| turns.enter(2 * ACCEPT_DEBT, &cx)));
        let late = turns.enter(2 * ACCEPT_DEBT, &cx);
        assert!(pin!(turns.let_newcomers_pass()).poll(&mut cx).is_ready());

        drop(turns.enter(Duration::ZERO, &cx));
        let newcomer = turns.enter(Duration::ZERO, &cx);
        let mut accepting = pin!(turns.let_newcomers_pass());
        assert!(accepting.as_mut().poll(&mut cx).is_pending() && !newcomer.has_turn());
        flood.pop();
        assert!(accepting.as_mut().poll(&mut cx).is_pending() && newcomer.has_turn());
        drop(newcomer);
        assert!(!late.has_turn() && accepting.poll(&mut cx).is_ready() && late.has_turn());
        drop((flood, late));
        assert_eq!(turns.0.lock().running, 0);
    }

    #[test]
    fn many_connections_with_little_debt_do_not_keep_further_ones_out() {
        let turns = Turns::default();
        let mut cx = Context::from_waker(Waker::noop());
        let mut flood = Vec::from_iter((0..1500).map(|_| turns.enter(Duration::ZERO, &cx)));
        let mut accepting = pin!(turns.let_newcomers_pass());
        for _ in 0..ACCEPT_SHARE {
            assert!(accepting.as_mut().poll(&mut cx).is_pending());
            drop(flood.remove(0));
        }
        assert!(accepting.poll(&mut cx).is_ready());
    }
}
