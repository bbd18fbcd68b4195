//! gRPC client and server for [`Planner`].

use std::sync::Arc;

use async_trait::async_trait;
use larch_proto::wire::plan as wire;
use larch_proto::wire::plan::planner_client::PlannerClient;
use larch_proto::wire::plan::planner_server as server;
use larch_proto::wire::types::Estimate as WireEstimate;
use larch_proto::{
    Estimate, HistogramBatch, PlanEstimateRequest, PlanHead, PlanHistogramRequest, PlanLabelsRequest,
    PlanRequest, PlannedSegment, TextBatch,
};
use tonic::codec::CompressionEncoding;
use tonic::{Request, Response, Status};

use super::client_calls::{self, Remote, tenant_request};
use super::peer::Peer;
use super::server_calls::{Endpoint, Messages, tenant_call};
use crate::{CallError, MessageLimits, Planner, StreamResponse, TenantContext};

fn client(remote: &Remote) -> PlannerClient<Peer> {
    let client =
        PlannerClient::new(remote.peer.clone()).max_decoding_message_size(remote.limits.max_receive_bytes);
    match remote.compression {
        Some(encoding) => client.send_compressed(encoding).accept_compressed(encoding),
        None => client,
    }
}

#[async_trait]
impl Planner for Remote {
    async fn plan(
        &self,
        context: TenantContext,
        request: PlanRequest,
    ) -> Result<StreamResponse<PlanHead, PlannedSegment>, CallError> {
        let request = tenant_request::<wire::PlanRequest>(&context, self.limits, request)?;
        client_calls::head_and_stream(context.call.deadline, client(self).plan(request)).await
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: PlanLabelsRequest,
    ) -> Result<StreamResponse<PlanHead, TextBatch>, CallError> {
        let request = tenant_request::<wire::LabelsRequest>(&context, self.limits, request)?;
        client_calls::head_and_stream(context.call.deadline, client(self).labels(request)).await
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: PlanHistogramRequest,
    ) -> Result<StreamResponse<PlanHead, HistogramBatch>, CallError> {
        let request = tenant_request::<wire::HistogramRequest>(&context, self.limits, request)?;
        client_calls::head_and_stream(context.call.deadline, client(self).histogram(request)).await
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: PlanEstimateRequest,
    ) -> Result<Estimate, CallError> {
        let request = tenant_request::<wire::EstimateRequest>(&context, self.limits, request)?;
        client_calls::single(context.call.deadline, client(self).estimate(request)).await
    }
}

pub(super) fn serve(
    service: Arc<dyn Planner>,
    limits: MessageLimits,
) -> server::PlannerServer<Endpoint<dyn Planner>> {
    server::PlannerServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
        // Compresses only for clients that ask for it.
        .accept_compressed(CompressionEncoding::Gzip)
        .send_compressed(CompressionEncoding::Gzip)
}

#[async_trait]
impl server::Planner for Endpoint<dyn Planner> {
    type PlanStream = Messages<wire::PlanPart>;
    type LabelsStream = Messages<wire::LabelsPart>;
    type HistogramStream = Messages<wire::HistogramPart>;

    async fn plan(&self, request: Request<wire::PlanRequest>) -> Result<Response<Self::PlanStream>, Status> {
        let (context, request) = tenant_call(request)?;
        self.head_and_stream(context.call.deadline, self.service.plan(context, request)).await
    }

    async fn labels(
        &self,
        request: Request<wire::LabelsRequest>,
    ) -> Result<Response<Self::LabelsStream>, Status> {
        let (context, request) = tenant_call(request)?;
        self.head_and_stream(context.call.deadline, self.service.labels(context, request)).await
    }

    async fn histogram(
        &self,
        request: Request<wire::HistogramRequest>,
    ) -> Result<Response<Self::HistogramStream>, Status> {
        let (context, request) = tenant_call(request)?;
        self.head_and_stream(context.call.deadline, self.service.histogram(context, request)).await
    }

    async fn estimate(
        &self,
        request: Request<wire::EstimateRequest>,
    ) -> Result<Response<WireEstimate>, Status> {
        let (context, request) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.estimate(context, request)).await
    }
}
