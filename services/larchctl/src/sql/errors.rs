//! Explains why a statement has failed.

use http::StatusCode;
use larch_client::ClientError;

use super::script::Source;
use crate::failure::Failure;
use crate::syntax::point_at;

/// Whether the server is a Loki, or a Larch without the engine.
pub(crate) fn lacks_sql(error: &ClientError) -> bool {
    matches!(error, ClientError::Status { status: StatusCode::NOT_FOUND | StatusCode::NOT_IMPLEMENTED, .. })
}

/// Whether only a format that streams can return the result.
pub(crate) fn has_too_many_rows(error: &ClientError) -> bool {
    matches!(error, ClientError::Status { status, text } if status.is_client_error() && text.contains("10,000 rows"))
}

pub(crate) fn sql_failure(error: ClientError) -> Failure {
    match error {
        ClientError::Status { status: StatusCode::NOT_FOUND, .. } => Failure::Server(
            "the server has no endpoint for SQL. It is a Loki, or the address is wrong: --addr or LARCH_ADDR"
                .to_owned(),
        ),
        // The text says how to install the engine.
        ClientError::Status { status: StatusCode::NOT_IMPLEMENTED, text } => Failure::Server(text),
        other => other.into(),
    }
}

/// Like [`sql_failure`], but a mistake gets its place in the script, and a caret under it.
pub(super) fn statement_failure(error: ClientError, source: Source<'_>) -> Failure {
    sql_failure(error).reword(|text| locate(text, source).unwrap_or_else(|| text.to_owned()))
}

/// Reads `line 1, column 8: unknown function cout`. The server counts from the beginning of the statement.
fn locate(error: &str, Source { text, before }: Source<'_>) -> Option<String> {
    let (place, problem) = error.strip_prefix("line ")?.split_once(": ")?;
    let (line, column) = place.split_once(", column ")?;
    let line = line.parse::<usize>().ok()?;
    let mut column = column.parse::<usize>().ok()?;
    if line == 1 {
        column =
            column.saturating_add(before.chars().rev().take_while(|character| *character != '\n').count());
    }
    let line = line.saturating_add(before.matches('\n').count());
    let pointer = point_at(&format!("{before}{text}"), line, column)?;
    Some(format!("line {line}, column {column}: {problem}\n{pointer}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::script::split;

    #[test]
    fn a_mistake_gets_its_place_in_the_script() {
        for (script, error, want) in [
            (
                "select cout(*)",
                "line 1, column 8: a: b",
                "line 1, column 8: a: b\n  select cout(*)\n         ^",
            ),
            (
                "-- a\nselect 1; x y",
                "line 1, column 3: a",
                "line 2, column 13: a\n  select 1; x y\n              ^",
            ),
            (
                "\n select\n\t'日本', x",
                "line 2, column 8: a",
                "line 3, column 8: a\n   '日本', x\n           ^",
            ),
            ("select 1", "line 2, column 1: a", "line 2, column 1: a"),
            ("select 1", "line too long: a", "line too long: a"),
        ] {
            let source = split(script).statements.pop().unwrap();
            let error = ClientError::Status { status: StatusCode::BAD_REQUEST, text: error.to_owned() };
            assert_eq!(statement_failure(error, source).to_string(), want);
        }
    }
}
