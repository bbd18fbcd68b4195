//! The call that runs a SQL statement.

use http::Request;
use http::header::CONTENT_TYPE;
use larch_routes::answer::Answer;
use larch_routes::sql::{SQL, Table};
use larch_types::Timestamp;
use serde_json::Value;

use super::read::TimeRange;
use crate::body::Body;
use crate::client::Client;
use crate::error::ClientError;
use crate::retry::Repetition;
use crate::target::percent_encode;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Statement {
    pub text: String,
    /// Names without their `$`, and values.
    pub parameters: Vec<(String, String)>,
    /// Narrows the range of every scan. It has no defaults.
    pub range: TimeRange,
    /// Tightens the tenant's `max_query_bytes_read`.
    pub max_bytes_read: Option<u64>,
}

/// A result that is still arriving. Its body fails if the statement does.
pub struct SqlStream {
    /// Start and end of the time that the statement reads.
    pub range: Option<[Timestamp; 2]>,
    pub body: Body,
}

/// A whole result.
#[derive(Debug, Clone, PartialEq)]
pub struct SqlTable {
    /// Start and end of the time that the statement has read.
    pub range: Option<[Timestamp; 2]>,
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Value>>,
    pub warnings: Vec<String>,
}

impl Client {
    /// Fails if the result has more rows than the format `json` allows.
    pub async fn sql(&self, statement: &Statement) -> Result<SqlTable, ClientError> {
        self.within_timeout(async {
            let SqlStream { range, body } = self.stream_sql(statement, "json").await?;
            let Answer::<Table> { data, warnings, .. } =
                serde_json::from_slice(&body.collect(self.max_response_bytes).await?)?;
            let columns = data.columns.into_iter().map(|column| column.name).collect();
            Ok(SqlTable { range, columns, rows: data.rows, warnings })
        })
        .await
    }

    /// Returns when the result begins, and never retries after that. `format` is a name from the API, such as `csv`.
    pub async fn stream_sql(&self, statement: &Statement, format: &str) -> Result<SqlStream, ClientError> {
        // A statement may be longer than proxies allow a URL to be.
        let mut request = Request::post(SQL.path).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        if let Some(bytes) = statement.max_bytes_read {
            request = request.header("x-loki-query-limits", format!(r#"{{"maxQueryBytesRead":"{bytes}B"}}"#));
        }
        let request = request.body(statement.form(format).into())?;
        self.within_timeout(async {
            let (head, body) = self.send_with_retries(request, Repetition::Harmless).await?.into_parts();
            if !head.status.is_success() {
                return Err(ClientError::status(head.status, &body.collect(self.max_response_bytes).await?));
            }
            let range = head.headers.get("x-larch-time-range").and_then(|value| value.to_str().ok());
            Ok(SqlStream { range: range.and_then(parse_range), body })
        })
        .await
    }
}

impl Statement {
    fn form(&self, format: &str) -> String {
        let mut form = format!("format={format}&query={}", percent_encode(&self.text));
        for (name, time) in self.range.parameters() {
            form.extend(time.map(|time| format!("&{name}={}", percent_encode(time))));
        }
        for (name, value) in &self.parameters {
            form.push_str(&format!("&%24{}={}", percent_encode(name), percent_encode(value)));
        }
        form
    }
}

/// `2026-03-03T05:00:00Z/2026-03-04T05:00:00Z`
fn parse_range(text: &str) -> Option<[Timestamp; 2]> {
    let (start, end) = text.split_once('/')?;
    Some([start.parse().ok()?, end.parse().ok()?])
}
