//! The process as its roles see it.

use std::io;
use std::path::Path;
use std::sync::Arc;

use larch_api::Tenancy;
use larch_membership::Members;
use larch_rpc::{
    ClusterTransport, GrpcClientSettings, GrpcServices, LocalTransport, MessageLimits, Transport,
};
use larch_runtime::{Env, StartError};
use larch_settings::SharedSettings;
use larch_store::{Catalog, Deletes, Segments, Store};
use larch_telemetry::Registry;
use larch_types::Address;
use larch_wal::Dir;

use crate::tenant_limits::TenantLimits;
use crate::usage::UsageMeter;

/// Everything that the process provides to its roles.
#[derive(Clone)]
pub struct Host {
    pub env: Env,
    pub metrics: Registry,
    pub settings: Arc<SharedSettings>,
    pub limits: TenantLimits,
    pub tenancy: Tenancy,
    /// Counts the bytes that tenants push and scan.
    pub usage: UsageMeter,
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

impl Host {
    /// Like `transport`, but connects to other processes with these settings.
    pub fn transport_with(&self, client: &GrpcClientSettings) -> Result<Arc<dyn Transport>, StartError> {
        if !self.settings.has_cluster() || *client == self.settings.ingester_client.grpc_client_config {
            return Ok(Arc::clone(&self.transport));
        }
        let remote = self.settings.grpc_transport(client, &self.members)?;
        let here = self.here.clone();
        let local = self.local.clone();
        Ok(Arc::new(ClusterTransport { here, local, remote }))
    }

    /// Creates an empty set of gRPC services.
    ///
    /// Processes of a cluster share their settings, so a server accepts what a client may send, and the reverse. With
    /// Loki's defaults alone, clients may send 100 MB, but servers accept 4 MB.
    pub fn grpc_services(&self) -> GrpcServices {
        let server = &self.settings.server;
        let client = &self.settings.ingester_client.grpc_client_config;
        GrpcServices::new(MessageLimits {
            max_receive_bytes: server.grpc_server_max_recv_msg_size.max(client.max_send_msg_size).as_usize(),
            max_send_bytes: server.grpc_server_max_send_msg_size.max(client.max_recv_msg_size).as_usize(),
        })
    }
}

/// Opens a directory on the local disk, or on a simulated disk in tests.
pub type OpenDir = Arc<dyn Fn(&Path) -> io::Result<Arc<dyn Dir>> + Send + Sync>;
