//! gRPC calls, as collectors and strangers make them. The caller encodes the messages.

use std::net::SocketAddr;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Frame;
use larch_testkit::http::DEADLINE;
use tonic::body::Body;
use tonic::codegen::tokio_stream::pending;
use tonic::transport::{Channel, ClientTlsConfig, Endpoint};
use tonic::{Code, Status};
use tower::ServiceExt;

/// Each message follows a byte that says whether it is compressed, and its length in four bytes.
const PREFIX_BYTES: usize = 5;

/// Sends one message on a new connection, and returns the message of the response.
pub fn call_grpc(
    address: SocketAddr,
    method: &str,
    tenant: Option<&str>,
    message: &[u8],
) -> Result<Bytes, Status> {
    call_once(&plain(address), method, tenant, message)
}

/// Like [`call_grpc`], with TLS.
pub fn call_grpc_with_tls(
    address: SocketAddr,
    tls: ClientTlsConfig,
    method: &str,
    message: &[u8],
) -> Result<Bytes, Status> {
    let endpoint = Channel::from_shared(format!("https://{address}")).expect("an address");
    call_once(&endpoint.tls_config(tls).expect("valid certificates"), method, None, message)
}

fn plain(address: SocketAddr) -> Endpoint {
    Channel::from_shared(format!("http://{address}")).expect("an address")
}

fn call_once(
    endpoint: &Endpoint,
    method: &str,
    tenant: Option<&str>,
    message: &[u8],
) -> Result<Bytes, Status> {
    let framed = [&[0], &(message.len() as u32).to_be_bytes()[..], message].concat();
    let call = call(endpoint, method, tenant, Body::new(Full::new(Bytes::from(framed))));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async { tokio::time::timeout(DEADLINE, call).await }).expect("a response in time")
}

/// Starts a call on a new connection and never sends its message. Resolves when the server ends it.
pub async fn stall_grpc(address: SocketAddr, method: &str, tenant: &str) -> Result<Bytes, Status> {
    let silence = StreamBody::new(pending::<Result<Frame<Bytes>, Status>>());
    call(&plain(address), method, Some(tenant), Body::new(silence)).await
}

async fn call(endpoint: &Endpoint, method: &str, tenant: Option<&str>, body: Body) -> Result<Bytes, Status> {
    let mut request =
        http::Request::post(method).header("content-type", "application/grpc").header("te", "trailers");
    if let Some(tenant) = tenant {
        request = request.header("x-scope-orgid", tenant);
    }
    let channel = endpoint.connect_lazy();
    let response = channel.oneshot(request.body(body).expect(method)).await;
    let (head, body) = response.map_err(|error| Status::from_error(error.into()))?.into_parts();
    let body = body.collect().await?;
    // A response without a message has its status in the headers.
    match Status::from_header_map(body.trailers().unwrap_or(&head.headers)) {
        Some(status) if status.code() == Code::Ok => {
            let bytes = body.to_bytes();
            Ok(bytes.slice(PREFIX_BYTES.min(bytes.len())..))
        }
        Some(status) => Err(status),
        None => Err(Status::unknown(format!("HTTP status {} without a gRPC status", head.status))),
    }
}
