//! Metrics and log settings that all requests to a port share.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{MatchedPath, Request};
use larch_telemetry::{
    Counter, DURATION_BUCKETS, Family, Gauge, Histogram, Registry, Spec, Throttle, panics,
};

use crate::Env;
use crate::server::connections::Connection;
use crate::server::source::SourceFinder;
use crate::settings::ServerSettings;

/// Protocol of a listener. The labels for route and status have different meanings for the two protocols.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    Http,
    Grpc,
}

impl Protocol {
    /// Name in log lines and errors.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Http => "HTTP",
            Self::Grpc => "gRPC",
        }
    }

    /// Label in metrics.
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Grpc => "grpc",
        }
    }
}

/// Metrics and log settings of a listener.
pub(crate) struct Observer {
    pub(crate) env: Env,
    pub(crate) protocol: Protocol,
    pub(crate) duration: Family<Histogram, 4>,
    pub(crate) inflight: Family<Gauge, 2>,
    pub(crate) received: Family<Histogram, 2>,
    pub(crate) sent: Family<Histogram, 2>,
    pub(crate) panics: Counter,
    pub(crate) source: Option<SourceFinder>,
    /// Logs requests at info instead of debug.
    pub(crate) at_info: bool,
    /// Headers that are not logged. `None` if no headers are logged.
    pub(crate) hidden_headers: Option<Vec<String>>,
    pub(crate) failures: Throttle,
}

/// From 1 MiB to 250 MiB, as dashboards of Loki expect.
const SIZE_BUCKETS: [f64; 8] =
    [1048576.0, 2621440.0, 5242880.0, 10485760.0, 26214400.0, 52428800.0, 104857600.0, 262144000.0];

/// If a backend is down, every request fails. A few lines a second are enough; they include the number of
/// suppressed lines.
const FAILURES_LOGGED_A_SECOND: u32 = 5;

/// Never logged, because they contain credentials.
pub const SECRET_HEADERS: [&str; 6] =
    ["authorization", "cookie", "proxy-authorization", "x-csrf-token", "x-larch-identity", "x-seq-apikey"];

impl Observer {
    pub(crate) fn new(
        env: Env,
        protocol: Protocol,
        settings: &ServerSettings,
        metrics: &Registry,
    ) -> Arc<Self> {
        let hidden_headers = settings.log_request_headers.then(|| {
            let mut hidden: Vec<String> = SECRET_HEADERS.map(str::to_owned).into();
            hidden.extend(
                settings.log_request_exclude_headers_list.iter().map(|name| name.to_ascii_lowercase()),
            );
            hidden
        });
        Arc::new(Self {
            env,
            protocol,
            duration: metrics.histogram(DURATION, &DURATION_BUCKETS),
            inflight: metrics.gauge(INFLIGHT),
            received: metrics.histogram(RECEIVED, &SIZE_BUCKETS),
            sent: metrics.histogram(SENT, &SIZE_BUCKETS),
            panics: panics(metrics),
            source: SourceFinder::new(settings),
            at_info: settings.log_request_at_info_level_enabled,
            hidden_headers,
            failures: Throttle::new(FAILURES_LOGGED_A_SECOND, Duration::from_secs(1)),
        })
    }

    pub(crate) fn route(&self, request: &Request) -> String {
        match (self.protocol, request.extensions().get::<MatchedPath>()) {
            (_, None) => "other".to_owned(),
            (Protocol::Grpc, Some(_)) => {
                // A service matches any method, so strangers could invent names.
                let path = request.uri().path();
                let is_member =
                    request.extensions().get::<Connection>().is_some_and(|peer| !peer.is_stranger());
                let method = path.splitn(3, '/').nth(2).unwrap_or_default();
                if is_member || CLIENT_METHODS.contains(&method) { path } else { "other" }.to_owned()
            }
            (Protocol::Http, Some(template)) => route_name(template.as_str()),
        }
    }
}

/// The gRPC methods that clients may call.
const CLIENT_METHODS: [&str; 4] = ["Push", "Export", "Check", "Watch"];

const DURATION: Spec<4> = Spec {
    name: "loki_request_duration_seconds",
    help: "Time from the head of a request to the last byte of its response.",
    labels: ["method", "route", "status_code", "ws"],
};
const INFLIGHT: Spec<2> =
    Spec { name: "loki_inflight_requests", help: "Open requests.", labels: ["method", "route"] };
const RECEIVED: Spec<2> = Spec {
    name: "loki_request_message_bytes",
    help: "Size of request bodies as received, before decompression.",
    labels: ["method", "route"],
};
const SENT: Spec<2> = Spec {
    name: "loki_response_message_bytes",
    help: "Size of response bodies as sent, after compression.",
    labels: ["method", "route"],
};

/// `/loki/api/v1/label/{name}/values` becomes `loki_api_v1_label_name_values`.
fn route_name(template: &str) -> String {
    let mut name = String::with_capacity(template.len());
    for c in template.chars() {
        if c.is_ascii_alphanumeric() {
            name.push(c.to_ascii_lowercase());
        } else if !name.is_empty() && !name.ends_with('_') {
            name.push('_');
        }
    }
    name.truncate(name.trim_end_matches('_').len());
    if name.is_empty() { "root".to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_are_named_as_dashboards_know_them() {
        for (template, name) in [
            ("/loki/api/v1/push", "loki_api_v1_push"),
            ("/loki/api/v1/label/{name}/values", "loki_api_v1_label_name_values"),
            ("/api/prom/rules/{namespace}/{groupName}", "api_prom_rules_namespace_groupname"),
            ("/ready", "ready"),
            ("/", "root"),
        ] {
            assert_eq!(route_name(template), name);
        }
    }
}
