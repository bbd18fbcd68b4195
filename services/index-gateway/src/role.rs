//! Configures and builds the index gateway role.

use std::sync::Arc;

use larch_role::{Frame, Role, Service};
use larch_runtime::StartError;
use larch_settings::{Blocks, IdleSetting, idle_in};

use crate::metrics::Metrics;
use crate::module::GatewayModule;
use crate::planner::GatewayPlanner;
use crate::settings::{IDLE, IndexGatewaySettings};

/// Configuration blocks of this role.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Config {
    pub index_gateway: IndexGatewaySettings,
}

/// Creates the role without a configuration.
pub fn role() -> Box<dyn Role> {
    Box::new(IndexGateway::default())
}

#[derive(Debug, Default)]
struct IndexGateway {
    config: Config,
}

impl Role for IndexGateway {
    fn name(&self) -> &'static str {
        crate::NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        self.config = Config { index_gateway: blocks.section("index_gateway") };
    }

    fn reads_segments(&self) -> bool {
        true
    }

    fn idle_settings(&self) -> Vec<IdleSetting> {
        idle_in("index_gateway", &IDLE)
    }

    fn build(&self, frame: &Frame) -> Result<Service, StartError> {
        let metrics = Metrics::new(&frame.metrics);
        let planner = GatewayPlanner::new(
            frame.env.clone(),
            frame.segments.clone(),
            frame.limits.clone(),
            frame.deletes.clone(),
            metrics,
        );
        let planner = Arc::new(planner);
        let grpc = frame.grpc_services().planner(Arc::clone(&planner) as Arc<_>);
        let node = frame.env.new_node_id();
        Ok(Service {
            modules: vec![Arc::new(GatewayModule { frame: frame.clone(), node, planner })],
            grpc: grpc.into_routes().into_axum_router(),
            ..Service::default()
        })
    }
}
