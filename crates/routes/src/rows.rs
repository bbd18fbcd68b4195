//! Pages of a log query, and the neighbours of a row.

use serde::{Deserialize, Serialize};

use crate::answer::Answer;
use crate::parameter::{
    Count, DIRECTION, END, EXPLAIN, LOG_QUERY, SINCE, START, STREAMS, choice, count, text,
};
use crate::queries::LINES;
use crate::route::{JsonRoute, QUERY, Route, json_route};
use crate::scalars::{LabelSet, Nanos};

/// Rows on one side of a row. By default, both sides fit on a screen.
pub const NEIGHBOURS: Count = Count { default: 10, min: 0, max: u32::MAX };

pub static ROWS: JsonRoute<Answer<PageOfRows>> = json_route!(Route {
    name: "rows",
    description: "Returns a page of a log query. Pages return each row once.",
    path: "/larch/api/v1/rows",
    parameters: &[
        LOG_QUERY,
        START,
        END,
        SINCE,
        count("limit", LINES, "The most rows of the page."),
        DIRECTION,
        text("cursor", "The `next` of the page before, or the cursor of any row."),
        EXPLAIN
    ],
    ..QUERY
});

pub static CONTEXT: JsonRoute<Answer<Neighbours>> = json_route!(Route {
    name: "context",
    description: "Returns a row and its neighbours.",
    path: "/larch/api/v1/context",
    parameters: &[
        text("query", "A selector that matches the stream of the row.").required().example(STREAMS),
        text("cursor", "The cursor of the row.").required(),
        count("before", NEIGHBOURS, "The most older rows."),
        count("after", NEIGHBOURS, "The most newer rows."),
        choice("streams", &["own", "all"], "With `all`, neighbours come from all streams of the selector."),
        EXPLAIN
    ],
    ..QUERY
});

pub(crate) static ROUTES: &[&Route] = &[&ROWS.route, &CONTEXT.route];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PageOfRows {
    pub streams: Vec<LabelSet>,
    pub rows: Vec<ListedRow>,
    /// The cursor for the next page. The last page has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Both lists begin with the oldest row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Neighbours {
    pub streams: Vec<LabelSet>,
    pub before: Vec<ListedRow>,
    /// As it is stored. Missing if it has been deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub row: Option<ListedRow>,
    pub after: Vec<ListedRow>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListedRow {
    /// An index into `streams`.
    pub stream: usize,
    pub time: Nanos,
    pub line: String,
    /// Structured metadata, with `detected_level`.
    #[serde(default, skip_serializing_if = "LabelSet::is_empty")]
    pub metadata: LabelSet,
    /// Made by the stages of the query.
    #[serde(default, skip_serializing_if = "LabelSet::is_empty")]
    pub parsed: LabelSet,
    /// The place of the row among all rows.
    pub cursor: String,
}
