//! Tests of rules, in the style of promtool: input lines, and the alerts and samples that they must give.
//!
//! Times count from 1970. A group is evaluated at 0 and then at each of its intervals.

mod input;
mod read;
mod run;

use std::collections::BTreeMap;
use std::error::Error;

use larch_config::{Origin, parse_yaml};
use larch_logql::{EvalError, ParseError};
use larch_types::{InvalidLabels, Labels, Span};

use crate::trial::LogLine;

/// The content of a YAML file in a folder of rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    Rules,
    Tests,
}

#[derive(Debug)]
pub struct TestFile {
    /// Paths relative to the test file.
    pub rule_files: Vec<String>,
    pub tests: Vec<RuleTest>,
}

/// Input lines, and the checks on them.
#[derive(Debug)]
pub struct RuleTest {
    pub name: String,
    /// For groups without an interval.
    evaluation_interval: Span,
    external_labels: BTreeMap<String, String>,
    external_url: String,
    lines: Vec<LogLine>,
    checks: Vec<Check>,
}

/// A check whose result is not the expected one.
#[derive(Debug)]
pub struct CheckFailure {
    /// `shop.test.yaml:12: alert Errors at 5m`
    pub title: String,
    /// One text for each alert or sample, sorted by labels.
    pub expected: Vec<String>,
    /// The same for the result, or the error of its evaluation.
    pub got: Result<Vec<String>, CheckError>,
}

/// The reason why a check has no result.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error(transparent)]
    Syntax(#[from] ParseError),
    #[error(transparent)]
    Query(#[from] EvalError),
    #[error(transparent)]
    Labels(#[from] InvalidLabels),
    #[error("the rule files have no alert {0}")]
    UnknownAlert(String),
    #[error("the rule files have no recording rule {0}")]
    UnknownRecordingRule(String),
    #[error("this takes more than {max} evaluations: choose an earlier eval_time")]
    TooManyEvaluations { max: i64 },
    #[error("the evaluation at {} fails: {error}", time.to_prometheus())]
    Rule { time: Span, error: Box<dyn Error> },
}

#[derive(Debug)]
struct Check {
    origin: Origin,
    eval_time: Span,
    expectation: Expectation,
}

/// The lists are sorted by labels.
#[derive(Debug)]
enum Expectation {
    /// The firing alerts of all rules with this name.
    Alerts { name: String, alerts: Vec<Alert> },
    /// The result of a metric query, or of all recording rules with this name.
    Samples { expr: String, samples: Vec<(Labels, f64)> },
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Alert {
    /// Without `alertname`.
    labels: Labels,
    annotations: BTreeMap<String, String>,
}

impl FileKind {
    /// `None` if the text may be either kind, because it is invalid.
    pub fn of(text: &str) -> Option<Self> {
        if text.lines().any(|line| line.starts_with("groups:")) {
            return Some(Self::Rules);
        }
        let root = parse_yaml("", text).ok()?;
        if root.child("groups").is_some() {
            return Some(Self::Rules);
        }
        root.child("tests").map(|_| Self::Tests)
    }
}

/// Drops a label that repeats the name of the rule.
fn without_label(labels: &Labels, name: &str, value: &str) -> Labels {
    let others = labels.iter().filter(|label| (&*label.name, &*label.value) != (name, value));
    // A part of valid labels is valid.
    Labels::from_pairs(others.map(|label| (&*label.name, &*label.value))).unwrap_or_default()
}
