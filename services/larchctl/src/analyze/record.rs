//! A line of JSON, and the names of its fields.

use std::borrow::Cow;

use clap::Args;
use larch_client::Row;
use larch_types::Timestamp;
use serde_json::{Map, Value};

use crate::times::parse_time;

/// Each flag takes a list of paths, and the first with a value counts.
#[derive(Debug, Args)]
#[command(
    next_help_heading = "Fields (dots lead into objects; of several names, the first with a value counts)"
)]
pub(super) struct FieldArgs {
    /// Time of a record in a file
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "timestamp")]
    pub(super) time_field: Vec<String>,
    /// Level
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "level")]
    pub(super) level_field: Vec<String>,
    /// Message
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "message")]
    pub(super) message_field: Vec<String>,
    /// Id of the user
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "user_id")]
    pub(super) user_field: Vec<String>,
    /// Duration, as a number
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "details.took_ms,took_ms")]
    pub(super) duration_field: Vec<String>,
    /// Type of the exception. Of a text such as a traceback, only the type counts
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "exception.type")]
    pub(super) exception_field: Vec<String>,
    /// Route of the request
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "route")]
    pub(super) route_field: Vec<String>,
    /// Address of the client
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "details.address,address")]
    pub(super) address_field: Vec<String>,
}

pub(super) struct Record {
    /// Members of the line. Metadata and labels stand in for those that it lacks.
    members: Map<String, Value>,
    /// The time under which a server has stored the line.
    stored_time: Option<Value>,
}

impl Record {
    /// `None` unless the line is a JSON object.
    pub(super) fn from_row(row: &Row) -> Option<Self> {
        let mut members: Map<String, Value> = serde_json::from_str(&row.line).ok()?;
        for (name, value) in row.parsed.iter().chain(&row.metadata).chain(row.labels.iter()) {
            members.entry(name.as_str()).or_insert_with(|| value.as_str().into());
        }
        Some(Self { members, stored_time: None })
    }

    /// Like [`Record::from_row`] for a line of a file. It unwraps the lines of `larchctl export`.
    pub(super) fn from_line(line: &str) -> Option<Self> {
        let outer: Map<String, Value> = serde_json::from_str(line).ok()?;
        let (Some(time), Some(Value::Object(_)), Some(Value::String(line))) =
            (outer.get("timestamp"), outer.get("labels"), outer.get("line"))
        else {
            return Some(Self { members: outer, stored_time: None });
        };
        let mut members: Map<String, Value> = serde_json::from_str(line).ok()?;
        let sets =
            ["parsed", "metadata", "labels"].into_iter().filter_map(|kind| outer.get(kind)?.as_object());
        for (name, value) in sets.flatten() {
            members.entry(name.as_str()).or_insert_with(|| value.clone());
        }
        Some(Self { members, stored_time: Some(time.clone()) })
    }

    /// The first value at one of these paths. Null, an empty text, an object and a list are no values.
    pub(super) fn text(&self, paths: &[String]) -> Option<Cow<'_, str>> {
        paths.iter().find_map(|path| to_text(find(&self.members, path)?))
    }

    /// Also reads a number in a string.
    pub(super) fn number(&self, paths: &[String]) -> Option<f64> {
        self.text(paths)?.parse().ok().filter(|number: &f64| number.is_finite())
    }

    /// Ignores the letter case.
    pub(super) fn is_one_of(&self, paths: &[String], values: &[String]) -> bool {
        self.text(paths).is_some_and(|text| values.iter().any(|value| value.eq_ignore_ascii_case(&text)))
    }

    pub(super) fn time(&self, paths: &[String]) -> Option<Timestamp> {
        let text = self.stored_time.as_ref().map_or_else(|| self.text(paths), to_text)?;
        match text.split_once('.') {
            // Seconds since 1970 with a fraction.
            Some((seconds, fraction)) if seconds.len() == 10 && seconds.parse::<u64>().is_ok() => {
                parse_time(&format!("{seconds}{fraction:0<9.9}")).ok()
            }
            _ => parse_time(&text).ok(),
        }
    }
}

/// Finds `a.b` in `{"a.b":1}` and in `{"a":{"b":1}}`.
fn find<'a>(members: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    members.get(path).or_else(|| {
        let (first, rest) = path.split_once('.')?;
        find(members.get(first)?.as_object()?, rest)
    })
}

fn to_text(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.into()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string().into()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_usual_forms_of_times() {
        for time in [
            r#""2026-10-01T00:00:00.250Z""#,
            r#""2026-10-01 02:00:00,250+02:00""#,
            "1790812800250",
            "1790812800.25",
            r#""1790812800250000000""#,
        ] {
            let record = Record::from_line(&format!(r#"{{"at":{{"time":{time}}}}}"#)).unwrap();
            let want = Timestamp::from_millis(1_790_812_800_250);
            assert_eq!(record.time(&["at".to_owned(), "at.time".to_owned()]), Some(want), "{time}");
        }
    }
}
