//! The interface between a role, such as the ingester, and the process that runs it.

use std::sync::Arc;

use axum::Router;
use futures_util::future::BoxFuture;
use larch_runtime::{Module, Scope, StartError};
use larch_settings::Blocks;

use crate::host::Host;
use crate::overview::OverviewPart;

/// Implemented by the crate of each role.
pub trait Role {
    /// The name in `-target` and `/services`.
    fn name(&self) -> &'static str;

    /// Requests the role's blocks of the configuration. Called twice: first to collect the names of all
    /// blocks, then to read them.
    fn configure(&mut self, blocks: &mut Blocks<'_, '_>);

    /// Warnings about the role's settings. They are not logged in `build`, so that `-verify-config` shows them too.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Checks files for `-verify-config` whose mistakes the running role only logs.
    fn verify(&self) -> BoxFuture<'static, Result<(), StartError>> {
        Box::pin(async { Ok(()) })
    }

    /// The directory of a role that writes rows to the store. The process notes there which store has them.
    fn data_directory(&self) -> Option<&str> {
        None
    }

    /// Whether the role reads stored segments. If so, the process opens the disk cache for them.
    fn reads_segments(&self) -> bool {
        false
    }

    /// Creates the role. It must not start tasks or open files and sockets, which is the task of its modules.
    fn build(&self, host: &Host) -> Result<Service, StartError>;
}

/// The parts of a role that the process runs.
#[derive(Default)]
pub struct Service {
    /// Started in this order.
    pub modules: Vec<Arc<dyn Module>>,
    pub http: Router,
    /// HTTP routes that limit the size of request bodies themselves.
    pub http_self_bounded: Router,
    /// gRPC services for the members of the cluster.
    pub grpc: Router,
    /// gRPC services that anybody may call.
    pub grpc_for_clients: Router,
    /// Describe the current work of the role.
    pub overview: Vec<OverviewPart>,
}

impl Service {
    /// A role that does nothing yet, but appears in `/services`.
    pub fn listed(name: &'static str) -> Self {
        Self { modules: vec![Arc::new(EmptyModule(name))], ..Self::default() }
    }
}

struct EmptyModule(&'static str);

impl Module for EmptyModule {
    fn name(&self) -> &'static str {
        self.0
    }

    fn start<'a>(&'a self, _: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async { Ok(()) })
    }
}
