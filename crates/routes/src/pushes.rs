//! Pushes in the formats of Loki and OpenTelemetry, plain lines, and imports.

use larch_types::Span;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::content::{ANY_ERROR, JSON_LINES, NO_CONTENT, OBJECT, PROTOBUF, Reply, TEXT, json_of, reply};
use crate::parameter::{Parameter, family, text};
use crate::route::{AccessRole, JsonRoute, Need, PAGE, PUSH, Protocol, Route, Served, Service, json_route};
use crate::scalars::{LabelSet, Nanos};

pub(crate) const TIME_FIELD: Parameter = text("_time_field", "The field with the time of a record.");
pub(crate) const TIME_OFFSET: Parameter =
    text("_time_offset", "The offset of times that have none.").example("+02:00");
pub(crate) const MESSAGE_FIELD: Parameter = text("_message_field", "The field that becomes the line.");
pub(crate) const LABEL_FIELDS: Parameter =
    text("_label_fields", "The fields that become labels, with commas.");

pub(crate) const UNSUPPORTED: Reply = reply(415, TEXT);
const REPLIES: &[Reply] = &[NO_CONTENT, UNSUPPORTED, reply(422, TEXT)];

pub static LOKI_PUSH: Route = Route {
    name: "push",
    description: "Stores streams. Protobuf is compressed with snappy.",
    path: "/loki/api/v1/push",
    body: &[json_of!(Push), PROTOBUF],
    replies: REPLIES,
    ..PUSH
};

pub static LEGACY_PUSH: Route = Route {
    name: "legacy_push",
    description: "Stores streams, also in the JSON of old clients.",
    path: "/api/prom/push",
    body: &[OBJECT, PROTOBUF],
    replies: REPLIES,
    ..PUSH
};

pub static GRPC_PUSH: Route = Route {
    name: "grpc_push",
    description: "Stores streams. Only the gRPC port serves it.",
    path: "/logproto.Pusher/Push",
    protocol: Protocol::Grpc,
    served: Served::OnlyBy(Service::Distributor),
    ..PUSH
};

pub static OTLP_LOGS: Route = Route {
    name: "otlp_logs",
    description: "Stores an `ExportLogsServiceRequest` of OpenTelemetry. Errors are a `google.rpc.Status`.",
    path: "/otlp/v1/logs",
    body: &[OBJECT, PROTOBUF],
    replies: &[
        NO_CONTENT,
        reply(ANY_ERROR, OBJECT),
        reply(ANY_ERROR, PROTOBUF),
        UNSUPPORTED,
        reply(422, TEXT),
    ],
    ..PUSH
};

pub static OTLP_GRPC: Route = Route {
    name: "otlp_grpc",
    description: "Stores logs of OpenTelemetry. Both ports serve it.",
    path: "/opentelemetry.proto.collector.logs.v1.LogsService/Export",
    protocol: Protocol::Grpc,
    ..PUSH
};

pub static LINES: Route = Route {
    name: "lines",
    description: "Stores lines of text or JSON.",
    path: "/larch/api/v1/lines",
    parameters: &[
        TIME_FIELD,
        TIME_OFFSET,
        MESSAGE_FIELD,
        LABEL_FIELDS,
        family("*", "Any other parameter is a label."),
    ],
    body: &[TEXT, JSON_LINES, OBJECT],
    replies: REPLIES,
    ..PUSH
};

pub static IMPORT: Route = Route {
    name: "import",
    description: "Stores history as it is, whatever its age. The body is a push as protobuf with snappy.",
    path: "/larch/api/v1/import",
    need: Need::WholeTenant(AccessRole::Write),
    body: &[PROTOBUF],
    replies: REPLIES,
    ..PUSH
};

pub static IMPORT_LIMITS: JsonRoute<ImportLimits> = json_route!(Route {
    name: "import_limits",
    description: "Returns the limits that decide what the tenant can import.",
    path: "/larch/api/v1/import",
    served: Served::By(Service::Distributor),
    need: Need::WholeTenant(AccessRole::Write),
    ..PAGE
});

pub(crate) static ROUTES: &[&Route] =
    &[&LOKI_PUSH, &LEGACY_PUSH, &GRPC_PUSH, &OTLP_LOGS, &OTLP_GRPC, &LINES, &IMPORT, &IMPORT_LIMITS.route];

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Push {
    pub streams: Vec<PushedStream>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PushedStream {
    pub stream: LabelSet,
    pub values: Vec<PushedEntry>,
}

/// The time, the line, and optionally structured metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(extend("minItems" = 2)))]
pub struct PushedEntry(
    pub Nanos,
    pub String,
    #[serde(skip_serializing_if = "LabelSet::is_empty")] pub LabelSet,
);

/// The names are those in `limits_config`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ImportLimits {
    pub tenant: String,
    pub import_rate_mb: f64,
    #[cfg_attr(test, schemars(with = "String"))]
    pub max_query_lookback: Span,
    /// `0s` if nothing expires.
    #[cfg_attr(test, schemars(with = "String"))]
    pub retention_period: Span,
    pub retention_stream: Vec<Value>,
    /// The tenant's ingest rules and the settings for levels, without the key of the rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rules: Option<Value>,
}
