//! Prints rows in each output format.

use clap::Args;
use larch_client::{LabelSet, Row};
use larch_logql::{LineOp, LineOperand, LogExpr, Stage};
use larch_types::MatchOp;
use regex::Regex;

use crate::failure::Failure;
use crate::record::Record;
use crate::syntax::format_labels;
use crate::terminal::{Format, Out, OutputArgs, Style, csv_field, escape};
use crate::times::{format_time, format_utc};

#[derive(Debug, Clone, Args)]
pub(crate) struct PrintArgs {
    #[command(flatten)]
    pub(super) output: OutputArgs,
    /// Shows only these labels, metadata or parsed fields in text and CSV [default: the labels that the selector leaves open]
    #[arg(long, alias = "include-label", value_name = "NAME,…", value_delimiter = ',')]
    labels: Vec<String>,
    /// Shows no labels in text and CSV
    #[arg(long, conflicts_with = "labels")]
    no_labels: bool,
    /// Shows no hints on stderr, only warnings and errors
    #[arg(short, long)]
    pub(super) quiet: bool,
}

/// Why a row is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowRole {
    /// The result has only matches.
    Plain,
    Match,
    Neighbour,
}

pub(super) struct RowPrinter {
    pub(super) out: Out,
    format: Format,
    /// The labels that the user has chosen.
    chosen: Option<Vec<String>>,
    /// Labels whose value the selector names.
    fixed: LabelSet,
    /// Finds the texts that the line filters look for.
    matches: Vec<Regex>,
    has_header: bool,
}

impl RowPrinter {
    pub(super) fn new(args: &PrintArgs, query: &LogExpr) -> Self {
        let fixed = query.matchers.iter().filter(|matcher| matcher.op == MatchOp::Equal);
        Self {
            out: Out::new(args.output.color),
            format: args.output.format,
            chosen: (args.no_labels || !args.labels.is_empty()).then(|| args.labels.clone()),
            fixed: fixed.map(|matcher| (matcher.name.clone(), matcher.value.clone())).collect(),
            matches: searched_texts(query),
            has_header: false,
        }
    }

    /// Also flushes.
    pub(super) fn print_all<'a>(&mut self, rows: impl IntoIterator<Item = &'a Row>) -> Result<(), Failure> {
        for row in rows {
            self.print(row, RowRole::Plain)?;
        }
        self.out.flush()
    }

    pub(super) fn print(&mut self, row: &Row, role: RowRole) -> Result<(), Failure> {
        let is_match = (role != RowRole::Plain).then_some(role == RowRole::Match);
        match self.format {
            Format::Text => self.out.line(self.text(row, role)),
            Format::Raw => self.out.exact_line(&row.line),
            Format::Jsonl => self.out.exact_line(&Record { is_match, ..Record::of(row) }.to_json()),
            Format::Csv => self.print_csv(row, is_match),
        }
    }

    /// Marks a gap between two groups of lines, as grep does.
    pub(super) fn separate(&mut self) -> Result<(), Failure> {
        match self.format {
            Format::Text | Format::Raw => self.out.line("--"),
            Format::Jsonl | Format::Csv => Ok(()),
        }
    }

    fn print_csv(&mut self, row: &Row, is_match: Option<bool>) -> Result<(), Failure> {
        let mut cells = vec![("timestamp", format_utc(row.timestamp))];
        match &self.chosen {
            None => cells.push(("labels", format_labels(&row.labels))),
            Some(names) => cells.extend(
                names.iter().map(|name| (name.as_str(), row.label(name).unwrap_or_default().to_owned())),
            ),
        }
        cells.extend(is_match.map(|is_match| ("match", is_match.to_string())));
        cells.push(("line", row.line.clone()));
        if !std::mem::replace(&mut self.has_header, true) {
            self.out.exact_line(&Vec::from_iter(cells.iter().map(|(name, _)| csv_field(name))).join(","))?;
        }
        self.out.exact_line(&Vec::from_iter(cells.iter().map(|(_, value)| csv_field(value))).join(","))
    }

    fn text(&self, row: &Row, role: RowRole) -> String {
        let mut text = match role {
            RowRole::Plain => String::new(),
            RowRole::Match => "> ".to_owned(),
            RowRole::Neighbour => "  ".to_owned(),
        };
        text.push_str(&self.out.paint(Style::DIM, &format_time(row.timestamp)));
        text.push(' ');
        let labels = self.shown_labels(row);
        if !labels.is_empty() {
            text.push_str(&self.out.paint(Style::CYAN, &format_labels(&labels)));
            text.push(' ');
        }
        let line = row.line.trim_end_matches(['\r', '\n']);
        let style = level_style(row);
        let paint =
            |part: &str| style.map_or_else(|| escape(part).into_owned(), |style| self.out.paint(style, part));
        let mut found = Vec::from_iter(
            self.matches.iter().flat_map(|regex| regex.find_iter(line)).map(|found| found.range()),
        );
        found.sort_by_key(|range| range.start);
        let mut done = 0;
        for range in found.into_iter().filter(|range| !range.is_empty()) {
            let start = range.start.max(done);
            let end = range.end.max(done);
            text.push_str(&paint(&line[done..start]));
            text.push_str(&self.out.paint(Style::MATCH, &line[start..end]));
            done = end;
        }
        text + &paint(&line[done..])
    }

    fn shown_labels(&self, row: &Row) -> LabelSet {
        if let Some(names) = &self.chosen {
            return names
                .iter()
                .filter_map(|name| Some((name.clone(), row.label(name)?.to_owned())))
                .collect();
        }
        let mut labels = LabelSet::clone(&row.labels);
        // The server usually copies it from another label.
        if let Some(service) = labels.remove("service_name")
            && service != "unknown_service"
            && !labels.values().any(|value| *value == service)
        {
            labels.insert("service_name".to_owned(), service);
        }
        labels.retain(|name, value| self.fixed.get(name) != Some(value));
        labels
    }
}

fn level_style(row: &Row) -> Option<Style> {
    match row.label("detected_level").or_else(|| row.label("level"))?.to_lowercase().as_str() {
        "error" | "critical" | "fatal" => Some(Style::RED),
        "warn" | "warning" => Some(Style::YELLOW),
        "debug" | "trace" => Some(Style::DIM),
        _ => None,
    }
}

/// A regex that only Go understands marks nothing.
fn searched_texts(query: &LogExpr) -> Vec<Regex> {
    let mut regexes = Vec::new();
    for stage in &query.pipeline {
        let Stage::LineFilter(filter) = stage else { continue };
        for operand in &filter.operands {
            let LineOperand::Text(text) = operand else { continue };
            let source = match (filter.op, text.as_str()) {
                (LineOp::Contains, Some(text)) => regex::escape(text),
                (LineOp::Regex, Some(text)) => text.to_owned(),
                _ => continue,
            };
            regexes.extend(Regex::new(&source).ok());
        }
    }
    regexes
}
