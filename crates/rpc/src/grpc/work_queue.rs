//! gRPC client and server for [`WorkQueue`].

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::ready;
use futures_util::stream::{Stream, StreamExt, once};
use larch_proto::wire::query as wire;
use larch_proto::wire::query::work_queue_client::WorkQueueClient;
use larch_proto::wire::query::work_queue_server as server;
use larch_proto::{Assignment, PullRequest, ReportHead, ReportPart, ReportResponse, ResultPart};
use larch_types::ErrorKind;
use tonic::codec::CompressionEncoding;
use tonic::{Request, Response, Status, Streaming};

use super::client_calls::{self, Remote, convert_messages, plain_request, plain_stream};
use super::metadata::read_call;
use super::peer::Peer;
use super::server_calls::{Endpoint, Messages, plain_call};
use super::sizes::check_size;
use super::status::to_status;
use crate::streams::{report_with_end, until, within};
use crate::{CallContext, CallError, CallStream, Deadline, MessageLimits, WorkQueue};

fn client(remote: &Remote) -> WorkQueueClient<Peer> {
    let client =
        WorkQueueClient::new(remote.peer.clone()).max_decoding_message_size(remote.limits.max_receive_bytes);
    match remote.compression {
        Some(encoding) => client.send_compressed(encoding).accept_compressed(encoding),
        None => client,
    }
}

#[async_trait]
impl WorkQueue for Remote {
    async fn pull(
        &self,
        context: CallContext,
        request: PullRequest,
    ) -> Result<CallStream<Assignment>, CallError> {
        let request = plain_request::<wire::PullRequest>(&context, self.limits, request)?;
        client_calls::stream(context.deadline, client(self).pull(request)).await
    }

    async fn report(
        &self,
        context: CallContext,
        head: ReportHead,
        parts: CallStream<ResultPart>,
    ) -> Result<ReportResponse, CallError> {
        let request = plain_stream(&context, report_messages(context.deadline, self.limits, head, parts));
        client_calls::single(context.deadline, client(self).report(request)).await
    }
}

/// Converts the report to messages. A gRPC request stream cannot carry an error, so an error of the worker
/// becomes a message too.
fn report_messages(
    deadline: Deadline,
    limits: MessageLimits,
    head: ReportHead,
    parts: CallStream<ResultPart>,
) -> impl Stream<Item = wire::ReportPart> + Send + 'static {
    let message = move |part: Result<ResultPart, CallError>| {
        let message = part.and_then(|part| check_size(ReportPart::Result(part).into(), limits));
        message.unwrap_or_else(|error| ReportPart::Failed(error.into()).into())
    };
    let head = once(ready(wire::ReportPart::from(ReportPart::Head(head))));
    head.chain(until(deadline, parts).map(message))
}

pub(super) fn serve(
    service: Arc<dyn WorkQueue>,
    limits: MessageLimits,
) -> server::WorkQueueServer<Endpoint<dyn WorkQueue>> {
    server::WorkQueueServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
        // Compresses only for clients that ask for it.
        .accept_compressed(CompressionEncoding::Gzip)
        .send_compressed(CompressionEncoding::Gzip)
}

#[async_trait]
impl server::WorkQueue for Endpoint<dyn WorkQueue> {
    type PullStream = Messages<wire::Assignment>;

    async fn pull(&self, request: Request<wire::PullRequest>) -> Result<Response<Self::PullStream>, Status> {
        let (context, request) = plain_call(request)?;
        self.stream(context.deadline, self.service.pull(context, request)).await
    }

    async fn report(
        &self,
        request: Request<Streaming<wire::ReportPart>>,
    ) -> Result<Response<wire::ReportResponse>, Status> {
        let context = read_call(request.metadata()).map_err(|error| to_status(&error))?;
        let deadline = context.deadline;
        let mut parts: CallStream<ReportPart> = until(deadline, convert_messages(request.into_inner()));
        let head = match within(deadline, async { Ok(parts.next().await) }).await {
            Ok(Some(Ok(ReportPart::Head(head)))) => head,
            Ok(Some(Ok(_)) | None) => return Err(to_status(&misplaced_head())),
            Ok(Some(Err(error))) | Err(error) => return Err(to_status(&error)),
        };
        let part = |part: Result<ReportPart, CallError>| match part? {
            ReportPart::Result(part) => Ok(part),
            ReportPart::Failed(failure) => Err(failure.into()),
            ReportPart::Head(_) => Err(misplaced_head()),
        };
        let parts = report_with_end(parts.map(part).boxed());
        self.single(deadline, self.service.report(context, head, parts)).await
    }
}

fn misplaced_head() -> CallError {
    CallError::new(ErrorKind::Internal, "the first message of a report, and only the first, must be its head")
}
