//! Reads the JSON in which a query-frontend answers the statement of a rule.

use larch_routes::sql::{ColumnType, Table};
use larch_rules::{Column, InvalidRows, OverBudget, QueryResult, RuleBudget, RuleKind};
use serde_json::Value;

/// A table without rows is smaller. It costs nothing, so that alerts can resolve while their tenant has no memory left.
const FREE_BYTES: usize = 4 << 10;

/// Memory of a parsed cell besides its text, in a list that may be half empty.
const CELL_BYTES: usize = 2 * size_of::<Value>();

#[derive(Debug, thiserror::Error)]
pub(crate) enum TableError {
    #[error("the query-frontend returned an invalid table: {0}")]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Rows(#[from] InvalidRows),
}

/// The memory of the JSON, for which the caller pays while it waits for a thread.
pub(crate) fn table_bytes(json: &[u8]) -> usize {
    json.len().saturating_sub(FREE_BYTES)
}

pub(crate) fn read_table(
    json: &[u8],
    kind: RuleKind,
    budget: &mut RuleBudget<'_>,
) -> Result<QueryResult, TableError> {
    // Each cell but the last ends with a comma.
    let cells = json.iter().skip(FREE_BYTES).filter(|byte| **byte == b',').count();
    let paid = budget.memory.take(table_bytes(json) + cells * CELL_BYTES);
    paid.map_err(|error| InvalidRows::from(OverBudget::from(error)))?;
    let Table { columns, rows } = serde_json::from_slice(json)?;
    let columns: Vec<Column<'_>> = columns
        .iter()
        .map(|column| Column {
            name: &column.name,
            is_number: matches!(column.kind, ColumnType::Integer | ColumnType::Float),
            is_boolean: column.kind == ColumnType::Boolean,
        })
        .collect();
    let rows = rows.into_iter().map(|row| row.into_iter().map(text).collect());
    Ok(QueryResult::of_rows(&columns, rows, kind, budget)?)
}

fn text(cell: Value) -> Option<String> {
    match cell {
        Value::Null => None,
        Value::String(text) => Some(text),
        // JSON may have `500.0`, and a label is `500`.
        number if number.is_f64() => number.as_f64().map(|number| number.to_string()),
        other => Some(other.to_string()),
    }
}
