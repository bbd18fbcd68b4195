//! Reads rows from a server without a cursor, in slices of time.
//!
//! Paging by timestamp loses or repeats rows that share one. So a response counts only if it has fewer rows than its limit
//! and no warning. Otherwise the slice shrinks. A slice of one nanosecond is split by stream.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use http::StatusCode;
use larch_client::{Client, ClientError, Direction, LabelSet, Query, Row, RowPage};
use larch_logql::LogExpr;
use larch_types::{MatchOp, Matcher, Span, Timestamp};

use super::{FIRST_PAGE_ROWS, PAGE_ROWS, Selection, next_page_rows};
use crate::failure::Failure;
use crate::syntax::{format_labels, selector_of};
use crate::times::{Range, format_utc};

const NANOSECOND: Span = Span::from_nanos(1);

/// Fewer rows would need more attempts to find a slice that fits.
const MIN_ROWS: usize = 100;

/// The same for very long lines. With 256 KB each, so many fill a page.
const MIN_LONG_ROWS: usize = 16;

/// Limit for the rows of one stream and timestamp, which must fit into one response.
const MAX_TIED_ROWS: usize = 320_000;

/// Warnings and timeouts that survive so many halvings have another cause than the size of the slice.
const MAX_HALVINGS: u32 = 8;

pub(crate) struct Slices {
    client: Client,
    /// Its range is the part that has not been read.
    selection: Selection,
    /// Length of the next slice.
    length: Span,
    /// The server's `max_entries_limit_per_query`, once it has named it.
    max_rows: usize,
    /// So many rows of the recent length fit into a page.
    page_rows: usize,
    /// The unread streams of the next nanosecond, if it has too many rows for one response.
    streams: VecDeque<LogExpr>,
    /// The numbers of rows that this full response had, and that the reads of single streams have not returned yet.
    awaited: BTreeMap<Arc<LabelSet>, usize>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SliceError {
    #[error(transparent)]
    Request(#[from] ClientError),
    /// The server answers, but cannot return all rows of the next slice.
    #[error("{0}")]
    Incomplete(String),
}

/// A response, with the limit of its request.
struct SliceAttempt {
    page: RowPage,
    limit: usize,
}

impl Slices {
    pub(crate) fn new(client: &Client, selection: Selection) -> Self {
        let length = selection.range.length();
        Self {
            client: client.clone(),
            selection,
            length,
            max_rows: usize::MAX,
            page_rows: FIRST_PAGE_ROWS,
            streams: VecDeque::new(),
            awaited: BTreeMap::new(),
        }
    }

    /// The time that has not been read completely.
    pub(crate) fn remaining(&self) -> Range {
        self.selection.range
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.remaining().is_empty()
    }

    /// Returns the rows of the next slice, which may be none. `wanted` only guides the size of the slice.
    ///
    /// # Cancel safety
    /// After an error or a drop, the next call reads the same rows.
    pub(crate) async fn next(&mut self, wanted: usize) -> Result<Vec<Row>, SliceError> {
        let mut halvings = 0;
        while self.streams.is_empty() {
            if self.is_finished() {
                return Ok(Vec::new());
            }
            let slice = self.slice(self.length);
            let query = self.selection.query.clone();
            let problem = match self.read(&query, slice, self.limit(wanted)).await {
                Ok(attempt) if attempt.is_full() => {
                    // Short lines raise the limit, and the slice may fit then.
                    if self.limit(wanted) <= attempt.limit {
                        self.shrink(slice, &attempt.page.rows, self.limit(wanted)).await?;
                    }
                    continue;
                }
                Ok(SliceAttempt { page, .. }) if page.warnings.is_empty() => {
                    self.pass(slice);
                    self.length = next_length(slice.length(), page.rows.len(), self.limit(wanted));
                    return Ok(page.rows);
                }
                Ok(attempt) => SliceError::warned(slice, &attempt.page.warnings),
                Err(error) if is_too_large(&error) => error.into(),
                Err(error) => return Err(error.into()),
            };
            halvings += 1;
            if halvings > MAX_HALVINGS {
                return Err(problem);
            }
            self.length = Span::from_nanos(slice.length().nanos() / 2).max(NANOSECOND);
        }
        self.next_stream().await
    }

    fn limit(&self, wanted: usize) -> usize {
        wanted.saturating_mul(2).max(MIN_ROWS).min(self.page_rows.max(MIN_LONG_ROWS)).min(self.max_rows)
    }

    /// Chooses a smaller slice for the next `limit`, after a full response. Its rows only tell how dense they are.
    async fn shrink(&mut self, slice: Range, rows: &[Row], limit: usize) -> Result<(), SliceError> {
        if slice.length() > NANOSECOND {
            let fitting = rows.get(limit * 3 / 4).map_or(Span::ZERO, |row| self.distance(row.timestamp));
            self.length = fitting.min(Span::from_nanos(slice.length().nanos() / 2)).max(NANOSECOND);
            return Ok(());
        }
        let query = &self.selection.query;
        // Loki's index rounds times to milliseconds.
        let around = Range {
            start: slice.start.minus(Span::from_millis(1)),
            end: slice.end.plus(Span::from_millis(1)),
        };
        let mut streams =
            self.client.series(&selector_of(query), &around.parameters()).await?.decode()?.items;
        streams.sort();
        streams.dedup();
        if streams.is_empty() {
            return Err(SliceError::Incomplete(format!(
                "the server has lines at {} but lists no stream",
                format_utc(slice.start)
            )));
        }
        let names: BTreeSet<&String> = streams.iter().flat_map(LabelSet::keys).collect();
        self.streams = streams.iter().map(|labels| only_stream(query, labels, &names)).collect();
        for row in rows {
            *self.awaited.entry(Arc::clone(&row.labels)).or_default() += 1;
        }
        Ok(())
    }

    /// Reads one stream of the next nanosecond, with a limit as high as it needs.
    async fn next_stream(&mut self) -> Result<Vec<Row>, SliceError> {
        let slice = self.slice(NANOSECOND);
        let mut limit = PAGE_ROWS;
        let Some(query) = self.streams.front().cloned() else { return Ok(Vec::new()) };
        let mut warnings = 0;
        loop {
            let attempt = self.read(&query, slice, limit).await?;
            if !attempt.page.warnings.is_empty() {
                // This slice cannot shrink, but gets as many attempts as one that can.
                warnings += 1;
                if warnings > MAX_HALVINGS {
                    return Err(SliceError::warned(slice, &attempt.page.warnings));
                }
                continue;
            }
            if !attempt.is_full() {
                self.count_returned(&attempt.page.rows, slice.start)?;
                self.streams.pop_front();
                if self.streams.is_empty() {
                    self.pass(slice);
                    self.length = self.remaining().length();
                }
                return Ok(attempt.page.rows);
            }
            if attempt.limit >= self.max_rows.min(MAX_TIED_ROWS) {
                let labels =
                    attempt.page.rows.first().map(|row| format_labels(&row.labels)).unwrap_or_default();
                let cure = if attempt.limit < MAX_TIED_ROWS {
                    "raise its limit max_entries_limit_per_query"
                } else {
                    "add a filter"
                };
                return Err(SliceError::Incomplete(format!(
                    "the stream {labels} has at least {} lines at {}, and the server has no cursor: {cure}",
                    attempt.limit,
                    format_utc(slice.start)
                )));
            }
            limit *= 4;
        }
    }

    /// Fails at the last stream if rows are still awaited. The server's list of streams may be incomplete.
    fn count_returned(&mut self, rows: &[Row], time: Timestamp) -> Result<(), SliceError> {
        let subtract = |awaited: &mut BTreeMap<Arc<LabelSet>, usize>| {
            for row in rows {
                if let Some(count) = awaited.get_mut(&row.labels) {
                    *count = count.saturating_sub(1);
                }
            }
        };
        if self.streams.len() > 1 {
            subtract(&mut self.awaited);
            return Ok(());
        }
        // After an error, the next call must find the same numbers.
        let mut awaited = self.awaited.clone();
        subtract(&mut awaited);
        if let Some((labels, _)) = awaited.iter().find(|(_, count)| **count > 0) {
            return Err(SliceError::Incomplete(format!(
                "the server has lines of {} at {}, but does not return them stream by stream: raise its limit \
                 max_entries_limit_per_query, or add a filter",
                format_labels(labels),
                format_utc(time)
            )));
        }
        self.awaited.clear();
        Ok(())
    }

    async fn read(
        &mut self,
        query: &LogExpr,
        slice: Range,
        limit: usize,
    ) -> Result<SliceAttempt, ClientError> {
        loop {
            let limit = limit.min(self.max_rows);
            let query = Query {
                limit: Some(limit as u64),
                direction: Some(self.selection.direction),
                ..Query::new(query.to_string())
            };
            let error = match self.client.query_rows(&query, &slice.parameters()).await {
                Ok(page) => {
                    self.page_rows = next_page_rows(self.page_rows, &page.rows);
                    return Ok(SliceAttempt { page, limit });
                }
                Err(error) => error,
            };
            self.max_rows =
                named_limit(&error).filter(|allowed| (1..limit).contains(allowed)).ok_or(error)?;
        }
    }

    /// The next part of the remaining range.
    fn slice(&self, length: Span) -> Range {
        let Range { start, end } = self.remaining();
        match self.selection.direction {
            Direction::Forward => Range { start, end: end.min(start.plus(length)) },
            Direction::Backward => Range { start: start.max(end.minus(length)), end },
        }
    }

    /// Length of the longest slice without this time.
    fn distance(&self, time: Timestamp) -> Span {
        match self.selection.direction {
            Direction::Forward => time.since(self.remaining().start),
            Direction::Backward => self.remaining().end.since(time.plus(NANOSECOND)),
        }
    }

    fn pass(&mut self, slice: Range) {
        match self.selection.direction {
            Direction::Forward => self.selection.range.start = slice.end,
            Direction::Backward => self.selection.range.end = slice.start,
        }
    }
}

impl From<SliceError> for Failure {
    fn from(error: SliceError) -> Self {
        match error {
            SliceError::Request(error) => error.into(),
            SliceError::Incomplete(text) => Self::Server(text),
        }
    }
}

impl SliceAttempt {
    fn is_full(&self) -> bool {
        self.page.rows.len() >= self.limit
    }
}

impl SliceError {
    pub(crate) fn warned(slice: Range, warnings: &[String]) -> Self {
        let [start, end] = [slice.start, slice.end].map(format_utc);
        let warnings = warnings.join("; ");
        Self::Incomplete(format!(
            "the lines from {start} to {end} may be incomplete, because the server warns: {warnings}"
        ))
    }
}

/// Narrows a query to one stream. `names` are the labels of all streams that the query selects.
pub(super) fn only_stream(query: &LogExpr, labels: &LabelSet, names: &BTreeSet<&String>) -> LogExpr {
    let mut narrow = query.clone();
    for name in names {
        let value = labels.get(*name).map_or("", String::as_str);
        narrow.matchers.push(Matcher { name: (*name).clone(), op: MatchOp::Equal, value: value.to_owned() });
    }
    narrow
}

/// Aims at three quarters of the limit, and grows at most eightfold.
fn next_length(length: Span, rows: usize, limit: usize) -> Span {
    let factor = (0.75 * limit as f64 / rows.max(1) as f64).min(8.0);
    Span::from_nanos((length.nanos() as f64 * factor).ceil() as i64)
}

/// Reads the 1000 in `max entries limit per query exceeded, limit > max_entries_limit_per_query (5000 > 1000)`.
fn named_limit(error: &ClientError) -> Option<usize> {
    let ClientError::Status { text, .. } = error else { return None };
    let (_, numbers) = text.split_once("max entries limit per query exceeded")?;
    numbers.rsplit_once("> ")?.1.trim_end_matches(|character: char| !character.is_ascii_digit()).parse().ok()
}

/// Whether a shorter slice may succeed.
pub(crate) fn is_too_large(error: &ClientError) -> bool {
    const TEXTS: [&str; 6] = [
        "time range exceeds",
        "too many bytes",
        "too large",
        "number of chunks",
        "more memory",
        "larger than",
    ];
    match error {
        ClientError::Status { status, text } => {
            *status == StatusCode::GATEWAY_TIMEOUT || TEXTS.iter().any(|known| text.contains(known))
        }
        ClientError::TooLarge { .. } => true,
        _ => false,
    }
}
