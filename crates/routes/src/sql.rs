//! SQL statements.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::answer::Answer;
use crate::content::{Content, JSON_LINES, TEXT, reply};
use crate::parameter::{END, EXPLAIN, SINCE, START, boolean, choice, family, text};
use crate::route::{JsonRoute, QUERY, Route, json_route};

pub static SQL: JsonRoute<Answer<Table>> = json_route!(Route {
    name: "sql",
    description: "Runs an SQL statement. `start`, `end` and `since` narrow each of its scans.",
    path: "/larch/api/v1/sql",
    parameters: &[
        text("query", "The statement.").required().example("SELECT count(*) FROM logs"),
        START,
        END,
        SINCE,
        choice(
            "format",
            &["json", "jsonl", "csv", "arrow", "parquet"],
            "The default is `json`. All others are streamed."
        ),
        boolean("pushdown", "With `false`, queriers neither filter nor group."),
        family("$*", "The values for the parameters of the statement, such as `$id`."),
        EXPLAIN
    ],
    replies: &[
        reply(200, JSON_LINES),
        reply(200, Content::Text("text/csv")),
        reply(200, Content::Binary("application/vnd.apache.arrow.stream")),
        reply(200, Content::Binary("application/vnd.apache.parquet")),
        reply(501, TEXT)
    ],
    ..QUERY
});

pub(crate) static ROUTES: &[&Route] = &[&SQL.route];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Table {
    pub columns: Vec<Column>,
    /// Times are texts in RFC 3339.
    #[cfg_attr(test, schemars(extend("items" = {"type": "array", "items": {"type": ["string", "number", "boolean", "null"]}})))]
    pub rows: Vec<Vec<Value>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Column {
    pub name: String,
    #[serde(rename = "type")]
    pub kind: ColumnType,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ColumnType {
    Text,
    Integer,
    Float,
    Boolean,
    Timestamp,
}
