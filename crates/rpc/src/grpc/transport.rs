//! gRPC clients for services in other processes.

use std::sync::Arc;

use larch_types::Address;

use super::client_calls::Remote;
use super::pool::{GrpcService, Pool};
use super::settings::GrpcSettings;
use crate::{Ingester, Overviews, Planner, Pushes, Queries, Replica, Rules, Tail, Transport, WorkQueue};

/// Calls services in other processes. Connections open at the first call, are reused, and open again after
/// they broke.
#[derive(Clone)]
pub struct GrpcTransport {
    pool: Arc<Pool>,
}

impl GrpcTransport {
    pub fn new(settings: GrpcSettings) -> Self {
        Self { pool: Arc::new(Pool::new(settings)) }
    }

    fn remote(&self, address: &Address, service: GrpcService) -> Arc<Remote> {
        let GrpcSettings { limits, compression, .. } = self.pool.settings;
        Arc::new(Remote { peer: self.pool.peer(address, service), limits, compression })
    }
}

/// Must be used inside a tokio runtime.
impl Transport for GrpcTransport {
    fn ingester(&self, address: &Address) -> Arc<dyn Ingester> {
        self.remote(address, GrpcService::Ingester)
    }

    fn replica(&self, address: &Address) -> Arc<dyn Replica> {
        self.remote(address, GrpcService::Replica)
    }

    fn planner(&self, address: &Address) -> Arc<dyn Planner> {
        self.remote(address, GrpcService::Planner)
    }

    fn work_queue(&self, address: &Address) -> Arc<dyn WorkQueue> {
        self.remote(address, GrpcService::WorkQueue)
    }

    fn tail(&self, address: &Address) -> Arc<dyn Tail> {
        self.remote(address, GrpcService::Tail)
    }

    fn queries(&self, address: &Address) -> Arc<dyn Queries> {
        self.remote(address, GrpcService::Rules)
    }

    fn pushes(&self, address: &Address) -> Arc<dyn Pushes> {
        self.remote(address, GrpcService::Rules)
    }

    fn rules(&self, address: &Address) -> Arc<dyn Rules> {
        self.remote(address, GrpcService::Rules)
    }

    fn overviews(&self, address: &Address) -> Arc<dyn Overviews> {
        self.remote(address, GrpcService::Overview)
    }
}
