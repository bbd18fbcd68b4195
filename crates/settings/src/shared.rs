//! The settings that all roles share.

use larch_limits::{LimitsSettings, OperationalSettings, RuntimeConfigSettings};
use larch_membership::{MemberlistSettings, Members, ProcessInfo};
use larch_rpc::{GrpcClientSettings, GrpcSettings, GrpcTransport, IngesterClientSettings};
use larch_runtime::{ServerSettings, StartError};
use larch_store::{ChunkStoreSettings, SchemaSettings, StorageSettings};
use larch_telemetry::TracingSettings;

use crate::blocks::Blocks;
use crate::common::CommonSettings;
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
    /// Whether access control is on.
    pub has_access: bool,
}

impl SharedSettings {
    /// Requests the shared blocks of the configuration.
    pub fn configure(blocks: &mut Blocks<'_, '_>) -> Self {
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
            has_access: false,
        }
    }

    /// Whether this process is part of a cluster. A single process with a bucket is a cluster of one: others may use
    /// the same bucket, and must then know that it holds rows.
    pub fn has_cluster(&self) -> bool {
        self.has_seeds() || self.has_bucket
    }

    /// Whether this process expects others. Without seeds, it never waits for them unless the bucket names some.
    pub fn has_seeds(&self) -> bool {
        !self.memberlist.join_members.is_empty()
    }

    /// The zone of a process as far as replicas are concerned. Empty if zones are not used.
    pub fn zone_of<'a>(&self, process: &'a ProcessInfo) -> &'a str {
        if self.common.ring.zone_awareness_enabled { &process.zone } else { "" }
    }

    /// Connects to other processes with the secret of the cluster, unless both sides have certificates.
    pub fn grpc_transport(
        &self,
        client: &GrpcClientSettings,
        members: &Members,
    ) -> Result<GrpcTransport, StartError> {
        let mut settings = GrpcSettings::from_client(client)
            .map_err(|error| StartError::caused_by("set up TLS of a gRPC client", error))?;
        settings.connector.keyring = Some(members.keyring().clone());
        settings.connector.prefers_certificates = self.members_have_certificates() && has_certificate(client);
        settings.connector.member_names.clone_from(&self.memberlist.member_certificate_names);
        if let Some(certificates) = &settings.connector.certificates {
            members.keyring().add_certificates(certificates.clone());
        }
        Ok(GrpcTransport::new(settings))
    }

    /// Otherwise only collectors have certificates, if anybody does.
    pub fn members_have_certificates(&self) -> bool {
        let verifies = self.server.grpc_tls_config.client_auth_type.verifies();
        // Members bypass access control, and their authority may sign for collectors too.
        let is_safe = !self.has_access || !self.memberlist.member_certificate_names.is_empty();
        self.has_seeds() && verifies && is_safe && has_certificate(&self.ingester_client.grpc_client_config)
    }
}

fn has_certificate(client: &GrpcClientSettings) -> bool {
    client.tls_enabled && !client.tls_cert_path.is_empty()
}
