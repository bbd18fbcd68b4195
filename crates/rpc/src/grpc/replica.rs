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

use super::client_calls::{self, Remote, plain_request, tenant_request};
use super::peer::Peer;
use super::server_calls::{Endpoint, plain_call, tenant_call};
use crate::{CallContext, CallError, MessageLimits, Replica, TenantContext};

fn client(remote: &Remote) -> ReplicaClient<Peer> {
    ReplicaClient::new(remote.peer.clone()).max_decoding_message_size(remote.limits.max_receive_bytes)
}

#[async_trait]
impl Replica for Remote {
    async fn replicate(
        &self,
        context: TenantContext,
        request: Attempt,
    ) -> Result<ReplicateResponse, CallError> {
        let request = tenant_request::<wire::Attempt>(&context, self.limits, request)?;
        client_calls::single(context.call.deadline, client(self).replicate(request)).await
    }

    async fn settle(&self, context: CallContext, request: SettleRequest) -> Result<Receipt, CallError> {
        let request = plain_request::<wire::SettleRequest>(&context, self.limits, request)?;
        client_calls::single(context.deadline, client(self).settle(request)).await
    }

    async fn adopt(&self, context: TenantContext, request: AdoptRequest) -> Result<Receipt, CallError> {
        let request = tenant_request::<wire::AdoptRequest>(&context, self.limits, request)?;
        client_calls::single(context.call.deadline, client(self).adopt(request)).await
    }

    async fn exchange(&self, context: CallContext, request: Roster) -> Result<NodeStatus, CallError> {
        let request = plain_request::<wire::Roster>(&context, self.limits, request)?;
        client_calls::single(context.deadline, client(self).exchange(request)).await
    }

    async fn compare(
        &self,
        context: CallContext,
        request: CompareRequest,
    ) -> Result<CompareResponse, CallError> {
        let request = plain_request::<wire::CompareRequest>(&context, self.limits, request)?;
        client_calls::single(context.deadline, client(self).compare(request)).await
    }
}

pub(super) fn serve(
    service: Arc<dyn Replica>,
    limits: MessageLimits,
) -> server::ReplicaServer<Endpoint<dyn Replica>> {
    server::ReplicaServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
}

#[async_trait]
impl server::Replica for Endpoint<dyn Replica> {
    async fn replicate(
        &self,
        request: Request<wire::Attempt>,
    ) -> Result<Response<wire::ReplicateResponse>, Status> {
        let (context, request) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.replicate(context, request)).await
    }

    async fn settle(&self, request: Request<wire::SettleRequest>) -> Result<Response<wire::Receipt>, Status> {
        let (context, request) = plain_call(request)?;
        self.single(context.deadline, self.service.settle(context, request)).await
    }

    async fn adopt(&self, request: Request<wire::AdoptRequest>) -> Result<Response<wire::Receipt>, Status> {
        let (context, request) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.adopt(context, request)).await
    }

    async fn exchange(&self, request: Request<wire::Roster>) -> Result<Response<wire::NodeStatus>, Status> {
        let (context, request) = plain_call(request)?;
        self.single(context.deadline, self.service.exchange(context, request)).await
    }

    async fn compare(
        &self,
        request: Request<wire::CompareRequest>,
    ) -> Result<Response<wire::CompareResponse>, Status> {
        let (context, request) = plain_call(request)?;
        self.single(context.deadline, self.service.compare(context, request)).await
    }
}
