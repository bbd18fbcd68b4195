//! Receives OpenTelemetry's logs over HTTP and gRPC, and forwards them unchanged.
//!
//! The sender gets the server's answer, so it repeats a request that was not stored. Nothing is decompressed or
//! parsed here.

use std::convert::Infallible;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use axum::routing::post;
use bytes::{BufMut, Bytes};
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, StatusCode};
use http_body::Frame;
use http_body_util::StreamBody;
use larch_client::percent_encode;
use larch_runtime::{ServerSettings, ServerTlsSettings};
use larch_types::{InvalidSetting, Section, ensure};
use serde::{Deserialize, Serialize};

use super::listener::{Bodies, DEFAULT_CONNECTIONS, Refusal, serve};
use super::wire::bytes_field;
use crate::intake::{Job, TargetKind};
use crate::send::Forwarder;

const SERVER_PATH: &str = "/otlp/v1/logs";
const GRPC_PATH: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

/// The server's answer while it discards a tenant's logs.
const BLOCKED_STATUS: u16 = 260;

/// Long headers break connections.
const MAX_STATUS_BYTES: usize = 1024;

/// The `otlp` block of a job. Both ports speak both protocols.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OtlpSettings {
    /// Only this machine by default, because senders use the agent's credentials.
    listen_address: String,
    http_listen_port: u16,
    grpc_listen_port: u16,
    http_tls_config: ServerTlsSettings,
}

impl Default for OtlpSettings {
    fn default() -> Self {
        Self {
            listen_address: "127.0.0.1".to_owned(),
            http_listen_port: 4318,
            grpc_listen_port: 4317,
            http_tls_config: ServerTlsSettings::default(),
        }
    }
}

impl OtlpSettings {
    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        let is_distinct = self.http_listen_port != self.grpc_listen_port || self.http_listen_port == 0;
        ensure(is_distinct, "grpc_listen_port", "must differ from http_listen_port")?;
        self.server(self.http_listen_port).check()
    }

    fn server(&self, port: u16) -> ServerSettings {
        ServerSettings {
            http_listen_address: self.listen_address.clone(),
            http_listen_port: port,
            http_listen_conn_limit: DEFAULT_CONNECTIONS,
            http_tls_config: self.http_tls_config.clone(),
            grpc_listen_port: 0,
            ..ServerSettings::default()
        }
    }
}

#[derive(Clone)]
struct Receiver {
    forwarder: Forwarder,
    bodies: Bodies,
}

impl Receiver {
    async fn forward(&self, headers: &HeaderMap, body: Bytes) -> http::Response<Bytes> {
        let mut answer = self.forwarder.forward(SERVER_PATH, headers, body).await;
        // Exporters would take it for success. They report this one, and do not repeat the request.
        if answer.status() == BLOCKED_STATUS {
            *answer.status_mut() = StatusCode::FORBIDDEN;
        }
        answer
    }
}

pub(super) async fn start(settings: &OtlpSettings, job: &Job, forwarder: &Forwarder) -> Result<(), String> {
    let router = Router::new()
        .route("/v1/logs", post(export_over_http))
        .route(SERVER_PATH, post(export_over_http))
        .route(GRPC_PATH, post(export_over_grpc))
        .with_state(Receiver { forwarder: forwarder.clone(), bodies: Bodies::default() });
    for port in [settings.http_listen_port, settings.grpc_listen_port] {
        serve(settings.server(port), router.clone(), TargetKind::Otlp, job).await?;
    }
    Ok(())
}

async fn export_over_http(
    State(receiver): State<Receiver>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Refusal> {
    let (body, _held) = receiver.bodies.read(body).await?;
    Ok(receiver.forward(&headers, body).await.map(Body::from))
}

async fn export_over_grpc(State(receiver): State<Receiver>, mut headers: HeaderMap, body: Body) -> Response {
    let forwarded = async {
        let (body, _held) = receiver.bodies.read(body).await?;
        let message = unframe(body, &mut headers)?;
        Ok::<_, Refusal>(receiver.forward(&headers, message).await)
    };
    let mut response = match forwarded.await {
        Ok(answer) if answer.status().is_success() => grpc_success(answer.body()),
        Ok(answer) if is_protobuf(answer.headers()) => {
            // The text of a `google.rpc.Status`.
            grpc_failure(answer.status(), bytes_field(answer.body(), 2).unwrap_or_default())
        }
        Ok(answer) => grpc_failure(answer.status(), answer.body()),
        Err(refusal) => grpc_failure(refusal.status(), refusal.to_string().as_bytes()),
    };
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

/// Turns a gRPC call into the body and the headers of the same request over HTTP.
fn unframe(body: Bytes, headers: &mut HeaderMap) -> Result<Bytes, Refusal> {
    let invalid = || Refusal::Invalid("the call must have exactly one gRPC message".to_owned());
    let (&[is_compressed, length @ ..], message) = body.split_first_chunk::<5>().ok_or_else(invalid)?;
    if u32::from_be_bytes(length) as usize != message.len() {
        return Err(invalid());
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
    headers.remove(CONTENT_ENCODING);
    if let Some(encoding) = headers.remove("grpc-encoding").filter(|_| is_compressed != 0) {
        headers.insert(CONTENT_ENCODING, encoding);
    }
    Ok(body.slice_ref(message))
}

fn is_protobuf(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"application/x-protobuf"))
}

fn grpc_success(message: &[u8]) -> Response {
    let (mut framed, mut trailers) = (vec![0], HeaderMap::new());
    framed.put_u32(message.len() as u32);
    framed.put_slice(message);
    trailers.insert("grpc-status", HeaderValue::from(0));
    let frames = [Frame::data(Bytes::from(framed)), Frame::trailers(trailers)].map(Ok::<_, Infallible>);
    Response::new(Body::new(StreamBody::new(futures_util::stream::iter(frames))))
}

fn grpc_failure(status: StatusCode, text: &[u8]) -> Response {
    let code = match status.as_u16() {
        // PERMISSION_DENIED.
        403 => 7,
        // RESOURCE_EXHAUSTED.
        413 => 8,
        // UNAVAILABLE is the status that every exporter retries.
        408 | 429 | 500.. => 14,
        // INVALID_ARGUMENT.
        _ => 3,
    };
    let text = String::from_utf8_lossy(&text[..text.len().min(MAX_STATUS_BYTES)]);
    let mut response = Response::new(Body::empty());
    response.headers_mut().insert("grpc-status", HeaderValue::from(code));
    if let Ok(text) = HeaderValue::try_from(percent_encode(text.trim())) {
        response.headers_mut().insert("grpc-message", text);
    }
    response
}
