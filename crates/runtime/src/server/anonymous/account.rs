//! Estimates the memory that one connection holds for an anonymous client.
//!
//! The buffers of HTTP and TLS do not tell their size. They never shrink, and one byte of a header or a frame can keep a
//! whole buffer alive. So each byte that was received or answered counts until a request is authenticated.

use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use parking_lot::Mutex;

use super::budget::{Budget, Share};
use super::turns::{Debt, MAX_TURN_BYTES, Ticket};

/// The task of a connection, and the two first buffers of HTTP/1.
const CONNECTION_BYTES: usize = 32 << 10;

/// Once a request was authenticated, the connection may hold this much without a share. Usual requests then do not touch
/// the budget, and an idle connection of a collector is never evicted.
const ALLOWANCE: usize = 64 << 10;

/// Beyond this, a connection closes after its response. Otherwise the health checks of a load balancer would add up.
const MAX_KEPT_BYTES: usize = 512 << 10;

/// Beyond this, a connection reads nothing while a request waits for its check. An HTTP/2 client may send 16 MiB of pushes
/// while its key is fetched, and must not be evicted for that.
const MAX_READ_AHEAD_BYTES: usize = 1 << 20;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Account(Arc<Shared>);

struct Shared {
    share: Share,
    balance: Mutex<Balance>,
}

#[derive(Default)]
pub(super) struct Balance {
    /// Memory that may be in use until the connection closes.
    pub(super) kept_bytes: usize,
    /// Memory of an HTTP/2 head that is partly decoded.
    pub(super) unfinished_bytes: usize,
    /// Memory of the open requests that are not authenticated.
    pub(super) request_bytes: usize,
    /// Open requests that are neither authenticated nor answered.
    pub(super) undecided: usize,
    /// Open requests that are authenticated. Their endpoints bound what the connection receives meanwhile.
    pub(super) authenticated: usize,
    pub(super) was_authenticated: bool,
    /// The peer is a member of the cluster, or the connection has ended or become a websocket.
    pub(super) is_exempt: bool,
    /// The work since the last authenticated request.
    pub(super) debt: Debt,
    /// The work since the connection was last polled.
    pub(super) turn_bytes: usize,
    /// The size of the share.
    billed: usize,
    paused_reader: Option<Waker>,
    /// Woken when the connection needs no more turns.
    queued_task: Option<Waker>,
}

impl Account {
    /// The owner must call [`Account::exempt`] when the connection ends.
    pub(crate) fn open(budget: &Budget, address: IpAddr) -> Self {
        let account = Self(Arc::new(Shared { share: budget.share(address), balance: Mutex::default() }));
        account.keep(CONNECTION_BYTES);
        account
    }

    /// Charges memory that may stay in use until the connection closes.
    pub(crate) fn keep(&self, bytes: usize) {
        self.change(|balance| balance.charge(bytes, 0));
    }

    /// Runs the future of the connection. While that holds a share, each poll waits for a turn.
    pub(crate) async fn take_turns<T>(&self, mut connection: Pin<&mut impl Future<Output = T>>) -> T {
        let mut ticket = None;
        poll_fn(|cx| {
            ready!(self.poll_turn(&mut ticket, cx));
            let polled = connection.as_mut().poll(cx);
            ticket = None;
            polled
        })
        .await
    }

    fn poll_turn(&self, ticket: &mut Option<Ticket>, cx: &Context<'_>) -> Poll<()> {
        let mut balance = self.0.balance.lock();
        if balance.needs_turns() && !ticket.as_ref().is_some_and(Ticket::has_turn) {
            ticket.get_or_insert_with(|| self.0.share.budget.turns.enter(balance.debt.remaining(), cx));
            balance.queued_task = Some(cx.waker().clone());
            return Poll::Pending;
        }
        balance.queued_task = None;
        balance.turn_bytes = 0;
        Poll::Ready(())
    }

    /// Releases the memory of the connection, and charges nothing more.
    pub(crate) fn exempt(&self) {
        self.change(|balance| balance.is_exempt = true);
    }

    /// Whether the client has never proved an identity.
    pub(crate) fn is_anonymous(&self) -> bool {
        let balance = self.0.balance.lock();
        !balance.was_authenticated && !balance.is_exempt
    }

    /// Whether the client should continue on a new connection.
    pub(crate) fn is_overdrawn(&self) -> bool {
        let balance = self.0.balance.lock();
        !balance.is_trusted() && balance.kept_bytes > MAX_KEPT_BYTES
    }

    /// Makes the task of the connection drop it at once.
    pub(crate) fn evict(&self) {
        self.0.share.eviction.cancel();
    }

    pub(crate) fn is_evicted(&self) -> bool {
        self.0.share.eviction.is_cancelled()
    }

    pub(crate) async fn evicted(&self) {
        self.0.share.eviction.cancelled().await;
    }

    /// Waits until the connection may read. Returns whether the bytes will be charged.
    pub(super) fn poll_read_permit(&self, cx: &Context<'_>) -> Poll<bool> {
        let mut balance = self.0.balance.lock();
        if balance.is_trusted() {
            return Poll::Ready(false);
        }
        if balance.is_paused() {
            balance.paused_reader = Some(cx.waker().clone());
            return Poll::Pending;
        }
        if balance.needs_turns() {
            if balance.turn_bytes >= MAX_TURN_BYTES {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            ready!(self.0.share.poll_room(cx));
        }
        Poll::Ready(true)
    }

    pub(super) fn read<T>(&self, look: impl FnOnce(&Balance) -> T) -> T {
        look(&self.0.balance.lock())
    }

    pub(super) fn change(&self, edit: impl FnOnce(&mut Balance)) {
        let mut balance = self.0.balance.lock();
        edit(&mut balance);
        let bytes = balance.billable_bytes();
        if bytes != balance.billed {
            balance.billed = bytes;
            self.0.share.set(bytes);
        }
        if !balance.is_paused()
            && let Some(reader) = balance.paused_reader.take()
        {
            reader.wake();
        }
        if !balance.needs_turns()
            && let Some(task) = balance.queued_task.take()
        {
            task.wake();
        }
    }
}

impl Balance {
    pub(super) fn charge(&mut self, kept_bytes: usize, work_bytes: usize) {
        if !self.is_trusted() {
            self.kept_bytes = self.kept_bytes.saturating_add(kept_bytes);
            self.debt.add(work_bytes);
        }
    }

    pub(super) fn needs_turns(&self) -> bool {
        !self.is_trusted() && self.billed > 0
    }

    fn is_trusted(&self) -> bool {
        self.is_exempt || self.authenticated > 0
    }

    fn is_paused(&self) -> bool {
        !self.is_trusted() && self.undecided > 0 && self.kept_bytes > MAX_READ_AHEAD_BYTES
    }

    /// The tasks of HTTP/2 requests end a moment after their connection.
    fn billable_bytes(&self) -> usize {
        let connection_bytes = if self.is_exempt { 0 } else { self.kept_bytes + self.unfinished_bytes };
        let allowance = if self.was_authenticated { ALLOWANCE } else { 0 };
        (connection_bytes + self.request_bytes).saturating_sub(allowance)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::body::Body;
    use http::{Request, Response};
    use larch_telemetry::Registry;

    use super::*;
    use crate::server::anonymous::{RequestCharge, mark_authenticated};

    fn open() -> Account {
        Account::open(&Budget::new(&Registry::default()), IpAddr::from([10, 0, 0, 1]))
    }

    fn billed(account: &Account) -> usize {
        account.0.balance.lock().billed
    }

    #[test]
    fn a_key_frees_the_connection_only_while_its_request_runs() {
        let account = open();
        let cx = Context::from_waker(Waker::noop());
        let mut request = Request::new(());
        let charge = RequestCharge::new(&account, &mut request);
        account.keep(2 * MAX_READ_AHEAD_BYTES);
        assert!(account.is_anonymous() && account.poll_read_permit(&cx).is_pending());

        mark_authenticated(request.extensions());
        account.keep(10 << 20);
        assert_eq!((billed(&account), account.poll_read_permit(&cx)), (0, Poll::Ready(false)));
        drop(charge);
        account.keep(ALLOWANCE + 7);
        assert_eq!((billed(&account), account.is_anonymous()), (7, false));
    }

    #[test]
    fn responses_add_up_until_the_connection_ends() {
        let account = open();
        let mut request = Request::new(());
        let charge = RequestCharge::new(&account, &mut request);
        charge.answer(&Response::new(Body::from(vec![0; MAX_KEPT_BYTES])));
        assert!(account.is_overdrawn());
        account.exempt();
        assert!(billed(&account) > 0, "the request is still open");
        drop(charge);
        mark_authenticated(request.extensions());
        assert_eq!((billed(&account), account.0.balance.lock().authenticated), (0, 0));
    }

    fn request_with_header(bytes: usize) -> Request<()> {
        Request::builder().header("x", "x".repeat(bytes)).body(()).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_decoded_head_counts_as_work() {
        let account = open();
        let _charge = RequestCharge::new(&account, &mut request_with_header(900_000));
        assert!(account.read(|balance| balance.debt.remaining()) > Duration::from_secs(200));
    }

    #[test]
    fn a_large_head_stays_charged_until_its_request_ends() {
        let account = open();
        let mut request = request_with_header(900_000);
        let charge = RequestCharge::new(&account, &mut request);
        mark_authenticated(request.extensions());
        assert!(billed(&account) > 900_000);
        drop(charge);
        assert_eq!(billed(&account), 0);
    }
}
