//! The call that counts fields and their top values. Only Larch has it.

use http::Request;
use serde::Deserialize;

use super::call::Json;
use super::read::TimeRange;
use crate::client::Client;
use crate::error::ClientError;
use crate::target::with_query;

/// A log query with its options. The server has defaults for all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FieldQuery {
    pub text: String,
    /// Empty counts all fields.
    pub names: Vec<String>,
    /// Maximum number of values of each field.
    pub limit: Option<u64>,
    pub field_limit: Option<u64>,
    /// A time range to compare with. It needs both ends.
    pub baseline: TimeRange,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct FieldsResponse {
    pub data: TopFields,
    /// Why the result may be incomplete, for example because stored data was lost.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// Numbers of the baseline are `None` if the query has none.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopFields {
    pub rows: u64,
    pub baseline_rows: Option<u64>,
    /// Whether the server left out fields, so that the others may lack rows.
    #[serde(rename = "incomplete")]
    pub is_incomplete: bool,
    pub fields: Vec<TopField>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopField {
    pub name: String,
    /// Type name such as `int` or `string`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Any of `stream`, `metadata`, `json` and `logfmt`.
    pub sources: Vec<String>,
    #[serde(default)]
    pub json_path: Vec<String>,
    pub rows: u64,
    pub baseline_rows: Option<u64>,
    /// Number of values. `None` if there were too many to count.
    pub cardinality: Option<u64>,
    /// The most rows that the count of any value lacks. Zero if counts are exact.
    pub max_error: u64,
    pub baseline_max_error: Option<u64>,
    pub values: Vec<TopValue>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopValue {
    pub value: String,
    pub rows: u64,
    pub baseline_rows: Option<u64>,
}

impl Client {
    /// The fields of all lines that a log query selects, with their most frequent values.
    pub async fn fields(
        &self,
        query: &FieldQuery,
        range: &TimeRange,
    ) -> Result<Json<FieldsResponse>, ClientError> {
        let [limit, field_limit] =
            [query.limit, query.field_limit].map(|limit| limit.map(|limit| limit.to_string()));
        let optional = [
            ("start", &range.start),
            ("end", &range.end),
            ("baseline_start", &query.baseline.start),
            ("baseline_end", &query.baseline.end),
            ("limit", &limit),
            ("field_limit", &field_limit),
        ];
        let mut parameters = vec![("query", query.text.as_str())];
        parameters.extend(optional.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?))));
        parameters.extend(query.names.iter().map(|name| ("field", name.as_str())));
        let request = Request::get(with_query("/larch/api/v1/fields", parameters));
        self.get_json(request).await
    }
}
