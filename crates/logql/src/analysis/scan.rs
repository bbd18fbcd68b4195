//! Lists the reads of a query, and the lines and labels that each one needs.
//!
//! `rate({a="b"} |= "x" [5m]) / rate({a="b"}[5m])` has two reads. The first one needs only lines with an
//! `x`; the second one needs all rows.

use std::collections::BTreeSet;

use larch_types::{Matcher, Span};

use crate::analysis::needles::{LabelNeedle, pipeline_needles};
use crate::ast::{
    Expr, FormatValue, Grouping, LabelFilter, LogRange, MetricExpr, RangeAggregation, RangeOp, Stage, Unwrap,
    VectorAggregation, VectorOp,
};
use crate::compile;
use crate::regex::RequiredNeedles;

/// A read: a whole log query, or one range of a metric query.
#[derive(Debug, Clone, PartialEq)]
pub struct Scan<'a> {
    pub matchers: &'a [Matcher],
    pub pipeline: &'a [Stage],
    /// Zero for a log query.
    pub range: Span,
    pub offset: Span,
    /// Literals that a line must contain to pass.
    pub needles: RequiredNeedles,
    /// A row must have one value of every group to pass.
    pub label_needles: Vec<Vec<LabelNeedle>>,
    pub labels: LabelNeed,
    /// Whether the query reads `__error__`. If not, a row with a parser error makes it fail.
    pub groups_errors: bool,
}

/// Labels that can affect the result. Parsers may skip all others, and stop as soon as they have found these.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LabelNeed {
    All,
    Only(BTreeSet<String>),
}

/// The time span of the rows that a query needs for its result at time t: (t − `back`, t − `front`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reach {
    pub back: Span,
    /// Negative for ranges in the future: `offset -5m`.
    pub front: Span,
    pub longest_range: Span,
}

/// The reads of a query, in the order of its text.
pub fn scans(expr: &Expr) -> Vec<Scan<'_>> {
    let mut found = Vec::new();
    match expr {
        Expr::Log(log) => {
            let (needles, label_needles) = pipeline_needles(&log.pipeline);
            found.push(Scan {
                matchers: &log.matchers,
                pipeline: &log.pipeline,
                range: Span::ZERO,
                offset: Span::ZERO,
                needles,
                label_needles,
                labels: LabelNeed::All,
                groups_errors: false,
            });
        }
        Expr::Metric(metric) => {
            for (aggregation, pushed) in range_aggregations(metric) {
                found.push(range_scan(aggregation, pushed));
            }
        }
    }
    found
}

/// The reach of all ranges together. `None` if the query reads no rows.
pub fn reach(metric: &MetricExpr) -> Option<Reach> {
    let found: Vec<&LogRange> = range_aggregations(metric).into_iter().map(|(one, _)| &one.range).collect();
    let back = |one: &&LogRange| Span::from_nanos(one.offset.nanos().saturating_add(one.range.nanos()));
    Some(Reach {
        back: found.iter().map(back).max()?,
        front: found.iter().map(|one| one.offset).min()?,
        longest_range: found.iter().map(|one| one.range).max()?,
    })
}

/// The range aggregations of a query in the order of its text, each with its [`pushed_grouping`].
pub(crate) fn range_aggregations(metric: &MetricExpr) -> Vec<(&RangeAggregation, Option<&Grouping>)> {
    // Without recursion, because expressions may be very deep.
    let mut found = Vec::new();
    let mut waiting = vec![(metric, None)];
    while let Some((expr, pushed)) = waiting.pop() {
        match expr {
            MetricExpr::Range(aggregation) => found.push((&**aggregation, pushed)),
            MetricExpr::Vector(vector) => waiting.push((&vector.expr, pushed_grouping(vector))),
            MetricExpr::Binary(binary) => waiting.extend([(&binary.right, None), (&binary.left, None)]),
            MetricExpr::LabelReplace(replace) => waiting.push((&replace.expr, None)),
            MetricExpr::Literal(_) | MetricExpr::VectorOf(_) => {}
        }
    }
    found
}

/// The grouping of a `sum by` right above a range. Samples can be grouped while they are made, so that other
/// labels are not needed. `None` if the aggregation or the range is of another kind.
pub(crate) fn pushed_grouping(aggregation: &VectorAggregation) -> Option<&Grouping> {
    let MetricExpr::Range(inner) = &aggregation.expr else { return None };
    let is_additive = matches!(
        inner.op,
        RangeOp::CountOverTime
            | RangeOp::Rate
            | RangeOp::BytesOverTime
            | RangeOp::BytesRate
            | RangeOp::SumOverTime
    );
    (aggregation.op == VectorOp::Sum && is_additive).then_some(&aggregation.grouping)
}

/// The grouping of the samples of a range: its own, or that of a sum right above it (`pushed`). `None` keeps
/// all labels. `absent_over_time` only checks whether a sample exists, so its samples need no labels.
pub(crate) fn sample_grouping<'a>(
    aggregation: &'a RangeAggregation,
    pushed: Option<&'a Grouping>,
) -> Option<&'a Grouping> {
    static NO_LABELS: Grouping = Grouping { without: false, labels: Vec::new() };
    match aggregation.op {
        RangeOp::AbsentOverTime => Some(&NO_LABELS),
        _ => aggregation.grouping.as_ref().or(pushed),
    }
}

/// The read of one range. For `pushed`, see `pushed_grouping`.
pub fn range_scan<'a>(aggregation: &'a RangeAggregation, pushed: Option<&Grouping>) -> Scan<'a> {
    let range = &aggregation.range;
    let mut named = labels_named(&range.log.pipeline, range.unwrap.as_ref());
    let grouping = sample_grouping(aggregation, pushed);
    let keeps_named_only = grouping.is_some_and(|grouping| !grouping.without);
    if let Some(grouping) = grouping.filter(|_| keeps_named_only) {
        grouping.labels.iter().for_each(|label| named.add(label));
    }
    let groups_errors = named.labels.contains("__error__");
    let labels =
        if keeps_named_only && !named.may_be_any { LabelNeed::Only(named.labels) } else { LabelNeed::All };
    let (needles, label_needles) = pipeline_needles(&range.log.pipeline);
    Scan {
        matchers: &range.log.matchers,
        pipeline: &range.log.pipeline,
        range: range.range,
        offset: range.offset,
        needles,
        label_needles,
        labels,
        groups_errors,
    }
}

/// Labels that a query names.
#[derive(Default)]
struct LabelUsage {
    labels: BTreeSet<String>,
    /// Whether a template may read other labels too.
    may_be_any: bool,
}

impl LabelUsage {
    /// `app_extracted` may be the label `app` of a line, if the stream has an `app` too.
    fn add(&mut self, label: &str) {
        self.labels.insert(label.to_owned());
        if let Some(own) = label.strip_suffix("_extracted") {
            self.labels.insert(own.to_owned());
        }
    }

    fn add_filter(&mut self, filter: &LabelFilter) {
        filter.for_each_leaf(&mut |leaf| {
            if let Some(label) = leaf.name() {
                self.add(label);
            }
        });
    }

    fn add_template(&mut self, template: &str) {
        let uses = compile::template_uses(template);
        uses.fields.iter().for_each(|label| self.add(label));
        self.may_be_any |= uses.all_fields;
    }
}

/// The labels whose values these stages read.
pub fn labels_read(stages: &[&Stage]) -> LabelNeed {
    let named = labels_named(stages.iter().copied(), None);
    if named.may_be_any { LabelNeed::All } else { LabelNeed::Only(named.labels) }
}

fn labels_named<'q>(stages: impl IntoIterator<Item = &'q Stage>, unwrap: Option<&Unwrap>) -> LabelUsage {
    let mut named = LabelUsage::default();
    for stage in stages {
        match stage {
            Stage::LabelFilter(filter) => named.add_filter(filter),
            Stage::LineFormat(template) => named.add_template(template),
            Stage::LabelFormat(formats) => {
                for format in formats {
                    match &format.value {
                        FormatValue::Rename(source) => named.add(source),
                        FormatValue::Template(template) => named.add_template(template),
                    }
                }
            }
            _ => {}
        }
    }
    if let Some(unwrap) = unwrap {
        named.add(&unwrap.label);
        unwrap.filters.iter().for_each(|filter| named.add_filter(filter));
    }
    named
}
