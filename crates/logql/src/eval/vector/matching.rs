//! Binary operators on two vectors: matches their series and combines each pair.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use larch_types::Label;

use super::{OperatorBudget, Vector};
use crate::ast::{BinaryOp, Side, VectorMatching};
use crate::eval::{EvalError, LabelSet, Sample};

/// Series match by all labels if there is no clause.
pub(crate) fn combine(
    op: BinaryOp,
    return_bool: bool,
    matching: Option<&VectorMatching>,
    left: Vector,
    right: Vector,
    budget: &mut OperatorBudget<'_>,
) -> Result<Vector, EvalError> {
    match op {
        BinaryOp::And => filtered(matching, left, &right, true, budget),
        BinaryOp::Unless => filtered(matching, left, &right, false, budget),
        BinaryOp::Or => {
            let mut out = left;
            let added = filtered(matching, right, &out, false, budget)?;
            out.extend(added);
            Ok(out)
        }
        _ => pairs(op, return_bool, matching, left, right, budget),
    }
}

/// The labels by which series match. Empty values count as absent. A caller that keeps the key must count its memory.
fn key(
    matching: Option<&VectorMatching>,
    labels: &LabelSet,
    budget: &mut OperatorBudget<'_>,
) -> Result<LabelSet, EvalError> {
    budget.spend(labels.len() * matching.map_or(0, |matching| matching.labels.len()))?;
    let key = labels.only(|label| {
        let is_named = |matching: &VectorMatching| matching.labels.iter().any(|name| **name == *label.name);
        let counts = matching.is_none_or(|matching| is_named(matching) == matching.on);
        counts && !label.value.is_empty()
    });
    budget.spend(key.bytes())?;
    Ok(key)
}

/// Returns the series that have a match on the other side, or those that have none.
fn filtered(
    matching: Option<&VectorMatching>,
    series: Vector,
    others: &[Sample],
    with_partner: bool,
    budget: &mut OperatorBudget<'_>,
) -> Result<Vector, EvalError> {
    let mut keys: HashSet<LabelSet> = HashSet::with_capacity(others.len());
    for sample in others {
        let key = key(matching, &sample.labels, budget)?;
        if !keys.contains(&key) {
            budget.hold(&key)?;
            keys.insert(key);
        }
    }
    let mut kept = Vec::with_capacity(series.len());
    for sample in series {
        if keys.contains(&key(matching, &sample.labels, budget)?) == with_partner {
            kept.push(sample);
        }
    }
    Ok(kept)
}

fn pairs(
    op: BinaryOp,
    return_bool: bool,
    matching: Option<&VectorMatching>,
    left: Vector,
    right: Vector,
    budget: &mut OperatorBudget<'_>,
) -> Result<Vector, EvalError> {
    let group = matching.and_then(|matching| matching.group.as_ref());
    let many_side = group.map(|group| group.many);
    let included = group.map_or(0, |group| group.include.len());
    let (many, one, one_side) = match many_side {
        Some(Side::Right) => (right, left, Side::Left),
        Some(Side::Left) | None => (left, right, Side::Right),
    };
    let mut partners: HashMap<LabelSet, Sample> = HashMap::with_capacity(one.len());
    for sample in one {
        let key = key(matching, &sample.labels, budget)?;
        budget.hold(&key)?;
        if partners.insert(key, sample).is_some() {
            return Err(EvalError::ManyToMany(one_side));
        }
    }
    // The labels of the results so far, by key.
    let mut matched: HashMap<LabelSet, HashSet<Arc<LabelSet>>> = HashMap::new();
    let mut out = Vec::with_capacity(many.len());
    for sample in many {
        let key = key(matching, &sample.labels, budget)?;
        let Some(partner) = partners.get(&key) else { continue };
        budget.spend((sample.labels.len() + partner.labels.len()) * included)?;
        let labels = Arc::new(result_labels(matching, &sample.labels, &partner.labels));
        budget.hold(&labels)?;
        if !matched.contains_key(&key) {
            budget.hold(&key)?;
        }
        let seen = matched.entry(key).or_default();
        if many_side.is_none() && !seen.is_empty() {
            return Err(EvalError::ManyToOne);
        }
        if !seen.insert(Arc::clone(&labels)) {
            return Err(EvalError::GroupingNotUnique);
        }
        let (left, right) = match one_side {
            Side::Left => (partner.value, sample.value),
            Side::Right => (sample.value, partner.value),
        };
        let found = op.apply(left, right);
        let value = if op.is_comparison() && return_bool {
            Some(if found.is_some() { 1.0 } else { 0.0 })
        } else {
            found
        };
        if let Some(value) = value {
            out.push(Sample { labels, value });
        }
    }
    Ok(out)
}

fn result_labels(matching: Option<&VectorMatching>, many: &LabelSet, one: &LabelSet) -> LabelSet {
    let Some(matching) = matching else { return many.only(|label| !label.value.is_empty()) };
    let Some(group) = &matching.group else {
        // The labels of a result: those that must match, or all except the ignored ones.
        return many.only(|label| {
            let is_named = matching.labels.iter().any(|name| **name == *label.name);
            is_named == matching.on && !label.value.is_empty()
        });
    };
    let is_included = |label: &Label| group.include.iter().any(|name| **name == *label.name);
    let own = many.iter().filter(|label| !is_included(label));
    let all = own.chain(one.iter().filter(|label| is_included(label)));
    LabelSet::from_pairs(
        all.filter(|label| !label.value.is_empty()).map(|label| (&*label.name, &*label.value)),
    )
}
