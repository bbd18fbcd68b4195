//! Receives Loki's push API. A push is answered after its lines are on disk.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::routing::{get, post};
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use larch_decode::decompress::snappy;
use larch_decode::pushed::{PushedEntry, PushedLabels, PushedStream, PushedTime};
use larch_decode::{Dialect, GroupedStream, Unmetered, read_json, read_protobuf};
use larch_runtime::{BufferPool, ServerSettings, ServerTlsSettings};
use larch_types::{InvalidSetting, Section, Span};
use serde::{Deserialize, Serialize};

use super::lines::{check_labels, without_newline};
use super::listener::{DEFAULT_CONNECTIONS, Refusal, serve};
use super::receiver::{Receiver, SIZE_BOUND, allowance, decompress, header, is_json};
use crate::intake::{Job, LabelMap, TargetKind};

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

pub(super) async fn start(settings: &PushSettings, job: &Job) -> Result<(), String> {
    let router = Router::new()
        .route("/loki/api/v1/push", post(push))
        .route("/promtail/api/v1/raw", post(push_raw))
        .route("/ready", get(async || "ready"))
        .with_state(Receiver::new(job, "push", settings.labels.clone(), settings.use_incoming_timestamp));
    serve(settings.server(), router, TargetKind::Push, job).await
}

async fn push(
    State(receiver): State<Arc<Receiver>>,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, Refusal> {
    let is_json = is_json(&headers);
    let encoding = header(&headers, "content-encoding").into_owned();
    let decode = move |body| {
        let body = decompress(body, &encoding)?;
        let streams = if is_json {
            read_json(&body, Dialect::V1, &allowance())?
        } else {
            read_protobuf(&snappy(&body, SIZE_BOUND, &Unmetered, &BufferPool::new(0))?, &allowance())?
        };
        Ok((streams.into_iter().map(GroupedStream::from).collect(), ()))
    };
    receiver.receive(&headers, body, decode).await.map(|()| StatusCode::NO_CONTENT)
}

async fn push_raw(
    State(receiver): State<Arc<Receiver>>,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, Refusal> {
    let encoding = header(&headers, "content-encoding").into_owned();
    let decode = move |body| Ok((vec![split_lines(&decompress(body, &encoding)?)?.into()], ()));
    receiver.receive(&headers, body, decode).await.map(|()| StatusCode::NO_CONTENT)
}

/// One stream without labels, with an entry for each line that is not empty.
fn split_lines(body: &Bytes) -> Result<PushedStream, Refusal> {
    let allowance = allowance();
    let mut entries = Vec::new();
    for line in body.split(|byte| *byte == b'\n').map(without_newline).filter(|line| !line.is_empty()) {
        allowance.take_one()?;
        let line = body.slice_ref(line);
        entries.push(PushedEntry { time: PushedTime::MISSING, line, metadata: Vec::new(), record: 0 });
    }
    Ok(PushedStream { labels: PushedLabels::Pairs(Vec::new()), entries })
}
