//! gRPC client and server for [`Tail`].

use std::sync::Arc;

use async_trait::async_trait;
use larch_proto::wire::ingest as wire;
use larch_proto::wire::ingest::tail_client::TailClient;
use larch_proto::wire::ingest::tail_server as server;
use larch_proto::{SubscribeRequest, TailEvent, TailStart};
use tonic::codec::CompressionEncoding;
use tonic::{Request, Response, Status};

use super::client_calls::{self, Remote, tenant_request};
use super::peer::Peer;
use super::server_calls::{Endpoint, Messages, tenant_call};
use crate::{CallError, MessageLimits, StreamResponse, Tail, TenantContext};

fn client(remote: &Remote) -> TailClient<Peer> {
    let client =
        TailClient::new(remote.peer.clone()).max_decoding_message_size(remote.limits.max_receive_bytes);
    match remote.compression {
        Some(encoding) => client.send_compressed(encoding).accept_compressed(encoding),
        None => client,
    }
}

#[async_trait]
impl Tail for Remote {
    async fn subscribe(
        &self,
        context: TenantContext,
        request: SubscribeRequest,
    ) -> Result<StreamResponse<TailStart, TailEvent>, CallError> {
        let request = tenant_request::<wire::SubscribeRequest>(&context, self.limits, request)?;
        client_calls::head_and_stream(context.call.deadline, client(self).subscribe(request)).await
    }
}

pub(super) fn serve(service: Arc<dyn Tail>, limits: MessageLimits) -> server::TailServer<Endpoint<dyn Tail>> {
    server::TailServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
        // Compresses only for clients that ask for it.
        .accept_compressed(CompressionEncoding::Gzip)
        .send_compressed(CompressionEncoding::Gzip)
}

#[async_trait]
impl server::Tail for Endpoint<dyn Tail> {
    type SubscribeStream = Messages<wire::TailPart>;

    async fn subscribe(
        &self,
        request: Request<wire::SubscribeRequest>,
    ) -> Result<Response<Self::SubscribeStream>, Status> {
        let (context, request) = tenant_call(request)?;
        self.head_and_stream(context.call.deadline, self.service.subscribe(context, request)).await
    }
}
