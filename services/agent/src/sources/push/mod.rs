//! Receives Loki's push API. A push is answered after its lines are on disk.

mod decode;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::routing::{get, post};
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, StatusCode};
use larch_pipeline::Stream;
use larch_runtime::{ServerSettings, ServerTlsSettings};
use larch_types::{InvalidSetting, Section, Span, TenantId};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

pub use self::decode::fuzz_pushed_body;
use self::decode::{Format, PushedLine, PushedStream, decode};
use super::lines::{OVERHEAD_BYTES, check_labels, weight};
use super::listener::{Bodies, DEFAULT_CONNECTIONS, Refusal, serve};
use crate::intake::{Entry, Feed, Job, LabelMap, TENANT_LABEL, TargetKind};

/// Below the timeout of Promtail and Alloy, which is 10 s, so that they see the reason.
const STORE_TIMEOUT: Duration = Duration::from_secs(8);

/// The `loki_push_api` block of a job.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PushSettings {
    server: PushServerSettings,
    /// These replace pushed labels of the same name.
    labels: LabelMap,
    use_incoming_timestamp: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct PushServerSettings {
    http_listen_address: String,
    http_listen_port: u16,
    http_listen_conn_limit: u32,
    http_tls_config: ServerTlsSettings,
    http_server_read_timeout: Span,
    http_server_idle_timeout: Span,
    /// Promtail opens a gRPC port without services, so its files have these two keys. They are ignored.
    #[serde(skip_serializing)]
    grpc_listen_address: serde::de::IgnoredAny,
    #[serde(skip_serializing)]
    grpc_listen_port: serde::de::IgnoredAny,
}

impl Default for PushServerSettings {
    fn default() -> Self {
        let server = ServerSettings::default();
        Self {
            http_listen_address: String::new(),
            http_listen_port: 3500,
            http_listen_conn_limit: DEFAULT_CONNECTIONS,
            http_tls_config: server.http_tls_config,
            http_server_read_timeout: server.http_server_read_timeout,
            http_server_idle_timeout: server.http_server_idle_timeout,
            grpc_listen_address: serde::de::IgnoredAny,
            grpc_listen_port: serde::de::IgnoredAny,
        }
    }
}

impl PushSettings {
    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        let below =
            |invalid: InvalidSetting| InvalidSetting { key: format!("server.{}", invalid.key), ..invalid };
        self.server().check().map_err(below)?;
        check_labels(&self.labels)
    }

    fn server(&self) -> ServerSettings {
        let own = self.server.clone();
        ServerSettings {
            http_listen_address: own.http_listen_address,
            http_listen_port: own.http_listen_port,
            http_listen_conn_limit: own.http_listen_conn_limit,
            http_tls_config: own.http_tls_config,
            http_server_read_timeout: own.http_server_read_timeout,
            http_server_idle_timeout: own.http_server_idle_timeout,
            grpc_listen_port: 0,
            ..ServerSettings::default()
        }
    }
}

struct Receiver {
    settings: PushSettings,
    job: Job,
    feed: Feed,
    bodies: Bodies,
    /// Even a tiny body can expand to the largest size, so only one is decoded at a time.
    decoder: Arc<Semaphore>,
}

pub(super) async fn start(settings: &PushSettings, job: &Job) -> Result<(), String> {
    let receiver = Receiver {
        settings: settings.clone(),
        job: job.clone(),
        feed: job.feed("push"),
        bodies: Bodies::default(),
        decoder: Arc::new(Semaphore::new(1)),
    };
    let router = Router::new()
        .route("/loki/api/v1/push", post(push))
        .route("/promtail/api/v1/raw", post(push_raw))
        .route("/ready", get(async || "ready"))
        .with_state(Arc::new(receiver));
    serve(settings.server(), router, TargetKind::Push, job).await
}

async fn push(
    State(receiver): State<Arc<Receiver>>,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, Refusal> {
    let is_json =
        header(&headers, CONTENT_TYPE.as_str()).to_ascii_lowercase().starts_with("application/json");
    receiver.receive(if is_json { Format::Json } else { Format::Protobuf }, &headers, body).await
}

async fn push_raw(
    State(receiver): State<Arc<Receiver>>,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, Refusal> {
    receiver.receive(Format::Raw, &headers, body).await
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> std::borrow::Cow<'a, str> {
    String::from_utf8_lossy(headers.get(name).map_or(&[], |value| value.as_bytes()))
}

impl Receiver {
    async fn receive(
        self: Arc<Self>,
        format: Format,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<StatusCode, Refusal> {
        let tenant = Some(header(headers, "X-Scope-OrgID")).filter(|tenant| !tenant.is_empty());
        let tenant = tenant.map(|tenant| tenant.parse::<TenantId>()).transpose();
        let tenant = tenant.map_err(|error| Refusal::Invalid(format!("X-Scope-OrgID: {error}")))?;
        let encoding = header(headers, CONTENT_ENCODING.as_str()).to_ascii_lowercase();
        let (body, held) = self.bodies.read(body).await?;
        let store = async {
            let turn = Arc::clone(&self.decoder).acquire_owned().await.or(Err(Refusal::Busy))?;
            let receiver = Arc::clone(&self);
            // The work keeps its turn even if the client hangs up.
            let work = move || {
                let _turn = turn;
                let streams = decode(&body, format, &encoding)?;
                let labels = streams.iter().flat_map(|stream| &stream.labels);
                let label_bytes: usize =
                    labels.map(|(name, value)| OVERHEAD_BYTES + name.len() + value.len()).sum();
                let entries = receiver.entries(streams, tenant.as_ref());
                drop((body, held));
                let room =
                    receiver.bodies.reserve(label_bytes + entries.iter().map(weight).sum::<usize>())?;
                Ok::<_, Refusal>((entries, room))
            };
            let (entries, _room) = self.job.env.compute(work).await.or(Err(Refusal::Busy))??;
            // In one record, so that a retry cannot repeat a part of the push.
            self.feed.store(entries, None).await.or(Err(Refusal::Busy))
        };
        tokio::time::timeout(STORE_TIMEOUT, store).await.or(Err(Refusal::Busy))??;
        Ok(StatusCode::NO_CONTENT)
    }

    fn entries(&self, streams: Vec<PushedStream>, tenant: Option<&TenantId>) -> Vec<Entry> {
        let mut entries = Vec::new();
        for PushedStream { mut labels, lines } in streams {
            labels.remove(TENANT_LABEL);
            labels.extend(tenant.map(|tenant| (TENANT_LABEL.to_owned(), tenant.as_str().to_owned())));
            labels.extend(self.settings.labels.clone());
            let Some(stream) = self.job.relabel(labels).map(Stream::new) else { continue };
            for PushedLine { timestamp, text, metadata } in lines {
                let timestamp = timestamp.filter(|_| self.settings.use_incoming_timestamp);
                entries.push(Entry { stream: Arc::clone(&stream), timestamp, line: text, metadata });
            }
        }
        entries
    }
}
