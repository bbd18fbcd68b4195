//! Tells the ranges of a query what the operators above them keep. The reference evaluation does without it.
//!
//! ```text
//! count(count by (ip) (count_over_time(…)))    the range needs only `ip`, and only the number of its series
//! max by (app) (max_over_time(…))              the range needs only `app`
//! topk(10, sum by (user) (rate(…)))            the range needs the labels of only ten series
//! ```

use crate::ast::{Grouping, RangeOp, VectorOp};
use crate::eval::metric::plan::Operator;
use crate::eval::metric::range_query::{RangeQuery, Summary};
use crate::eval::vector::SortDirection;

pub(super) fn simplify(operators: &mut Vec<Operator>, ranges: &mut [RangeQuery]) {
    let mut at = 0;
    while let Some(operator) = operators.get(at) {
        at += 1;
        if let Operator::Range(place) = *operator {
            // In postfix order, operators with one operand follow it directly.
            let replaced = simplify_range(&mut ranges[place], &operators[at..]);
            operators.drain(at..at + replaced);
        }
    }
}

/// Returns the number of operators whose work the range now does.
fn simplify_range(range: &mut RangeQuery, above: &[Operator]) -> usize {
    match above {
        [Operator::Aggregate { op, grouping }, rest @ ..] if can_group(range, grouping) => {
            if let [Operator::Aggregate { op: VectorOp::Count, grouping: by }, ..] = rest
                && is_counting(range)
                && !by.without
                && by.labels.iter().all(|name| grouping.labels.contains(name))
            {
                range.narrowed = Some(grouping.clone());
                range.summary = Some(Summary::Count { by: by.clone() });
                return 2;
            }
            let is_extreme = matches!(
                (op, range.aggregation.op),
                (VectorOp::Max, RangeOp::MaxOverTime) | (VectorOp::Min, RangeOp::MinOverTime)
            );
            if is_extreme {
                range.narrowed = Some(grouping.clone());
            }
            // Each series is then a group by itself.
            if is_extreme || range.pushed.is_some() {
                range.summary = top_of(rest);
            }
        }
        _ => range.summary = top_of(above),
    }
    0
}

/// Names that start with `__` may be the error of a row. The unwrapped label is no label of a series.
fn can_group(range: &RangeQuery, grouping: &Grouping) -> bool {
    let unwrapped = range.aggregation.range.unwrap.as_ref().map(|unwrap| &unwrap.label);
    let is_plain = |name: &String| !name.starts_with("__") && Some(name) != unwrapped;
    range.aggregation.grouping.is_none() && !grouping.without && grouping.labels.iter().all(is_plain)
}

fn is_counting(range: &RangeQuery) -> bool {
    let op = range.aggregation.op;
    range.aggregation.range.unwrap.is_none() && op != RangeOp::AbsentOverTime
}

fn top_of(above: &[Operator]) -> Option<Summary> {
    let [Operator::Top { direction, count, grouping }, ..] = above else { return None };
    let is_descending = *direction == SortDirection::Descending;
    grouping.is_single_group().then_some(Summary::Top { count: *count, is_descending })
}
