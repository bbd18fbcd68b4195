//! Parses queries before they are sent, and shows where a mistake is.

use larch_client::LabelSet;
use larch_logql::{Expr, LogExpr, ParseError, Stage};
use larch_types::{Span, quoted};

use crate::failure::Failure;
use crate::terminal::escape;

/// Parses any query.
pub(crate) fn parse_query(text: &str) -> Result<Expr, Failure> {
    larch_logql::parse(text).map_err(|error| Failure::Usage(describe(text, &error)))
}

/// Parses a query that returns lines.
pub(crate) fn parse_log_query(text: &str) -> Result<LogExpr, Failure> {
    match parse_query(text)? {
        Expr::Log(log) => Ok(log),
        _ => Err(Failure::Usage(
            r#"this needs a query for lines, such as '{app="shop"} |= "error"'"#.to_owned(),
        )),
    }
}

/// Checks a query without stages, and returns it.
pub(crate) fn parse_selector(text: &str) -> Result<String, Failure> {
    match parse_query(text)? {
        Expr::Log(log) if log.pipeline.is_empty() => Ok(log.to_string()),
        _ => {
            Err(Failure::Usage(r#"this needs a selector without filters, such as '{app="shop"}'"#.to_owned()))
        }
    }
}

/// The selector of a query, without its stages.
pub(crate) fn selector_of(query: &LogExpr) -> String {
    LogExpr { matchers: query.matchers.clone(), pipeline: Vec::new() }.to_string()
}

/// `sum by (route) (count_over_time({app="shop"} [60000ms]))`
///
/// The sum keeps many streams below `max_query_series`. Lines with errors count too: one of them would fail the query.
pub(crate) fn counting_query(query: &LogExpr, by: &[String], window: Span) -> String {
    let drop_errors = if may_give_errors(query) { " | drop __error__, __error_details__" } else { "" };
    let grouping = if by.is_empty() { String::new() } else { format!(" by ({}) ", by.join(", ")) };
    let millis = window.to_std().as_millis();
    format!("sum{grouping}(count_over_time({query}{drop_errors} [{millis}ms]))")
}

/// Line filters give no errors, and without further stages the server can count from its index.
pub(crate) fn may_give_errors(query: &LogExpr) -> bool {
    query.pipeline.iter().any(|stage| !matches!(stage, Stage::LineFilter(_)))
}

/// `{app="shop", env="prod"}`
pub(crate) fn format_labels(labels: &LabelSet) -> String {
    let pairs: Vec<String> = labels.iter().map(|(name, value)| format!("{name}={}", quoted(value))).collect();
    format!("{{{}}}", pairs.join(", "))
}

/// The error, and the line of the query with a caret under its place.
pub(crate) fn describe(text: &str, error: &ParseError) -> String {
    let ParseError::At { line, column, .. } = error else { return error.to_string() };
    let Some(pointer) = point_at(text, *line, *column) else { return error.to_string() };
    let mut description = format!("{error}\n{pointer}");
    if !text.contains('{') {
        description.push_str("\nA query begins with a selector: '{app=\"shop\"} |= \"error\"'. `larchctl labels` lists the labels.");
    } else if !text.contains(['"', '`']) {
        description.push_str(
            "\nValues need double quotes. Put single quotes around the query, so that the shell keeps them.",
        );
    }
    description
}

/// A line of a text, and a caret under one of its characters. Both count from 1.
pub(crate) fn point_at(text: &str, line: usize, column: usize) -> Option<String> {
    let source = text.lines().nth(line.saturating_sub(1))?.replace('\t', " ");
    let before: String = source.chars().take(column.saturating_sub(1)).collect();
    Some(format!("  {source}\n  {}^", " ".repeat(console::measure_text_width(&escape(&before)))))
}
