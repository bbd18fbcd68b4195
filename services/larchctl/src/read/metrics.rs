//! Prints the result of a metric query: a chart on a terminal, and otherwise a line for each point.

use larch_client::{LabelSet, Point, QueryResult};
use larch_types::Timestamp;
use serde_json::{Value, json};

use super::chart::draw;
use crate::failure::Failure;
use crate::syntax::format_labels;
use crate::terminal::{Cell, Format, Out, OutputArgs, Table, note};
use crate::times::{Range, format_time, format_utc};

pub(super) fn print_result(result: &QueryResult, output: OutputArgs, range: Range) -> Result<(), Failure> {
    let mut out = Out::new(output.color);
    let no_labels = LabelSet::new();
    let points: Vec<(&LabelSet, &Point)> = match result {
        QueryResult::Matrix(matrix)
            if !matrix.is_empty() && out.is_terminal && output.format == Format::Text =>
        {
            return draw(&mut out, matrix, range);
        }
        QueryResult::Matrix(matrix) => matrix
            .iter()
            .flat_map(|series| series.points.iter().map(|point| (&series.labels, point)))
            .collect(),
        QueryResult::Vector(samples) => {
            samples.iter().map(|sample| (&sample.labels, &sample.point)).collect()
        }
        QueryResult::Scalar(point) => vec![(&no_labels, point)],
        QueryResult::Streams(_) => Vec::new(),
    };
    if points.is_empty() {
        note("The result is empty.");
    }
    let is_raw = output.format == Format::Raw;
    let mut table = Table::new(if is_raw { &["value"] } else { &["timestamp", "labels", "value"] });
    for (labels, point) in points {
        let value = Cell { text: point.value.clone(), value: number(&point.value) };
        if is_raw {
            table.add(vec![value]);
            continue;
        }
        let time = Timestamp::from_millis((point.seconds * 1000.0).round() as i64);
        table.add(vec![
            Cell { text: format_time(time), value: format_utc(time).into() },
            labels_cell(labels, output.format),
            value,
        ]);
    }
    table.write(&mut out, output.format)
}

/// An object in JSON, and a selector elsewhere.
pub(super) fn labels_cell(labels: &LabelSet, format: Format) -> Cell {
    let cell = Cell::text(format_labels(labels));
    if format == Format::Jsonl { Cell { value: json!(labels), ..cell } } else { cell }
}

/// JSON has no numbers for `NaN` and `+Inf`, so these stay strings.
fn number(text: &str) -> Value {
    text.parse().map_or_else(|_| text.into(), Value::Number)
}
