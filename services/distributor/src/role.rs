//! Configures and builds the distributor role.

use std::sync::Arc;

use larch_role::{Host, Role, Service};
use larch_runtime::StartError;
use larch_settings::Blocks;

use crate::distributor::Distributor;
use crate::grpc::{self, OwnPushes};
use crate::http::routes;
use crate::inputs::otlp_grpc_routes;
use crate::module::{DistributorModule, NAME};
use crate::settings::DistributorSettings;

/// Configuration blocks of this role.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Config {
    pub distributor: DistributorSettings,
}

/// Creates the role without a configuration.
pub fn role() -> Box<dyn Role> {
    Box::new(DistributorRole::default())
}

#[derive(Debug, Default)]
struct DistributorRole {
    config: Config,
}

impl Role for DistributorRole {
    fn name(&self) -> &'static str {
        NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        self.config = Config { distributor: blocks.section("distributor") };
    }

    fn build(&self, host: &Host) -> Result<Service, StartError> {
        let distributor = Arc::new(Distributor::new(host, self.config.distributor.clone()));
        let max_message = host.settings.server.grpc_server_max_recv_msg_size.as_usize();
        let pushes = Arc::new(OwnPushes(Arc::clone(&distributor)));
        let own = host.grpc_services().pushes(Arc::clone(&pushes) as _);
        let module = DistributorModule { host: host.clone(), pushes, node: host.env.new_node_id() };
        Ok(Service {
            http_self_bounded: routes(Arc::clone(&distributor)),
            overview: vec![Arc::clone(&distributor.activity).overview()],
            grpc: own.into_routes().into_axum_router(),
            grpc_for_clients: grpc::routes(Arc::clone(&distributor), max_message)
                .merge(otlp_grpc_routes(distributor)),
            modules: vec![Arc::new(module)],
            ..Service::default()
        })
    }
}
