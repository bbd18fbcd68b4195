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
use larch_decode::{
    GroupedStream, INVALID_ATTRIBUTE, Mapping, ResourceLogs, grouped_streams_of, partial_success, read_frame,
    read_otlp_json, read_otlp_protobuf, write_frame,
};
use larch_limits::{LimitsSettings, OtlpLimits};
use larch_runtime::{ServerSettings, ServerTlsSettings};
use larch_telemetry::Throttle;
use larch_types::{InvalidSetting, Section};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tracing::warn;

use super::lines::errors;
use super::listener::{DEFAULT_CONNECTIONS, Refusal, WARNING_PERIOD, serve};
use super::receiver::{Receiver, allowance, decompress, header, is_json};
use crate::intake::{Job, LabelMap, TargetKind};

const GRPC_PATH: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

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
    /// These three are as in the server, whose own settings do not apply to the pushes of the agent.
    otlp_config: OtlpLimits,
    default_resource_attributes_as_index_labels: Vec<String>,
    discover_service_name: Vec<String>,
}

impl Default for OtlpSettings {
    fn default() -> Self {
        Self {
            listen_address: "127.0.0.1".to_owned(),
            http_listen_port: 4318,
            grpc_listen_port: 4317,
            http_tls_config: ServerTlsSettings::default(),
            otlp_config: OtlpLimits::default(),
            default_resource_attributes_as_index_labels: LABEL_ATTRIBUTES.map(str::to_owned).to_vec(),
            discover_service_name: LimitsSettings::default().discover_service_name,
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
    job: Job,
    actions: OtlpActions,
    /// The labels that can provide `service_name`.
    service_labels: Vec<String>,
    warnings: Throttle,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protocol {
    HttpJson,
    HttpProtobuf,
    Grpc,
}

impl Exports {
    /// Stores the valid records, and returns the number of the others.
    async fn receive(
        self: Arc<Self>,
        headers: &HeaderMap,
        body: Body,
        protocol: Protocol,
    ) -> Result<usize, Refusal> {
        let name = if protocol == Protocol::Grpc { "grpc-encoding" } else { "content-encoding" };
        let encoding = header(headers, name).into_owned();
        let exports = Arc::clone(&self);
        let decode = move |body| exports.decode(&unpack(body, &encoding, protocol)?, protocol);
        let rejected = Arc::clone(&self.receiver).receive(headers, body, decode).await?;
        if rejected > 0 {
            errors(&self.job, "otlp", "invalid_record").add(rejected as u64);
            if let Some(suppressed) = self.warnings.admit(self.job.env.clock.monotonic()) {
                warn!(
                    job = &*self.job.name,
                    rejected, suppressed, "records are dropped, because {INVALID_ATTRIBUTE}"
                );
            }
        }
        Ok(rejected)
    }

    /// Also returns the number of invalid records.
    fn decode(&self, message: &Bytes, protocol: Protocol) -> Result<(Vec<GroupedStream>, usize), Refusal> {
        let read = if protocol == Protocol::HttpJson { read_otlp_json } else { read_otlp_protobuf };
        let mut logs = read(message, &allowance())?;
        let records: usize = logs.iter().map(ResourceLogs::record_count).sum();
        // As in the server, an attribute without a name fails a whole request over HTTP.
        if protocol == Protocol::Grpc {
            logs.iter_mut().for_each(ResourceLogs::remove_nameless);
        }
        let mapping = Mapping {
            actions: &self.actions,
            discover: &self.service_labels,
            now: self.job.env.clock.now(),
            watched: None,
        };
        let streams = grouped_streams_of(logs, mapping, allowance())?;
        let rows: usize =
            streams.iter().flat_map(|stream| &stream.groups).map(|group| group.entries.len()).sum();
        Ok((streams, records - rows))
    }
}

pub(super) async fn start(settings: &OtlpSettings, job: &Job) -> Result<(), String> {
    let exports = Exports {
        receiver: Receiver::new(job, "otlp", LabelMap::new(), true),
        job: job.clone(),
        actions: OtlpActions::new(
            &settings.otlp_config,
            &settings.default_resource_attributes_as_index_labels,
        ),
        service_labels: settings.discover_service_name.clone(),
        warnings: Throttle::new(1, WARNING_PERIOD),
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
    if !is_json(&headers) {
        let rejected = exports.receive(&headers, body, Protocol::HttpProtobuf).await?;
        return Ok(([(CONTENT_TYPE, "application/x-protobuf")], response_message(rejected)).into_response());
    }
    let answer = match exports.receive(&headers, body, Protocol::HttpJson).await? {
        0 => json!({}),
        rejected => {
            json!({"partialSuccess": {"rejectedLogRecords": rejected.to_string(), "errorMessage": INVALID_ATTRIBUTE}})
        }
    };
    Ok(([(CONTENT_TYPE, "application/json")], answer.to_string()).into_response())
}

async fn export_over_grpc(State(exports): State<Arc<Exports>>, headers: HeaderMap, body: Body) -> Response {
    let mut response = match exports.receive(&headers, body, Protocol::Grpc).await {
        Ok(rejected) => grpc_success(&response_message(rejected)),
        Err(refusal) => grpc_failure(refusal),
    };
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

/// Returns the message of a request.
fn unpack(body: Bytes, encoding: &str, protocol: Protocol) -> Result<Bytes, Refusal> {
    if protocol != Protocol::Grpc {
        return decompress(body, encoding);
    }
    let (message, is_compressed) = read_frame(&body)?;
    decompress(message, if is_compressed { encoding } else { "" })
}

/// An empty message reports full success.
fn response_message(rejected: usize) -> Vec<u8> {
    if rejected == 0 { Vec::new() } else { partial_success(rejected, INVALID_ATTRIBUTE) }
}

fn grpc_success(message: &[u8]) -> Response {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from(0));
    let frames = [Frame::data(write_frame(message)), Frame::trailers(trailers)].map(Ok::<_, Infallible>);
    Response::new(Body::new(StreamBody::new(futures_util::stream::iter(frames))))
}

fn grpc_failure(refusal: Refusal) -> Response {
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
    response.extensions_mut().insert(refusal);
    response
}
