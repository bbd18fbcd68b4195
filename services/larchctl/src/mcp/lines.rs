//! The tools that return lines: `search` and `context`.

use std::collections::BTreeSet;

use larch_client::{Direction, Query, Row};
use larch_logql::LogExpr;
use larch_types::{Span, Timestamp};
use serde_json::{Value, json};

use super::answer::{LINE_BYTES, Listing, ToolError, cut, cut_labels, describe_range, short_time};
use super::arguments::{Arguments, invalid};
use super::budget::Backend;
use super::catalog::{DEFAULT_NEIGHBOURS, MAX_NEIGHBOURS};
use super::memory::Memory;
use crate::process::now;
use crate::rows::{RowPosition, RowReader, Selection, read_context};
use crate::syntax::selector_of;
use crate::times::Range;

/// Shown of the line that `context` is asked for: half an answer.
const WHOLE_LINE_BYTES: usize = 8000;

/// A line that an agent has seen.
pub(super) struct SeenLine {
    /// Has no stages.
    selector: LogExpr,
    row: Row,
}

/// The part of a search that has not been read.
#[derive(Debug, Clone)]
pub(super) struct Search {
    selection: Selection,
    /// Set if some rows at the first timestamp of the range have been read.
    position: Option<RowPosition>,
}

#[derive(Default)]
struct Found {
    rows: Vec<Row>,
    warnings: BTreeSet<String>,
}

impl Search {
    /// Also returns a listing without entries.
    pub(super) fn new(arguments: &Arguments) -> Result<(Self, Listing), ToolError> {
        let query = arguments.query()?;
        let range = arguments.range()?;
        let order = arguments.text("order")?.unwrap_or("newest");
        let direction = match order {
            "newest" => Direction::Backward,
            "oldest" => Direction::Forward,
            _ => return Err(invalid("order", "pass newest or oldest")),
        };
        let title = format!("Lines {}, the {order} first.", describe_range(range));
        let search = Self { selection: Selection { query, range, direction }, position: None };
        Ok((search, Listing { title, ..Listing::default() }))
    }

    pub(super) fn remaining(&self) -> Range {
        self.selection.range
    }

    /// Adds `wanted` lines to the listing, or fewer at the end of the range or at the limits of a call.
    pub(super) async fn extend(
        &mut self,
        backend: &Backend,
        seen: &Memory<SeenLine>,
        listing: &mut Listing,
        wanted: usize,
    ) -> Result<(), ToolError> {
        let range = self.remaining();
        let mut found = Found::default();
        // Without filters, the server scans only the lines that it returns.
        let has_filters = !self.selection.query.pipeline.is_empty();
        let bytes = if has_filters { backend.measure(&self.selection.query, range).await? } else { 0 };
        if backend.allows(bytes) {
            self.read(backend, range, wanted, &mut found).await?;
        } else {
            self.read_windows(backend, wanted, &mut found).await?;
            if found.rows.is_empty() && listing.entries.is_empty() && self.remaining() == range {
                return Err(backend.refuse(bytes, range));
            }
        }
        for row in found.rows {
            listing.entries.push_back(list(seen, &self.selection.query, row, LINE_BYTES).await);
        }
        found.warnings.extend(listing.warnings.drain(..));
        listing.warnings.extend(found.warnings);
        Ok(())
    }

    /// Searches a range that exceeds the limit, in windows that cannot exceed it.
    ///
    /// A window costs only what the server has scanned. So a search for a rare id, which skips most chunks, gets far.
    async fn read_windows(
        &mut self,
        backend: &Backend,
        wanted: usize,
        found: &mut Found,
    ) -> Result<(), ToolError> {
        // Leaves time for the last window.
        let pause_at = now().plus(Span::from_nanos(backend.timeout.nanos() / 2));
        let mut budget = backend.max_scan.as_u64();
        let mut length = self.remaining().length();
        while found.rows.len() < wanted
            && !self.remaining().is_empty()
            && budget > backend.max_scan.as_u64() / 4
            && now() < pause_at
        {
            // A window with matches is scanned twice, because a reader of rows does not tell its cost.
            let Some((window, bytes)) = backend.fit_window(&self.selection, length, budget / 2).await? else {
                break;
            };
            let (has_rows, scanned) = self.probe(backend, window, wanted - found.rows.len()).await?;
            budget = budget.saturating_sub(scanned.unwrap_or(bytes).saturating_mul(1 + u64::from(has_rows)));
            if has_rows {
                self.read(backend, window, wanted, found).await?;
            } else {
                self.pass(window);
            }
            length = Span::from_nanos(window.length().nanos().saturating_mul(2));
        }
        Ok(())
    }

    /// Whether the window may have rows, and how many bytes the server has scanned for them.
    async fn probe(
        &self,
        backend: &Backend,
        window: Range,
        wanted: usize,
    ) -> Result<(bool, Option<u64>), ToolError> {
        let query = Query {
            limit: Some(wanted as u64),
            direction: Some(self.selection.direction),
            ..Query::new(self.selection.query.to_string())
        };
        let response = backend.client.query_range(&query, &window.parameters()).await?;
        let response: Value =
            serde_json::from_str(response.text()).map_err(larch_client::ClientError::from)?;
        let is_empty = response["data"]["result"] == json!([]) && response["warnings"].get(0).is_none();
        let summary = &response["data"]["stats"]["summary"];
        // A caller with a label policy gets 0 for all numbers, also for the splits, of which a query has at least one.
        let scanned =
            summary["totalBytesProcessed"].as_u64().filter(|bytes| *bytes > 0 || summary["splits"] != 0);
        Ok((!is_empty, scanned))
    }

    /// Reads the beginning of the remaining range until `found` has `wanted` rows.
    async fn read(
        &mut self,
        backend: &Backend,
        window: Range,
        wanted: usize,
        found: &mut Found,
    ) -> Result<(), ToolError> {
        let selection = Selection { range: window, ..self.selection.clone() };
        let mut reader = RowReader::new(&backend.client, selection, self.position.clone());
        let rows = reader.take(wanted - found.rows.len()).await?;
        match rows.last() {
            Some(last) if !reader.is_finished() => self.stop_at(last.timestamp, reader.position().cloned()),
            _ => self.pass(window),
        }
        found.rows.extend(rows);
        found.warnings.append(&mut reader.warnings);
        Ok(())
    }

    fn stop_at(&mut self, time: Timestamp, position: Option<RowPosition>) {
        self.position = position;
        match self.selection.direction {
            Direction::Forward => self.selection.range.start = time,
            Direction::Backward => self.selection.range.end = time.plus(Span::from_nanos(1)),
        }
    }

    fn pass(&mut self, window: Range) {
        self.position = None;
        match self.selection.direction {
            Direction::Forward => self.selection.range.start = window.end,
            Direction::Backward => self.selection.range.end = window.start,
        }
    }
}

/// Needs no check of its size, because it reads a few lines of one stream without filters.
pub(super) async fn context(
    backend: &Backend,
    seen: &Memory<SeenLine>,
    arguments: &Arguments,
) -> Result<Listing, ToolError> {
    let before = arguments.number("before", 0..=MAX_NEIGHBOURS, DEFAULT_NEIGHBOURS)?;
    let after = arguments.number("after", 0..=MAX_NEIGHBOURS, DEFAULT_NEIGHBOURS)?;
    let Some(line) = seen.get(arguments.text("id")?.unwrap_or_default()).await else {
        return Err(invalid("id", "pass the id of a line from `search`. Old ids expire, so search again"));
    };
    let context = read_context(&backend.client, &line.selector, &line.row, before, after).await?;
    let mut title = format!(
        "The line with {} before it and {} after it in its stream, the oldest first.",
        context.before.len(),
        context.after.len()
    );
    let mut entries = Vec::new();
    for row in context.before {
        entries.push(list(seen, &line.selector, row, LINE_BYTES).await);
    }
    if let Some(row) = context.row {
        let mut entry = list(seen, &line.selector, row, WHOLE_LINE_BYTES).await;
        entry["requested"] = true.into();
        entries.push(entry);
    } else {
        title
            .push_str(" The line itself has been deleted, or cannot be told from others with its timestamp.");
    }
    for row in context.after {
        entries.push(list(seen, &line.selector, row, LINE_BYTES).await);
    }
    Ok(Listing::new(title, entries, context.warnings))
}

/// Gives a row an id, and returns its entry.
async fn list(seen: &Memory<SeenLine>, query: &LogExpr, mut row: Row, line_bytes: usize) -> Value {
    let mut entry =
        json!({"id": null, "time": short_time(row.timestamp), "labels": cut_labels(&*row.labels)});
    // Other parsed labels repeat the line.
    let error = row.parsed.get_key_value("__error__");
    let metadata =
        row.metadata.iter().filter(|(name, value)| *name != "detected_level" || *value != "unknown");
    let metadata = cut_labels(error.into_iter().chain(metadata));
    if !metadata.is_empty() {
        entry["metadata"] = metadata.into();
    }
    entry["line"] = cut(&row.line, line_bytes).into();

    row.parsed.clear();
    row.metadata.clear();
    let labels: usize = row.labels.iter().map(|(name, value)| name.len() + value.len()).sum();
    // The constant covers the structures around these texts.
    let bytes = row.line.len() + labels + selector_of(query).len() + 1000;
    let selector = LogExpr { matchers: query.matchers.clone(), pipeline: Vec::new() };
    entry["id"] = seen.insert(SeenLine { selector, row }, bytes).await.into();
    entry
}
