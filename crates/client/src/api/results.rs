//! Responses of the query API.

use std::collections::BTreeMap;

use larch_types::Timestamp;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Label values by name.
pub type LabelSet = BTreeMap<String, String>;

/// Label names, label values or streams.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct List<T> {
    /// The server leaves out an empty list.
    #[serde(rename = "data", default = "Vec::new")]
    pub items: Vec<T>,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "Envelope")]
pub struct QueryResponse {
    pub result: QueryResult,
    /// Why the result may be incomplete, for example because stored data was lost.
    pub warnings: Vec<String>,
    /// How the query was split and what it read. Null unless the query asked for it.
    pub explain: Value,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
pub enum QueryResult {
    Streams(Vec<Stream>),
    Matrix(Vec<Series>),
    Vector(Vec<Sample>),
    Scalar(Point),
}

/// Lines with the same labels.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Stream {
    #[serde(rename = "stream")]
    pub labels: LabelSet,
    #[serde(rename = "values", deserialize_with = "deserialize_lines")]
    pub lines: Vec<(Timestamp, String)>,
}

/// Points of a range query with the same labels.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Series {
    #[serde(rename = "metric")]
    pub labels: LabelSet,
    #[serde(rename = "values")]
    pub points: Vec<Point>,
}

/// One point of an instant query.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Sample {
    #[serde(rename = "metric")]
    pub labels: LabelSet,
    #[serde(rename = "value")]
    pub point: Point,
}

/// `[1790812800.5, "7"]` in JSON.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Point {
    /// Time since 1970.
    pub seconds: f64,
    /// A number, `NaN`, `+Inf` or `-Inf`.
    pub value: String,
}

/// The layout of a [`QueryResponse`] in JSON.
#[derive(Deserialize)]
struct Envelope {
    data: Data,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Data {
    #[serde(flatten)]
    result: QueryResult,
    #[serde(default)]
    explain: Value,
}

impl From<Envelope> for QueryResponse {
    fn from(Envelope { data, warnings }: Envelope) -> Self {
        Self { result: data.result, warnings, explain: data.explain }
    }
}

/// Reads `[["1790812800000000000", "a line"]]`.
fn deserialize_lines<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<(Timestamp, String)>, D::Error> {
    let mut lines = Vec::new();
    for (nanos, line) in Vec::<(String, String)>::deserialize(deserializer)? {
        lines.push((Timestamp::from_nanos(nanos.parse().map_err(serde::de::Error::custom)?), line));
    }
    Ok(lines)
}
