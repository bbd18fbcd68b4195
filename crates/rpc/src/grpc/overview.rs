//! gRPC client and server for the overview of a process.

use std::sync::Arc;

use async_trait::async_trait;
use larch_proto::wire::overview as wire;
use larch_proto::wire::overview::overviews_client::OverviewsClient;
use larch_proto::wire::overview::overviews_server as server;
use larch_proto::{OverviewRequest, OverviewResponse};
use tonic::{Request, Response, Status};

use super::client_calls::{self, Remote, plain_request};
use super::server_calls::{Endpoint, plain_call};
use crate::{CallContext, CallError, MessageLimits, Overviews};

#[async_trait]
impl Overviews for Remote {
    async fn overview(
        &self,
        context: CallContext,
        request: OverviewRequest,
    ) -> Result<OverviewResponse, CallError> {
        let request = plain_request::<wire::OverviewRequest>(&context, self.limits, request)?;
        let mut client =
            OverviewsClient::new(self.peer.clone()).max_decoding_message_size(self.limits.max_receive_bytes);
        client_calls::single(context.deadline, client.overview(request)).await
    }
}

pub(super) fn serve(
    service: Arc<dyn Overviews>,
    limits: MessageLimits,
) -> server::OverviewsServer<Endpoint<dyn Overviews>> {
    server::OverviewsServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
}

#[async_trait]
impl server::Overviews for Endpoint<dyn Overviews> {
    async fn overview(
        &self,
        request: Request<wire::OverviewRequest>,
    ) -> Result<Response<OverviewResponse>, Status> {
        let (context, request) = plain_call(request)?;
        self.single(context.deadline, self.service.overview(context, request)).await
    }
}
