//! Calls that read lines, metrics of lines, and labels.

use http::Request;
use http::header::CACHE_CONTROL;
use http::request::Builder;

use super::call::Json;
use super::results::{LabelSet, List, QueryResponse};
use crate::client::Client;
use crate::error::ClientError;
use crate::target::{percent_encode, with_query};

/// Times in any format of the API: RFC 3339, or seconds or nanoseconds since 1970. The server has defaults for both.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TimeRange {
    pub start: Option<String>,
    pub end: Option<String>,
}

/// A LogQL query with its options. The server has defaults for all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Query {
    pub text: String,
    /// Maximum number of lines.
    pub limit: Option<u64>,
    pub direction: Option<Direction>,
    /// Distance between the points of a range query, such as `5m`.
    pub step: Option<String>,
    /// Fills [`QueryResponse::explain`].
    pub explains: bool,
    pub skips_cache: bool,
}

/// Order of lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// Oldest first.
    Forward,
    /// Newest first.
    Backward,
}

/// Name and value. A parameter without a value is not sent.
pub(super) type Parameter<'a> = (&'a str, Option<&'a str>);

impl Client {
    pub async fn query_range(
        &self,
        query: &Query,
        range: &TimeRange,
    ) -> Result<Json<QueryResponse>, ClientError> {
        self.get_json(query.request("/loki/api/v1/query_range", &range.parameters())).await
    }

    /// Evaluates a query at one time, or now.
    pub async fn query_instant(
        &self,
        query: &Query,
        time: Option<&str>,
    ) -> Result<Json<QueryResponse>, ClientError> {
        self.get_json(query.request("/loki/api/v1/query", &[("time", time)])).await
    }

    /// The values of a label, or without a name the names of all. A selector narrows the streams.
    pub async fn list_labels(
        &self,
        name: Option<&str>,
        selector: Option<&str>,
        range: &TimeRange,
    ) -> Result<Json<List<String>>, ClientError> {
        let path = match name {
            Some(name) => format!("/loki/api/v1/label/{}/values", percent_encode(name)),
            None => "/loki/api/v1/labels".to_owned(),
        };
        self.get_json(request(&path, &range.parameters(), &[("query", selector)])).await
    }

    pub async fn labels(&self, range: &TimeRange) -> Result<Json<List<String>>, ClientError> {
        self.list_labels(None, None, range).await
    }

    pub async fn label_values(
        &self,
        name: &str,
        range: &TimeRange,
    ) -> Result<Json<List<String>>, ClientError> {
        self.list_labels(Some(name), None, range).await
    }

    /// Labels of the streams that match a selector.
    pub async fn series(
        &self,
        selector: &str,
        range: &TimeRange,
    ) -> Result<Json<List<LabelSet>>, ClientError> {
        self.get_json(request("/loki/api/v1/series", &range.parameters(), &[("match[]", Some(selector))]))
            .await
    }
}

impl TimeRange {
    pub fn new(start: impl ToString, end: impl ToString) -> Self {
        Self { start: Some(start.to_string()), end: Some(end.to_string()) }
    }

    pub(super) fn parameters(&self) -> [Parameter<'_>; 2] {
        [("start", self.start.as_deref()), ("end", self.end.as_deref())]
    }
}

impl Query {
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    pub(super) fn request(&self, path: &str, times: &[Parameter<'_>]) -> Builder {
        let limit = self.limit.map(|limit| limit.to_string());
        let direction = self.direction.map(|direction| match direction {
            Direction::Forward => "forward",
            Direction::Backward => "backward",
        });
        let parameters = [
            ("query", Some(self.text.as_str())),
            ("limit", limit.as_deref()),
            ("direction", direction),
            ("step", self.step.as_deref()),
            ("explain", self.explains.then_some("true")),
        ];
        let request = request(path, times, &parameters);
        if self.skips_cache { request.header(CACHE_CONTROL, "no-cache") } else { request }
    }
}

pub(super) fn request(path: &str, times: &[Parameter<'_>], others: &[Parameter<'_>]) -> Builder {
    let parameters = times.iter().chain(others).filter_map(|(name, value)| Some((*name, (*value)?)));
    Request::get(with_query(path, parameters))
}
