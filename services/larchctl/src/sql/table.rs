//! Lays out the rows of a result for people. It never shortens a value.
//!
//! ```text
//! route   requests  message         route     /cart
//! /cart        120  paid      or    requests  120
//! NULL           7  refused         message   paid
//! ```

use console::measure_text_width;
use serde_json::Value;

use crate::failure::Failure;
use crate::terminal::{Out, Style, escape};

const GAP: &str = "  ";

/// Wider than most terminals. A longer value shifts the rest of its row, instead of padding all other rows.
const MAX_WIDTH: usize = 200;

/// Texts in the last column may wrap, as log lines do. They need room for a few words.
const MIN_LAST_WIDTH: usize = 20;

/// The first rows decide the layout. Later ones can only widen columns.
pub(super) struct Layout {
    columns: Vec<Column>,
    /// Whether each value has a line of its own, because the columns do not fit the terminal.
    is_vertical: bool,
}

struct Column {
    name: String,
    width: usize,
    is_number: bool,
}

impl Layout {
    pub(super) fn new(names: &[String], rows: &[Vec<Value>], terminal_width: Option<usize>) -> Self {
        let column = |name: &String| {
            let name = on_one_line(name);
            Column { width: measure_text_width(&name).min(MAX_WIDTH), name, is_number: false }
        };
        let mut layout = Self { columns: names.iter().map(column).collect(), is_vertical: false };
        layout.widen(rows);
        if let Some((last, others)) = layout.columns.split_last() {
            let width = indent_after(others) + last.width.min(MIN_LAST_WIDTH);
            layout.is_vertical = terminal_width.is_some_and(|available| width > available);
        }
        layout
    }

    pub(super) fn widen(&mut self, rows: &[Vec<Value>]) {
        for row in rows {
            for (column, value) in self.columns.iter_mut().zip(row) {
                let width = measure_text_width(&on_one_line(&text_of(value)));
                column.width = column.width.max(width.min(MAX_WIDTH));
                column.is_number |= value.is_number();
            }
        }
    }

    pub(super) fn write_header(&self, out: &mut Out) -> Result<(), Failure> {
        if self.is_vertical {
            return Ok(());
        }
        let titles = self.columns.iter().map(|column| out.paint(Style::BOLD, &column.name));
        let header = self.align(titles.collect());
        out.line(header)
    }

    pub(super) fn write_rows(&self, out: &mut Out, rows: &[Vec<Value>]) -> Result<(), Failure> {
        for row in rows {
            let text = self.format_row(row, &|style, text| out.paint(style, text));
            out.line(text)?;
        }
        out.flush()
    }

    fn format_row(&self, row: &[Value], paint: &dyn Fn(Style, &str) -> String) -> String {
        // A value that ends its line keeps its line breaks, so that stack traces stay readable.
        let show = |value: &Value, indent: Option<usize>| match (value, indent) {
            (Value::Null, _) => paint(Style::DIM, "NULL"),
            (_, None) => on_one_line(&text_of(value)),
            (_, Some(indent)) => escape(text_of(value).trim_end_matches('\n'))
                .replace('\n', &format!("\n{}", " ".repeat(indent))),
        };
        if self.is_vertical {
            let width = self.columns.iter().map(|column| measure_text_width(&column.name)).max().unwrap_or(0);
            let mut text = String::new();
            for (Column { name, .. }, value) in self.columns.iter().zip(row) {
                let title = paint(Style::BOLD, name);
                let padding = " ".repeat(width - measure_text_width(name));
                text.push_str(&format!("{title}{padding}{GAP}{}\n", show(value, Some(width + GAP.len()))));
            }
            return text;
        }
        let last = self.columns.len().saturating_sub(1);
        let indent = indent_after(&self.columns[..last]);
        self.align(Vec::from_iter(
            row.iter().enumerate().map(|(index, value)| show(value, (index == last).then_some(indent))),
        ))
    }

    fn align(&self, cells: Vec<String>) -> String {
        let mut line = String::new();
        for (column, cell) in self.columns.iter().zip(cells) {
            let padding = " ".repeat(column.width.saturating_sub(measure_text_width(&cell)));
            line.extend(if column.is_number { [&*padding, &cell, GAP] } else { [&*cell, &padding, GAP] });
        }
        line.trim_end_matches(' ').to_owned()
    }
}

pub(super) fn text_of(value: &Value) -> String {
    match value {
        Value::Null => "NULL".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn on_one_line(text: &str) -> String {
    escape(text).replace('\n', "\\n").replace('\t', " ")
}

fn indent_after(columns: &[Column]) -> usize {
    columns.iter().map(|column| column.width + GAP.len()).sum()
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use serde_json::json;

    use super::*;

    fn check(terminal_width: Option<usize>, want: Expect) {
        let names = ["route", "tookMs", "message"].map(str::to_owned);
        let rows = [
            vec![json!("/日本語"), json!(81.5), json!("failed\n  at pay()\n")],
            vec![json!("a\nb\x1b"), json!(null), json!("\x1b[2J and then many further words")],
            vec![json!(null), json!(12_345_678), json!(true)],
        ];
        let layout = Layout::new(&names, &rows, terminal_width);
        let lines = rows.iter().map(|row| layout.format_row(row, &|_, text| text.to_owned()) + "\n");
        want.assert_eq(&String::from_iter(lines));
    }

    #[test]
    fn columns_are_aligned_if_they_fit() {
        for width in [None, Some(42)] {
            check(
                width,
                expect![[r#"
                    /日本語         81.5  failed
                                            at pay()
                    a\nb\u001b      NULL  \u001b[2J and then many further words
                    NULL        12345678  true
                "#]],
            );
        }
    }

    #[test]
    fn a_narrow_terminal_gets_a_line_for_each_value() {
        check(
            Some(41),
            expect![[r#"
                route    /日本語
                tookMs   81.5
                message  failed
                           at pay()

                route    a
                         b\u001b
                tookMs   NULL
                message  \u001b[2J and then many further words

                route    NULL
                tookMs   12345678
                message  true

            "#]],
        );
    }

    #[test]
    fn one_long_value_does_not_pad_all_rows_to_its_length() {
        let rows = [vec![json!("x".repeat(100_000)), json!(1)], vec![json!("y"), json!(2)]];
        let layout = Layout::new(&["a".to_owned(), "b".to_owned()], &rows, None);
        assert_eq!(layout.format_row(&rows[1], &|_, text| text.to_owned()).len(), MAX_WIDTH + 3);
    }
}
