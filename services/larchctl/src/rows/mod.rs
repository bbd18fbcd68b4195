//! Reads any number of rows from Larch or Loki, each once and in constant memory.

mod context;
mod slices;

use std::collections::{BTreeSet, VecDeque};
use std::str::FromStr;

pub(crate) use context::read_context;
use http::StatusCode;
use larch_client::{Client, ClientError, Direction, Query, Row, RowPage};
use larch_logql::LogExpr;
use larch_types::{Span, Timestamp};
pub(crate) use slices::{SliceError, Slices, is_too_large};

use crate::failure::Failure;
use crate::times::Range;

/// The default of `max_entries_limit_per_query`.
pub(crate) const PAGE_ROWS: usize = 5000;

/// The length of lines is unknown before the first page. Lines of 256 KB, the default limit, then take 32 MB.
pub(crate) const FIRST_PAGE_ROWS: usize = 128;

/// A page of long lines should not take much more memory than this.
const PAGE_BYTES: usize = 4 << 20;

/// The rows to read.
#[derive(Debug, Clone)]
pub(crate) struct Selection {
    pub(crate) query: LogExpr,
    pub(crate) range: Range,
    pub(crate) direction: Direction,
}

/// The place after a row. Its text can be stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RowPosition {
    Cursor(String),
    /// For servers without a cursor: after so many rows with this timestamp.
    Count {
        timestamp: Timestamp,
        rows: usize,
    },
}

pub(crate) struct RowReader {
    client: Client,
    selection: Selection,
    source: Source,
    position: Option<RowPosition>,
    /// Rows of a slice that the caller has not asked for yet.
    buffer: VecDeque<Row>,
    /// Rows at the timestamp of `position` that an earlier reader has returned.
    skipped: usize,
    page_rows: usize,
    /// The most rows that the caller will read.
    limit: usize,
    /// Why rows may be missing, as the server says. The caller shows them.
    pub(crate) warnings: BTreeSet<String>,
}

enum Source {
    /// The first request shows whether the server has a cursor.
    Unknown,
    Cursor(String),
    Slices(Box<Slices>),
    Finished,
}

impl RowReader {
    /// Begins after `position`, which must come from the same selection.
    pub(crate) fn new(client: &Client, mut selection: Selection, position: Option<RowPosition>) -> Self {
        let (source, skipped) = match &position {
            None => (Source::Unknown, 0),
            Some(RowPosition::Cursor(cursor)) => (Source::Cursor(cursor.clone()), 0),
            Some(RowPosition::Count { timestamp, rows }) => {
                match selection.direction {
                    Direction::Forward => selection.range.start = *timestamp,
                    Direction::Backward => selection.range.end = timestamp.plus(Span::from_nanos(1)),
                }
                (Source::Slices(Box::new(Slices::new(client, selection.clone()))), *rows)
            }
        };
        let client = client.clone();
        let buffer = VecDeque::new();
        let warnings = BTreeSet::new();
        Self {
            client,
            selection,
            source,
            position,
            buffer,
            skipped,
            page_rows: FIRST_PAGE_ROWS,
            limit: usize::MAX,
            warnings,
        }
    }

    /// Promises to read at most so many rows, and never to resume. A server without a cursor can then answer at once.
    pub(crate) fn with_limit(self, limit: usize) -> Self {
        Self { limit, ..self }
    }

    /// The place after the last returned row.
    pub(crate) fn position(&self) -> Option<&RowPosition> {
        self.position.as_ref()
    }

    /// Whether it is certain that no row follows.
    pub(crate) fn is_finished(&self) -> bool {
        matches!(self.source, Source::Finished) && self.buffer.is_empty()
    }

    /// Returns at least one row and at most `wanted`, or none at the end.
    pub(crate) async fn next(&mut self, wanted: usize) -> Result<Vec<Row>, Failure> {
        while self.buffer.is_empty() && !self.is_finished() {
            self.fill(wanted).await?;
        }
        let rows: Vec<Row> = self.buffer.drain(..wanted.min(self.buffer.len())).collect();
        self.advance(&rows);
        Ok(rows)
    }

    /// Returns `wanted` rows, or fewer at the end.
    pub(crate) async fn take(&mut self, wanted: usize) -> Result<Vec<Row>, Failure> {
        let mut rows = Vec::new();
        while rows.len() < wanted && !self.is_finished() {
            rows.extend(self.next(wanted - rows.len()).await?);
        }
        Ok(rows)
    }

    async fn fill(&mut self, wanted: usize) -> Result<(), Failure> {
        let cursor = match &mut self.source {
            Source::Unknown => None,
            Source::Cursor(cursor) => Some(cursor.clone()),
            Source::Slices(slices) => {
                let rows = slices.next(wanted.saturating_add(self.skipped)).await?;
                if slices.is_finished() {
                    self.source = Source::Finished;
                }
                self.buffer = rows.into();
                self.skip_returned();
                return Ok(());
            }
            Source::Finished => return Ok(()),
        };
        let Selection { query, range, direction } = &self.selection;
        let limit = Some(wanted.clamp(1, self.page_rows) as u64);
        let query = Query { limit, direction: Some(*direction), ..Query::new(query.to_string()) };
        let page = match self.client.rows(&query, &range.parameters(), cursor.as_deref()).await {
            Err(error) if cursor.is_none() && lacks_endpoint(&error) => {
                let Some(page) = self.read_at_once(query).await else {
                    self.source = Source::Slices(Box::new(Slices::new(&self.client, self.selection.clone())));
                    return Ok(());
                };
                page
            }
            page => page?,
        };
        self.page_rows = next_page_rows(self.page_rows, &page.rows);
        self.source = page.next.map_or(Source::Finished, Source::Cursor);
        self.warnings.extend(page.warnings);
        self.buffer = page.rows.into();
        Ok(())
    }

    /// `None` if the rows do not fit into one response. Slices show all other errors.
    async fn read_at_once(&self, query: Query) -> Option<RowPage> {
        let query = Query { limit: Some((self.limit <= PAGE_ROWS).then_some(self.limit as u64)?), ..query };
        self.client.query_rows(&query, &self.selection.range.parameters()).await.ok()
    }

    fn skip_returned(&mut self) {
        while self.skipped > 0
            && let (Some(row), Some(RowPosition::Count { timestamp, .. })) =
                (self.buffer.front(), &self.position)
        {
            if row.timestamp == *timestamp {
                self.buffer.pop_front();
                self.skipped -= 1;
            } else {
                self.skipped = 0;
            }
        }
    }

    fn advance(&mut self, rows: &[Row]) {
        let Some(last) = rows.last() else { return };
        if let Some(cursor) = &last.cursor {
            self.position = Some(RowPosition::Cursor(cursor.clone()));
            return;
        }
        let earlier = match self.position {
            Some(RowPosition::Count { timestamp, rows }) if timestamp == last.timestamp => rows,
            _ => 0,
        };
        let tied = rows.iter().rev().take_while(|row| row.timestamp == last.timestamp).count();
        self.position = Some(RowPosition::Count { timestamp: last.timestamp, rows: earlier + tied });
    }
}

/// The limit for the page after one with this limit and these rows. It is at most eight times their number, because a few
/// short lines say little about the next ones.
fn next_page_rows(limit: usize, rows: &[Row]) -> usize {
    let size = |row: &Row| {
        let pairs = row.metadata.iter().chain(&row.parsed);
        row.line.len() + pairs.map(|(name, value)| name.len() + value.len()).sum::<usize>()
    };
    let bytes: usize = rows.iter().map(size).sum();
    let fitting = (PAGE_BYTES * rows.len()).checked_div(bytes).unwrap_or(PAGE_ROWS);
    limit.max(8 * rows.len()).min(fitting).clamp(1, PAGE_ROWS)
}

/// Whether the server is a Loki, or a proxy lets only Loki's paths through. Proxies answer unknown paths in many ways.
pub(crate) fn lacks_endpoint(error: &ClientError) -> bool {
    match error {
        ClientError::Status { status, .. } => {
            status.is_redirection()
                || [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED, StatusCode::NOT_IMPLEMENTED]
                    .contains(status)
                || [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(status)
        }
        ClientError::Decode(error) => error.is_syntax(),
        _ => false,
    }
}

impl std::fmt::Display for RowPosition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Cursor(cursor) => f.write_str(cursor),
            Self::Count { timestamp, rows } => write!(f, "{}+{rows}", timestamp.nanos()),
        }
    }
}

/// The server's cursors contain no `+`.
impl FromStr for RowPosition {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let Some((nanos, rows)) = text.split_once('+') else { return Ok(Self::Cursor(text.to_owned())) };
        Ok(Self::Count { timestamp: Timestamp::from_nanos(nanos.parse()?), rows: rows.parse()? })
    }
}
