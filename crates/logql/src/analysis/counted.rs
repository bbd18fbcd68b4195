//! Recognizes metric queries that only count rows or bytes.
//!
//! `sum by (app) (rate({env="prod"}[5m]))` needs the number of rows for each `app`. An index knows it, so no
//! line is read. `rate({env="prod"} |= "error" [5m])` has to look at lines.

use std::collections::BTreeSet;

use larch_types::{Matcher, Span};

use super::{LabelNeed, range_aggregations, range_scan};
use crate::ast::{Grouping, LabelFilter, MetricExpr, RangeAggregation, RangeOp, Stage};

/// A row with metadata of these names has an error, which some queries treat differently.
const ERROR_LABELS: [&str; 2] = ["__error__", "__error_details__"];

/// Labels and ranges of a query that only needs counts.
#[derive(Debug, Clone, PartialEq)]
pub struct Countable<'a> {
    /// In the order of the query.
    pub ranges: Vec<CountedRange<'a>>,
    /// Rows may be counted together if they have the same values of these labels.
    pub labels: LabelNeed,
}

/// A range of a counting query. At time t, it counts the rows in (t − offset − range, t − offset].
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CountedRange<'a> {
    pub matchers: &'a [Matcher],
    pub range: Span,
    pub offset: Span,
}

/// `None` if a range needs more than counts, or if the query has no range.
pub fn countable(metric: &MetricExpr) -> Option<Countable<'_>> {
    let mut found = Countable { ranges: Vec::new(), labels: LabelNeed::Only(BTreeSet::new()) };
    for (aggregation, pushed) in range_aggregations(metric) {
        found.add(aggregation, pushed)?;
    }
    if found.ranges.is_empty() {
        return None;
    }
    if let LabelNeed::Only(names) = &mut found.labels {
        names.extend(ERROR_LABELS.map(str::to_owned));
    }
    Some(found)
}

impl<'a> Countable<'a> {
    fn add(&mut self, aggregation: &'a RangeAggregation, pushed: Option<&Grouping>) -> Option<()> {
        let counts = matches!(
            aggregation.op,
            RangeOp::CountOverTime
                | RangeOp::Rate
                | RangeOp::BytesOverTime
                | RangeOp::BytesRate
                | RangeOp::AbsentOverTime
        );
        let range = &aggregation.range;
        if !counts || range.unwrap.is_some() || !range.log.pipeline.iter().all(sees_labels_only) {
            return None;
        }
        let needed = range_scan(aggregation, pushed).labels;
        match (&mut self.labels, needed) {
            (LabelNeed::Only(all), LabelNeed::Only(names)) => all.extend(names),
            (all, _) => *all = LabelNeed::All,
        }
        self.ranges.push(CountedRange {
            matchers: &range.log.matchers,
            range: range.range,
            offset: range.offset,
        });
        Some(())
    }
}

/// Whether the stage treats all rows with the same labels alike and cannot fail.
fn sees_labels_only(stage: &Stage) -> bool {
    match stage {
        Stage::Drop(_) | Stage::Keep(_) => true,
        Stage::LabelFilter(filter) => {
            let mut is_text = true;
            filter.for_each_leaf(&mut |leaf| is_text &= matches!(leaf, LabelFilter::Text(_)));
            is_text
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse_metric;

    #[test]
    fn what_can_be_counted() {
        for (query, ranges, labels) in [
            (r#"count_over_time({a="1"}[5m])"#, 1, None),
            (r#"sum(rate({a="1"}[5m]))"#, 1, Some("")),
            (r#"sum by (job) (bytes_rate({a="1"}[5m]))"#, 1, Some("job")),
            (r#"sum by (job_extracted) (rate({a="1"}[5m]))"#, 1, Some("job job_extracted")),
            (r#"sum without (job) (rate({a="1"}[5m]))"#, 1, None),
            (r#"max by (job) (rate({a="1"}[5m]))"#, 1, None),
            (
                r#"sum by (x) (rate({a="1"} | detected_level="error" or b=~"c" | drop __error__[5m]))"#,
                1,
                Some("b detected_level x"),
            ),
            (
                r#"sum(rate({a="1"}[5m])) / sum by (x) (bytes_over_time({b="1"}[1h] offset 1m)) > 1"#,
                2,
                Some("x"),
            ),
            (r#"absent_over_time({a="1"}[5m])"#, 1, Some("")),
            (r#"topk(2, sum by (x) (count_over_time({a="1"} | keep x [5m])))"#, 1, Some("x")),
        ] {
            let metric = parse_metric(query).unwrap();
            let found = countable(&metric).unwrap_or_else(|| panic!("{query}"));
            assert_eq!(found.ranges.len(), ranges, "{query}");
            match (found.labels, labels) {
                (LabelNeed::All, None) => {}
                (LabelNeed::Only(names), Some(labels)) => {
                    let mut want: BTreeSet<&str> = labels.split_whitespace().collect();
                    want.extend(ERROR_LABELS);
                    assert_eq!(names.iter().map(String::as_str).collect::<BTreeSet<_>>(), want, "{query}");
                }
                (found, _) => panic!("{query}: {found:?}"),
            }
        }
        for query in [
            "vector(1)",
            r#"rate({a="1"} |= "x" [5m])"#,
            r#"sum(rate({a="1"} | json [5m]))"#,
            r#"sum(rate({a="1"} | b > 5 [5m]))"#,
            r#"sum(bytes_rate({a="1"} | line_format "x" [5m]))"#,
            r#"rate({a="1"} | unwrap b [5m])"#,
            r#"sum_over_time({a="1"} | unwrap b [5m])"#,
            r#"sum(rate({a="1"}[5m])) / sum(rate({a="1"} |= "x" [5m]))"#,
        ] {
            assert_eq!(countable(&parse_metric(query).unwrap()), None, "{query}");
        }
    }
}
