//! `topk`, `bottomk`, `sort` and `sort_desc`: select and sort whole series by value. NaN is last in both
//! directions. Series with equal values keep their order.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::aggregate::group_of;
use super::{OperatorBudget, Vector};
use crate::ast::Grouping;
use crate::budget::BudgetError;
use crate::eval::{LabelSet, Sample};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SortDirection {
    Ascending,
    Descending,
}

pub(crate) fn sort(direction: SortDirection, mut vector: Vector) -> Vector {
    vector.sort_by(|left, right| compare(direction, left, right));
    vector
}

/// Returns the first `count` series of every group.
pub(crate) fn top(
    direction: SortDirection,
    count: usize,
    grouping: &Grouping,
    vector: Vector,
    budget: &mut OperatorBudget<'_>,
) -> Result<Vector, BudgetError> {
    let mut groups: BTreeMap<LabelSet, Vector> = BTreeMap::new();
    for sample in vector {
        group_of(&mut groups, grouping, &sample.labels, budget)?.or_default().push(sample);
    }
    let mut out = Vec::new();
    for group in groups.into_values() {
        out.extend(sort(direction, group).into_iter().take(count));
    }
    Ok(out)
}

fn compare(direction: SortDirection, left: &Sample, right: &Sample) -> Ordering {
    let left = left.value;
    let right = right.value;
    let by_value = left.partial_cmp(&right).unwrap_or_else(|| left.is_nan().cmp(&right.is_nan()));
    if direction == SortDirection::Descending && !left.is_nan() && !right.is_nan() {
        by_value.reverse()
    } else {
        by_value
    }
}
