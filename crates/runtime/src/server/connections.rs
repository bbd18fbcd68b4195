//! Open connections of one listener.
//!
//! Their number is limited. When the limit is reached, the oldest connections that are anonymous or idle are closed,
//! so that clients cannot block others by opening connections.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use larch_telemetry::{Gauge, GaugeGuard};
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::server::anonymous::{Account, Budget};

/// Closes one connection in sixteen at once, because closing takes up to [`CLOSE_TIME`] and more clients may be
/// waiting.
const FREED_SHARE: usize = 16;

/// Time for an idle connection to close. An HTTP/2 client has to confirm it.
pub(super) const CLOSE_TIME: Duration = Duration::from_secs(1);

/// Cheap to clone.
#[derive(Clone)]
pub(super) struct Connections(Arc<ConnectionLimit>);

struct ConnectionLimit {
    permits: Arc<Semaphore>,
    bound: usize,
    open: Mutex<ConnectionTable>,
    gauge: Gauge,
    budget: Budget,
}

#[derive(Default)]
struct ConnectionTable {
    next: u64,
    connections: BTreeMap<u64, Connection>,
}

/// A permit for one connection. It belongs to the socket, which outlives the HTTP connection if that becomes a
/// websocket.
pub(super) struct ConnectionPermit {
    _permit: OwnedSemaphorePermit,
    _counted: GaugeGuard,
}

/// One connection that speaks HTTP. Cheap to clone.
#[derive(Clone)]
pub(super) struct Connection(Arc<ConnectionActivity>);

struct ConnectionActivity {
    usage: Mutex<Usage>,
    /// Notified when the connection must close for another client.
    must_close: Notify,
    account: Account,
}

#[derive(Debug, Clone, Copy)]
struct Usage {
    requests: usize,
    idle_since: Instant,
    /// On a port for members, whether the peer has not proved to be one.
    is_stranger: bool,
}

/// A connection that may have to give way.
struct Candidate {
    connection: Connection,
    usage: Usage,
    is_anonymous: bool,
}

/// Marks the connection as active until the response is written.
pub(super) struct ActiveRequest(Connection);

/// A new connection.
pub(super) struct Admission {
    pub(super) permit: ConnectionPermit,
    pub(super) entry: Entry,
}

/// An entry in the list of connections. Dropping it removes the connection.
pub(super) struct Entry {
    pub(super) connection: Connection,
    connections: Connections,
    number: u64,
}

impl Connections {
    pub(super) fn new(bound: usize, gauge: Gauge, budget: Budget) -> Self {
        let bound = bound.clamp(1, Semaphore::MAX_PERMITS);
        let permits = Arc::new(Semaphore::new(bound));
        Self(Arc::new(ConnectionLimit { permits, bound, open: Mutex::default(), gauge, budget }))
    }

    /// Waits for a permit. Closes other connections if none is free.
    ///
    /// # Cancel safety
    /// Dropping the future takes no permit.
    pub(super) async fn admit(&self, address: IpAddr) -> Admission {
        self.0.budget.let_newcomers_pass().await;
        loop {
            let mut permit = Arc::clone(&self.0.permits).try_acquire_owned().ok();
            if permit.is_none() {
                self.evict(self.0.bound.div_ceil(FREED_SHARE));
                let waiting = Arc::clone(&self.0.permits).acquire_owned();
                // Other connections may become idle in the meantime, so try again after a timeout.
                permit = tokio::time::timeout(CLOSE_TIME, waiting).await.ok().and_then(Result::ok);
            }
            if let Some(permit) = permit {
                let permit = ConnectionPermit { _permit: permit, _counted: self.0.gauge.hold(1) };
                return Admission { permit, entry: self.enter(address) };
            }
        }
    }

    fn enter(&self, address: IpAddr) -> Entry {
        let connection = Connection::new(Account::open(&self.0.budget, address));
        let mut open = self.0.open.lock();
        let number = open.next;
        open.next += 1;
        open.connections.insert(number, connection.clone());
        Entry { connection, connections: self.clone(), number }
    }

    /// Closes up to `count` connections, starting with those whose last request ended longest ago. It takes anonymous
    /// ones if there are so many that the newest stay. Otherwise it takes those of strangers, or if there are none,
    /// those that are anonymous or have no request.
    fn evict(&self, count: usize) {
        let open: Vec<Connection> = self.0.open.lock().connections.values().cloned().collect();
        let mut found = Vec::new();
        for connection in open {
            let usage = *connection.0.usage.lock();
            found.push(Candidate { usage, is_anonymous: connection.account().is_anonymous(), connection });
        }
        if found.iter().filter(|candidate| candidate.is_anonymous).count() > 2 * count {
            found.retain(|candidate| candidate.is_anonymous);
        } else if found.iter().any(|candidate| candidate.usage.is_stranger) {
            found.retain(|candidate| candidate.usage.is_stranger);
        } else {
            found.retain(|candidate| candidate.is_anonymous || candidate.usage.requests == 0);
        }
        found.sort_by_key(|candidate| candidate.usage.idle_since);
        for Candidate { connection, usage, is_anonymous } in found.into_iter().take(count) {
            if is_anonymous || usage.is_stranger {
                connection.account().evict();
            } else {
                connection.close();
            }
        }
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.connections.0.open.lock().connections.remove(&self.number);
        self.connection.account().exempt();
    }
}

impl Connection {
    fn new(account: Account) -> Self {
        let usage = Mutex::new(Usage { requests: 0, idle_since: Instant::now(), is_stranger: false });
        Self(Arc::new(ConnectionActivity { usage, must_close: Notify::new(), account }))
    }

    pub(super) fn account(&self) -> &Account {
        &self.0.account
    }

    pub(super) fn begin_request(&self) -> ActiveRequest {
        self.0.usage.lock().requests += 1;
        ActiveRequest(self.clone())
    }

    pub(super) fn has_requests(&self) -> bool {
        self.0.usage.lock().requests > 0
    }

    fn idle_since(&self) -> Option<Instant> {
        let usage = *self.0.usage.lock();
        (usage.requests == 0).then_some(usage.idle_since)
    }

    pub(super) fn set_stranger(&self, is_stranger: bool) {
        self.0.usage.lock().is_stranger = is_stranger;
    }

    pub(super) fn is_stranger(&self) -> bool {
        self.0.usage.lock().is_stranger
    }

    pub(super) fn close(&self) {
        self.0.must_close.notify_one();
    }

    /// Resolves after [`Connection::close`].
    pub(super) async fn must_close(&self) {
        self.0.must_close.notified().await;
    }

    /// Resolves when there was no request for this time.
    pub(super) async fn idle_for(&self, allowed: Duration) {
        let mut wait = allowed;
        loop {
            tokio::time::sleep(wait).await;
            wait = match self.idle_since() {
                None => allowed,
                Some(since) => allowed.saturating_sub(since.elapsed()),
            };
            if wait.is_zero() {
                return;
            }
        }
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        let mut usage = self.0.0.usage.lock();
        usage.requests -= 1;
        usage.idle_since = Instant::now();
    }
}

#[cfg(test)]
pub(super) mod tests {
    use larch_telemetry::Registry;

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);
    const CLIENT: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    pub(crate) fn new_connection() -> Connection {
        Connection::new(Account::open(&Budget::new(&Registry::default()), CLIENT))
    }

    async fn is_closed(connection: &Connection) -> bool {
        tokio::time::timeout(Duration::ZERO, connection.must_close()).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn the_longest_idle_connection_gives_way() {
        let connections = Connections::new(3, Gauge::default(), Budget::new(&Registry::default()));
        let mut open = Vec::new();
        for _ in 0..3 {
            let admission = connections.admit(CLIENT).await;
            admission.entry.connection.account().exempt();
            open.push(admission);
            tokio::time::sleep(MINUTE).await;
        }
        let request = open[0].entry.connection.begin_request();
        assert!(
            tokio::time::timeout(CLOSE_TIME / 2, connections.admit(CLIENT)).await.is_err(),
            "all are taken"
        );
        assert!(!is_closed(&open[0].entry.connection).await, "it has a request");
        assert!(is_closed(&open[1].entry.connection).await);
        assert!(!is_closed(&open[2].entry.connection).await, "it is idle for less long");
        drop(open.remove(1));
        let admission = connections.admit(CLIENT).await;
        assert_eq!(connections.0.gauge.get(), 3);
        drop((admission, request, open));
        assert_eq!((connections.0.gauge.get(), connections.0.open.lock().connections.len()), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn idle_time_begins_with_the_last_answer() {
        let connection = new_connection();
        let begun = Instant::now();
        let requests = async {
            tokio::time::sleep(MINUTE / 2).await;
            let request = connection.begin_request();
            tokio::time::sleep(MINUTE).await;
            drop(request);
        };
        futures_util::future::join(connection.idle_for(MINUTE), requests).await;
        assert_eq!(begun.elapsed().as_secs(), 150);
    }
}
