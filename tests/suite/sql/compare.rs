//! Compares rows whose order and rounding may differ.

use std::collections::VecDeque;

use larch_types::Timestamp;
use serde_json::{Value, json};

use super::Table;

pub(super) type Row = Vec<Value>;

/// Sums depend on the order of their terms.
const TOLERANCE: f64 = 1e-9;

/// A time as [`rows_of`] returns it.
pub(super) fn time(time: Timestamp) -> Value {
    json!(time.to_string())
}

/// The rows of an answer, with one spelling for each time.
pub(super) fn rows_of(table: &Table) -> Vec<Row> {
    let cell = |(value, kind): (&Value, &String)| match value.as_str() {
        Some(text) if kind == "timestamp" => time(text.parse().expect(text)),
        _ => value.clone(),
    };
    table.rows.iter().map(|row| row.iter().zip(&table.types).map(cell).collect()).collect()
}

/// Describes how the rows differ, in any order.
pub(super) fn difference(got: &[Row], wanted: &[Row]) -> Option<String> {
    // In sorted lists, the search for a row mostly ends at once.
    let [got, mut missing] = [got, wanted].map(|rows| {
        let mut rows = Vec::from_iter(rows);
        rows.sort_by_cached_key(|row| json!(row).to_string());
        VecDeque::from(rows)
    });
    let counts = (got.len(), missing.len());
    let mut surplus = Vec::new();
    for row in got {
        match missing.iter().position(|other| is_same_row(row, other)) {
            Some(place) => drop(missing.remove(place)),
            None => surplus.push(row),
        }
    }
    if surplus.is_empty() && missing.is_empty() {
        return None;
    }
    surplus.truncate(3);
    missing.truncate(3);
    Some(format!(
        "{} rows for {}; surplus {}, missing {}",
        counts.0,
        counts.1,
        json!(surplus),
        json!(missing)
    ))
}

/// Describes the first row in which a column differs.
pub(super) fn difference_in_order(got: &[Row], wanted: &[Row], column: usize) -> Option<String> {
    if got.len() != wanted.len() {
        return Some(format!("{} rows for {}", got.len(), wanted.len()));
    }
    let place = got.iter().zip(wanted).position(|(a, b)| !is_same(&a[column], &b[column]))?;
    Some(format!("row {place} is {}, not {}", json!(got[place]), json!(wanted[place])))
}

fn is_same_row(a: &Row, b: &Row) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b))
}

pub(super) fn is_same(a: &Value, b: &Value) -> bool {
    match (a.as_f64(), b.as_f64()) {
        (Some(a), Some(b)) => (a - b).abs() <= TOLERANCE * a.abs().max(1.0),
        _ => a == b,
    }
}

/// Fails with the first problems.
#[track_caller]
pub(super) fn check_none(problems: &[String]) {
    let first = &problems[..problems.len().min(20)];
    assert!(problems.is_empty(), "{} problems:\n\n{}", problems.len(), first.join("\n\n"));
}

#[test]
fn only_order_and_rounding_may_differ() {
    let a = vec![json!("a"), json!(0.3)];
    let b = vec![json!("b"), json!(null)];
    let rounded = vec![json!("a"), json!(0.1 + 0.2)];
    assert_eq!(difference(&[a.clone(), b.clone()], &[b.clone(), rounded]), None);
    assert!(difference(&[a.clone(), a.clone(), b.clone()], &[a.clone(), b.clone(), b.clone()]).is_some());
    assert!(difference(&[vec![json!("1")]], &[vec![json!(1)]]).is_some());
    assert!(difference_in_order(&[a.clone(), b.clone()], &[b, a], 0).is_some());
}
