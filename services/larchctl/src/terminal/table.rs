//! Results with columns, in each output format.

use std::borrow::Cow;

use console::{Alignment, measure_text_width, pad_str};
use larch_types::ByteSize;
use serde_json::{Map, Value};

use super::{Format, Out, Style, escape, grouped};
use crate::failure::Failure;

pub(crate) struct Table {
    /// In lower case, as keys of JSON.
    columns: Vec<String>,
    rows: Vec<Vec<Cell>>,
}

/// `text` is for people, and `value` for programs.
pub(crate) struct Cell {
    pub(crate) text: String,
    pub(crate) value: Value,
}

impl Cell {
    pub(crate) fn text(text: impl Into<String>) -> Self {
        let text = text.into();
        Self { value: Value::from(text.as_str()), text }
    }

    pub(crate) fn count(count: u64) -> Self {
        Self { text: grouped(count), value: count.into() }
    }

    pub(crate) fn bytes(bytes: u64) -> Self {
        Self { text: ByteSize::bytes(bytes).to_iec(), value: bytes.into() }
    }

    fn plain(&self) -> String {
        match &self.value {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        }
    }
}

impl Table {
    pub(crate) fn new(columns: &[&str]) -> Self {
        Self { columns: columns.iter().map(|column| (*column).to_owned()).collect(), rows: Vec::new() }
    }

    pub(crate) fn add(&mut self, row: Vec<Cell>) {
        self.rows.push(row);
    }

    /// Also flushes. `raw` has tabs between the values, and no header. As text, a single column has no header either.
    pub(crate) fn write(&self, out: &mut Out, format: Format) -> Result<(), Failure> {
        if format == Format::Text {
            self.write_text(out)?;
            return out.flush();
        }
        if format == Format::Csv {
            out.exact_line(&Vec::from_iter(self.columns.iter().map(|column| csv_field(column))).join(","))?;
        }
        for row in &self.rows {
            let line = match format {
                Format::Jsonl => {
                    let values = row.iter().map(|cell| cell.value.clone());
                    Value::from(Map::from_iter(self.columns.iter().cloned().zip(values))).to_string()
                }
                Format::Csv => {
                    Vec::from_iter(row.iter().map(|cell| csv_field(&cell.plain()).into_owned())).join(",")
                }
                Format::Text | Format::Raw => Vec::from_iter(row.iter().map(Cell::plain)).join("\t"),
            };
            out.exact_line(&line)?;
        }
        out.flush()
    }

    fn write_text(&self, out: &mut Out) -> Result<(), Failure> {
        let mut lines: Vec<Vec<String>> = Vec::new();
        if self.columns.len() > 1 && !self.rows.is_empty() {
            let title = |column: &String| out.paint(Style::BOLD, &column.to_uppercase().replace('_', " "));
            lines.push(self.columns.iter().map(title).collect());
        }
        for row in &self.rows {
            lines.push(
                row.iter().map(|cell| escape(&cell.text).replace('\n', "\\n").replace('\t', " ")).collect(),
            );
        }
        for column in 0..self.columns.len() {
            let is_number =
                self.rows.iter().any(|row| row.get(column).is_some_and(|cell| cell.value.is_number()));
            let alignment = if is_number { Alignment::Right } else { Alignment::Left };
            let cells = lines.iter().filter_map(|line| line.get(column));
            let width = cells.map(|cell| measure_text_width(cell)).max().unwrap_or(0);
            for cell in lines.iter_mut().filter_map(|line| line.get_mut(column)) {
                *cell = pad_str(cell, width, alignment, None).into_owned();
            }
        }
        lines.iter().try_for_each(|line| out.line(line.join("  ").trim_end()))
    }
}

/// Quotes a value if RFC 4180 demands it.
pub(crate) fn csv_field(text: &str) -> Cow<'_, str> {
    if text.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\"")).into()
    } else {
        text.into()
    }
}
