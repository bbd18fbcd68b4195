//! Turns the rows of an SQL statement into the result of its rule.
//!
//! ```text
//! address    | value | annotation_line             labels       {address="192.0.2.9"}
//! 192.0.2.9  | 21    | Sign-in refused       ->    value        21
//!                                                  annotations  line: Sign-in refused
//! ```
//!
//! Cells come from log lines, so they are never parsed as templates, and long ones are cut instead of failing the rule.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use larch_logql::{LabelSet, Sample};
use larch_types::quoted;
use xxhash_rust::xxh3::xxh3_64;

use crate::budget::{OverBudget, RuleBudget, pair_bytes, sample_bytes};
use crate::check::{is_label_name, is_name};
use crate::program::RuleKind;

const VALUE: &str = "value";
const ANNOTATION_PREFIX: &str = "annotation_";

/// A line with a short stack trace fits. Chat services and pagers show about as much.
const MAX_ANNOTATION_BYTES: usize = 4 << 10;

/// The default of `max_label_value_length`, also in receivers of remote write such as Mimir.
const MAX_LABEL_BYTES: usize = 2 << 10;

/// A column of a statement's result.
#[derive(Debug, Clone, Copy)]
pub struct Column<'a> {
    pub name: &'a str,
    pub is_number: bool,
    pub is_boolean: bool,
}

/// The result of a rule's expression or statement.
#[derive(Debug, Default)]
pub struct QueryResult {
    pub samples: Vec<Sample>,
    /// One map for each sample of a statement. Empty for an expression.
    pub annotations: Vec<BTreeMap<String, String>>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRows {
    #[error("the column {} needs a name of letters, digits and underscores: give it one with AS that does not start with __", quoted(.0))]
    Name(String),
    #[error("the column value is a condition: make it a number, and move the condition to HAVING or WHERE")]
    BooleanValue,
    #[error("two columns have the name {}: rename one with AS", quoted(.0))]
    RepeatedName(String),
    #[error(
        "the columns {} and {} are both numbers: name one of them value, and the other annotation_… unless it is a label",
        quoted(.0),
        quoted(.1)
    )]
    SeveralNumbers(String, String),
    #[error("the column {} is an annotation, which a recording rule cannot have: remove it", quoted(.0))]
    RecordedAnnotation(String),
    #[error(
        "several rows have the labels {0}: GROUP BY the columns that are labels, or add one that tells the rows apart. \
         NULL and '' are the same label, and nullif(x, '') merges them"
    )]
    SameLabels(String),
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
}

/// The part of an alert that a column supplies.
#[derive(Debug, Clone, Copy)]
enum Part<'a> {
    Value,
    Label(&'a str),
    Annotation(&'a str),
}

impl QueryResult {
    /// Each row has the texts of its cells, with `None` for NULL. The budget pays for the result.
    pub fn of_rows(
        columns: &[Column<'_>],
        rows: impl IntoIterator<Item = Vec<Option<String>>>,
        kind: RuleKind,
        budget: &mut RuleBudget<'_>,
    ) -> Result<Self, InvalidRows> {
        let parts = parts(columns, kind)?;
        let mut result = Self::default();
        let mut seen = BTreeSet::new();
        for cells in rows {
            budget.steps(parts.len())?;
            let (sample, annotations) = read_row(&parts, cells);
            // The mean of no rows is a gap in a series, as in LogQL.
            if kind == RuleKind::Recording && sample.value.is_nan() {
                continue;
            }
            budget.bytes(sample_bytes(std::slice::from_ref(&sample)) + pair_bytes(&annotations))?;
            if !seen.insert(Arc::clone(&sample.labels)) {
                return Err(InvalidRows::SameLabels(sample.labels.to_string()));
            }
            result.samples.push(sample);
            result.annotations.push(annotations);
        }
        Ok(result)
    }

    /// Its estimated memory.
    pub fn bytes(&self) -> usize {
        sample_bytes(&self.samples) + pair_bytes(self.annotations.iter().flatten())
    }
}

impl From<Vec<Sample>> for QueryResult {
    fn from(samples: Vec<Sample>) -> Self {
        Self { samples, annotations: Vec::new() }
    }
}

fn parts<'a>(columns: &[Column<'a>], kind: RuleKind) -> Result<Vec<Part<'a>>, InvalidRows> {
    let value = value_column(columns)?;
    let mut parts = Vec::with_capacity(columns.len());
    let mut names = BTreeSet::new();
    for &Column { name, .. } in columns {
        if !names.insert(name) {
            return Err(InvalidRows::RepeatedName(name.to_owned()));
        }
        parts.push(match name.strip_prefix(ANNOTATION_PREFIX) {
            Some(_) if kind == RuleKind::Recording => {
                return Err(InvalidRows::RecordedAnnotation(name.to_owned()));
            }
            Some(annotation) if is_name(annotation, false) => Part::Annotation(annotation),
            None if value == Some(name) => Part::Value,
            None if is_label_name(name) => Part::Label(name),
            _ => return Err(InvalidRows::Name(name.to_owned())),
        });
    }
    Ok(parts)
}

/// The column `value`, or else the only number. As a label, a count would start a new alert whenever it changes.
fn value_column<'a>(columns: &[Column<'a>]) -> Result<Option<&'a str>, InvalidRows> {
    if let Some(column) = columns.iter().find(|column| column.name == VALUE) {
        return if column.is_boolean { Err(InvalidRows::BooleanValue) } else { Ok(Some(VALUE)) };
    }
    let mut numbers =
        columns.iter().filter(|column| column.is_number && !column.name.starts_with(ANNOTATION_PREFIX));
    match (numbers.next(), numbers.next()) {
        (Some(one), Some(other)) => {
            Err(InvalidRows::SeveralNumbers(one.name.to_owned(), other.name.to_owned()))
        }
        (only, _) => Ok(only.map(|column| column.name)),
    }
}

fn read_row(parts: &[Part<'_>], cells: Vec<Option<String>>) -> (Sample, BTreeMap<String, String>) {
    let mut labels = Vec::new();
    let mut annotations = BTreeMap::new();
    let mut value = 1.0;
    for (part, cell) in parts.iter().zip(cells) {
        match (*part, cell.filter(|text| !text.is_empty())) {
            (Part::Value, text) => value = text.and_then(|text| text.parse().ok()).unwrap_or(f64::NAN),
            (Part::Label(name), Some(text)) => labels.push((name, label_value(text))),
            (Part::Annotation(name), Some(text)) => {
                annotations.insert(name.to_owned(), cut(&text, MAX_ANNOTATION_BYTES, "…"));
            }
            (_, None) => {}
        }
    }
    (Sample { labels: Arc::new(LabelSet::from_pairs(labels)), value }, annotations)
}

/// A cut value ends with a hash of the whole one, so that different rows stay different alerts.
fn label_value(text: String) -> String {
    if text.len() <= MAX_LABEL_BYTES {
        return text;
    }
    cut(&text, MAX_LABEL_BYTES, &format!("…{:016x}", xxh3_64(text.as_bytes())))
}

fn cut(text: &str, max_bytes: usize, end: &str) -> String {
    if text.len() <= max_bytes {
        return text.to_owned();
    }
    [&text[..text.floor_char_boundary(max_bytes - end.len())], end].concat()
}

#[cfg(test)]
mod tests {
    use larch_logql::Memory;
    use larch_types::ByteSize;

    use super::*;
    use crate::alerts::AlertTiming;

    fn alerting() -> RuleKind {
        RuleKind::Alerting(AlertTiming::default())
    }

    /// The first line has the columns, of which numbers start with `#` and booleans with `?`. Commas separate cells, and `-` is NULL.
    fn read(table: &str, kind: RuleKind, budget: &mut RuleBudget<'_>) -> Result<QueryResult, InvalidRows> {
        let mut lines = table.split('\n').map(|line| line.split(','));
        let columns: Vec<Column<'_>> = (lines.next().unwrap())
            .map(|name| Column {
                name: name.trim_start_matches(['#', '?']),
                is_number: name.starts_with('#'),
                is_boolean: name.starts_with('?'),
            })
            .collect();
        let rows = lines.map(|cells| cells.map(|cell| (cell != "-").then(|| cell.to_owned())).collect());
        QueryResult::of_rows(&columns, rows, kind, budget)
    }

    #[track_caller]
    fn check(table: &str, kind: RuleKind, want: &str) {
        let got = match read(table, kind, &mut RuleBudget::default()) {
            Ok(result) => {
                let rows = result.samples.iter().zip(&result.annotations);
                let rows =
                    rows.map(|(sample, texts)| format!("{} {} {texts:?}", sample.labels, sample.value));
                Vec::from_iter(rows).join("; ")
            }
            Err(error) => error.to_string().split(": ").next().unwrap().to_owned(),
        };
        assert_eq!(got, want, "{table}");
    }

    #[test]
    fn columns_become_labels_annotations_and_the_value() {
        for (table, want) in [
            ("app,#value,annotation_line\nweb,2.5,boom", r#"{app="web"} 2.5 {"line": "boom"}"#),
            ("#status,#value\n500,3", r#"{status="500"} 3 {}"#),
            ("#errors\n11", "{} 11 {}"),
            ("#count(*)\n11", "{} 11 {}"),
            ("#errors,#annotation_mean\n11,0.5", r#"{} 11 {"mean": "0.5"}"#),
            ("app\nweb\ndb", r#"{app="web"} 1 {}; {app="db"} 1 {}"#),
            ("app,value\na,81.5\nb,slow\nc,-", r#"{app="a"} 81.5 {}; {app="b"} NaN {}; {app="c"} NaN {}"#),
            ("a,b,annotation_c,annotation_d\n-,,-,", "{} 1 {}"),
            ("app,#value", ""),
        ] {
            check(table, alerting(), want);
        }
        check("app,#mean\nweb,-\ndb,2", RuleKind::Recording, r#"{app="db"} 2 {}"#);
    }

    #[test]
    fn mistakes_name_the_column_or_the_labels() {
        for name in ["count(*)", "@t", "__name__", "annotation_", "annotation_a.b"] {
            let want = format!("the column \"{name}\" needs a name of letters, digits and underscores");
            check(&format!("#value,{name}"), alerting(), &want);
        }
        check("?value", alerting(), "the column value is a condition");
        check("app,app", alerting(), r#"two columns have the name "app""#);
        check("#errors,#total", alerting(), r#"the columns "errors" and "total" are both numbers"#);
        check("app,#value\nweb,1\nweb,2", alerting(), r#"several rows have the labels {app="web"}"#);
        check(
            "#value,annotation_a",
            RuleKind::Recording,
            r#"the column "annotation_a" is an annotation, which a recording rule cannot have"#,
        );
    }

    #[test]
    fn long_cells_are_cut_and_stay_different() {
        let long = "ä".repeat(10_000);
        let table = format!("path,annotation_line\n{long}a,{long}\n{long}b,short");
        let result = read(&table, alerting(), &mut RuleBudget::default()).unwrap();
        assert_eq!(result.annotations[0]["line"], "ä".repeat(2_046) + "…");
        let lengths = result.samples.iter().flat_map(|sample| sample.labels.iter());
        assert_eq!(Vec::from_iter(lengths.map(|label| label.value.len())), [MAX_LABEL_BYTES - 1; 2]);
    }

    #[test]
    fn each_row_pays_for_the_names_of_its_columns() {
        let rows: String = (0..100).map(|row| format!("\n{row}")).collect();
        let budget = &mut RuleBudget::new(Memory::new(ByteSize::mib(1)), &|| false);
        let error = read(&("a".repeat(20_000) + &rows), alerting(), budget).unwrap_err();
        assert!(matches!(error, InvalidRows::OverBudget(OverBudget::Memory(_))), "{error}");
    }
}
