//! Groups that are ready to be evaluated: checked, and with parsed expressions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use larch_logql::{Expr, LabelSet, MetricExpr, Sample, parse};
use larch_types::Labels;

use crate::alerts::{ActiveAlerts, AlertTiming};
use crate::budget::{OverBudget, RuleBudget, pair_bytes, series_bytes};
use crate::check::{EXPR_BYTES_PER_STEP, check};
use crate::group::{Rule, RuleGroup};
use crate::shared::{SharedQueries, share};

/// Maximum size of the labels and annotations that a rule adds to an alert. Real ones have a few kilobytes.
pub(crate) const MAX_ALERT_BYTES: usize = 1 << 20;

/// Memory of a rule besides its texts, with its state and its entry in the list of states.
const RULE_BYTES: usize = 3 << 10;

/// A filter such as `|=""` takes about 128 bytes when it is parsed.
const TREE_BYTES_PER_BYTE: usize = 32;

/// A ruler copies the texts of an alert this often: for its state, the store, notifications and the history.
const TEXT_COPIES: usize = 4;

/// A sample that a rule writes. Its time is that of the evaluation.
#[derive(Debug, Clone, PartialEq)]
pub struct Series {
    /// With the name of the metric as `__name__`.
    pub labels: Labels,
    pub value: f64,
}

/// A valid group.
#[derive(Debug)]
pub struct GroupProgram {
    pub group: Arc<RuleGroup>,
    /// In the order of the group.
    pub rules: Vec<RuleProgram>,
}

/// A valid rule.
#[derive(Debug)]
pub struct RuleProgram {
    pub name: String,
    /// The text of `expr`, or of `sql`.
    pub query: String,
    pub is_sql: bool,
    /// `None` for a statement, and for a log query, which cannot be evaluated.
    pub metric: Option<MetricExpr>,
    pub kind: RuleKind,
    /// Of the rule and its group, as written.
    pub labels: BTreeMap<String, String>,
    /// As written.
    pub annotations: BTreeMap<String, String>,
    /// The queries to run instead of the expression, if another rule needs one of them too.
    pub shared: Option<SharedQueries>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleKind {
    Alerting(AlertTiming),
    Recording,
}

/// The group cannot be evaluated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRule {
    /// Joined like Loki's.
    #[error("{}", .0.join(", "))]
    Errors(Vec<String>),
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
}

/// The result of a rule's query cannot become alerts or samples.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RuleError {
    #[error("vector contains metrics with the same labelset after applying alert labels")]
    DuplicateAlerts,
    #[error("vector contains metrics with the same labelset after applying rule labels")]
    DuplicateSamples,
    #[error("the labels and annotations of an alert exceed the limit of {MAX_ALERT_BYTES} bytes")]
    LargeAlert,
    #[error("{0}")]
    Template(String),
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
}

impl GroupProgram {
    pub fn new(group: Arc<RuleGroup>, budget: &mut RuleBudget<'_>) -> Result<Self, InvalidRule> {
        let errors = check(std::slice::from_ref(&*group), budget)?;
        if !errors.is_empty() {
            return Err(InvalidRule::Errors(errors));
        }
        let group_labels = pair_bytes(&group.labels);
        let mut rules = Vec::new();
        for rule in &group.rules {
            // The group has the texts too, and the labels identify the rule in the stored states.
            let pairs = group_labels + pair_bytes(&rule.labels) + pair_bytes(&rule.annotations);
            let texts = pairs + rule.name().len() + rule.sql.len();
            budget.bytes(RULE_BYTES + 2 * texts + TREE_BYTES_PER_BYTE * rule.expr.len())?;
            budget.steps(rule.expr.len() / EXPR_BYTES_PER_STEP)?;
            let mut program = RuleProgram::unparsed(rule);
            if let Ok(Expr::Metric(metric)) = parse(&rule.expr) {
                program.metric = Some(metric);
            }
            program.labels = group.labels.clone();
            program.labels.extend(rule.labels.clone());
            program.annotations = rule.annotations.clone();
            rules.push(program);
        }
        let metrics: Vec<Option<&MetricExpr>> = rules.iter().map(|rule| rule.metric.as_ref()).collect();
        let shared = share(&metrics, budget)?;
        for (rule, shared) in rules.iter_mut().zip(shared) {
            rule.shared = shared;
        }
        Ok(Self { group, rules })
    }

    /// Only the name and expression of the first rule, to show a group that is not evaluated.
    pub fn unparsed(group: Arc<RuleGroup>) -> Self {
        Self { rules: group.rules.iter().take(1).map(RuleProgram::unparsed).collect(), group }
    }

    /// The error of a log query, which cannot be evaluated. Files may contain such rules, as in Loki: they show their
    /// error after each evaluation. New rules are refused.
    pub fn log_query_error(&self) -> Option<String> {
        let rule = self.rules.iter().find(|rule| rule.metric.is_none() && !rule.is_sql)?;
        Some(format!(
            "the expression of '{}' in group '{}' is a log query; use a metric query such as count_over_time({}[5m])",
            rule.name,
            self.group.name,
            rule.query.trim()
        ))
    }

    /// The first group of a valid file.
    #[cfg(test)]
    pub(crate) fn of_file(text: &str) -> Self {
        let group = crate::read::read_file("f", text).unwrap().remove(0);
        Self::new(group.into(), &mut RuleBudget::default()).unwrap()
    }
}

impl RuleKind {
    pub fn of(rule: &Rule) -> Self {
        let timing = AlertTiming { hold: rule.hold, keep_firing_for: rule.keep_firing_for };
        if rule.record.is_empty() { Self::Alerting(timing) } else { Self::Recording }
    }
}

impl RuleProgram {
    fn unparsed(rule: &Rule) -> Self {
        let is_sql = !rule.sql.is_empty();
        Self {
            name: rule.name().to_owned(),
            query: if is_sql { rule.sql.clone() } else { rule.expr.clone() },
            is_sql,
            metric: None,
            kind: RuleKind::of(rule),
            labels: BTreeMap::new(),
            annotations: BTreeMap::new(),
            shared: None,
        }
    }

    /// The samples that a recording rule writes.
    pub fn records(&self, samples: &[Sample], budget: &mut RuleBudget<'_>) -> Result<Vec<Series>, RuleError> {
        let mut records = Vec::with_capacity(samples.len());
        let mut seen = BTreeSet::new();
        for sample in samples {
            budget.steps(1 + self.labels.len())?;
            let labels = overlaid(&sample.labels, self.labels.clone(), ("__name__", &self.name));
            budget.result_bytes(series_bytes(&labels))?;
            if !seen.insert(labels.clone()) {
                return Err(RuleError::DuplicateSamples);
            }
            records.push(Series { labels, value: sample.value });
        }
        Ok(records)
    }

    /// Estimated memory of the rule's alerts, with all copies.
    pub fn alerts_bytes(&self, alerts: &ActiveAlerts) -> usize {
        alerts.iter().map(|(labels, alert)| self.alert_bytes(labels, &alert.annotations)).sum()
    }

    /// The stored state of an alert repeats the labels of the rule, and its notification has a link.
    pub(crate) fn alert_bytes(&self, labels: &Labels, annotations: &BTreeMap<String, String>) -> usize {
        let link = if self.is_sql { &self.name } else { &self.query };
        series_bytes(labels) + TEXT_COPIES * (pair_bytes(annotations) + pair_bytes(&self.labels) + link.len())
    }
}

/// Labels of a series, with those of the rule and its name over them.
pub(crate) fn overlaid(series: &LabelSet, own: BTreeMap<String, String>, name: (&str, &str)) -> Labels {
    let mut labels: BTreeMap<String, String> = BTreeMap::new();
    for label in series.iter().filter(|label| &*label.name != "__name__") {
        labels.insert(label.name.to_string(), label.value.to_string());
    }
    labels.extend(own);
    labels.insert(name.0.to_owned(), name.1.to_owned());
    // The names of a map are unique, and those of labels are not empty.
    Labels::from_pairs(labels).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(rule: &str) -> GroupProgram {
        GroupProgram::of_file(&format!("groups: [{{name: g, labels: {{team: shop}}, rules: [{{{rule}}}]}}]"))
    }

    #[test]
    fn labels_of_records() {
        let sample = |app| Sample {
            labels: LabelSet::from_pairs([("__name__", "x"), ("app", app)]).into(),
            value: 1.0,
        };
        let recording = program("record: 'a:b', expr: vector(1), labels: {app: all}");
        let records = |samples: &[Sample]| recording.rules[0].records(samples, &mut RuleBudget::default());
        let one = records(&[sample("web")]).unwrap();
        assert_eq!(one[0].labels.canonical(), r#"{__name__="a:b", app="all", team="shop"}"#);
        assert_eq!(records(&[sample("web"), sample("db")]), Err(RuleError::DuplicateSamples));
    }

    #[test]
    fn log_queries_are_named() {
        assert_eq!(
            program(r#"alert: A, expr: '{a="b"}'"#).log_query_error().unwrap(),
            "the expression of 'A' in group 'g' is a log query; use a metric query such as \
             count_over_time({a=\"b\"}[5m])"
        );
        assert_eq!(program(r#"alert: A, expr: 'count_over_time({a="b"}[1m])'"#).log_query_error(), None);
        assert_eq!(program("alert: A, sql: select 1").log_query_error(), None);
    }
}
