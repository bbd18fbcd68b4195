//! Rules that refuse queries.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Refuses queries that match all fields that are set.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BlockedQuery {
    /// Text of the query, or a regular expression if `regex` is set; empty matches any.
    pub pattern: String,
    /// Reads `pattern` as a regular expression.
    pub regex: bool,
    /// FNV-1 hash of the query's text; 0 matches any.
    pub hash: u32,
    /// Kinds of queries; an empty list matches any.
    pub types: Vec<QueryKind>,
    /// Tags of the query, in any case.
    pub query_tags: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum QueryKind {
    /// Metric queries.
    Metric,
    /// Log queries with a filter.
    Filter,
    /// Log queries without a filter.
    Limited,
}
