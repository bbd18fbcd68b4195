//! Aggregations that compute one number from the series of a group.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use super::{OperatorBudget, Vector};
use crate::ast::{Grouping, VectorOp};
use crate::budget::BudgetError;
use crate::eval::{LabelSet, Sample};

/// The state of a group while its series are added.
#[derive(Debug, Clone, Copy)]
struct Group {
    count: f64,
    sum: f64,
    mean: f64,
    /// The sum of squared distances from the mean, by Welford's algorithm.
    squares: f64,
    welford_mean: f64,
    min: f64,
    max: f64,
}

/// Aggregates the series of each group. Groups are sorted by labels. Operators that return whole series are
/// in `order`.
pub(crate) fn aggregate(
    op: VectorOp,
    grouping: &Grouping,
    vector: &[Sample],
    budget: &mut OperatorBudget<'_>,
) -> Result<Vector, BudgetError> {
    if is_grouped(grouping, vector, budget)? {
        let alone = |sample: &Sample| {
            let mut group = Group::EMPTY;
            group.add(sample.value);
            Sample { labels: Arc::clone(&sample.labels), value: group.result(op) }
        };
        return Ok(vector.iter().map(alone).collect());
    }
    let mut groups: BTreeMap<LabelSet, Group> = BTreeMap::new();
    for sample in vector {
        group_of(&mut groups, grouping, &sample.labels, budget)?.or_insert(Group::EMPTY).add(sample.value);
    }
    let mut out = Vec::with_capacity(groups.len());
    for (labels, group) in groups {
        out.push(Sample { labels: Arc::new(labels), value: group.result(op) });
    }
    Ok(out)
}

/// Finds the group of a series, and counts the labels of a new one.
pub(super) fn group_of<'g, T>(
    groups: &'g mut BTreeMap<LabelSet, T>,
    grouping: &Grouping,
    labels: &LabelSet,
    budget: &mut OperatorBudget<'_>,
) -> Result<Entry<'g, LabelSet, T>, BudgetError> {
    budget.spend(labels.len() * grouping.labels.len())?;
    let entry = groups.entry(labels.group(grouping));
    match &entry {
        Entry::Vacant(new) => budget.hold(new.key())?,
        Entry::Occupied(known) => budget.spend(known.key().bytes())?,
    }
    Ok(entry)
}

/// Whether each series is a group of its own, and they are sorted. This is usual, because ranges apply the grouping
/// of a sum to their samples.
fn is_grouped(
    grouping: &Grouping,
    vector: &[Sample],
    budget: &mut OperatorBudget<'_>,
) -> Result<bool, BudgetError> {
    if grouping.without {
        return Ok(false);
    }
    for sample in vector {
        budget.spend(sample.labels.len() * grouping.labels.len())?;
        if !sample.labels.iter().all(|label| grouping.labels.iter().any(|name| **name == *label.name)) {
            return Ok(false);
        }
    }
    Ok(vector.is_sorted_by(|one, next| one.labels < next.labels))
}

impl Group {
    const EMPTY: Self = Self {
        count: 0.0,
        sum: 0.0,
        mean: 0.0,
        squares: 0.0,
        welford_mean: 0.0,
        min: f64::NAN,
        max: f64::NAN,
    };

    fn add(&mut self, value: f64) {
        self.count += 1.0;
        self.sum += value;
        self.add_to_mean(value);
        let delta = value - self.welford_mean;
        self.welford_mean += delta / self.count;
        self.squares += delta * (value - self.welford_mean);
        if self.min.is_nan() || value < self.min {
            self.min = value;
        }
        if self.max.is_nan() || value > self.max {
            self.max = value;
        }
    }

    /// An infinite mean stays infinite unless the opposite infinity or NaN is added.
    fn add_to_mean(&mut self, value: f64) {
        if self.mean.is_infinite() && (value.is_finite() || value == self.mean) {
            return;
        }
        // The first value is the mean. The formula would give NaN for an infinity.
        self.mean = if self.count == 1.0 { value } else { self.mean + (value - self.mean) / self.count };
    }

    fn result(&self, op: VectorOp) -> f64 {
        match op {
            VectorOp::Avg => self.mean,
            VectorOp::Min => self.min,
            VectorOp::Max => self.max,
            VectorOp::Count => self.count,
            VectorOp::Stddev => (self.squares / self.count).sqrt(),
            VectorOp::Stdvar => self.squares / self.count,
            VectorOp::Sum
            | VectorOp::Topk
            | VectorOp::Bottomk
            | VectorOp::Sort
            | VectorOp::SortDesc
            | VectorOp::ApproxTopk => self.sum,
        }
    }
}
