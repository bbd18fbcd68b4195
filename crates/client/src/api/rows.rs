//! Calls that return rows, with their stream's labels apart from their metadata.

use std::cmp::Reverse;
use std::sync::Arc;

use larch_routes::answer::Answer;
use larch_routes::queries::{
    CATEGORIZE_LABELS, ENCODING_FLAGS, Entry, EntryLabels, QUERY_RANGE, QueryResult, Stream,
};
use larch_routes::rows::{CONTEXT, ListedRow, ROWS};
use larch_routes::{LabelSet, Nanos};
use larch_types::Timestamp;
use serde::Deserialize;
use serde::de::Error;

use super::call::request;
use super::read::{Direction, Query, TimeRange};
use crate::client::Client;
use crate::error::ClientError;

/// A line with its time and labels.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub timestamp: Timestamp,
    /// Labels of the stream.
    pub labels: Arc<LabelSet>,
    /// Structured metadata, with `detected_level`.
    pub metadata: LabelSet,
    /// Labels that the stages of the query have made.
    pub parsed: LabelSet,
    pub line: String,
    /// The place of the row among all rows. Only Larch's own endpoints return it.
    pub cursor: Option<String>,
}

/// Rows in the order of the query.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RowPage {
    pub rows: Vec<Row>,
    /// The cursor for the next page. `None` after the last one, and always for Loki's endpoints.
    pub next: Option<String>,
    /// Why the rows may be incomplete, for example because stored data was lost.
    pub warnings: Vec<String>,
}

/// The neighbours of a row in its stream. Both lists begin with the oldest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RowContext {
    pub before: Vec<Row>,
    /// As it is stored. `None` if it has been deleted.
    pub row: Option<Row>,
    pub after: Vec<Row>,
    pub warnings: Vec<String>,
}

impl Client {
    /// The page of a log query that follows `cursor`. It may have fewer rows than the limit, also if more follow.
    pub async fn rows(
        &self,
        query: &Query,
        range: &TimeRange,
        cursor: Option<&str>,
    ) -> Result<RowPage, ClientError> {
        let [start, end] = range.parameters();
        let request = query.request(&ROWS, &[start, end, ("cursor", cursor)]);
        let Answer { data, warnings, .. } = self.get_json(&ROWS, request).await?.decode()?;
        let streams = share(data.streams);
        Ok(RowPage { rows: resolve(data.rows, &streams)?, next: data.next, warnings })
    }

    /// The rows around the row of `cursor`. Its stream must match the selector.
    pub async fn context(
        &self,
        selector: &str,
        cursor: &str,
        before: u64,
        after: u64,
    ) -> Result<RowContext, ClientError> {
        let [before, after] = [before, after].map(|count| count.to_string());
        let parameters = [
            ("query", Some(selector)),
            ("cursor", Some(cursor)),
            ("before", Some(before.as_str())),
            ("after", Some(after.as_str())),
        ];
        let request = request(&CONTEXT, &[], &parameters);
        let Answer { data, warnings, .. } = self.get_json(&CONTEXT, request).await?.decode()?;
        let streams = share(data.streams);
        Ok(RowContext {
            before: resolve(data.before, &streams)?,
            row: resolve(Vec::from_iter(data.row), &streams)?.pop(),
            after: resolve(data.after, &streams)?,
            warnings,
        })
    }

    /// Like [`Client::rows`], from the endpoint that Loki has too. It has no cursor.
    pub async fn query_rows(&self, query: &Query, range: &TimeRange) -> Result<RowPage, ClientError> {
        let request = query.request(&QUERY_RANGE, &range.parameters());
        let response =
            self.get_json(&QUERY_RANGE, request.header(ENCODING_FLAGS.name, CATEGORIZE_LABELS)).await?;
        let Answer { data, warnings, .. } = response.decode()?;
        let QueryResult::Streams(streams) = data.result else {
            return Err(serde_json::Error::custom("the result has no lines").into());
        };
        let mut rows = Row::of_streams(streams);
        // The sort is stable, so rows of one stream with equal timestamps keep their order.
        match query.direction {
            Some(Direction::Forward) => rows.sort_by_key(|row| (row.timestamp, Arc::clone(&row.labels))),
            _ => rows.sort_by_key(|row| (Reverse(row.timestamp), Arc::clone(&row.labels))),
        }
        Ok(RowPage { rows, next: None, warnings })
    }
}

impl Row {
    /// Decodes a list of streams in Loki's JSON, such as the `streams` of a tail's frame.
    pub fn from_streams(streams: &serde_json::Value) -> Result<Vec<Self>, ClientError> {
        Ok(Self::of_streams(Option::deserialize(streams)?.unwrap_or_default()))
    }

    /// The value of a label of any kind. Parsed labels win over metadata, and metadata over the stream's labels.
    pub fn label(&self, name: &str) -> Option<&str> {
        [&self.parsed, &self.metadata, &*self.labels]
            .into_iter()
            .find_map(|set| set.get(name))
            .map(String::as_str)
    }

    fn of_streams(streams: Vec<Stream>) -> Vec<Self> {
        let mut rows = Vec::new();
        for Stream { labels, entries } in streams {
            let stream = Arc::new(labels);
            for Entry(Nanos(timestamp), line, own) in entries {
                let EntryLabels { metadata, parsed } = own.unwrap_or_default();
                rows.push(Self {
                    timestamp,
                    labels: Arc::clone(&stream),
                    metadata,
                    parsed,
                    line,
                    cursor: None,
                });
            }
        }
        rows
    }
}

fn share(streams: Vec<LabelSet>) -> Vec<Arc<LabelSet>> {
    streams.into_iter().map(Arc::new).collect()
}

fn resolve(rows: Vec<ListedRow>, streams: &[Arc<LabelSet>]) -> Result<Vec<Row>, serde_json::Error> {
    let mut resolved = Vec::with_capacity(rows.len());
    for ListedRow { stream, time, line, metadata, parsed, cursor } in rows {
        let labels = streams.get(stream).ok_or_else(|| Error::custom("a row names no listed stream"))?;
        let labels = Arc::clone(labels);
        resolved.push(Row { timestamp: time.0, labels, metadata, parsed, line, cursor: Some(cursor) });
    }
    Ok(resolved)
}
