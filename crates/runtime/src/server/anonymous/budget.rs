//! The sum of all accounts, and the choice of the connections that must give way.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use larch_telemetry::{Counter, Gauge, Registry, Spec};
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::turns::Turns;

/// Room for about a thousand TLS handshakes at once.
const MAX_BYTES: usize = 96 << 20;

/// An eviction sorts all holders, so it frees this much more than necessary.
const FREED_BYTES: usize = MAX_BYTES / 16;

/// An evicted connection keeps its memory until its task runs. Beyond this sum, the others wait for that.
const MAX_BYTES_WITH_EVICTED: usize = MAX_BYTES + MAX_BYTES / 4;

/// Added to each age, so that a large holder gives way even if it has only just arrived.
const MIN_AGE: Duration = Duration::from_millis(10);

const HELD: Spec<0> = Spec {
    name: "larch_anonymous_bytes",
    help: "Estimated memory of connections and requests that are not authenticated yet.",
    labels: [],
};
const EVICTED: Spec<0> = Spec {
    name: "larch_anonymous_evictions_total",
    help: "Connections that were closed because the memory for clients that are not authenticated was used up.",
    labels: [],
};

/// Memory and processor time for anonymous clients. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Budget {
    ledger: Arc<Mutex<Ledger>>,
    pub(super) turns: Turns,
}

/// The part of the budget that one connection holds.
pub(super) struct Share {
    pub(super) budget: Budget,
    number: u64,
    address: IpAddr,
    /// Cancelled when the connection must be dropped at once.
    pub(super) eviction: CancellationToken,
}

struct Ledger {
    next: u64,
    holders: BTreeMap<u64, Holder>,
    bytes: usize,
    /// The part of `bytes` whose holders are evicted.
    evicted_bytes: usize,
    /// Holders that wait for room.
    waiting: BTreeMap<u64, Waker>,
    gauge: Gauge,
    evictions: Counter,
}

struct Holder {
    bytes: usize,
    since: Instant,
    address: IpAddr,
    is_evicted: bool,
    eviction: CancellationToken,
}

impl Budget {
    pub(crate) fn new(metrics: &Registry) -> Self {
        let ledger = Ledger {
            next: 0,
            holders: BTreeMap::new(),
            bytes: 0,
            evicted_bytes: 0,
            waiting: BTreeMap::new(),
            gauge: metrics.gauge(HELD).with([]),
            evictions: metrics.counter(EVICTED).with([]),
        };
        Self { ledger: Arc::new(Mutex::new(ledger)), turns: Turns::default() }
    }

    /// Call it before each new connection, so that those before it get to their requests.
    pub(crate) async fn let_newcomers_pass(&self) {
        self.turns.let_newcomers_pass().await;
    }

    /// The share is empty at first. Its owner must set it to 0 before dropping it.
    pub(super) fn share(&self, address: IpAddr) -> Share {
        let mut ledger = self.ledger.lock();
        ledger.next += 1;
        Share { budget: self.clone(), number: ledger.next, address, eviction: CancellationToken::new() }
    }
}

impl Share {
    /// Never fails. If the budget is exceeded, it evicts holders, possibly this one.
    pub(super) fn set(&self, bytes: usize) {
        let ledger = &mut *self.budget.ledger.lock();
        let holder = ledger.holders.entry(self.number).or_insert_with(|| Holder {
            bytes: 0,
            since: Instant::now(),
            address: self.address,
            is_evicted: self.eviction.is_cancelled(),
            eviction: self.eviction.clone(),
        });
        ledger.bytes = ledger.bytes - holder.bytes + bytes;
        if holder.is_evicted {
            ledger.evicted_bytes = ledger.evicted_bytes - holder.bytes + bytes;
        }
        holder.bytes = bytes;
        if bytes == 0 {
            ledger.holders.remove(&self.number);
            if let Some(waker) = ledger.waiting.remove(&self.number) {
                waker.wake();
            }
        }
        if ledger.bytes - ledger.evicted_bytes > MAX_BYTES {
            ledger.evict();
        }
        if ledger.bytes <= MAX_BYTES_WITH_EVICTED {
            std::mem::take(&mut ledger.waiting).into_values().for_each(Waker::wake);
        }
        ledger.gauge.set(i64::try_from(ledger.bytes).unwrap_or(i64::MAX));
    }

    /// Waits while evicted connections have not freed their memory.
    pub(super) fn poll_room(&self, cx: &Context<'_>) -> Poll<()> {
        let mut ledger = self.budget.ledger.lock();
        if ledger.bytes <= MAX_BYTES_WITH_EVICTED {
            return Poll::Ready(());
        }
        ledger.waiting.insert(self.number, cx.waker().clone());
        Poll::Pending
    }
}

impl Ledger {
    /// Ranks holders by bytes × age × holders with the same address.
    ///
    /// By age alone, a few large heads would push out every newcomer before its handshake ends. By size alone, a flood of
    /// empty connections would do so.
    fn evict(&mut self) {
        let mut holders = Vec::from_iter(self.holders.values_mut().filter(|holder| !holder.is_evicted));
        let mut by_address: BTreeMap<IpAddr, u128> = BTreeMap::new();
        for holder in &holders {
            *by_address.entry(holder.address).or_default() += 1;
        }
        let now = Instant::now();
        holders.sort_by_cached_key(|holder| {
            let age = now.duration_since(holder.since) + MIN_AGE;
            Reverse(holder.bytes as u128 * age.as_micros() * by_address[&holder.address])
        });
        for holder in holders {
            if self.bytes - self.evicted_bytes <= MAX_BYTES - FREED_BYTES {
                return;
            }
            holder.is_evicted = true;
            holder.eviction.cancel();
            self.evicted_bytes += holder.bytes;
            self.evictions.inc();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(1);

    fn hold(budget: &Budget, host: u8, bytes: usize) -> Share {
        let share = budget.share(IpAddr::from([10, 0, 0, host]));
        share.set(bytes);
        share
    }

    /// The number of connections, one each millisecond, that push a handshake from 10.0.0.1 out of a full budget.
    async fn survival(host: u8, bytes: usize) -> usize {
        let budget = Budget::new(&Registry::default());
        let mut flood = Vec::from_iter((0..MAX_BYTES / bytes).map(|_| hold(&budget, host, bytes)));
        tokio::time::advance(Duration::from_secs(1)).await;
        let newcomer = hold(&budget, 1, 100 << 10);
        let mut count = 0;
        while count < 2_000 && !newcomer.eviction.is_cancelled() {
            tokio::time::advance(TICK).await;
            flood.push(hold(&budget, host, bytes));
            if budget.ledger.lock().evicted_bytes > 0 {
                flood.extract_if(.., |share| share.eviction.is_cancelled()).for_each(|share| share.set(0));
            }
            assert!(budget.ledger.lock().bytes <= MAX_BYTES);
            count += 1;
        }
        count
    }

    #[tokio::test(start_paused = true)]
    async fn a_newcomer_outlasts_a_flood_of_any_size() {
        for bytes in [32 << 10, 100 << 10, 2 << 20, 50 << 20] {
            assert!(survival(1, bytes).await > 500, "{bytes}");
        }
        assert_eq!(survival(2, 100 << 10).await, 2_000, "the flood has another address");
    }

    #[tokio::test(start_paused = true)]
    async fn holders_wait_until_the_evicted_are_gone() {
        let budget = Budget::new(&Registry::default());
        let cx = Context::from_waker(Waker::noop());
        let small = hold(&budget, 1, 1);
        let large = hold(&budget, 1, 2 * MAX_BYTES);
        assert!(large.eviction.is_cancelled() && !small.eviction.is_cancelled());
        assert!(small.poll_room(&cx).is_pending());
        large.set(0);
        assert!(budget.ledger.lock().waiting.is_empty() && small.poll_room(&cx).is_ready());
    }
}
