//! The response to a query, without its envelope.

use larch_routes::answer::Answer;
use larch_routes::queries::{QueryData, QueryResult};
use serde::Deserialize;
use serde_json::Value;

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "Answer<QueryData>")]
pub struct QueryResponse {
    pub result: QueryResult,
    /// Why the result may be incomplete, for example because stored data was lost.
    pub warnings: Vec<String>,
    /// How the query was split and what it read. Null unless the query asked for it.
    pub explain: Value,
}

impl From<Answer<QueryData>> for QueryResponse {
    fn from(Answer { data, warnings, .. }: Answer<QueryData>) -> Self {
        Self { result: data.result, warnings, explain: data.explain }
    }
}
