//! Turns errors into texts for the author of a statement.

use std::fmt::Display;

use datafusion::common::SchemaError;
use datafusion::error::DataFusionError;
use datafusion::sql::sqlparser::tokenizer::Span;
use larch_proto::Failure;
use larch_types::{ErrorKind, nearest};

/// Errors may quote a whole statement, or a value of a row.
const MAX_TEXT_BYTES: usize = 2000;

/// Comparing longer names takes long, and they are no typing mistakes.
const MAX_SUGGESTED_BYTES: usize = 200;

/// An error that begins with its place, if the span has one.
pub(crate) fn mistake(span: Span, text: impl Display) -> DataFusionError {
    DataFusionError::Plan(with_place(span.start.line, span.start.column, text))
}

pub(crate) fn unknown<'c>(
    span: Span,
    kind: &str,
    name: &str,
    known: impl Iterator<Item = &'c str>,
) -> DataFusionError {
    let near = nearest(name, known.filter(|known| known.len().max(name.len()) <= MAX_SUGGESTED_BYTES));
    let hint = near.map(|near| format!("; did you mean {near}?")).unwrap_or_default();
    mistake(span, format!("unknown {kind} {name}{hint}"))
}

/// The kind `TooLarge` tells the frontend that the statement has reached its limit of memory.
pub(crate) fn to_failure(error: &DataFusionError) -> Failure {
    let root = error.find_root();
    let kind = match root {
        DataFusionError::ResourcesExhausted(_) => ErrorKind::TooLarge,
        DataFusionError::Internal(_) | DataFusionError::IoError(_) => ErrorKind::Internal,
        _ => ErrorKind::Invalid,
    };
    let message = match root {
        DataFusionError::Internal(text) => format!("larch-sql has failed: {text}"),
        DataFusionError::NotImplemented(text) => format!("not supported: {text}"),
        // Its text would list the columns of the table, which are only the names in the statement.
        DataFusionError::SchemaError(error, _) => match &**error {
            SchemaError::FieldNotFound { field, .. } => format!("{} cannot be used here", field.name),
            SchemaError::AmbiguousReference { field } => {
                format!("{} is ambiguous; put the name of its table in front", field.name)
            }
            other => other.to_string(),
        },
        other => error
            .diagnostic()
            .filter(|short| short.span.is_some())
            .map_or_else(|| other.message().into_owned(), |short| short.message.clone()),
    };
    // Further lines list signatures of functions, or point at a mistake in a regex and then name it.
    let mut lines = message.lines();
    let message = match (lines.next().unwrap_or_default(), lines.last()) {
        (first, Some(last)) if first.ends_with("regex parse error:") => {
            format!("invalid regular expression: {}", last.trim_start_matches("error: "))
        }
        (first, _) => first.to_owned(),
    };
    // The names of columns have quotes of their own.
    let message = if message.contains('`') {
        message.replace('"', "").replace("'logs.`", "`").replace("`'", "`")
    } else {
        message
    };
    let message = &message[..message.floor_char_boundary(MAX_TEXT_BYTES)];
    let start = error.diagnostic().and_then(|diagnostic| diagnostic.span).map(|span| span.start);
    Failure {
        kind,
        text: start.map_or_else(|| message.to_owned(), |at| with_place(at.line, at.column, message)),
    }
}

fn with_place(line: u64, column: u64, text: impl Display) -> String {
    if line == 0 { text.to_string() } else { format!("line {line}, column {column}: {text}") }
}
