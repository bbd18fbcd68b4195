//! The agent's own HTTP pages.

use std::sync::Arc;

use axum::Router;
use axum::extract::{RawQuery, State};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use larch_runtime::{json, plain};
use larch_telemetry::Format;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use crate::agent::Shared;
use crate::intake::{TargetKind, TargetState};
use crate::settings::Settings;

/// Promtail's text.
const NOT_READY: &str =
    "Not ready: Unable to find any logs to tail. Please verify permissions, volumes, scrape_config, etc.";

const STYLE: &str = "body{font:14px system-ui;margin:2em;color-scheme:light dark}table{border-collapse:collapse}\
    td,th{border:1px solid #8886;padding:.3em .6em;text-align:left;vertical-align:top;white-space:pre-wrap}";

/// Receives the result of a reload.
pub(crate) type ReloadRequest = oneshot::Sender<Result<(), String>>;

#[derive(Clone)]
pub(crate) struct Pages {
    pub(crate) shared: Shared,
    /// The settings in use.
    pub(crate) settings: Arc<Mutex<Settings>>,
    pub(crate) reloads: mpsc::Sender<ReloadRequest>,
}

impl Pages {
    pub(crate) fn router(self) -> Router {
        Router::new()
            .route("/", get(async || Redirect::to("targets")))
            .route("/ready", get(ready))
            .route("/targets", get(targets))
            .route("/service-discovery", get(service_discovery))
            .route(
                "/config",
                get(async |pages: State<Self>| plain(StatusCode::OK, pages.settings.lock().to_yaml())),
            )
            .route("/metrics", get(metrics))
            .route("/reload", post(reload))
            .with_state(self)
    }
}

async fn ready(State(pages): State<Pages>) -> Response {
    if pages.shared.board.ready_targets() == 0 && pages.settings.lock().server.health_check_target {
        return plain(StatusCode::INTERNAL_SERVER_ERROR, NOT_READY);
    }
    plain(StatusCode::OK, "Ready")
}

async fn metrics(State(Pages { shared, .. }): State<Pages>) -> Response {
    let mut text = String::new();
    shared.counters.write(shared.env.clock.now(), &mut text);
    text += &shared.registry.encode(Format::Prometheus);
    ([(CONTENT_TYPE, Format::Prometheus.content_type())], text).into_response()
}

async fn reload(State(pages): State<Pages>) -> Response {
    if !pages.settings.lock().server.enable_runtime_reload {
        return plain(
            StatusCode::NOT_FOUND,
            "reloads are off: set server.enable_runtime_reload, or send SIGHUP\n",
        );
    }
    let (request, result) = oneshot::channel();
    if pages.reloads.try_send(request).is_err() {
        return plain(StatusCode::SERVICE_UNAVAILABLE, "another reload is waiting\n");
    }
    match result.await {
        Ok(Ok(())) => plain(StatusCode::OK, "reloaded\n"),
        Ok(Err(error)) => plain(StatusCode::INTERNAL_SERVER_ERROR, error + "\n"),
        Err(_) => plain(StatusCode::SERVICE_UNAVAILABLE, "the agent is stopping\n"),
    }
}

async fn targets(State(pages): State<Pages>, RawQuery(query): RawQuery) -> Response {
    let mut states = pages.shared.board.states();
    if query.is_some_and(|query| query.split('&').any(|pair| pair == "format=json")) {
        return json(StatusCode::OK, &states.iter().map(to_json).collect());
    }
    states.retain(|state| state.kind != TargetKind::Pattern);
    page("Targets", &states, &["Type", "Target", "Ready", "Labels", "Details"], |state| {
        let details =
            state.details.iter().map(|(name, value)| format!("{name}: {value}")).chain(state.error.clone());
        let kind = format!("{:?}", state.kind);
        let is_ready = state.is_ready.to_string();
        vec![kind, state.name.clone(), is_ready, final_labels(state), details.collect::<Vec<_>>().join("\n")]
    })
}

async fn service_discovery(State(pages): State<Pages>) -> Response {
    let mut states = pages.shared.board.states();
    states.retain(|state| !state.discovered.is_empty());
    page("Service discovery", &states, &["Target", "Discovered labels", "Final labels"], |state| {
        let discovered = state.discovered.iter().map(|(name, value)| format!("{name}={value:?}\n")).collect();
        let reason = state.error.clone().filter(|_| state.kind == TargetKind::Dropped);
        vec![state.name.clone(), discovered, reason.unwrap_or_else(|| final_labels(state))]
    })
}

fn to_json(state: &TargetState) -> Value {
    let labels: Value = state.labels.iter().map(|label| (&*label.name, &*label.value)).collect();
    json!({
        "job": *state.job,
        "type": state.kind,
        "name": state.name,
        "ready": state.is_ready,
        "labels": labels,
        "discovered_labels": state.discovered,
        "details": state.details,
        "error": state.error,
    })
}

fn final_labels(state: &TargetState) -> String {
    state.labels.iter().map(|label| format!("{}={:?}\n", label.name, label.value)).collect()
}

/// A table for each job.
fn page(
    title: &str,
    states: &[TargetState],
    columns: &[&str],
    cells: impl Fn(&TargetState) -> Vec<String>,
) -> Response {
    let mut html = format!(
        "<!doctype html><html lang=en><meta charset=utf-8><title>{title}</title><style>{STYLE}</style><nav>"
    );
    for link in ["targets", "service-discovery", "config", "metrics"] {
        html += &format!("<a href={link}>{link}</a> ");
    }
    html += &format!("</nav><h1>{title}</h1>");
    if states.is_empty() {
        html += "<p>There are none.";
    }
    for job in states.chunk_by(|a, b| a.job == b.job) {
        let active =
            job.iter().filter(|state| !matches!(state.kind, TargetKind::Dropped | TargetKind::Pattern));
        let ready = job.iter().filter(|state| state.is_ready).count();
        let total = active.count();
        let summary = if total > 0 { format!(" ({ready}/{total} ready)") } else { String::new() };
        html += &format!("<h2>{}{summary}</h2><table><tr><th>{}", escape(&job[0].job), columns.join("<th>"));
        for state in job {
            html += "<tr>";
            html.extend(cells(state).iter().map(|cell| format!("<td>{}", escape(cell))));
        }
        html += "</table>";
    }
    Html(html).into_response()
}

/// Names of files and labels of pods come from other users.
fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
