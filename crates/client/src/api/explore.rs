//! Calls that summarise lines: sizes, patterns, and the fields of a sample.

use serde::Deserialize;

use super::call::Json;
use super::read::{TimeRange, request};
use super::results::QueryResponse;
use crate::client::Client;
use crate::error::ClientError;

/// Size of a selection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Stats {
    pub streams: u64,
    pub chunks: u64,
    #[serde(rename = "entries")]
    pub rows: u64,
    pub bytes: u64,
}

/// A selector with its options. The server has defaults for all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VolumeQuery {
    pub selector: String,
    /// Labels to group by. Empty stands for those of the selector.
    pub by: Vec<String>,
    /// Maximum number of groups.
    pub limit: Option<u64>,
    /// Asks for a point per step, such as `1h`, instead of totals.
    pub step: Option<String>,
}

/// Lines of one level that differ only where the pattern has `<_>`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Pattern {
    #[serde(rename = "pattern")]
    pub text: String,
    #[serde(default)]
    pub level: String,
    /// Seconds since 1970, and the number of lines.
    pub samples: Vec<(i64, u64)>,
}

/// A field of the newest lines.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct DetectedField {
    #[serde(rename = "label")]
    pub name: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub cardinality: u64,
    /// `None` for structured metadata.
    pub parsers: Option<Vec<String>>,
}

/// Loki leaves out an empty list, or sends null.
#[derive(Deserialize)]
struct Listed<T> {
    #[serde(alias = "fields")]
    data: Option<Vec<T>>,
}

impl Client {
    pub async fn stats(&self, selector: &str, range: &TimeRange) -> Result<Json<Stats>, ClientError> {
        self.get_json(request("/loki/api/v1/index/stats", &range.parameters(), &[("query", Some(selector))]))
            .await
    }

    /// Bytes of the streams that match a selector: a vector, or with a step usually a matrix.
    pub async fn volume(
        &self,
        query: &VolumeQuery,
        range: &TimeRange,
    ) -> Result<Json<QueryResponse>, ClientError> {
        let by = query.by.join(",");
        let limit = query.limit.map(|limit| limit.to_string());
        let parameters = [
            ("query", Some(query.selector.as_str())),
            ("targetLabels", Some(by.as_str()).filter(|by| !by.is_empty())),
            ("limit", limit.as_deref()),
            ("step", query.step.as_deref()),
        ];
        let path = if query.step.is_some() {
            "/loki/api/v1/index/volume_range"
        } else {
            "/loki/api/v1/index/volume"
        };
        self.get_json(request(path, &range.parameters(), &parameters)).await
    }

    /// The most frequent pattern comes first.
    pub async fn patterns(&self, selector: &str, range: &TimeRange) -> Result<Vec<Pattern>, ClientError> {
        let request = request("/loki/api/v1/patterns", &range.parameters(), &[("query", Some(selector))]);
        let mut patterns =
            self.get_json::<Listed<Pattern>>(request).await?.decode()?.data.unwrap_or_default();
        patterns.sort_by_cached_key(|pattern| std::cmp::Reverse(pattern.rows()));
        Ok(patterns)
    }

    /// The fields of the newest 100 lines of a log query, by name. Unlike [`Client::fields`], Loki has this too.
    pub async fn detected_fields(
        &self,
        query: &str,
        range: &TimeRange,
    ) -> Result<Vec<DetectedField>, ClientError> {
        let request = request("/loki/api/v1/detected_fields", &range.parameters(), &[("query", Some(query))]);
        let mut fields =
            self.get_json::<Listed<DetectedField>>(request).await?.decode()?.data.unwrap_or_default();
        fields.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(fields)
    }
}

impl Pattern {
    pub fn rows(&self) -> u64 {
        self.samples.iter().map(|(_, rows)| rows).sum()
    }
}
