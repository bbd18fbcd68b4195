//! The envelope of a query's response, and the cost in it.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::scalars::Nanos;

/// The response to a query.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "{T}Answer", bound = "T: schemars::JsonSchema"))]
pub struct Answer<T> {
    #[serde(default)]
    pub status: Success,
    /// Why the result may be incomplete, for example because stored data was lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    #[cfg_attr(test, schemars(with = "WithCost<T>"))]
    pub data: T,
}

// The `data` as it is sent. Clients that decode an `Answer` skip the cost.
#[cfg(test)]
struct WithCost<T>(std::marker::PhantomData<T>);

#[cfg(test)]
impl<T: schemars::JsonSchema> schemars::JsonSchema for WithCost<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        format!("{}WithCost", T::schema_name()).into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({"allOf": [generator.subschema_for::<T>(), generator.subschema_for::<Cost>()]})
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(inline))]
#[serde(rename_all = "lowercase")]
pub enum Success {
    #[default]
    Success,
}

/// The work of a query.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Cost {
    pub stats: Stats,
    /// Only with `explain=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub explain: Option<Explanation>,
}

/// Loki's statistics. Callers whose grants have selectors get only times and the number of entries.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Stats {
    pub summary: StatsSummary,
    pub querier: Map<String, Value>,
    pub ingester: Map<String, Value>,
    pub cache: Map<String, Value>,
    pub index: Map<String, Value>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct StatsSummary {
    pub bytes_processed_per_second: u64,
    pub lines_processed_per_second: u64,
    pub total_bytes_processed: u64,
    pub total_lines_processed: u64,
    /// In seconds.
    pub exec_time: f64,
    /// In seconds, summed over all pieces.
    pub queue_time: f64,
    pub subqueries: u64,
    pub total_entries_returned: u64,
    pub splits: u64,
    pub shards: u64,
    pub total_post_filter_lines: u64,
    pub total_structured_metadata_bytes_processed: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Explanation {
    /// In the order in which they were queued.
    pub pieces: Vec<PieceReport>,
}

/// One piece of a query. Callers whose grants have selectors get only its times.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PieceReport {
    /// Such as `logs` or `metric`.
    pub question: String,
    pub query: String,
    pub start: Nanos,
    pub end: Nanos,
    /// Such as `1_of_4`. Null if the piece reads all streams.
    pub shard: Option<String>,
    /// How it was answered: `kept`, `histograms`, `columns`, `rows`, `index` or `unknown`.
    pub path: String,
    pub why_not_faster: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ingesters: Option<PieceIngesters>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plan: Option<PiecePlan>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read: Option<PieceReads>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rows: Option<PieceRows>,
    pub nanoseconds: PieceTimes,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PieceIngesters {
    pub asked: u64,
    pub batches: u64,
    pub rows: u64,
    pub bytes: u64,
}

/// The plan narrows chunks down in steps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PiecePlan {
    pub segments: u64,
    pub segments_with_chunks: u64,
    pub chunks: u64,
    pub skipped_by_time: u64,
    pub skipped_by_streams: u64,
    pub skipped_by_filters: u64,
    pub planned: u64,
    pub skipped_by_limit: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PieceReads {
    pub chunks: u64,
    pub pages: u64,
    pub bytes: u64,
    pub pages_from_cache: u64,
    pub bytes_from_cache: u64,
    pub decompressed_bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PieceRows {
    pub looked_at: u64,
    pub after_filters: u64,
    pub duplicates: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PieceTimes {
    pub queued: u64,
    pub waited: u64,
    pub planned: u64,
    pub fetched: u64,
    pub run: u64,
}
