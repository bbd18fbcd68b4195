//! Recognizes metric queries that only count rows or bytes.
//!
//! `sum by (app) (rate({env="prod"}[5m]))` needs the number of rows for each `app`. An index knows it, so no
//! line is read. `rate({env="prod"} |= "error" [5m])` has to look at lines.

use std::collections::BTreeSet;

use super::{LabelNeed, range_aggregations, range_scan};
use crate::ast::{LabelFilter, MetricExpr, RangeAggregation, RangeOp, Stage};

/// A row with metadata of these names has an error, which some queries treat differently.
const ERROR_LABELS: [&str; 2] = ["__error__", "__error_details__"];

/// The labels that counts must keep apart. `None` if a range needs more than counts, or if the query has no range.
pub fn countable(metric: &MetricExpr) -> Option<LabelNeed> {
    let ranges = range_aggregations(metric);
    if ranges.is_empty() || !ranges.iter().all(|(aggregation, _)| only_counts(aggregation)) {
        return None;
    }
    let mut all = BTreeSet::from(ERROR_LABELS.map(str::to_owned));
    for (aggregation, pushed) in ranges {
        match range_scan(aggregation, pushed).labels {
            LabelNeed::Only(names) => all.extend(names),
            LabelNeed::All => return Some(LabelNeed::All),
        }
    }
    Some(LabelNeed::Only(all))
}

fn only_counts(aggregation: &RangeAggregation) -> bool {
    let counts = matches!(
        aggregation.op,
        RangeOp::CountOverTime
            | RangeOp::Rate
            | RangeOp::BytesOverTime
            | RangeOp::BytesRate
            | RangeOp::AbsentOverTime
    );
    let range = &aggregation.range;
    counts && range.unwrap.is_none() && range.log.pipeline.iter().all(sees_labels_only)
}

/// Whether the stage treats all rows with the same labels alike and cannot fail.
fn sees_labels_only(stage: &Stage) -> bool {
    match stage {
        Stage::Drop(_) | Stage::Keep(_) => true,
        Stage::LineFilter(filter) => filter.keeps_all(),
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
        for (query, labels) in [
            (r#"count_over_time({a="1"}[5m])"#, None),
            (r#"sum(rate({a="1"}[5m]))"#, Some("")),
            (r#"sum(rate({a="1"} |= "" [5m]))"#, Some("")),
            (r#"sum by (job) (bytes_rate({a="1"}[5m]))"#, Some("job")),
            (r#"sum by (job_extracted) (rate({a="1"}[5m]))"#, Some("job job_extracted")),
            (r#"sum without (job) (rate({a="1"}[5m]))"#, None),
            (r#"max by (job) (rate({a="1"}[5m]))"#, None),
            (
                r#"sum by (x) (rate({a="1"} | detected_level="error" or b=~"c" | drop __error__[5m]))"#,
                Some("b detected_level x"),
            ),
            (
                r#"sum(rate({a="1"}[5m])) / sum by (x) (bytes_over_time({b="1"}[1h] offset 1m)) > 1"#,
                Some("x"),
            ),
            (r#"absent_over_time({a="1"}[5m])"#, Some("")),
            (r#"topk(2, sum by (x) (count_over_time({a="1"} | keep x [5m])))"#, Some("x")),
        ] {
            let metric = parse_metric(query).unwrap();
            let found = countable(&metric).unwrap_or_else(|| panic!("{query}"));
            match (found, labels) {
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
