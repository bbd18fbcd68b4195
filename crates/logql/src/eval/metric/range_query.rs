//! One range aggregation of a metric query.

use larch_types::MatchOp;

use crate::analysis::{LabelNeed, Scan, range_scan, sample_grouping};
use crate::ast::{Grouping, RangeAggregation, Stage};
use crate::eval::LabelSet;
use crate::order::needed_stages;
use crate::stage::Hints;

/// A range aggregation of a query.
#[derive(Debug, Clone)]
pub struct RangeQuery {
    pub aggregation: RangeAggregation,
    /// The grouping of a sum right above it, which is applied to the samples.
    pub pushed: Option<Grouping>,
    /// The labels that the operators above keep apart. Unlike `pushed`, it does not let parsers stop early, so their errors stay.
    pub narrowed: Option<Grouping>,
    pub summary: Option<Summary>,
}

/// What the operators above a range need of its series at each step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Summary {
    /// Only this many with the greatest or least values, unless a series has an error. NaN is last, and labels decide ties.
    Top { count: usize, is_descending: bool },
    /// The range must return this instead of its series: the number of [narrowed](RangeQuery::narrowed) groups by some of
    /// their labels.
    Count { by: Grouping },
}

impl RangeQuery {
    /// The grouping of the samples. `None` keeps all labels.
    pub fn grouping(&self) -> Option<&Grouping> {
        sample_grouping(&self.aggregation, self.narrowed.as_ref().or(self.pushed.as_ref()))
    }

    /// The read, with the labels that can change the answer.
    pub fn scan(&self) -> Scan<'_> {
        let mut scan = range_scan(&self.aggregation, self.narrowed.as_ref().or(self.pushed.as_ref()));
        if let (LabelNeed::Only(names), true) = (&mut scan.labels, self.fails_by_label()) {
            names.insert("__error__".to_owned());
        }
        scan
    }

    /// Whether a field called `__error__` counts as an error although the grouping leaves it out: the series would have had it.
    pub fn fails_by_label(&self) -> bool {
        self.narrowed.is_some() && self.pushed.is_none()
    }

    /// The labels that parsers extract.
    pub fn hints(&self) -> Hints {
        let scan = range_scan(&self.aggregation, self.pushed.as_ref());
        let hints = match scan.labels {
            LabelNeed::All => Hints::all(),
            LabelNeed::Only(names) => Hints::only(&names.iter().map(String::as_str).collect::<Vec<_>>()),
        };
        if scan.groups_errors { hints.preserving_errors() } else { hints }
    }

    /// The stages that run, in their order.
    pub fn stages(&self) -> Vec<&Stage> {
        needed_stages(&self.aggregation)
    }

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
