//! Receives OpenTelemetry's logs over HTTP and gRPC. Records become lines as in the server, and a request is answered after
//! they are on disk.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue};
use http_body::Frame;
use http_body_util::StreamBody;
use larch_client::percent_encode;
use larch_decode::attributes::{LABEL_ATTRIBUTES, OtlpActions};
use larch_decode::pushed::PushedStream;
use larch_decode::{Mapping, read_frame, read_otlp_json, read_otlp_protobuf, streams_of};
use larch_limits::{LimitsSettings, OtlpLimits};
use larch_runtime::{Env, ServerSettings, ServerTlsSettings};
use larch_types::{InvalidSetting, Section};
use serde::{Deserialize, Serialize};

use super::listener::{DEFAULT_CONNECTIONS, Refusal, serve};
use super::receiver::{Receiver, allowance, decompress, header, is_json};
use crate::intake::{Job, LabelMap, TargetKind};

const GRPC_PATH: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

/// An empty message, which reports success: not compressed, and of the length 0.
const EMPTY_FRAME: [u8; 5] = [0; 5];

/// Long headers break connections.
const MAX_STATUS_BYTES: usize = 1024;

/// The `otlp` block of a job. Both ports speak both protocols, and may be the same.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OtlpSettings {
    /// Only this machine by default, because senders use the agent's credentials.
    listen_address: String,
    http_listen_port: u16,
    grpc_listen_port: u16,
    http_tls_config: ServerTlsSettings,
    /// As in the server's limits, which do not apply to the pushes of the agent.
    otlp_config: OtlpLimits,
}

impl Default for OtlpSettings {
    fn default() -> Self {
        Self {
            listen_address: "127.0.0.1".to_owned(),
            http_listen_port: 4318,
            grpc_listen_port: 4317,
            http_tls_config: ServerTlsSettings::default(),
            otlp_config: OtlpLimits::default(),
        }
    }
}

impl OtlpSettings {
    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        self.otlp_config.check()?;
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

struct Exports {
    receiver: Arc<Receiver>,
    env: Env,
    actions: OtlpActions,
    /// The labels that can provide `service_name`.
    service_labels: Vec<String>,
}

impl Exports {
    fn decode(&self, message: &Bytes, is_json: bool) -> Result<Vec<PushedStream>, Refusal> {
        let read = if is_json { read_otlp_json } else { read_otlp_protobuf };
        let logs = read(message, &allowance())?;
        let mapping = Mapping {
            actions: &self.actions,
            discover: &self.service_labels,
            now: self.env.clock.now(),
            watched: None,
        };
        Ok(streams_of(logs, mapping, allowance())?)
    }
}

pub(super) async fn start(settings: &OtlpSettings, job: &Job) -> Result<(), String> {
    let exports = Exports {
        receiver: Receiver::new(job, "otlp", LabelMap::new(), true),
        env: job.env.clone(),
        actions: OtlpActions::new(&settings.otlp_config, &LABEL_ATTRIBUTES.map(str::to_owned)),
        service_labels: LimitsSettings::default().discover_service_name,
    };
    let router = Router::new()
        .route("/v1/logs", post(export_over_http))
        .route("/otlp/v1/logs", post(export_over_http))
        .route(GRPC_PATH, post(export_over_grpc))
        .with_state(Arc::new(exports));
    let mut ports = vec![settings.http_listen_port, settings.grpc_listen_port];
    ports.dedup();
    for port in ports {
        serve(settings.server(port), router.clone(), TargetKind::Otlp, job).await?;
    }
    Ok(())
}

async fn export_over_http(
    State(exports): State<Arc<Exports>>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Refusal> {
    let is_json = is_json(&headers);
    let encoding = header(&headers, "content-encoding").into_owned();
    let receiver = Arc::clone(&exports.receiver);
    receiver
        .receive(&headers, body, move |body| exports.decode(&decompress(body, &encoding)?, is_json))
        .await?;
    let (content_type, empty) =
        if is_json { ("application/json", "{}") } else { ("application/x-protobuf", "") };
    Ok(([(CONTENT_TYPE, content_type)], empty).into_response())
}

async fn export_over_grpc(State(exports): State<Arc<Exports>>, headers: HeaderMap, body: Body) -> Response {
    let encoding = header(&headers, "grpc-encoding").into_owned();
    let receiver = Arc::clone(&exports.receiver);
    let decode = move |body: Bytes| {
        let (message, is_compressed) = read_frame(&body)?;
        exports.decode(&decompress(message, if is_compressed { &encoding } else { "" })?, false)
    };
    let mut response = match receiver.receive(&headers, body, decode).await {
        Ok(()) => grpc_success(),
        Err(refusal) => grpc_failure(&refusal),
    };
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

fn grpc_success() -> Response {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from(0));
    let frames =
        [Frame::data(Bytes::from_static(&EMPTY_FRAME)), Frame::trailers(trailers)].map(Ok::<_, Infallible>);
    Response::new(Body::new(StreamBody::new(futures_util::stream::iter(frames))))
}

fn grpc_failure(refusal: &Refusal) -> Response {
    let code = match refusal {
        // INVALID_ARGUMENT.
        Refusal::Invalid(_) => 3,
        // RESOURCE_EXHAUSTED.
        Refusal::TooLarge => 8,
        // UNIMPLEMENTED.
        Refusal::Unsupported(_) => 12,
        // UNAVAILABLE is the status that every exporter retries.
        Refusal::Busy => 14,
    };
    let text = refusal.to_string();
    let mut response = Response::new(Body::empty());
    response.headers_mut().insert("grpc-status", HeaderValue::from(code));
    if let Ok(text) =
        HeaderValue::try_from(percent_encode(&text[..text.floor_char_boundary(MAX_STATUS_BYTES)]))
    {
        response.headers_mut().insert("grpc-message", text);
    }
    response
}
