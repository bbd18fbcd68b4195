//! Configures and builds the index gateway role.

use std::sync::Arc;

use larch_role::{Host, Role, Service};
use larch_runtime::StartError;
use larch_settings::Blocks;

use crate::metrics::Metrics;
use crate::module::GatewayModule;
use crate::planner::GatewayPlanner;

/// Creates the role.
pub fn role() -> Box<dyn Role> {
    Box::new(IndexGateway)
}

#[derive(Debug)]
struct IndexGateway;

impl Role for IndexGateway {
    fn name(&self) -> &'static str {
        crate::NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        blocks.only_ignored_keys("index_gateway");
    }

    fn reads_segments(&self) -> bool {
        true
    }

    fn build(&self, host: &Host) -> Result<Service, StartError> {
        let metrics = Metrics::new(&host.metrics);
        let planner = GatewayPlanner::new(
            host.env.clone(),
            host.segments.clone(),
            host.limits.clone(),
            host.deletes.clone(),
            metrics,
        );
        let planner = Arc::new(planner);
        let grpc = host.grpc_services().planner(Arc::clone(&planner) as Arc<_>);
        let node = host.env.new_node_id();
        Ok(Service {
            modules: vec![Arc::new(GatewayModule { host: host.clone(), node, planner })],
            grpc: grpc.into_routes().into_axum_router(),
            ..Service::default()
        })
    }
}
