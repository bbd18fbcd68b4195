//! The settings that all roles share, and the result of loading them.

use larch_config::{Effective, Environment, Node, Problem};
use larch_limits::{LimitsSettings, OperationalSettings, RuntimeConfigSettings};
use larch_membership::{MemberlistSettings, Members};
use larch_rpc::{GrpcClientSettings, GrpcSettings, GrpcTransport, IngesterClientSettings};
use larch_runtime::{ServerSettings, StartError};
use larch_store::{ChunkStoreSettings, SchemaSettings, StorageSettings};
use larch_telemetry::TracingSettings;

use crate::blocks::Blocks;
use crate::common::CommonSettings;
use crate::targets::RoleSelection;
use crate::top::TopSettings;

/// Settings that all roles share.
#[derive(Debug, Clone, Default)]
pub struct SharedSettings {
    pub top: TopSettings,
    pub server: ServerSettings,
    pub common: CommonSettings,
    pub memberlist: MemberlistSettings,
    pub tracing: TracingSettings,
    pub limits: LimitsSettings,
    pub operational: OperationalSettings,
    pub runtime_config: RuntimeConfigSettings,
    pub schema: SchemaSettings,
    pub storage: StorageSettings,
    pub chunk_store: ChunkStoreSettings,
    pub ingester_client: IngesterClientSettings,
    /// Whether the process opens a gRPC port. `larch` without a configuration file does not.
    pub serves_grpc: bool,
    /// Whether all roles run in this process.
    pub runs_all: bool,
    /// Whether the object store is one that other machines can use too.
    pub has_bucket: bool,
}

impl SharedSettings {
    pub(crate) fn configure(blocks: &mut Blocks<'_, '_>) -> Self {
        Self {
            top: blocks.section(""),
            server: blocks.section("server"),
            common: blocks.section("common"),
            memberlist: blocks.section("memberlist"),
            tracing: blocks.section("tracing"),
            limits: blocks.section("limits_config"),
            operational: blocks.section("operational_config"),
            runtime_config: blocks.section("runtime_config"),
            schema: blocks.section("schema_config"),
            storage: blocks.section("storage_config"),
            chunk_store: blocks.section("chunk_store_config"),
            ingester_client: blocks.section("ingester_client"),
            serves_grpc: true,
            runs_all: false,
            has_bucket: false,
        }
    }

    /// Connects to other processes with the secret of the cluster, unless both sides have certificates.
    pub(crate) fn grpc_transport(
        &self,
        client: &GrpcClientSettings,
        members: &Members,
    ) -> Result<GrpcTransport, StartError> {
        let mut settings = GrpcSettings::from_client(client)
            .map_err(|error| StartError::caused_by("set up TLS of a gRPC client", error))?;
        settings.connector.keyring = Some(members.keyring().clone());
        settings.connector.prefers_certificates = self.members_have_certificates() && has_certificate(client);
        Ok(GrpcTransport::new(settings))
    }

    /// Otherwise only collectors have certificates, if anybody does.
    pub(crate) fn members_have_certificates(&self) -> bool {
        let verifies = self.server.grpc_tls_config.client_auth_type.verifies();
        self.has_seeds() && verifies && has_certificate(&self.ingester_client.grpc_client_config)
    }
}

fn has_certificate(client: &GrpcClientSettings) -> bool {
    client.tls_enabled && !client.tls_cert_path.is_empty()
}

/// The result of `load`.
pub(crate) struct LoadedSettings {
    pub(crate) shared: SharedSettings,
    /// The roles to run, or why the target is invalid.
    pub(crate) roles: Result<RoleSelection, String>,
    pub(crate) effective: Effective,
    /// `limits_config` as written. Overrides of tenants are merged into it.
    pub(crate) limits_node: Node,
    /// `operational_config` as written, for the same purpose.
    pub(crate) operational_node: Node,
    /// Cloud stores read their credentials from it.
    pub(crate) environment: Environment,
    pub(crate) warnings: Vec<Problem>,
    /// `compactor.retention_enabled`, which all roles need.
    pub(crate) retention_enabled: bool,
    /// The value of `-config.file`.
    pub(crate) config_file: Option<String>,
}
