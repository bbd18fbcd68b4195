//! Helpers for all gRPC servers: read contexts, convert messages, enforce deadlines.

use std::future::Future;
use std::sync::Arc;

use futures_util::stream::{BoxStream, StreamExt, once};
use larch_proto::Part;
use prost::Message;
use tonic::{Request, Response, Status};

use super::metadata::{read_call, read_tenant};
use super::sizes::check_size;
use super::status::to_status;
use crate::streams::{until, within};
use crate::{CallContext, CallError, CallStream, Deadline, MessageLimits, StreamResponse, TenantContext};

/// Outgoing messages.
pub(super) type Messages<W> = BoxStream<'static, Result<W, Status>>;

/// Makes a service of this process available to others.
pub(super) struct Endpoint<S: ?Sized> {
    pub(super) service: Arc<S>,
    pub(super) limits: MessageLimits,
}

/// Reads the context and the message of a tenant's call. Invalid metadata is reported first.
pub(super) fn tenant_call<W, T>(request: Request<W>) -> Result<(TenantContext, T), Status>
where
    T: TryFrom<W>,
    T::Error: Into<CallError>,
{
    let context = read_tenant(request.metadata()).map_err(|error| to_status(&error))?;
    Ok((context, convert(request.into_inner())?))
}

/// Reads the context and the message of a call without a tenant.
pub(super) fn plain_call<W, T>(request: Request<W>) -> Result<(CallContext, T), Status>
where
    T: TryFrom<W>,
    T::Error: Into<CallError>,
{
    let context = read_call(request.metadata()).map_err(|error| to_status(&error))?;
    Ok((context, convert(request.into_inner())?))
}

fn convert<W, T>(message: W) -> Result<T, Status>
where
    T: TryFrom<W>,
    T::Error: Into<CallError>,
{
    T::try_from(message).map_err(|error| to_status(&error.into()))
}

impl<S: ?Sized> Endpoint<S> {
    pub(super) async fn single<W, T>(
        &self,
        deadline: Deadline,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<Response<W>, Status>
    where
        W: From<T> + Message,
    {
        let answer = within(deadline, call).await;
        match answer.and_then(|answer| check_size(W::from(answer), self.limits)) {
            Ok(message) => Ok(Response::new(message)),
            Err(error) => Err(to_status(&error)),
        }
    }

    pub(super) async fn stream<W, T>(
        &self,
        deadline: Deadline,
        call: impl Future<Output = Result<CallStream<T>, CallError>>,
    ) -> Result<Response<Messages<W>>, Status>
    where
        W: From<T> + Message + 'static,
        T: Send + 'static,
    {
        match within(deadline, call).await {
            Ok(parts) => Ok(Response::new(messages(until(deadline, parts), self.limits))),
            Err(error) => Err(to_status(&error)),
        }
    }

    pub(super) async fn head_and_stream<W, H, B>(
        &self,
        deadline: Deadline,
        call: impl Future<Output = Result<StreamResponse<H, B>, CallError>>,
    ) -> Result<Response<Messages<W>>, Status>
    where
        W: From<Part<H, B>> + Message + 'static,
        H: Send + 'static,
        B: Send + 'static,
    {
        let parts = async {
            let answer = call.await?;
            let head = once(async { Ok(Part::Head(answer.head)) });
            Ok(head.chain(answer.body.map(|body| body.map(Part::Body))).boxed())
        };
        self.stream(deadline, parts).await
    }
}

fn messages<W, T>(parts: CallStream<T>, limits: MessageLimits) -> Messages<W>
where
    W: From<T> + Message + 'static,
    T: Send + 'static,
{
    let message = move |part: Result<T, CallError>| {
        let message = part.and_then(|part| check_size(W::from(part), limits));
        message.map_err(|error| to_status(&error))
    };
    parts.map(message).boxed()
}
