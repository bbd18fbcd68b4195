//! Counts the lines that a delete request would remove, and shows a few.
//!
//! A request may span any time, but a query may not. So the server counts one window after the other.

use std::collections::BTreeSet;

use larch_client::{Client, ClientError, Direction, Query, QueryResponse, QueryResult};
use larch_logql::LogExpr;
use larch_types::Span;

use crate::failure::Failure;
use crate::rows::{PAGE_ROWS, RowReader, Selection, is_too_large};
use crate::syntax::{counting_query, format_labels, may_give_errors};
use crate::terminal::{Progress, counted, escape, note};
use crate::times::{Range, format_time, format_utc};

/// Fits into the default of `max_query_length`.
const LONGEST_WINDOW: Span = Span::from_days(30);

/// If such a window is too large for the server, its size is not the cause.
const SHORTEST_WINDOW: Span = Span::from_mins(1);

/// The smallest unit of a range in LogQL. The lines of a shorter rest are read to count them.
const MILLISECOND: Span = Span::from_millis(1);

const SHOWN_LINES: usize = 5;

/// Five lines of this length leave the question on the screen.
const SHOWN_CHARACTERS: usize = 300;

#[derive(Default)]
struct Count {
    lines: u64,
    /// The newest windows with lines, as many as the shown lines need.
    windows: Vec<Range>,
    warnings: BTreeSet<String>,
}

/// Writes to stderr, and returns the number of lines.
pub(super) async fn show(client: &Client, query: &LogExpr, range: Range) -> Result<u64, Failure> {
    let Count { lines, windows, warnings } = count(client, query, range).await?;
    let [start, end] = [range.start, range.end].map(format_time);
    note(format_args!("The query matches {} from {start} to {end}.", counted(lines, "line")));
    let mut rows = Vec::new();
    for range in windows {
        let selection = Selection { query: query.clone(), range, direction: Direction::Backward };
        rows.extend(RowReader::new(client, selection, None).take(SHOWN_LINES - rows.len()).await?);
    }
    if (rows.len() as u64) < lines {
        note("The newest are:");
    }
    for row in rows.iter().rev() {
        let line = row.line.replace('\n', "\\n");
        let line = console::truncate_str(&escape(&line), SHOWN_CHARACTERS, "…").into_owned();
        note(format_args!("  {} {} {line}", format_time(row.timestamp), format_labels(&row.labels)));
    }
    if may_give_errors(query) && !query.to_string().contains("__error__") {
        note(
            r#"Warning: lines that a stage cannot parse or compare may match too. Add | __error__="" to keep them."#,
        );
    }
    for warning in warnings {
        note(format_args!("Warning: more lines may match: {warning}"));
    }
    Ok(lines)
}

async fn count(client: &Client, query: &LogExpr, range: Range) -> Result<Count, Failure> {
    let progress = Progress::new(range.length().nanos().unsigned_abs());
    let mut count = Count::default();
    let mut rest = range;
    let mut length = LONGEST_WINDOW;
    while rest.length() >= MILLISECOND {
        let millis = rest.length().min(length).nanos() / MILLISECOND.nanos();
        let window = Range { start: rest.end.minus(Span::from_millis(millis)), end: rest.end };
        let response = match count_window(client, query, window).await {
            Err(error) if window.length() > SHORTEST_WINDOW && needs_shorter_window(&error) => {
                length = Span::from_secs(window.length().as_secs_f64() as i64 / 2);
                continue;
            }
            response => response?,
        };
        let lines = read_count(&response.result)
            .ok_or_else(|| Failure::Server("the server did not return a number of lines".to_owned()))?;
        count.add(window, lines);
        count.warnings.extend(response.warnings);
        rest.end = window.start;
        progress.set(range.end.since(rest.end).nanos().unsigned_abs(), counted(count.lines, "line"));
    }
    if !rest.is_empty() {
        let selection = Selection { query: query.clone(), range: rest, direction: Direction::Backward };
        let mut reader = RowReader::new(client, selection, None);
        while !reader.is_finished() {
            count.add(rest, reader.next(PAGE_ROWS).await?.len() as u64);
        }
        count.warnings.append(&mut reader.warnings);
    }
    Ok(count)
}

impl Count {
    fn add(&mut self, window: Range, lines: u64) {
        if lines > 0 && self.lines < SHOWN_LINES as u64 && self.windows.last() != Some(&window) {
            self.windows.push(window);
        }
        self.lines += lines;
    }
}

async fn count_window(client: &Client, query: &LogExpr, window: Range) -> Result<QueryResponse, ClientError> {
    let text = counting_query(query, &[], window.length());
    // A range of LogQL includes its end, and not its start.
    let time = format_utc(window.end.minus(Span::from_nanos(1)));
    client.query_instant(&Query { skips_cache: true, ..Query::new(text) }, Some(&time)).await?.decode()
}

fn read_count(result: &QueryResult) -> Option<u64> {
    let QueryResult::Vector(samples) = result else { return None };
    samples.iter().map(|sample| Some(sample.point.value.parse::<f64>().ok()? as u64)).sum()
}

/// The text is that of `max_query_range`.
fn needs_shorter_window(error: &ClientError) -> bool {
    is_too_large(error) || error.to_string().contains("[interval] value exceeds limit")
}
