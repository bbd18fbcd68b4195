//! Calls that read lines, metrics of lines, and labels.

use http::header::CACHE_CONTROL;
use http::request::Builder;
use larch_routes::labels::{LABEL_VALUES, LABELS, NameList, SERIES, SeriesList};
use larch_routes::queries::{INSTANT_QUERY, QUERY_RANGE};
use larch_routes::{JsonRoute, Route};

use super::call::{Json, Parameter, request};
use super::results::QueryResponse;
use crate::client::Client;
use crate::error::ClientError;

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

impl Client {
    /// Calls any route that reads and answers with JSON.
    pub async fn get<T>(
        &self,
        route: &JsonRoute<T>,
        range: &TimeRange,
        parameters: &[Parameter<'_>],
    ) -> Result<Json<T>, ClientError> {
        self.get_json(route, request(route, &range.parameters(), parameters)).await
    }

    pub async fn query_range(
        &self,
        query: &Query,
        range: &TimeRange,
    ) -> Result<Json<QueryResponse>, ClientError> {
        self.get_json(&QUERY_RANGE, query.request(&QUERY_RANGE, &range.parameters())).await.map(Json::view)
    }

    /// Evaluates a query at one time, or now.
    pub async fn query_instant(
        &self,
        query: &Query,
        time: Option<&str>,
    ) -> Result<Json<QueryResponse>, ClientError> {
        self.get_json(&INSTANT_QUERY, query.request(&INSTANT_QUERY, &[("time", time)])).await.map(Json::view)
    }

    /// The values of a label, or without a name the names of all. A selector narrows the streams.
    pub async fn list_labels(
        &self,
        name: Option<&str>,
        selector: Option<&str>,
        range: &TimeRange,
    ) -> Result<Json<NameList>, ClientError> {
        let route = if name.is_some() { &LABEL_VALUES } else { &LABELS };
        self.get(route, range, &[("name", name), ("query", selector)]).await
    }

    pub async fn labels(&self, range: &TimeRange) -> Result<Json<NameList>, ClientError> {
        self.list_labels(None, None, range).await
    }

    pub async fn label_values(&self, name: &str, range: &TimeRange) -> Result<Json<NameList>, ClientError> {
        self.list_labels(Some(name), None, range).await
    }

    /// Labels of the streams that match a selector.
    pub async fn series(&self, selector: &str, range: &TimeRange) -> Result<Json<SeriesList>, ClientError> {
        self.get(&SERIES, range, &[("match[]", Some(selector))]).await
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

    pub(super) fn request(&self, route: &Route, times: &[Parameter<'_>]) -> Builder {
        let limit = self.limit.map(|limit| limit.to_string());
        let direction = self.direction.map(|direction| match direction {
            Direction::Forward => "forward",
            Direction::Backward => "backward",
        });
        let parameters = [
            ("query", Some(self.text.as_str())),
            ("limit", limit.as_deref()),
            ("direction", direction),
            ("step", self.step.as_deref().filter(|_| route.takes("step"))),
            ("explain", self.explains.then_some("true")),
        ];
        let request = request(route, times, &parameters);
        if self.skips_cache { request.header(CACHE_CONTROL, "no-cache") } else { request }
    }
}
