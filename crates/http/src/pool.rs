//! Keeps connections between requests.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::connection::Connection;
use crate::url::Origin;

pub(crate) struct Pool {
    /// The oldest is first.
    idle: Mutex<Vec<Idle>>,
    idle_timeout: Duration,
    max_idle_per_host: usize,
}

struct Idle {
    server: Origin,
    connection: Connection,
    since: Instant,
}

impl Pool {
    pub(crate) fn new(idle_timeout: Duration, max_idle_per_host: usize) -> Self {
        Self { idle: Mutex::default(), idle_timeout, max_idle_per_host }
    }

    /// Returns an idle connection that is still open.
    pub(crate) async fn take(&self, server: &Origin) -> Option<Connection> {
        loop {
            let mut connection = self.take_newest(server)?;
            if connection.is_usable().await {
                return Some(connection);
            }
        }
    }

    /// Keeps a connection whose response was read to its end.
    pub(crate) fn put_back(&self, server: Origin, mut connection: Connection) {
        let mut idle = self.idle.lock();
        let count = idle.iter().filter(|idle| idle.server == server).count();
        if !connection.has_ended() && count < self.max_idle_per_host {
            idle.push(Idle { server, connection, since: Instant::now() });
        }
    }

    /// Also closes the expired connections to all servers.
    fn take_newest(&self, server: &Origin) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let expired = idle.partition_point(|idle| idle.since.elapsed() >= self.idle_timeout);
        idle.drain(..expired);
        let newest = idle.iter().rposition(|idle| idle.server == *server)?;
        Some(idle.remove(newest).connection)
    }
}
