//! A pool of connections to other processes.

use std::collections::HashMap;
use std::sync::Arc;

use larch_types::Address;
use parking_lot::Mutex;
use tonic::transport::Channel;

use super::breaker::Breaker;
use super::channel::open;
use super::peer::Peer;
use super::settings::GrpcSettings;

/// Service of a process. Each has separate connections: pulls and tails last for hours, and HTTP/2 servers
/// limit the number of streams per connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum GrpcService {
    Ingester,
    Replica,
    Planner,
    WorkQueue,
    Tail,
    /// Queries, pushes and states of rulers.
    Rules,
    Overview,
}

const SERVICES: [GrpcService; 7] = [
    GrpcService::Ingester,
    GrpcService::Replica,
    GrpcService::Planner,
    GrpcService::WorkQueue,
    GrpcService::Tail,
    GrpcService::Rules,
    GrpcService::Overview,
];

pub(super) struct Pool {
    pub(super) settings: GrpcSettings,
    table: Mutex<LaneTable>,
}

#[derive(Default)]
struct LaneTable {
    services: HashMap<(Address, GrpcService), Connections>,
    /// Incremented at every use, to find the service that was not used for longest.
    uses: u64,
}

struct Connections {
    /// Shared by all services of the process.
    breaker: Arc<Breaker>,
    channels: Vec<Channel>,
    next: usize,
    last_use: u64,
}

impl Pool {
    pub(super) fn new(settings: GrpcSettings) -> Self {
        Self { settings, table: Mutex::default() }
    }

    /// Returns the connections to a service in turn. If there are too many services, the one that was not
    /// used for longest is evicted: its connections finish their running calls and then close.
    pub(super) fn peer(&self, address: &Address, service: GrpcService) -> Peer {
        let mut table = self.table.lock();
        table.uses += 1;
        let now = table.uses;
        let key = (address.clone(), service);
        if !table.services.contains_key(&key) && table.services.len() >= self.settings.max_services.get() {
            table.evict_oldest();
        }
        let GrpcSettings { retry_delay, max_retry_delay, .. } = self.settings;
        let breaker =
            table.breaker(address).unwrap_or_else(|| Arc::new(Breaker::new(retry_delay, max_retry_delay)));
        let new = || Connections { breaker, channels: Vec::new(), next: 0, last_use: now };
        let connections = table.services.entry(key).or_insert_with(new);
        connections.last_use = now;
        let place = connections.next % self.settings.connections_per_service;
        connections.next = place + 1;
        if place == connections.channels.len() {
            connections.channels.push(open(address, &self.settings));
        }
        Peer {
            address: address.clone(),
            channel: connections.channels[place].clone(),
            breaker: Arc::clone(&connections.breaker),
        }
    }
}

impl LaneTable {
    fn breaker(&self, address: &Address) -> Option<Arc<Breaker>> {
        let connections_to = |service| self.services.get(&(address.clone(), service));
        SERVICES.into_iter().find_map(connections_to).map(|connections| Arc::clone(&connections.breaker))
    }

    fn evict_oldest(&mut self) {
        let oldest = self.services.iter().min_by_key(|(_, connections)| connections.last_use);
        if let Some(key) = oldest.map(|(key, _)| key.clone()) {
            self.services.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroUsize;
    use std::time::Duration;

    use super::*;
    use crate::MessageLimits;

    fn pool(connections_per_service: usize, max_services: usize) -> Pool {
        Pool::new(GrpcSettings {
            limits: MessageLimits { max_send_bytes: 1 << 20, max_receive_bytes: 1 << 20 },
            connect_timeout: Duration::from_secs(1),
            keepalive_time: Duration::from_secs(10),
            keepalive_timeout: Duration::from_secs(5),
            connections_per_service: NonZeroUsize::new(connections_per_service).unwrap(),
            max_services: NonZeroUsize::new(max_services).unwrap(),
            connector: Default::default(),
            compression: None,
            retry_delay: Duration::from_secs(1),
            max_retry_delay: Duration::from_secs(5),
        })
    }

    fn services(pool: &Pool) -> usize {
        pool.table.lock().services.len()
    }

    fn connections(pool: &Pool) -> usize {
        pool.table.lock().services.values().map(|service| service.channels.len()).sum()
    }

    #[tokio::test]
    async fn connections_are_used_in_turn() {
        let pool = pool(2, 10);
        let address: Address = "127.0.0.1:1".parse().unwrap();
        for _ in 0..5 {
            pool.peer(&address, GrpcService::Ingester);
        }
        assert_eq!((services(&pool), connections(&pool)), (1, 2));
        pool.peer(&address, GrpcService::Tail);
        assert_eq!((services(&pool), connections(&pool)), (2, 3));
        let one = pool.peer(&address, GrpcService::Ingester);
        let other = pool.peer(&address, GrpcService::Tail);
        assert!(Arc::ptr_eq(&one.breaker, &other.breaker), "the process as a whole is gone or not");
    }

    #[tokio::test]
    async fn the_least_recently_used_service_is_evicted() {
        let pool = pool(1, 2);
        let address = |port: u16| format!("127.0.0.1:{port}").parse::<Address>().unwrap();
        pool.peer(&address(1), GrpcService::Ingester);
        pool.peer(&address(2), GrpcService::Ingester);
        pool.peer(&address(1), GrpcService::Ingester);
        pool.peer(&address(3), GrpcService::Ingester);
        assert_eq!(services(&pool), 2);
        let kept = |port| pool.table.lock().services.contains_key(&(address(port), GrpcService::Ingester));
        assert!(kept(1) && !kept(2) && kept(3));
    }
}
