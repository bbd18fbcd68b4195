//! Range and instant queries, and live tails.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::answer::{Answer, Cost};
use crate::content::{json_of, reply};
use crate::parameter::{
    Count, DIRECTION, END, EXPLAIN, LOG_QUERY, Parameter, Place, SINCE, START, STEP, STREAMS, choice, count,
    text,
};
use crate::route::{GET, JsonRoute, Protocol, QUERY, Route, Served, Service, json_route};
use crate::scalars::{LabelSet, Nanos};

/// Lines in the result of a log query.
pub const LINES: Count = Count::positive(100);
/// Seconds for which a tail holds lines back.
pub const TAIL_DELAY: Count = Count { default: 0, min: 0, max: 5 };

const LOGQL: Parameter = text("query", "A log query or a metric query.").required().example(STREAMS);
const LIMIT: Parameter = count("limit", LINES, "The most lines to return.");
const INTERVAL: Parameter = text("interval", "Returns at most one line for each such time.").example("1s");
const REGEXP: Parameter = text("regexp", "An additional line filter.");
pub const ENCODING_FLAGS: Parameter = Parameter {
    place: Place::Header,
    ..choice(
        "x-loki-response-encoding-flags",
        &[CATEGORIZE_LABELS],
        "Lists structured metadata and parsed labels with each line, apart from the labels of its stream.",
    )
};
pub const CATEGORIZE_LABELS: &str = "categorize-labels";

pub static QUERY_RANGE: JsonRoute<Answer<QueryData>> = json_route!(Route {
    name: "query_range",
    description: "Runs a LogQL query over a time range.",
    path: "/loki/api/v1/query_range",
    parameters: &[LOGQL, START, END, SINCE, LIMIT, DIRECTION, STEP, INTERVAL, EXPLAIN, ENCODING_FLAGS],
    ..QUERY
});

pub static INSTANT_QUERY: JsonRoute<Answer<QueryData>> = json_route!(Route {
    name: "query",
    description: "Runs a LogQL query at one time. A log query returns the newest lines of the hour \
        before it.",
    path: "/loki/api/v1/query",
    parameters: &[LOGQL, text("time", "The default is now."), LIMIT, DIRECTION, EXPLAIN, ENCODING_FLAGS],
    ..QUERY
});

pub static LEGACY_QUERY: JsonRoute<LegacyStreams> = json_route!(Route {
    name: "legacy_query",
    description: "Runs a log query, with the response format of old clients.",
    path: "/api/prom/query",
    parameters: &[LOG_QUERY, REGEXP, START, END, SINCE, LIMIT, DIRECTION, STEP, INTERVAL, EXPLAIN],
    ..QUERY
});

const FOLLOW: Route = Route {
    methods: GET,
    protocol: Protocol::Websocket,
    // Queriers serve tails themselves, so a query-frontend forwards them too.
    served: Served::By(Service::Querier),
    parameters: &[
        LOG_QUERY,
        REGEXP,
        text("start", "The time of the oldest line to send first. The default is an hour ago."),
        count("limit", LINES, "The most old lines to send first."),
        count("delay_for", TAIL_DELAY, "Seconds to wait for late lines."),
        text("tenant", "Stands for a missing `X-Scope-OrgID`, which browsers cannot send."),
        ENCODING_FLAGS,
    ],
    body: &[],
    status: 101,
    ..QUERY
};

pub static TAIL: JsonRoute<TailFrame> = json_route!(Route {
    name: "tail",
    description: "Follows new lines over a websocket.",
    path: "/loki/api/v1/tail",
    ..FOLLOW
});

pub static LEGACY_TAIL: JsonRoute<LegacyTailFrame> = json_route!(Route {
    name: "legacy_tail",
    description: "Follows new lines, with the frames of old clients.",
    path: "/api/prom/tail",
    ..FOLLOW
});

pub static FORMAT_QUERY: JsonRoute<FormattedQuery> = json_route!(Route {
    name: "format_query",
    description: "Formats a query. Without access control, it needs no tenant.",
    path: "/loki/api/v1/format_query",
    scans: false,
    parameters: &[LOGQL],
    replies: &[reply(400, json_of!(FormattedQuery))],
    ..QUERY
});

pub(crate) static ROUTES: &[&Route] = &[
    &QUERY_RANGE.route,
    &INSTANT_QUERY.route,
    &LEGACY_QUERY.route,
    &TAIL.route,
    &LEGACY_TAIL.route,
    &FORMAT_QUERY.route,
];

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct QueryData {
    #[serde(flatten)]
    pub result: QueryResult,
    /// The flags of the request.
    #[serde(rename = "encodingFlags", default, skip_serializing_if = "Vec::is_empty")]
    pub encoding_flags: Vec<String>,
    /// That of the [`Cost`], as it was sent.
    #[serde(default, skip_serializing)]
    pub explain: Value,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
pub enum QueryResult {
    Streams(Vec<Stream>),
    Matrix(Vec<Series>),
    Vector(Vec<Sample>),
    Scalar(Point),
}

/// Lines with the same labels.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Stream {
    #[serde(rename = "stream")]
    pub labels: LabelSet,
    #[serde(rename = "values")]
    pub entries: Vec<Entry>,
}

/// The time, the line, and with `categorize-labels` the labels of the line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(extend("minItems" = 2)))]
pub struct Entry(
    pub Nanos,
    pub String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "EntryLabels"))]
    pub Option<EntryLabels>,
);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EntryLabels {
    #[serde(rename = "structuredMetadata", default, skip_serializing_if = "LabelSet::is_empty")]
    pub metadata: LabelSet,
    /// Made by the stages of the query.
    #[serde(default, skip_serializing_if = "LabelSet::is_empty")]
    pub parsed: LabelSet,
}

/// Points of a range query with the same labels.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Series {
    #[serde(rename = "metric")]
    pub labels: LabelSet,
    #[serde(rename = "values")]
    pub points: Vec<Point>,
}

/// One point of an instant query.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Sample {
    #[serde(rename = "metric")]
    pub labels: LabelSet,
    #[serde(rename = "value")]
    pub point: Point,
}

/// Seconds since 1970, and a number, `NaN`, `+Inf` or `-Inf` as text.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(from = "(f64, String)", into = "(f64, String)")]
pub struct Point {
    pub seconds: f64,
    pub value: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LegacyStreams {
    pub streams: Vec<LegacyStream>,
    #[serde(flatten)]
    pub cost: Cost,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LegacyStream {
    /// Such as `{app="shop"}`.
    pub labels: String,
    pub entries: Vec<LegacyEntry>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LegacyEntry {
    /// RFC 3339.
    pub ts: String,
    pub line: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TailFrame {
    /// Each has one line.
    pub streams: Vec<Stream>,
    /// Lines that a slow client did not get. An entry without labels stands for unknown lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped_entries: Vec<DroppedLine>,
    #[serde(rename = "encodingFlags", default, skip_serializing_if = "Vec::is_empty")]
    pub encoding_flags: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DroppedLine {
    pub timestamp: Nanos,
    pub labels: LabelSet,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LegacyTailFrame {
    pub streams: Vec<LegacyStream>,
    pub dropped_entries: Option<Vec<LegacyDroppedLine>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct LegacyDroppedLine {
    /// RFC 3339.
    pub timestamp: String,
    pub labels: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "status", rename_all = "kebab-case")]
pub enum FormattedQuery {
    Success { data: String },
    InvalidQuery { error: String },
}

impl From<(f64, String)> for Point {
    fn from((seconds, value): (f64, String)) -> Self {
        Self { seconds, value }
    }
}

impl From<Point> for (f64, String) {
    fn from(point: Point) -> Self {
        (point.seconds, point.value)
    }
}
