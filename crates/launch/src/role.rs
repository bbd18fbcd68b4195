//! The interface between a role, such as the ingester, and the process that runs it.

use std::io;
use std::path::Path;
use std::sync::Arc;

use axum::Router;
use futures_util::future::BoxFuture;
use larch_api::Tenancy;
use larch_membership::Members;
use larch_rpc::{
    ClusterTransport, GrpcClientSettings, GrpcServices, LocalTransport, MessageLimits, Transport,
};
use larch_runtime::{Env, Module, Scope, StartError};
use larch_store::{Catalog, Deletes, Segments, Store};
use larch_telemetry::Registry;
use larch_types::Address;
use larch_wal::Dir;

use crate::blocks::Blocks;
use crate::overrides::TenantLimits;
use crate::settings::SharedSettings;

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

    /// The directory of a role that writes rows to the store. The process notes there which store has them.
    fn data_directory(&self) -> Option<&str> {
        None
    }

    /// Whether the role reads stored segments. If so, the process opens the disk cache for them.
    fn reads_segments(&self) -> bool {
        false
    }

    /// Creates the role. It must not start tasks or open files and sockets, which is the task of its modules.
    fn build(&self, frame: &Frame) -> Result<Service, StartError>;
}

/// Everything that the process provides to its roles.
#[derive(Clone)]
pub struct Frame {
    pub env: Env,
    pub metrics: Registry,
    pub settings: Arc<SharedSettings>,
    pub limits: TenantLimits,
    pub tenancy: Tenancy,
    pub open_dir: OpenDir,
    pub store: Store,
    /// The catalog of stored segments.
    pub catalog: Catalog,
    /// Delete requests. Roles apply them only if `limits` enables retention.
    pub deletes: Deletes,
    /// Reads stored segments. All roles share its caches.
    pub segments: Segments,
    /// Connects to services, in this process and in others.
    pub transport: Arc<dyn Transport>,
    /// Roles register their services here, so that `transport` finds them.
    pub local: LocalTransport,
    /// The known services of the cluster. Roles add their own as soon as these accept calls.
    pub members: Members,
    /// The gRPC address of this process.
    pub here: Address,
}

impl Frame {
    /// Like `transport`, but connects to other processes with these settings.
    pub fn transport_with(&self, client: &GrpcClientSettings) -> Result<Arc<dyn Transport>, StartError> {
        if !self.settings.has_cluster() || *client == self.settings.ingester_client.grpc_client_config {
            return Ok(Arc::clone(&self.transport));
        }
        let remote = self.settings.grpc_transport(client, &self.members)?;
        let (here, local) = (self.here.clone(), self.local.clone());
        Ok(Arc::new(ClusterTransport { here, local, remote }))
    }

    /// Creates an empty set of gRPC services.
    ///
    /// Processes of a cluster share their settings, so a server accepts what a client may send, and the reverse. With
    /// Loki's defaults alone, clients may send 100 MB, but servers accept 4 MB.
    pub fn grpc_services(&self) -> GrpcServices {
        let (server, client) = (&self.settings.server, &self.settings.ingester_client.grpc_client_config);
        GrpcServices::new(MessageLimits {
            max_receive_bytes: server.grpc_server_max_recv_msg_size.max(client.max_send_msg_size).as_usize(),
            max_send_bytes: server.grpc_server_max_send_msg_size.max(client.max_recv_msg_size).as_usize(),
        })
    }
}

/// Opens a directory on the local disk, or on a simulated disk in tests.
pub type OpenDir = Arc<dyn Fn(&Path) -> io::Result<Arc<dyn Dir>> + Send + Sync>;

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
