//! Chooses between calls in this process and calls over the network.

use std::sync::Arc;

use larch_types::Address;

use crate::{
    GrpcTransport, Ingester, LocalTransport, Overviews, Planner, Pushes, Queries, Replica, Rules, Tail,
    Transport, WorkQueue,
};

/// Calls the services at the own address directly, and all others over gRPC.
#[derive(Clone)]
pub struct ClusterTransport {
    pub here: Address,
    pub local: LocalTransport,
    pub remote: GrpcTransport,
}

impl ClusterTransport {
    fn route(&self, address: &Address) -> &dyn Transport {
        if *address == self.here { &self.local } else { &self.remote }
    }
}

impl Transport for ClusterTransport {
    fn ingester(&self, address: &Address) -> Arc<dyn Ingester> {
        self.route(address).ingester(address)
    }

    fn replica(&self, address: &Address) -> Arc<dyn Replica> {
        self.route(address).replica(address)
    }

    fn planner(&self, address: &Address) -> Arc<dyn Planner> {
        self.route(address).planner(address)
    }

    fn work_queue(&self, address: &Address) -> Arc<dyn WorkQueue> {
        self.route(address).work_queue(address)
    }

    fn tail(&self, address: &Address) -> Arc<dyn Tail> {
        self.route(address).tail(address)
    }

    fn queries(&self, address: &Address) -> Arc<dyn Queries> {
        self.route(address).queries(address)
    }

    fn pushes(&self, address: &Address) -> Arc<dyn Pushes> {
        self.route(address).pushes(address)
    }

    fn rules(&self, address: &Address) -> Arc<dyn Rules> {
        self.route(address).rules(address)
    }

    fn overviews(&self, address: &Address) -> Arc<dyn Overviews> {
        self.route(address).overviews(address)
    }
}
