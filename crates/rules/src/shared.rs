//! Parts of expressions that several rules of a group have in common.
//!
//! ```text
//! sum(rate({app="shop"}[5m])) > 10                 both rules need count_over_time({app="shop"}[5m]);
//! sum(rate({app="shop"}[5m])) > 100                it is queried once, and each rule computes its own rest
//! sum by (pod) (count_over_time({app="shop"}[5m]))  adds up the same result by pod
//! ```
//!
//! All rules of a group are evaluated for the same time, so a result is valid for all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use larch_logql::{
    EvalError, EvalLimits, LabelSet, Merge, MetricAnswer, MetricEvaluation, MetricExpr, Sample, Steps,
    split_metric,
};
use larch_types::{ByteSize, Timestamp};

use crate::budget::{OverBudget, PAIR_BYTES, RuleBudget};

/// For the joined results of a rule. Results of queries are limited to some hundred series.
const MAX_MEMORY: ByteSize = ByteSize::mib(64);

/// Groupings of the same rows that are compared with each other. Real groups have a handful, and comparing all would
/// take quadratic time.
const MAX_GROUPINGS: usize = 32;

/// The queries that answer a rule together with other rules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedQueries {
    /// One for each subquery of the expression, in its order.
    pub queries: Vec<Arc<str>>,
    /// For each subquery: the labels to keep, if the shared query groups by more.
    kept_labels: Vec<Option<BTreeSet<String>>>,
}

/// A part of an expression that one query answers.
struct Subquery {
    query: Arc<str>,
    /// The expression inside `sum by (…) (…)`, or the query if it has another form.
    rows: Arc<str>,
    /// The labels of `sum by`, if results for parts of its series can be merged exactly.
    grouping: Option<BTreeSet<String>>,
}

/// For each rule: the queries to run instead of its expression, if another rule needs one of them too.
pub(crate) fn share(
    metrics: &[Option<&MetricExpr>],
    budget: &mut RuleBudget<'_>,
) -> Result<Vec<Option<SharedQueries>>, OverBudget> {
    let mut subqueries = Vec::with_capacity(metrics.len());
    for metric in metrics {
        let of_rule = metric.map(subqueries_of).unwrap_or_default();
        budget.steps(of_rule.len())?;
        budget.bytes(of_rule.iter().map(|subquery| PAIR_BYTES + 2 * subquery.query.len()).sum())?;
        subqueries.push(of_rule);
    }
    let mut by_rows: BTreeMap<&str, Vec<&Subquery>> = BTreeMap::new();
    for subquery in subqueries.iter().flatten() {
        let known = by_rows.entry(&subquery.rows).or_default();
        if known.len() < MAX_GROUPINGS && !known.iter().any(|other| other.query == subquery.query) {
            known.push(subquery);
        }
    }
    let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
    let mut rules = Vec::with_capacity(subqueries.len());
    for of_rule in &subqueries {
        let mut shared = SharedQueries { queries: Vec::new(), kept_labels: Vec::new() };
        for subquery in of_rule {
            let candidates = by_rows.get(&*subquery.rows).map(Vec::as_slice).unwrap_or_default();
            budget.steps(candidates.len() * subquery.grouping.as_ref().map_or(0, BTreeSet::len))?;
            let finer = candidates.iter().copied().filter(|other| other.refines(subquery));
            let finest = finer.max_by_key(|other| other.grouping.as_ref().map_or(usize::MAX, BTreeSet::len));
            let query = &finest.unwrap_or(subquery).query;
            *uses.entry(query).or_default() += 1;
            shared.queries.push(Arc::clone(query));
            shared.kept_labels.push(finest.and_then(|_| subquery.grouping.clone()));
        }
        rules.push(shared);
    }
    let is_shared = |query: &Arc<str>| uses.get(&**query).is_some_and(|uses| *uses > 1);
    Ok(rules.into_iter().map(|rule| rule.queries.iter().any(is_shared).then_some(rule)).collect())
}

/// The subqueries of an expression. One that cannot be split is its own subquery.
fn subqueries_of(metric: &MetricExpr) -> Vec<Subquery> {
    let Some(split) = split_metric(metric, None) else { return vec![Subquery::new(metric, false)] };
    let mut subqueries = Vec::new();
    for subquery in split.subqueries {
        // Without a maximum length of pieces, each subquery has one part.
        subqueries.extend(
            subquery.parts.iter().map(|expr| Subquery::new(expr, subquery.merge == Some(Merge::Sum))),
        );
    }
    subqueries
}

impl Subquery {
    fn new(expr: &MetricExpr, can_merge: bool) -> Self {
        let query: Arc<str> = expr.to_string().into();
        match expr {
            MetricExpr::Vector(sum) if can_merge && !sum.grouping.without => {
                let grouping = Some(sum.grouping.labels.iter().cloned().collect());
                Self { query, rows: sum.expr.to_string().into(), grouping }
            }
            _ => Self { rows: Arc::clone(&query), query, grouping: None },
        }
    }

    /// Whether this subquery groups by at least the labels of another one with the same rows. Unrelated groupings are not
    /// combined, because their product can have far more series.
    fn refines(&self, other: &Self) -> bool {
        let Some(coarse) = &other.grouping else { return false };
        self.grouping.as_ref().is_none_or(|fine| coarse.is_subset(fine))
    }
}

impl SharedQueries {
    /// Computes the result of the rule from the results of its queries.
    pub fn join(
        &self,
        metric: &MetricExpr,
        results: &[&[Sample]],
        time: Timestamp,
        budget: &RuleBudget<'_>,
    ) -> Result<Vec<Sample>, EvalError> {
        let Some(split) = split_metric(metric, None) else {
            return Ok(results.first().map(|samples| samples.to_vec()).unwrap_or_default());
        };
        let limits = EvalLimits { max_series: usize::MAX, max_range: None, max_memory: MAX_MEMORY };
        let mut evaluation = MetricEvaluation::of_split(&split, Steps::at(time), time, &limits)?;
        for (index, (samples, kept)) in results.iter().zip(&self.kept_labels).enumerate() {
            for sample in *samples {
                let is_kept = |name: &str| kept.as_ref().is_none_or(|kept| kept.contains(name));
                let pairs = sample.labels.iter().map(|label| (&*label.name, &*label.value));
                let labels = LabelSet::from_pairs(pairs.filter(|(name, _)| is_kept(name)));
                evaluation.add_subquery_series(index, labels, [(time, sample.value)])?;
            }
        }
        let answer = evaluation.finish_while(|| !(budget.is_stopped)())?;
        Ok(samples_of(answer.ok_or(larch_logql::BudgetError::Stopped)?))
    }
}

/// The samples of an instant query. A number is a sample without labels.
pub(crate) fn samples_of(answer: MetricAnswer) -> Vec<Sample> {
    match answer {
        MetricAnswer::Vector(samples) => samples,
        MetricAnswer::Scalar(value) => vec![Sample { labels: Default::default(), value }],
        MetricAnswer::Matrix(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::GroupProgram;
    use crate::trial::{LogLine, evaluate};
    use larch_types::Labels;

    fn program(exprs: &[&str]) -> GroupProgram {
        let mut text = "groups:\n- name: g\n  rules:\n".to_owned();
        for (index, expr) in exprs.iter().enumerate() {
            text.push_str(&format!("  - alert: A{index}\n    expr: '{expr}'\n"));
        }
        GroupProgram::of_file(&text)
    }

    #[test]
    fn common_parts_are_queried_once() {
        let program = program(&[
            r#"sum(rate({a="b"}[5m])) > 1"#,
            r#"sum(rate({a="b"}[5m])) / sum(rate({a="b"} |= "x" [5m])) > 1"#,
            r#"sum(rate({a="c"}[5m]))"#,
            r#"sum by (x) (quantile_over_time(0.5, {a="d"} | unwrap y [5m]))"#,
            r#"sum by (x) (quantile_over_time(0.5, {a="d"} | unwrap y [5m]))"#,
            r#"sum by (pod) (count_over_time({a="b"}[5m]))"#,
        ]);
        let shared: Vec<_> = program.rules.iter().map(|rule| rule.shared.clone()).collect();
        let queries = |index: usize| {
            shared[index].as_ref().map(|subqueries| subqueries.queries.clone()).unwrap_or_default()
        };
        assert_eq!(queries(0).len(), 1);
        assert_eq!(queries(1).len(), 2);
        assert_eq!(queries(0)[0], queries(1)[0]);
        assert_eq!(shared[2], None, "nobody else needs it");
        assert_eq!(queries(3), queries(4));
        assert_eq!(queries(0), queries(5), "a pod is the sum of its streams");
    }

    #[test]
    fn many_rules_share_a_range() {
        let exprs: Vec<String> =
            (0..5_000).map(|label| format!("sum by (l{}) (rate({{a=`b`}}[5m]))", label / 2)).collect();
        let metrics: Vec<_> = exprs.iter().map(|expr| larch_logql::parse_metric(expr).unwrap()).collect();
        let mut budget = RuleBudget::default();
        let shared = share(&metrics.iter().map(Some).collect::<Vec<_>>(), &mut budget).unwrap();
        assert!(shared.iter().all(Option::is_some));
        assert!(budget.spent_steps < 50 * exprs.len(), "{} steps", budget.spent_steps);
    }

    #[test]
    fn joined_results_equal_those_of_the_whole_query() {
        let labels = |app: &str| Labels::from_pairs([("a", "b"), ("app", app)]).unwrap();
        let now = Timestamp::from_secs(10_000);
        let lines: Vec<LogLine> = (0..100)
            .map(|index| {
                let labels = labels(if index % 3 == 0 { "web" } else { "db" });
                LogLine::new(labels, Timestamp::from_secs(9_800 + index), format!("line x{}", index % 7))
            })
            .collect();
        let program = program(&[
            r#"sum(rate({a="b"}[5m])) > 0.1"#,
            r#"sum by (app) (rate({a="b"}[5m]))"#,
            r#"sum by (app) (rate({a="b"}[5m])) / sum by (app) (rate({a="b"} |= "x1" [5m])) > 2"#,
            r#"sum(rate({a="b"}[5m])) / 7"#,
            r#"sum(count_over_time({a="b"}[5m]))"#,
            r#"sum by (app) (bytes_over_time({a="b"}[5m]))"#,
            r#"sum(bytes_over_time({a="b"}[5m]))"#,
        ]);
        for rule in &program.rules {
            let metric = rule.metric.as_ref().unwrap();
            let shared = rule.shared.as_ref().unwrap();
            let mut results = Vec::new();
            for query in &shared.queries {
                results.push(evaluate(&larch_logql::parse_metric(query).unwrap(), &lines, now).unwrap());
            }
            let results: Vec<&[Sample]> = results.iter().map(Vec::as_slice).collect();
            let joined = shared.join(metric, &results, now, &RuleBudget::default()).unwrap();
            assert!(!joined.is_empty(), "{}", rule.query);
            assert_eq!(joined, evaluate(metric, &lines, now).unwrap(), "{}", rule.query);
        }
    }
}
