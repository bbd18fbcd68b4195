//! Prints tables as they are finished, and saves them as Markdown and JSON.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::measurement::{Correctness, Measurement};
use super::plot::{Panel, draw, figure};
use crate::Result;

/// A row of a table: the name of each column, with its text.
pub(super) type Cells = Vec<(String, String)>;

/// A column of a comparison, such as one server or one size.
pub(super) struct Figures {
    pub(super) name: String,
    pub(super) values: Vec<Figure>,
}

#[derive(Clone)]
pub(super) struct Figure {
    /// Includes the unit.
    pub(super) name: String,
    pub(super) value: f64,
}

impl Figure {
    pub(super) fn new(name: impl Into<String>, value: f64) -> Self {
        Self { name: name.into(), value }
    }
}

#[derive(Default)]
pub(super) struct Report {
    /// Versions, size and machine.
    footer: Vec<String>,
    pub(super) panels: Vec<Panel>,
    pub(super) wrong_results: usize,
    markdown: String,
    tables: Vec<Value>,
}

impl Report {
    pub(super) fn new(footer: Vec<String>) -> Self {
        Self { footer, ..Self::default() }
    }

    /// All rows have the same columns. Does nothing without rows.
    pub(super) fn add_table(&mut self, title: &str, note: &str, rows: &[Cells]) {
        let Some(first) = rows.first() else { return };
        let mut lines: Vec<Vec<&str>> = vec![first.iter().map(|(name, _)| name.as_str()).collect()];
        for row in rows {
            lines.push(row.iter().map(|(_, text)| text.as_str()).collect());
        }
        let text = format!("\n## {title}\n\n{note}\n\n{}", align(&lines));
        println!("{text}");
        self.markdown.push_str(&text);
        let value = |text: &str| text.parse::<f64>().map_or_else(|_| json!(text), |number| json!(number));
        let object =
            |row: &Cells| Value::Object(row.iter().map(|(name, text)| (name.clone(), value(text))).collect());
        let rows: Vec<Value> = rows.iter().map(object).collect();
        self.tables.push(json!({"title": title, "note": note, "rows": rows}));
    }

    /// Adds a table with each figure of `one`, the same figure of `other`, and their ratio.
    pub(super) fn add_ratios(&mut self, title: &str, note: &str, one: &Figures, other: &Figures) {
        let mut rows = Vec::new();
        for Figure { name, value } in &one.values {
            let base = other.values.iter().find(|base| base.name == *name).map(|base| base.value);
            rows.push(vec![
                cell("figure", name),
                number_cell(&one.name, *value),
                number_cell(&other.name, base),
                number_cell("ratio", base.map(|base| value / base)),
            ]);
        }
        self.add_table(title, note, &rows);
    }

    /// Returns the cell that says whether the answers were right, and counts those that were not.
    pub(super) fn result_cell(&mut self, measurements: &[Measurement]) -> (String, String) {
        let mut remarks = Vec::new();
        for Measurement { system, correctness, .. } in measurements {
            match correctness {
                Correctness::Right => {}
                Correctness::Unchecked => remarks.push(format!("{system}: not checked")),
                Correctness::Differs(text) => remarks.push(format!("{system} differs: {text}")),
                Correctness::NotAnswered => remarks.push(format!("{system}: not answered")),
                Correctness::Wrong(text) => {
                    self.wrong_results += 1;
                    remarks.push(format!("{system} is WRONG: {text}"));
                }
            }
        }
        cell(
            "result",
            if remarks.is_empty() { "right".to_owned() } else { remarks.join("; ").replace('|', "\\|") },
        )
    }

    pub(super) fn save(&self, dir: &Path) -> Result<()> {
        let footer = self.footer.join("\n\n");
        fs::write(dir.join("results.md"), format!("# Benchmark\n\n{footer}\n{}", self.markdown))?;
        let all = json!({"setup": self.footer, "tables": self.tables});
        fs::write(dir.join("results.json"), serde_json::to_string_pretty(&all)?)?;
        println!("{footer}\n\nThe tables are in {}.", dir.display());
        if !self.panels.is_empty() {
            let path = dir.join("comparison.svg");
            fs::write(&path, draw(&self.panels, &self.footer))?;
            println!("The plot is {}.", path.display());
        }
        Ok(())
    }
}

pub(super) fn cell(column: &str, text: impl ToString) -> (String, String) {
    (column.to_owned(), text.to_string())
}

/// A missing number is a dash.
pub(super) fn number_cell(column: &str, number: impl Into<Option<f64>>) -> (String, String) {
    let number: Option<f64> = number.into();
    cell(column, number.map_or_else(|| "-".to_owned(), figure))
}

/// A table in Markdown. The first line is its head, and numbers are on the right.
fn align(lines: &[Vec<&str>]) -> String {
    let mut widths = vec![3; lines[0].len()];
    for line in lines {
        for (width, text) in widths.iter_mut().zip(line) {
            // A long error must not widen all rows.
            *width = text.chars().count().min(30).max(*width);
        }
    }
    let mut table = String::new();
    for (number, line) in lines.iter().enumerate() {
        for (text, width) in line.iter().zip(widths.iter().copied()) {
            let is_number = *text == "-" || text.parse::<f64>().is_ok();
            table += &if is_number { format!("| {text:>width$} ") } else { format!("| {text:width$} ") };
        }
        table += "|\n";
        if number == 0 {
            table.extend(widths.iter().map(|width| format!("|{}", "-".repeat(width + 2))));
            table += "|\n";
        }
    }
    table
}
