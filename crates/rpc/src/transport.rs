//! Access to services by their address.

use std::sync::Arc;

use larch_types::Address;

use crate::{Ingester, Overviews, Planner, Pushes, Queries, Replica, Rules, Tail, WorkQueue};

/// Creates clients for the services at an address. This is cheap, does not connect and cannot fail. If
/// nothing listens at the address, calls fail with [`Unavailable`](larch_types::ErrorKind::Unavailable).
pub trait Transport: Send + Sync {
    fn ingester(&self, address: &Address) -> Arc<dyn Ingester>;
    fn replica(&self, address: &Address) -> Arc<dyn Replica>;
    fn planner(&self, address: &Address) -> Arc<dyn Planner>;
    fn work_queue(&self, address: &Address) -> Arc<dyn WorkQueue>;
    fn tail(&self, address: &Address) -> Arc<dyn Tail>;
    fn queries(&self, address: &Address) -> Arc<dyn Queries>;
    fn pushes(&self, address: &Address) -> Arc<dyn Pushes>;
    fn rules(&self, address: &Address) -> Arc<dyn Rules>;
    fn overviews(&self, address: &Address) -> Arc<dyn Overviews>;
}
