//! gRPC client and server for [`Replica`]. Rows are compressed already, so these calls use no gRPC compression.

use std::sync::Arc;

use async_trait::async_trait;
use larch_proto::wire::ingest as wire;
use larch_proto::wire::ingest::replica_client::ReplicaClient;
use larch_proto::wire::ingest::replica_server as server;
use larch_proto::{
    AdoptRequest, Attempt, CompareRequest, CompareResponse, NodeStatus, Receipt, ReplicateResponse,
    SettleRequest,
};
use larch_ring::Roster;
use tonic::{Request, Response, Status};

use super::client_calls::{self, plain_request, tenant_request};
use super::peer::Peer;
use super::server_calls::{self, plain_call, tenant_call};
use crate::{CallContext, CallError, MessageLimits, Replica, TenantContext};

/// Client for an ingester in another process.
pub(super) struct RemoteReplica {
    client: ReplicaClient<Peer>,
    limits: MessageLimits,
}

impl RemoteReplica {
    pub(super) fn new(peer: Peer, limits: MessageLimits) -> Self {
        Self { client: ReplicaClient::new(peer).max_decoding_message_size(limits.max_receive_bytes), limits }
    }
}

#[async_trait]
impl Replica for RemoteReplica {
    async fn replicate(
        &self,
        context: TenantContext,
        request: Attempt,
    ) -> Result<ReplicateResponse, CallError> {
        let request = tenant_request::<wire::Attempt>(&context, self.limits, request)?;
        client_calls::single(context.call.deadline, self.client.clone().replicate(request)).await
    }

    async fn settle(&self, context: CallContext, request: SettleRequest) -> Result<Receipt, CallError> {
        let request = plain_request::<wire::SettleRequest>(&context, self.limits, request)?;
        client_calls::single(context.deadline, self.client.clone().settle(request)).await
    }

    async fn adopt(&self, context: TenantContext, request: AdoptRequest) -> Result<Receipt, CallError> {
        let request = tenant_request::<wire::AdoptRequest>(&context, self.limits, request)?;
        client_calls::single(context.call.deadline, self.client.clone().adopt(request)).await
    }

    async fn exchange(&self, context: CallContext, request: Roster) -> Result<NodeStatus, CallError> {
        let request = plain_request::<wire::Roster>(&context, self.limits, request)?;
        client_calls::single(context.deadline, self.client.clone().exchange(request)).await
    }

    async fn compare(
        &self,
        context: CallContext,
        request: CompareRequest,
    ) -> Result<CompareResponse, CallError> {
        let request = plain_request::<wire::CompareRequest>(&context, self.limits, request)?;
        client_calls::single(context.deadline, self.client.clone().compare(request)).await
    }
}

/// Makes an ingester of this process available to others.
pub(super) struct ReplicaEndpoint {
    service: Arc<dyn Replica>,
    limits: MessageLimits,
}

pub(super) fn serve(
    service: Arc<dyn Replica>,
    limits: MessageLimits,
) -> server::ReplicaServer<ReplicaEndpoint> {
    server::ReplicaServer::new(ReplicaEndpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
}

#[async_trait]
impl server::Replica for ReplicaEndpoint {
    async fn replicate(
        &self,
        request: Request<wire::Attempt>,
    ) -> Result<Response<wire::ReplicateResponse>, Status> {
        let (context, request) = tenant_call(request)?;
        server_calls::single(context.call.deadline, self.limits, self.service.replicate(context, request))
            .await
    }

    async fn settle(&self, request: Request<wire::SettleRequest>) -> Result<Response<wire::Receipt>, Status> {
        let (context, request) = plain_call(request)?;
        server_calls::single(context.deadline, self.limits, self.service.settle(context, request)).await
    }

    async fn adopt(&self, request: Request<wire::AdoptRequest>) -> Result<Response<wire::Receipt>, Status> {
        let (context, request) = tenant_call(request)?;
        server_calls::single(context.call.deadline, self.limits, self.service.adopt(context, request)).await
    }

    async fn exchange(&self, request: Request<wire::Roster>) -> Result<Response<wire::NodeStatus>, Status> {
        let (context, request) = plain_call(request)?;
        server_calls::single(context.deadline, self.limits, self.service.exchange(context, request)).await
    }

    async fn compare(
        &self,
        request: Request<wire::CompareRequest>,
    ) -> Result<Response<wire::CompareResponse>, Status> {
        let (context, request) = plain_call(request)?;
        server_calls::single(context.deadline, self.limits, self.service.compare(context, request)).await
    }
}
