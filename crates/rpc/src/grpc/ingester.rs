//! gRPC client and server for [`Ingester`].

use std::sync::Arc;

use async_trait::async_trait;
use larch_proto::wire::ingest as wire;
use larch_proto::wire::ingest::ingester_client::IngesterClient;
use larch_proto::wire::ingest::ingester_server as server;
use larch_proto::wire::types::Estimate as WireEstimate;
use larch_proto::{
    AppendRequest, AppendResponse, Estimate, EstimateRequest, FlushRequest, FlushResponse, HistogramBatch,
    HistogramRequest, LabelsRequest, ReadBatch, ReadHead, ReadRequest, StateRequest, StateResponse,
    TextBatch,
};
use tonic::codec::CompressionEncoding;
use tonic::{Request, Response, Status};

use super::client_calls::{self, Remote, plain_request, tenant_request};
use super::peer::Peer;
use super::server_calls::{Endpoint, Messages, plain_call, tenant_call};
use crate::{CallContext, CallError, Ingester, MessageLimits, StreamResponse, TenantContext};

fn client(remote: &Remote) -> IngesterClient<Peer> {
    let client =
        IngesterClient::new(remote.peer.clone()).max_decoding_message_size(remote.limits.max_receive_bytes);
    match remote.compression {
        Some(encoding) => client.send_compressed(encoding).accept_compressed(encoding),
        None => client,
    }
}

#[async_trait]
impl Ingester for Remote {
    async fn append(
        &self,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<AppendResponse, CallError> {
        let request = tenant_request::<wire::AppendRequest>(&context, self.limits, request)?;
        client_calls::single(context.call.deadline, client(self).append(request)).await
    }

    async fn read(
        &self,
        context: TenantContext,
        request: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError> {
        let request = tenant_request::<wire::ReadRequest>(&context, self.limits, request)?;
        client_calls::head_and_stream(context.call.deadline, client(self).read(request)).await
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError> {
        let request = tenant_request::<wire::LabelsRequest>(&context, self.limits, request)?;
        client_calls::head_and_stream(context.call.deadline, client(self).labels(request)).await
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError> {
        let request = tenant_request::<wire::HistogramRequest>(&context, self.limits, request)?;
        client_calls::head_and_stream(context.call.deadline, client(self).histogram(request)).await
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: EstimateRequest,
    ) -> Result<Estimate, CallError> {
        let request = tenant_request::<wire::EstimateRequest>(&context, self.limits, request)?;
        client_calls::single(context.call.deadline, client(self).estimate(request)).await
    }

    async fn flush(&self, context: CallContext, request: FlushRequest) -> Result<FlushResponse, CallError> {
        let request = plain_request::<wire::FlushRequest>(&context, self.limits, request)?;
        client_calls::single(context.deadline, client(self).flush(request)).await
    }

    async fn state(&self, context: CallContext) -> Result<StateResponse, CallError> {
        let request = plain_request::<wire::StateRequest>(&context, self.limits, StateRequest)?;
        client_calls::single(context.deadline, client(self).state(request)).await
    }
}

pub(super) fn serve(
    service: Arc<dyn Ingester>,
    limits: MessageLimits,
) -> server::IngesterServer<Endpoint<dyn Ingester>> {
    server::IngesterServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
        // Compresses only for clients that ask for it.
        .accept_compressed(CompressionEncoding::Gzip)
        .send_compressed(CompressionEncoding::Gzip)
}

#[async_trait]
impl server::Ingester for Endpoint<dyn Ingester> {
    type ReadStream = Messages<wire::ReadPart>;
    type LabelsStream = Messages<wire::LabelsPart>;
    type HistogramStream = Messages<wire::HistogramPart>;

    async fn append(
        &self,
        request: Request<wire::AppendRequest>,
    ) -> Result<Response<wire::AppendResponse>, Status> {
        let (context, request) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.append(context, request)).await
    }

    async fn read(&self, request: Request<wire::ReadRequest>) -> Result<Response<Self::ReadStream>, Status> {
        let (context, request) = tenant_call(request)?;
        self.head_and_stream(context.call.deadline, self.service.read(context, request)).await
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

    async fn flush(
        &self,
        request: Request<wire::FlushRequest>,
    ) -> Result<Response<wire::FlushResponse>, Status> {
        let (context, request) = plain_call(request)?;
        self.single(context.deadline, self.service.flush(context, request)).await
    }

    async fn state(
        &self,
        request: Request<wire::StateRequest>,
    ) -> Result<Response<wire::StateResponse>, Status> {
        let (context, StateRequest) = plain_call(request)?;
        self.single(context.deadline, self.service.state(context)).await
    }
}
