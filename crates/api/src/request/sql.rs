//! Parameters of an SQL statement.

use larch_proto::sql::{Format, Parameter, Statement};
use larch_types::Timestamp;

use super::{Bounds, Form, ParamError};

/// Parameters of `/larch/api/v1/sql`.
#[derive(Debug, Clone, PartialEq)]
pub struct SqlRequest {
    pub statement: Statement,
    /// They narrow the time range of every scan.
    pub start: Option<Timestamp>,
    pub end: Option<Timestamp>,
}

impl SqlRequest {
    pub fn read(form: &Form, now: Timestamp) -> Result<Self, ParamError> {
        let bounds = Bounds::read(form, now)?.check()?;
        let has = |name| !form.get(name).is_empty();
        let format = match form.get("format") {
            "" | "json" => Format::Json,
            "jsonl" => Format::JsonLines,
            "csv" => Format::Csv,
            "arrow" => Format::Arrow,
            "parquet" => Format::Parquet,
            _ => return Err(ParamError::Choice("format", "json, jsonl, csv, arrow or parquet")),
        };
        let no_pushdown = match form.get("pushdown") {
            "" | "true" => false,
            "false" => true,
            _ => return Err(ParamError::Choice("pushdown", "true or false")),
        };
        let mut parameters = Vec::new();
        for (name, value) in form.pairs() {
            if let Some(name) = name.strip_prefix('$') {
                parameters.push(Parameter { name: name.to_owned(), value: value.to_owned() });
            }
        }
        let text = form.get("query").to_owned();
        Ok(Self {
            statement: Statement {
                text,
                parameters,
                now_ns: now.nanos(),
                format: format.into(),
                no_pushdown,
            },
            start: (has("start") || has("since")).then_some(bounds.start),
            end: has("end").then_some(bounds.end),
        })
    }
}
