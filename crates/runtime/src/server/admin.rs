//! Operational pages, which every process serves.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::rejection::FormRejection;
use axum::extract::{Form, Query, RawQuery, State};
use axum::response::Response;
use http::{HeaderMap, StatusCode};
use larch_routes::operations::{
    BUILD_INFO, BuildInfo, LOG_LEVEL, LevelMessage, METRICS, READY, SERVICES, SET_LOG_LEVEL,
};
use larch_telemetry::{Format, LevelHandle, LogLevel, Registry};
use serde::Deserialize;
use tracing::info;

use crate::Process;
use crate::server::answers::plain;
use crate::server::handlers::{Handlers, success};

/// State that the operational pages show and change.
#[derive(Clone)]
pub struct AdminPages {
    pub process: Process,
    pub metrics: Registry,
    /// `None` if the log level cannot be changed, as in tests.
    pub level: Option<LevelHandle>,
    pub build: BuildDetails,
    /// Serves `/metrics`.
    pub show_metrics: bool,
}

/// Response of `/loki/api/v1/status/buildinfo`.
#[derive(Debug, Clone)]
pub struct BuildDetails {
    /// The Loki version whose API is served. Grafana enables features depending on it.
    pub interface_version: &'static str,
    pub revision: &'static str,
    pub branch: &'static str,
    pub user: &'static str,
    pub date: &'static str,
    pub compiler: &'static str,
}

impl AdminPages {
    pub fn routes(self) -> Router {
        let shows_metrics = self.show_metrics;
        let handlers = Handlers::new(Arc::new(self))
            .add(&READY, ready)
            .add(&SERVICES, services)
            .add(&LOG_LEVEL, log_level)
            .add(&SET_LOG_LEVEL, set_log_level)
            .add(&BUILD_INFO, build_info);
        if shows_metrics { handlers.add(&METRICS, metrics).into_router() } else { handlers.into_router() }
    }
}

async fn ready(State(pages): State<Arc<AdminPages>>, RawQuery(query): RawQuery) -> Response {
    // For liveness probes. They have no credential, and the other pages need one under access control.
    if query.as_deref() == Some("alive") {
        return plain(StatusCode::OK, "alive\n");
    }
    match pages.process.readiness() {
        Ok(()) => plain(StatusCode::OK, "ready\n"),
        Err(reason) => plain(StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
    }
}

async fn services(State(pages): State<Arc<AdminPages>>) -> Response {
    let mut text = String::new();
    for (module, state) in pages.process.states() {
        text.push_str(&format!("{module} => {}\n", state.name()));
    }
    plain(StatusCode::OK, text)
}

async fn metrics(State(pages): State<Arc<AdminPages>>, headers: HeaderMap) -> Response {
    let accept = headers.get(http::header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let format = Format::from_accept(accept);
    let mut response = Response::new(Body::from(pages.metrics.encode(format)));
    let content_type = http::HeaderValue::from_static(format.content_type());
    response.headers_mut().insert(http::header::CONTENT_TYPE, content_type);
    response
}

async fn build_info(State(pages): State<Arc<AdminPages>>) -> Response {
    let build = &pages.build;
    let info = BuildInfo {
        version: build.interface_version,
        revision: build.revision,
        branch: build.branch,
        build_user: build.user,
        build_date: build.date,
        go_version: build.compiler,
    };
    success(&BUILD_INFO, &info)
}

async fn log_level(State(pages): State<Arc<AdminPages>>) -> Response {
    let level = pages.level.as_ref().map(LevelHandle::get).unwrap_or_default();
    success(&LOG_LEVEL, &LevelMessage { status: None, message: format!("Current log level is {level}") })
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct LevelForm {
    log_level: Option<String>,
}

async fn set_log_level(
    State(pages): State<Arc<AdminPages>>,
    Query(in_query): Query<LevelForm>,
    form: Result<Form<LevelForm>, FormRejection>,
) -> Response {
    // Only forms in the body can contain the level. Otherwise it is read from the query string.
    let in_form = form.ok().and_then(|Form(form)| form.log_level);
    let wanted = in_form.or(in_query.log_level).unwrap_or_default();
    match wanted.parse::<LogLevel>() {
        Ok(level) => {
            if let Some(handle) = &pages.level {
                handle.set(level);
            }
            info!(log_level = %level, "log level set");
            let message = format!("Log level set to {level}");
            success(&SET_LOG_LEVEL, &LevelMessage { status: Some("success"), message })
        }
        Err(unknown) => {
            let refusal = LevelMessage { status: Some("failed"), message: unknown.to_string() };
            let mut response = success(&SET_LOG_LEVEL, &refusal);
            *response.status_mut() = StatusCode::BAD_REQUEST;
            response
        }
    }
}
