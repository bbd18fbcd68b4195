//! A row as a line of JSON, as `export` and `-o jsonl` write it.

use std::borrow::Cow;

use larch_client::{LabelSet, Row};
use serde::{Deserialize, Serialize};

use crate::times::format_utc;

/// `{"timestamp":"2026-10-01T00:00:00.000000000Z","labels":{"app":"shop"},"line":"order 17 accepted"}`
#[derive(Serialize, Deserialize)]
pub(crate) struct Record<'a> {
    pub(crate) timestamp: String,
    pub(crate) labels: Cow<'a, LabelSet>,
    #[serde(default, skip_serializing_if = "LabelSet::is_empty")]
    pub(crate) metadata: Cow<'a, LabelSet>,
    #[serde(default, skip_serializing_if = "LabelSet::is_empty")]
    pub(crate) parsed: Cow<'a, LabelSet>,
    pub(crate) line: Cow<'a, str>,
    /// Only in results with the lines around each match.
    #[serde(rename = "match", skip_serializing_if = "Option::is_none")]
    pub(crate) is_match: Option<bool>,
}

impl<'a> Record<'a> {
    pub(crate) fn of(row: &'a Row) -> Self {
        Self {
            timestamp: format_utc(row.timestamp),
            labels: Cow::Borrowed(&row.labels),
            metadata: Cow::Borrowed(&row.metadata),
            parsed: Cow::Borrowed(&row.parsed),
            line: Cow::Borrowed(&row.line),
            is_match: None,
        }
    }

    pub(crate) fn to_json(&self) -> String {
        // Strings and maps of strings always have a JSON form.
        serde_json::to_string(self).unwrap_or_default()
    }
}
