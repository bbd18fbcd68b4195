//! A query in three forms: as LogQL, as the peer's LogsQL, and as a description that needs no parser.

use super::row::{HOUR_SECONDS, Row, find};

/// Rows that `detected_fields` samples by default.
pub(super) const SAMPLED_ROWS: usize = 100;

pub(super) struct Query {
    pub(super) name: String,
    pub(super) logql: String,
    /// The query that users of VictoriaLogs would write.
    pub(super) logsql: String,
    pub(super) selector: Selector,
    pub(super) filter: Filter,
    pub(super) kind: Kind,
    /// The labels of the resulting series, sorted.
    pub(super) by: Vec<&'static str>,
    /// Seconds of the step, and of the range of each sample.
    pub(super) step: u64,
}

#[derive(Clone, Copy)]
pub(super) struct Selector {
    pub(super) text: &'static str,
    pub(super) label: &'static str,
    /// Empty for any value.
    pub(super) values: &'static [&'static str],
}

pub(super) enum Filter {
    All,
    Text(String),
    /// One of these texts in lower case.
    IgnoringCase(&'static [&'static str]),
    /// The first text, later the second, and directly after it a digit.
    TextsAndDigit(&'static str, &'static str),
    Equal(&'static str, String),
    Present(&'static str),
    AtLeast(&'static str, f64),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// This many of the newest rows.
    Logs(usize),
    Count,
    /// The ten largest counts, in a single step.
    TopTen,
    /// The 99th percentile of a field.
    P99(&'static str),
    Volume,
    VolumeRange,
    Stats,
    Pods,
    DetectedFields,
    Patterns,
}

impl Query {
    /// In both texts, `$` stands for the selector.
    pub(super) fn new(name: &str, kind: Kind, selector: Selector, logql: &str, logsql: &str) -> Self {
        Self {
            name: name.to_owned(),
            logql: logql.replace('$', selector.text),
            logsql: logsql.replace('$', selector.text),
            selector,
            filter: Filter::All,
            kind,
            by: Vec::new(),
            step: HOUR_SECONDS,
        }
    }

    pub(super) fn keeping(self, filter: Filter) -> Self {
        Self { filter, ..self }
    }

    pub(super) fn grouped_by(self, by: &[&'static str]) -> Self {
        Self { by: by.to_vec(), ..self }
    }

    pub(super) fn is_needle(&self) -> bool {
        self.name.starts_with("needle")
    }

    /// The path below `/loki/api/v1`.
    pub(super) fn endpoint(&self) -> &'static str {
        match self.kind {
            Kind::Logs(_) | Kind::Count | Kind::TopTen | Kind::P99(_) => "query_range",
            Kind::Volume => "index/volume",
            Kind::VolumeRange => "index/volume_range",
            Kind::Stats => "index/stats",
            Kind::Pods => "label/pod/values",
            Kind::DetectedFields => "detected_fields",
            Kind::Patterns => "patterns",
        }
    }

    pub(super) fn matches(&self, row: &Row) -> bool {
        let Selector { label, values, .. } = self.selector;
        if !find(&row.labels, label).is_some_and(|value| values.is_empty() || values.contains(&value)) {
            return false;
        }
        match &self.filter {
            Filter::All => true,
            Filter::Text(text) => row.line.contains(text.as_str()),
            Filter::IgnoringCase(texts) => {
                let line = row.line.to_ascii_lowercase();
                texts.iter().any(|text| line.contains(*text))
            }
            Filter::TextsAndDigit(first, second) => row.line.split_once(*first).is_some_and(|(_, rest)| {
                rest.split(*second).skip(1).any(|tail| tail.starts_with(|c: char| c.is_ascii_digit()))
            }),
            Filter::Equal(name, value) => row.get(name) == Some(value.as_str()),
            Filter::Present(name) => row.get(name).is_some(),
            Filter::AtLeast(name, least) => row.number(name).is_some_and(|number| number >= *least),
        }
    }
}
