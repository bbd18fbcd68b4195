//! Parses, prints and checks queries.

mod facts;
mod limits;
mod printing;
mod recorded;
mod round_trip;
mod strategies;
mod texts;
mod wild;

use serde_json::Value;

/// Parses test data with one JSON object per line.
fn lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

fn text<'a>(case: &'a Value, key: &str) -> Option<&'a str> {
    case.get(key).and_then(Value::as_str)
}
