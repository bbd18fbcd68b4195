//! One range aggregation of a metric query.

use larch_types::MatchOp;

use crate::ast::{Grouping, RangeAggregation};
use crate::eval::LabelSet;

/// A range aggregation of a query.
#[derive(Debug, Clone)]
pub struct RangeQuery {
    pub aggregation: RangeAggregation,
    /// The grouping of a sum right above it, which is applied to the samples.
    pub pushed: Option<Grouping>,
}

impl RangeQuery {
    /// The labels of the result of `absent_over_time`: labels that the selector requires to have exactly one
    /// value.
    pub fn absent_labels(&self) -> LabelSet {
        let mut labels: Vec<(&str, &str)> = Vec::new();
        let mut seen: Vec<&str> = Vec::new();
        for matcher in &self.aggregation.range.log.matchers {
            let name = matcher.name.as_str();
            if matcher.op == MatchOp::Equal && !seen.contains(&name) {
                labels.push((name, &matcher.value));
            } else {
                labels.retain(|(known, _)| *known != name);
            }
            seen.push(name);
        }
        labels.retain(|(_, value)| !value.is_empty());
        LabelSet::from_pairs(labels)
    }
}
