//! Pages and commands for operators. They are about the process that gets the request.

use serde::Serialize;

use crate::content::{Content, NO_CONTENT, NOT_FOUND, OBJECT, OK_TEXT, REDIRECT, json_of, reply};
use crate::parameter::{Parameter, Place, STREAMS, boolean, choice, text};
use crate::route::{
    AccessRole, DELETE, Effect, GET_OR_POST, JsonRoute, Need, PAGE, POST, Route, Served, Service, json_route,
};

const MONITOR: Route = Route { need: Need::Cluster(AccessRole::Monitor), ..PAGE };
const COMMAND: Route = Route {
    methods: POST,
    served: Served::OnlyBy(Service::Ingester),
    effect: Effect::Change,
    status: 204,
    replies: &[NO_CONTENT],
    ..PAGE
};

pub static HOME: Route = Route {
    name: "home",
    description: "Says what this server is, and lists its pages. It sends browsers to `/ui/`.",
    path: "/",
    need: Need::Credential,
    replies: &[OK_TEXT, REDIRECT],
    ..PAGE
};

pub static OPENAPI: Route = Route {
    name: "openapi",
    description: "Describes this API in OpenAPI 3.1.",
    path: "/larch/api/v1/openapi.json",
    need: Need::Credential,
    replies: &[reply(200, OBJECT)],
    ..PAGE
};

pub static READY: Route = Route {
    name: "ready",
    description: "Returns `ready`, or 503 with the reason.",
    path: "/ready",
    parameters: &[text("alive", "Without a value, `/ready?alive` always gets 200, for liveness probes.")],
    need: Need::Nothing,
    replies: &[OK_TEXT],
    ..PAGE
};

pub static BUILD_INFO: JsonRoute<BuildInfo> = json_route!(Route {
    name: "build_info",
    description: "Returns the version.",
    path: "/loki/api/v1/status/buildinfo",
    // Grafana asks for it with the credential of its data source.
    need: Need::Credential,
    ..PAGE
});

pub static METRICS: Route = Route {
    name: "metrics",
    description: "Returns metrics for Prometheus, unless `server.register_instrumentation` is off.",
    path: "/metrics",
    replies: &[OK_TEXT, reply(200, Content::Text("application/openmetrics-text")), NOT_FOUND],
    ..MONITOR
};

pub static SERVICES: Route = Route {
    name: "services",
    description: "Lists the modules of the process and their states.",
    path: "/services",
    replies: &[OK_TEXT],
    ..MONITOR
};

pub static CONFIG: Route = Route {
    name: "config",
    description: "Shows the active configuration as YAML, without secrets.",
    path: "/config",
    parameters: &[choice("mode", &["diff", "defaults"], "Shows only changed values, or the defaults.")],
    replies: &[OK_TEXT],
    ..PAGE
};

pub static TENANT_LIMITS: Route = Route {
    name: "tenant_limits",
    description: "Shows the tenant's limits as YAML, restricted to `tenant_limits_allow_publish`.",
    path: "/config/tenant/v1/limits",
    need: Need::Tenant(AccessRole::Read),
    replies: &[OK_TEXT],
    ..PAGE
};

pub static LOG_LEVEL: JsonRoute<LevelMessage> = json_route!(Route {
    name: "log_level",
    description: "Shows the log level.",
    path: "/log_level",
    ..MONITOR
});

pub static SET_LOG_LEVEL: JsonRoute<LevelMessage> = json_route!(Route {
    name: "set_log_level",
    description: "Sets the log level.",
    path: LOG_LEVEL.route.path,
    methods: POST,
    effect: Effect::Operation,
    parameters: &[choice("log_level", &["debug", "info", "warn", "error"], "The new level.").required()],
    body: &[Content::Form],
    replies: &[reply(400, json_of!(LevelMessage))],
    ..PAGE
});

pub static FLUSH: Route = Route {
    name: "flush",
    description: "Begins to flush and upload all tenants, and returns at once. As in Loki, `GET` has \
        this effect too.",
    path: "/flush",
    methods: GET_OR_POST,
    ..COMMAND
};

pub static FLUSH_ALL: Route = Route {
    name: "flush_all",
    description: "Flushes all tenants, and waits for the upload.",
    path: "/flush/all",
    ..COMMAND
};

pub static FLUSH_TENANT: Route = Route {
    name: "flush_tenant",
    description: "Flushes the tenant in `X-Scope-OrgID`, and waits for the upload.",
    path: "/flush/tenant",
    parameters: &[
        Parameter { place: Place::Header, ..text("X-Scope-OrgID", "The tenant.") },
        text("streams", "Only the streams of this selector.").example(STREAMS),
    ],
    ..COMMAND
};

pub static SHUTDOWN_MARKER: Route = Route {
    name: "shutdown_marker",
    description: "Returns `set` if the next stop uploads everything, and `unset` otherwise.",
    path: "/ingester/prepare_shutdown",
    served: Served::OnlyBy(Service::Ingester),
    replies: &[OK_TEXT],
    ..MONITOR
};

// The chart's hook calls this from another pod. It stops nothing and loses no row, so it is no `Operation`.
pub static PREPARE_SHUTDOWN: Route = Route {
    name: "prepare_shutdown",
    description: "Makes the next stop upload everything and leave the ring.",
    path: SHUTDOWN_MARKER.path,
    ..COMMAND
};

pub static CANCEL_SHUTDOWN: Route = Route {
    name: "cancel_shutdown",
    description: "Makes the next stop an ordinary one again.",
    path: SHUTDOWN_MARKER.path,
    methods: DELETE,
    effect: Effect::Operation,
    ..COMMAND
};

pub static SHUTDOWN: Route = Route {
    name: "shutdown",
    description: "Uploads everything and stops. As in Loki, `GET` has this effect too.",
    path: "/ingester/shutdown",
    methods: GET_OR_POST,
    effect: Effect::Operation,
    parameters: &[
        boolean("flush", "Whether it uploads its rows first. The default is true."),
        boolean("delete_ring_tokens", "Whether it forgets its identity. The default is false."),
        boolean("terminate", "Whether the process ends. The default is true."),
    ],
    ..COMMAND
};

pub static PARTITION_DOWNSCALE: Route = Route {
    name: "partition_downscale",
    description: "Refuses every method, because Larch has no partitions. Loki's rollout operator calls it.",
    path: "/ingester/prepare_partition_downscale",
    methods: &[],
    status: 405,
    replies: &[reply(405, Content::Empty)],
    ..COMMAND
};

pub static COMPACTOR_STATUS: Route = Route {
    name: "compactor_status",
    description: "Shows the work that the compactor is doing, and its last failures.",
    path: "/compactor/status",
    served: Served::OnlyBy(Service::Compactor),
    replies: &[OK_TEXT],
    ..MONITOR
};

pub(crate) static ROUTES: &[&Route] = &[
    &HOME,
    &OPENAPI,
    &READY,
    &BUILD_INFO.route,
    &METRICS,
    &SERVICES,
    &CONFIG,
    &TENANT_LIMITS,
    &LOG_LEVEL.route,
    &SET_LOG_LEVEL.route,
    &FLUSH,
    &FLUSH_ALL,
    &FLUSH_TENANT,
    &SHUTDOWN_MARKER,
    &PREPARE_SHUTDOWN,
    &CANCEL_SHUTDOWN,
    &SHUTDOWN,
    &PARTITION_DOWNSCALE,
    &COMPACTOR_STATUS,
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BuildInfo {
    /// The version of Loki whose API is served. Grafana enables features by it.
    pub version: &'static str,
    pub revision: &'static str,
    pub branch: &'static str,
    pub build_user: &'static str,
    pub build_date: &'static str,
    /// The version of the compiler.
    pub go_version: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LevelMessage {
    /// `success` or `failed`, after a change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<&'static str>,
    pub message: String,
}
