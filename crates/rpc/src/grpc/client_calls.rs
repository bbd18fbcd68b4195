//! Helpers for all gRPC clients: add metadata to requests, enforce deadlines, convert responses.

use std::future::Future;

use futures_util::stream::StreamExt;
use larch_proto::Part;
use larch_types::ErrorKind;
use prost::Message;
use tonic::codec::CompressionEncoding;
use tonic::{Request, Response, Status, Streaming};

use super::metadata::{write_call, write_tenant};
use super::peer::Peer;
use super::sizes::check_size;
use super::status::from_status;
use crate::streams::{until, within};
use crate::{CallContext, CallError, CallStream, Deadline, MessageLimits, StreamResponse, TenantContext};

/// Client for the services of another process. It implements all service traits.
pub(super) struct Remote {
    pub(super) peer: Peer,
    pub(super) limits: MessageLimits,
    /// Only for services with large messages that are not compressed already.
    pub(super) compression: Option<CompressionEncoding>,
}

pub(super) fn tenant_request<W: Message>(
    context: &TenantContext,
    limits: MessageLimits,
    message: impl Into<W>,
) -> Result<Request<W>, CallError> {
    let mut request = Request::new(check_size(message.into(), limits)?);
    write_tenant(context, request.metadata_mut());
    Ok(request)
}

pub(super) fn plain_request<W: Message>(
    context: &CallContext,
    limits: MessageLimits,
    message: impl Into<W>,
) -> Result<Request<W>, CallError> {
    Ok(plain_stream(context, check_size(message.into(), limits)?))
}

/// Creates a request with a stream of messages. The stream must check the message sizes itself.
pub(super) fn plain_stream<S>(context: &CallContext, messages: S) -> Request<S> {
    let mut request = Request::new(messages);
    write_call(context, request.metadata_mut());
    request
}

/// Calls a method that returns one message.
pub(super) async fn single<W, T>(
    deadline: Deadline,
    call: impl Future<Output = Result<Response<W>, Status>>,
) -> Result<T, CallError>
where
    T: TryFrom<W>,
    T::Error: Into<CallError>,
{
    let answer = async { call.await.map_err(|status| from_status(&status)) };
    T::try_from(within(deadline, answer).await?.into_inner()).map_err(Into::into)
}

/// Calls a method that returns a stream of messages.
pub(super) async fn stream<W, T>(
    deadline: Deadline,
    call: impl Future<Output = Result<Response<Streaming<W>>, Status>>,
) -> Result<CallStream<T>, CallError>
where
    W: Send + 'static,
    T: TryFrom<W> + Send + 'static,
    T::Error: Into<CallError>,
{
    let answer = async { call.await.map_err(|status| from_status(&status)) };
    let messages = within(deadline, answer).await?.into_inner();
    Ok(until(deadline, convert_messages(messages)))
}

/// Converts received messages to their domain types.
pub(super) fn convert_messages<W, T>(messages: Streaming<W>) -> CallStream<T>
where
    W: Send + 'static,
    T: TryFrom<W> + Send + 'static,
    T::Error: Into<CallError>,
{
    let check = |message: Result<W, Status>| match message {
        Ok(message) => T::try_from(message).map_err(Into::into),
        Err(status) => Err(from_status(&status)),
    };
    messages.map(check).boxed()
}

/// Calls a method that returns a head, followed by a stream.
pub(super) async fn head_and_stream<W, H, B>(
    deadline: Deadline,
    call: impl Future<Output = Result<Response<Streaming<W>>, Status>>,
) -> Result<StreamResponse<H, B>, CallError>
where
    W: Send + 'static,
    H: Send + 'static,
    B: Send + 'static,
    Part<H, B>: TryFrom<W>,
    <Part<H, B> as TryFrom<W>>::Error: Into<CallError>,
{
    let answer = async { call.await.map_err(|status| from_status(&status)) };
    let mut parts: CallStream<Part<H, B>> = convert_messages(within(deadline, answer).await?.into_inner());
    let head = match within(deadline, async { Ok(parts.next().await) }).await? {
        Some(Ok(Part::Head(head))) => head,
        Some(Ok(Part::Body(_))) | None => return Err(misplaced_head()),
        Some(Err(error)) => return Err(error),
    };
    let body = |part: Result<Part<H, B>, CallError>| match part? {
        Part::Body(body) => Ok(body),
        Part::Head(_) => Err(misplaced_head()),
    };
    Ok(StreamResponse { head, body: until(deadline, parts.map(body).boxed()) })
}

fn misplaced_head() -> CallError {
    CallError::new(
        ErrorKind::Internal,
        "the first message of a response, and only the first, must be its head",
    )
}
