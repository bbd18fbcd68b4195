//! Fields, labels and patterns that are found in lines.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::answer::{Answer, Success};
use crate::parameter::{
    ANY_SELECTOR, Count, END, EXPLAIN, LOG_QUERY, Parameter, SELECTOR, SINCE, START, STEP, count, segment,
    text,
};
use crate::queries::LINES;
use crate::route::{GET, JsonRoute, QUERY, Route, json_route};

/// Values of each field. A side bar shows ten. Queriers send 200 of a field that has too many, and the margin is for values
/// whose rank differs between pieces.
pub const TOP_VALUES: Count = Count { default: 10, min: 1, max: 100 };
/// As many as a querier counts.
pub const TOP_FIELDS: Count = Count { default: 1000, min: 1, max: 1000 };
/// Detected fields, or values of one.
pub const DETECTED: Count = Count::positive(1000);

const SAMPLE: Parameter = count("line_limit", LINES, "The number of lines to read.");
const LIMIT: Parameter = count("limit", DETECTED, "The most fields or values to return.");
const FIELD_LIMIT: Parameter = count("field_limit", DETECTED, "The same as `limit`.");

pub static FIELDS: JsonRoute<Answer<TopFields>> = json_route!(Route {
    name: "fields",
    description: "Counts the fields of all lines that a query selects, and their most frequent values.",
    path: "/larch/api/v1/fields",
    parameters: &[
        LOG_QUERY,
        START,
        END,
        SINCE,
        text("field", "The name of a field. Without any, all fields are counted.").repeatable(),
        count("limit", TOP_VALUES, "The most values of each field."),
        count("field_limit", TOP_FIELDS, "The most fields."),
        text("baseline_start", "The start of a time range to compare with."),
        text("baseline_end", "The end of that range."),
        EXPLAIN
    ],
    ..QUERY
});

pub static DETECTED_LABELS: JsonRoute<DetectedLabels> = json_route!(Route {
    name: "detected_labels",
    description: "Lists the labels that are useful as filters.",
    path: "/loki/api/v1/detected_labels",
    parameters: &[ANY_SELECTOR, START, END, SINCE],
    ..QUERY
});

pub static DETECTED_FIELDS: JsonRoute<DetectedFields> = json_route!(Route {
    name: "detected_fields",
    description: "Lists the fields of the newest lines.",
    path: "/loki/api/v1/detected_fields",
    parameters: &[LOG_QUERY, START, END, SINCE, SAMPLE, LIMIT, FIELD_LIMIT, STEP],
    ..QUERY
});

pub static DETECTED_FIELD_VALUES: JsonRoute<DetectedValues> = json_route!(Route {
    name: "detected_field_values",
    description: "Lists the values of a field in the newest lines.",
    path: "/loki/api/v1/detected_field/{name}/values",
    parameters: &[
        segment("name", "The name of a field.").example("level"),
        LOG_QUERY,
        START,
        END,
        SINCE,
        SAMPLE,
        LIMIT,
        FIELD_LIMIT,
        STEP
    ],
    ..QUERY
});

pub static PATTERNS: JsonRoute<Patterns> = json_route!(Route {
    name: "patterns",
    description: "Mines the patterns of lines, and counts them in steps of at least 10 seconds.",
    path: "/loki/api/v1/patterns",
    parameters: &[SELECTOR, START, END, SINCE, STEP],
    ..QUERY
});

pub static DRILLDOWN_LIMITS: JsonRoute<DrilldownLimits> = json_route!(Route {
    name: "drilldown_limits",
    description: "Returns the limits that Grafana's Logs Drilldown needs.",
    path: "/loki/api/v1/drilldown-limits",
    methods: GET,
    scans: false,
    body: &[],
    ..QUERY
});

pub(crate) static ROUTES: &[&Route] = &[
    &FIELDS.route,
    &DETECTED_LABELS.route,
    &DETECTED_FIELDS.route,
    &DETECTED_FIELD_VALUES.route,
    &PATTERNS.route,
    &DRILLDOWN_LIMITS.route,
];

/// The numbers of the baseline are missing if the request has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TopFields {
    /// Whether fields are missing, so that the others may lack lines.
    #[serde(rename = "incomplete")]
    pub is_incomplete: bool,
    /// Lines that the query selects.
    pub rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline_rows: Option<u64>,
    pub fields: Vec<TopField>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TopField {
    pub name: String,
    /// `int`, `float`, `boolean`, `duration` or `bytes` if all counted values have that type, and `string` otherwise.
    #[serde(rename = "type")]
    pub kind: String,
    #[cfg_attr(test, schemars(extend("items" = {"type": "string", "enum": ["stream", "metadata", "json", "logfmt"]})))]
    pub sources: Vec<String>,
    /// The keys that lead to a field of JSON.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub json_path: Vec<String>,
    /// Lines with the field.
    pub rows: u64,
    /// The number of values. Missing if there were too many to count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cardinality: Option<u64>,
    /// The most lines that the count of any value lacks. 0 if counts are exact.
    pub max_error: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline_rows: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline_max_error: Option<u64>,
    pub values: Vec<TopValue>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TopValue {
    pub value: String,
    pub rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline_rows: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DetectedLabels {
    /// Those with the fewest values come first.
    #[serde(rename = "detectedLabels", skip_serializing_if = "Vec::is_empty")]
    pub labels: Vec<DetectedLabel>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DetectedLabel {
    pub label: String,
    pub cardinality: u64,
}

/// An empty object if there are no fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DetectedFields {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<DetectedField>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DetectedField {
    #[serde(rename = "label")]
    pub name: String,
    /// The type of the last value, such as `int` or `string`.
    #[serde(rename = "type")]
    pub kind: String,
    pub cardinality: u64,
    /// Null for structured metadata.
    pub parsers: Option<Vec<String>>,
    /// The keys that lead to a field of JSON.
    #[serde(rename = "jsonPath", default, skip_serializing_if = "Vec::is_empty")]
    pub json_path: Vec<String>,
}

/// An empty object if there are no values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DetectedValues {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Patterns {
    #[serde(default)]
    pub status: Success,
    // Loki can send null.
    #[cfg_attr(test, schemars(with = "Vec<Pattern>"))]
    pub data: Option<Vec<Pattern>>,
}

/// Lines of one level that differ only where the pattern has `<_>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Pattern {
    #[serde(rename = "pattern")]
    pub text: String,
    #[serde(default)]
    pub level: String,
    /// Seconds since 1970, and the number of lines.
    pub samples: Vec<(i64, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DrilldownLimits {
    /// By their names in `limits_config`.
    pub limits: Map<String, Value>,
    /// Always true. Grafana shows patterns only then.
    pub pattern_ingester_enabled: bool,
    pub version: &'static str,
}

impl Pattern {
    pub fn rows(&self) -> u64 {
        self.samples.iter().map(|(_, rows)| rows).sum()
    }
}
