//! gRPC calls in plain text, as collectors and strangers make them.

use std::net::SocketAddr;

use bytes::{Buf, BufMut, Bytes};
use larch_testkit::http::DEADLINE;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::tokio_stream::pending;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

/// Sends one encoded message on a new connection, and returns the first one of the answer.
pub fn call_grpc(
    address: SocketAddr,
    method: &str,
    tenant: Option<&str>,
    message: &[u8],
) -> Result<Bytes, Status> {
    let mut request = Request::new(Bytes::copy_from_slice(message));
    request.set_timeout(DEADLINE);
    if let Some(tenant) = tenant {
        request.metadata_mut().insert("x-scope-orgid", tenant.parse().expect("a tenant"));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let answer =
            connect(address).await?.server_streaming(request, method.parse().expect(method), Raw).await?;
        Ok(answer.into_inner().message().await?.unwrap_or_default())
    })
}

/// Starts a call on a new connection and never sends its message. Resolves when the server ends it.
pub async fn stall_grpc(address: SocketAddr, method: &str, tenant: &str) -> Result<Response<Bytes>, Status> {
    let mut request = Request::new(pending());
    request.metadata_mut().insert("x-scope-orgid", tenant.parse().expect("a tenant"));
    connect(address).await?.client_streaming(request, method.parse().expect(method), Raw).await
}

async fn connect(address: SocketAddr) -> Result<Grpc<Channel>, Status> {
    let channel = Channel::from_shared(format!("http://{address}")).expect("an address").connect_lazy();
    let mut client = Grpc::new(channel);
    client.ready().await.map_err(|error| Status::from_error(error.into()))?;
    Ok(client)
}

/// Codec for encoded messages.
#[derive(Clone, Copy)]
struct Raw;

impl Codec for Raw {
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

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, into: &mut EncodeBuf<'_>) -> Result<(), Status> {
        into.put(item);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}
