//! The gRPC service `logproto.Pusher`, and pushes of other services of Larch.
//!
//! It uses the same decoder as HTTP, so lines can be invalid UTF-8 and are not copied. Errors have the same
//! text as over HTTP and the matching gRPC status.

use std::convert::Infallible;
use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

use async_trait::async_trait;
use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, State};
use bytes::{Buf, BufMut, Bytes};
use futures_util::{StreamExt, TryStreamExt};
use http::header::USER_AGENT;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::BodyExt;
use larch_api::TenantAccess;
use larch_proto::PushRequest;
use larch_routes::pushes::GRPC_PUSH;
use larch_rpc::{CallError, Pushes, TenantContext};
use larch_runtime::{BodyError, BoundedBody, Handlers};
use larch_types::{ErrorKind, RequestId, TenantId};
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::server::{Grpc, UnaryService};
use tonic::{Code, Status};

use crate::distributor::Distributor;
use crate::error::PushError;
use crate::outcome::{PushOutcome, Receipt};

#[derive(Clone)]
struct Pusher {
    distributor: Arc<Distributor>,
    max_message: usize,
}

pub(crate) fn routes(distributor: Arc<Distributor>, max_message: usize) -> Router {
    Handlers::new(Pusher { distributor, max_message }).add(&GRPC_PUSH, push).into_router()
}

async fn push(State(pusher): State<Pusher>, request: Request<Body>) -> Result<Response<Body>, Infallible> {
    let headers = request.headers().clone();
    let request_id = request.extensions().get::<RequestId>().cloned();
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|info| info.0);
    let (parts, body) = request.into_parts();
    let access = match pusher.distributor.tenancy.write_access(&headers, &parts.extensions) {
        Ok(access) => access,
        Err(error) => return Ok(status(error.kind(), &error.to_string()).into_http()),
    };
    let request = match count_message(&pusher.distributor, &access.tenant, body) {
        Ok(body) => Request::from_parts(parts, body),
        Err(error) => return Ok(status(error.kind(), &error.to_string()).into_http()),
    };
    let call = Call { distributor: pusher.distributor, access, headers, request_id, peer };
    let mut server = Grpc::new(RawCodec).max_decoding_message_size(pusher.max_message);
    Ok(server.unary(call, request).await.map(Body::new))
}

/// Applies the limits on memory and time to a message while tonic collects it.
fn count_message(distributor: &Distributor, tenant: &TenantId, body: Body) -> Result<Body, PushError> {
    let held = distributor.hold(tenant)?;
    let count = move |data: Result<Bytes, BodyError>| -> Result<Bytes, PushError> {
        let data = data.map_err(|error| match error {
            BodyError::Late => PushError::BodyLate,
            _ => PushError::BodyBroken,
        })?;
        held.grow(data.len())?;
        Ok(data)
    };
    let pieces = BoundedBody::new(body, u64::MAX, distributor.read_timeout).into_data_stream().map(count);
    Ok(Body::from_stream(pieces.map_err(|error| status(error.kind(), &error.to_string()))))
}

/// A call with its metadata.
struct Call {
    distributor: Arc<Distributor>,
    access: TenantAccess,
    headers: HeaderMap,
    request_id: Option<RequestId>,
    /// Address of the client.
    peer: Option<SocketAddr>,
}

impl UnaryService<Bytes> for Call {
    type Response = Bytes;
    type Future = Pin<Box<dyn Future<Output = Result<tonic::Response<Bytes>, Status>> + Send>>;

    fn call(&mut self, request: tonic::Request<Bytes>) -> Self::Future {
        let distributor = Arc::clone(&self.distributor);
        let headers = std::mem::take(&mut self.headers);
        let request_id = self.request_id.take();
        let access = self.access.clone();
        let peer = self.peer;
        Box::pin(async move {
            let outcome =
                distributor.push_message(access, &headers, request_id, peer, request.into_inner()).await;
            match refusal(outcome) {
                // A `PushResponse` is empty.
                None => Ok(tonic::Response::new(Bytes::new())),
                Some((kind, text)) => Err(status(kind, &text)),
            }
        })
    }
}

/// Pushes of other services of Larch.
pub(crate) struct OwnPushes(pub(crate) Arc<Distributor>);

#[async_trait]
impl Pushes for OwnPushes {
    async fn push(&self, context: TenantContext, request: PushRequest) -> Result<(), CallError> {
        let access = self.0.tenancy.member_access(context.tenant);
        let mut headers = HeaderMap::new();
        headers.insert(USER_AGENT, HeaderValue::from_static("larch"));
        let request_id = Some(context.call.request);
        let outcome = Box::pin(self.0.push_message(access, &headers, request_id, None, request.body)).await;
        refusal(outcome).map_or(Ok(()), |(kind, text)| Err(CallError::new(kind, text)))
    }
}

/// `None` if all lines are stored.
fn refusal(result: Result<Receipt, PushError>) -> Option<(ErrorKind, String)> {
    match result.map(|receipt| receipt.outcome) {
        Ok(PushOutcome::All) => None,
        Ok(PushOutcome::Partly(text)) => Some((ErrorKind::Invalid, text)),
        Ok(PushOutcome::Blocked { text, .. }) => Some((ErrorKind::Forbidden, text)),
        Err(error) => Some((error.kind(), error.to_string())),
    }
}

fn status(kind: ErrorKind, text: &str) -> Status {
    // Size limit for a status message. Long headers break connections.
    const MAX_TEXT_BYTES: usize = 4096;
    let text = &text[..text.floor_char_boundary(MAX_TEXT_BYTES)];
    Status::new(Code::from_i32(kind.grpc()), text)
}

/// Codec that passes encoded messages through.
#[derive(Debug, Clone, Copy, Default)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, into: &mut EncodeBuf<'_>) -> Result<(), Status> {
        into.put(item);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}
