//! Configures and builds the distributor role.

use std::sync::Arc;

use larch_role::{Frame, Role, Service};
use larch_runtime::StartError;
use larch_settings::{Blocks, IdleSetting, idle_in};

use crate::distributor::Distributor;
use crate::grpc::{self, OwnPushes};
use crate::http::routes;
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

    fn build(&self, frame: &Frame) -> Result<Service, StartError> {
        let distributor = Arc::new(Distributor::new(frame, self.config.distributor.clone()));
        let max_message = frame.settings.server.grpc_server_max_recv_msg_size.as_usize();
        let pushes = Arc::new(OwnPushes(Arc::clone(&distributor)));
        let own = frame.grpc_services().pushes(Arc::clone(&pushes) as _);
        let module = DistributorModule { frame: frame.clone(), pushes, node: frame.env.new_node_id() };
        let pages = distributor.pages(frame);
        Ok(Service {
            http: pages.routes(),
            http_self_bounded: routes(Arc::clone(&distributor)),
            grpc: own.into_routes().into_axum_router(),
            grpc_for_clients: grpc::routes(distributor, max_message),
            modules: vec![Arc::new(module)],
        })
    }
}
