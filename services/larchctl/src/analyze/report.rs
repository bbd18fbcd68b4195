//! The figures of the reports, and the rules that count a record in them.

use clap::{Args, ValueEnum};
use regex::{Regex, RegexBuilder};
use serde_json::Value;

use super::record::{FieldArgs, Record};
use super::tally::{Counter, Distribution};
use crate::terminal::{Cell, counted};

const SUSPICIOUS: &str = "fail|invalid|(un|not )authori[sz]ed|missing authori[sz]ation|throttl";

#[derive(Debug, Args)]
#[command(next_help_heading = "Reports")]
pub(super) struct ReportArgs {
    /// Reports to print
    #[arg(short, long, value_enum, value_name = "NAMES", value_delimiter = ',', default_value = "errors")]
    report: Vec<Topic>,
    /// Length of the rankings
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    top: u16,
    /// Levels that count as errors, in any letter case
    #[arg(long, value_name = "LEVELS", value_delimiter = ',', default_value = "ERROR,CRITICAL")]
    error_levels: Vec<String>,
    /// Messages that are suspicious. All patterns ignore the letter case
    #[arg(long, value_name = "REGEX", value_parser = parse_pattern, default_value = SUSPICIOUS)]
    suspicious_pattern: Regex,
    /// Messages about a refused sign-in
    #[arg(long, value_name = "REGEX", value_parser = parse_pattern, default_value = "sign-in refused")]
    refused_pattern: Regex,
    /// Messages about throttling
    #[arg(long, value_name = "REGEX", value_parser = parse_pattern, default_value = "throttl")]
    throttled_pattern: Regex,
    /// Lists only addresses with more refused sign-ins than this
    #[arg(long, value_name = "N", default_value_t = 3)]
    refused_above: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Topic {
    /// Number of errors, with their exception types and routes
    Errors,
    /// Mean, extremes and percentiles of durations
    Speed,
    /// Suspicious messages, refused sign-ins and throttling
    Security,
    /// All three
    All,
}

pub(super) struct Report<'a> {
    options: &'a ReportArgs,
    fields: &'a FieldArgs,
    pub(super) read: u64,
    /// Lines that are no records.
    pub(super) skipped: u64,
    /// Records that a time range has left out because they have no time.
    pub(super) without_time: u64,
    passed: u64,
    durations: Distribution,
    errors: u64,
    /// The empty text stands for errors without a type.
    exception_types: Counter,
    routes: Counter,
    suspicious: u64,
    refused: u64,
    throttled: u64,
    addresses: Counter,
}

/// A list of names with their numbers.
pub(super) struct Section {
    /// Name for programs.
    pub(super) key: &'static str,
    pub(super) title: String,
    pub(super) figures: Vec<(Cell, Cell)>,
    /// People get this text instead of the figures.
    pub(super) why_empty: Option<&'static str>,
}

impl<'a> Report<'a> {
    pub(super) fn new(options: &'a ReportArgs, fields: &'a FieldArgs) -> Self {
        Self {
            options,
            fields,
            read: 0,
            skipped: 0,
            without_time: 0,
            passed: 0,
            durations: Distribution::default(),
            errors: 0,
            exception_types: Counter::default(),
            routes: Counter::default(),
            suspicious: 0,
            refused: 0,
            throttled: 0,
            addresses: Counter::default(),
        }
    }

    /// Counts a record that has passed the filters.
    pub(super) fn add(&mut self, record: &Record) {
        let options = self.options;
        let fields = self.fields;
        self.passed += 1;
        if self.has(Topic::Speed)
            && let Some(duration) = record.number(&fields.duration_field)
        {
            self.durations.add(duration);
        }
        if self.has(Topic::Errors) && record.is_one_of(&fields.level_field, &options.error_levels) {
            self.errors += 1;
            self.exception_types
                .add(exception_type(&record.text(&fields.exception_field).unwrap_or_default()));
            if let Some(route) = record.text(&fields.route_field) {
                self.routes.add(&route);
            }
        }
        if self.has(Topic::Security)
            && let Some(message) = record.text(&fields.message_field)
        {
            self.suspicious += u64::from(options.suspicious_pattern.is_match(&message));
            self.throttled += u64::from(options.throttled_pattern.is_match(&message));
            if options.refused_pattern.is_match(&message) {
                self.refused += 1;
                if let Some(address) = record.text(&fields.address_field) {
                    self.addresses.add(&address);
                }
            }
        }
    }

    pub(super) fn sections(&self) -> Vec<Section> {
        let figures = vec![
            count("read", "read", self.read),
            count("passed", "passed the filters", self.passed),
            count("skipped", "other lines skipped", self.skipped),
        ];
        let mut sections = vec![Section::new("records", "Records", figures)];
        if self.has(Topic::Errors) {
            sections.extend(self.error_sections());
        }
        if self.has(Topic::Speed) {
            sections.push(self.speed_section());
        }
        if self.has(Topic::Security) {
            sections.extend(self.security_sections());
        }
        sections
    }

    /// Says which figures are not exact.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.without_time > 0 {
            let records = counted(self.without_time, "record");
            warnings.push(format!("left out {records} without a readable time: check --time-field"));
        }
        if let Some(error) = self.durations.relative_error() {
            let percent = error * 100.0;
            warnings.push(format!("too many distinct durations: percentiles may be off by {percent:.4}%"));
        }
        for (name, counter) in [
            ("exception types", &self.exception_types),
            ("routes", &self.routes),
            ("addresses", &self.addresses),
        ] {
            if counter.max_error > 0 {
                warnings.push(format!(
                    "too many distinct {name}: each count may be {} too low",
                    counter.max_error
                ));
            }
        }
        warnings
    }

    fn has(&self, topic: Topic) -> bool {
        self.options.report.iter().any(|chosen| [topic, Topic::All].contains(chosen))
    }

    fn error_sections(&self) -> Vec<Section> {
        let levels = self.options.error_levels.join(" or ");
        let total = Section::new("errors", "Errors", vec![count("count", &levels, self.errors)]);
        if self.errors == 0 {
            return vec![total.empty("No errors.")];
        }
        vec![
            total,
            self.rank("exception_types", "Errors by exception type", &self.exception_types, 0),
            self.rank("routes", "Errors by route", &self.routes, 0),
        ]
    }

    fn speed_section(&self) -> Section {
        let durations = &self.durations;
        let mut section =
            Section::new("durations", "Durations", vec![count("count", "records", durations.count)]);
        if durations.count == 0 {
            return section.empty("No durations. --duration-field names their field.");
        }
        for (key, label, number) in [
            ("mean", "mean", durations.sum / durations.count as f64),
            ("min", "minimum", durations.min),
            ("max", "maximum", durations.max),
            ("p95", "95th percentile", durations.percentile(95)),
            ("p99", "99th percentile", durations.percentile(99)),
        ] {
            // Durations in seconds need more decimals.
            let decimals = if durations.max < 10.0 { 4 } else { 2 };
            let value = Cell { text: format!("{number:.decimals$}"), value: number.into() };
            section.figures.push((name(key, label), value));
        }
        section
    }

    fn security_sections(&self) -> Vec<Section> {
        let figures = vec![
            count("suspicious", "suspicious messages", self.suspicious),
            count("refused", "refused sign-ins", self.refused),
            count("throttled", "about throttling", self.throttled),
        ];
        let totals = Section::new("security", "Security", figures);
        if self.suspicious + self.refused + self.throttled == 0 {
            return vec![totals.empty("No suspicious messages, refused sign-ins or throttling.")];
        }
        let above = self.options.refused_above;
        let title = format!("Addresses with more than {}", counted(above, "refused sign-in"));
        vec![totals, self.rank("addresses", &title, &self.addresses, above)]
    }

    fn rank(&self, key: &'static str, title: &str, counter: &Counter, above: u64) -> Section {
        let mut section = Section::new(key, title, Vec::new());
        for (value, count) in counter.top(self.options.top.into()) {
            let name = match value {
                "" => Cell { text: "(none)".to_owned(), value: Value::Null },
                value => Cell::text(value),
            };
            section.figures.extend((count > above).then(|| (name, Cell::count(count))));
        }
        if section.figures.is_empty() { section.empty("None.") } else { section }
    }
}

impl Section {
    fn new(key: &'static str, title: &str, figures: Vec<(Cell, Cell)>) -> Self {
        Self { key, title: title.to_owned(), figures, why_empty: None }
    }

    fn empty(self, reason: &'static str) -> Self {
        Self { why_empty: Some(reason), ..self }
    }
}

fn name(key: &str, label: &str) -> Cell {
    Cell { text: label.to_owned(), value: key.into() }
}

fn count(key: &str, label: &str, count: u64) -> (Cell, Cell) {
    (name(key, label), Cell::count(count))
}

fn parse_pattern(text: &str) -> Result<Regex, regex::Error> {
    RegexBuilder::new(text).case_insensitive(true).build()
}

/// Finds `KeyError` in `KeyError: 'id'`. In a traceback of Python, that line follows the last indented frame.
fn exception_type(text: &str) -> &str {
    let after_frames = text.strip_prefix("Traceback").and_then(|frames| frames.rsplit_once("\n  "));
    let line = after_frames.and_then(|(_, end)| end.lines().nth(1)).or_else(|| text.lines().next());
    let line = line.unwrap_or_default();
    line.split_once(": ").map_or(line, |(name, _)| name).trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_type_in_the_text_of_an_exception() {
        for (text, want) in [
            ("", ""),
            ("std::io::Error", "std::io::Error"),
            ("TypeError: x is undefined\n    at main (app.js:1:1)", "TypeError"),
            (
                "Traceback (most recent call last):\n  File \"a.py\"\n    f()\nKeyError: 'id'\nmore\n",
                "KeyError",
            ),
        ] {
            assert_eq!(exception_type(text), want);
        }
    }
}
