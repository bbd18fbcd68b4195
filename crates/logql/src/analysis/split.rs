//! Splits a metric query into parts that can be computed at different places.
//!
//! A part covers a shard of the streams, a window of a long range, or both. The expressions that are computed
//! in parts are the *subqueries*. In `sum(rate({a="b"}[5m])) / 2`, the subquery is `sum(rate({a="b"}[5m]))`:
//! each shard evaluates it, the results are added up, and dividing by 2 comes last.
//!
//! The merged answer must equal that of the whole query to the last bit. So subqueries are limited to counts,
//! minima and maxima. Sums of fractions depend on the order of addition. Instead of `rate`, parts compute
//! `count_over_time`, and the sum is divided by the seconds of the range.
//!
//! Series from different shards may have equal labels, because one stream may have a label in its stream
//! labels and another in its lines. Such series are merged.

use larch_types::{MatchOp, Span};

use super::scan::range_scan;
use super::window::windows;
use crate::ast::{
    Grouping, LabelFilter, LogRange, MetricExpr, RangeAggregation, RangeOp, Stage, VectorAggregation,
    VectorOp,
};

/// A split query. At least one of its subqueries can be computed in parts.
#[derive(Debug, Clone, PartialEq)]
pub struct SplitQuery<'q> {
    pub(crate) expr: &'q MetricExpr,
    /// In the order of the query.
    pub subqueries: Vec<Subquery<'q>>,
}

/// An expression that is computed in parts.
#[derive(Debug, Clone, PartialEq)]
pub struct Subquery<'q> {
    /// The expression in the query.
    pub(crate) root: &'q MetricExpr,
    /// The expressions to evaluate, one for each window of the range.
    pub parts: Vec<MetricExpr>,
    /// `None` if the subquery needs the rows of all streams at once, and is not sharded.
    pub merge: Option<Merge>,
    /// Merged values are divided by this: the seconds of the range for rates, otherwise 1.
    pub(crate) divisor: f64,
}

/// How to merge points with the same time and labels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Merge {
    Sum,
    /// A number wins over NaN. The same holds for `Max`.
    Min,
    Max,
}

impl Merge {
    pub(crate) fn of(self, left: f64, right: f64) -> f64 {
        match self {
            Self::Sum => left + right,
            Self::Min if left.is_nan() || right < left => right,
            Self::Max if left.is_nan() || right > left => right,
            Self::Min | Self::Max => left,
        }
    }
}

impl SplitQuery<'_> {
    /// Whether the whole query is a single subquery.
    pub fn is_one_subquery(&self) -> bool {
        self.subqueries.len() == 1 && std::ptr::eq(self.subqueries[0].root, self.expr)
    }
}

/// Splits a query, or returns `None` if it must be computed as a whole. With `window`, longer ranges are
/// split into windows of this length. This is only useful for instant queries: others would read rows several
/// times.
pub fn split_metric(metric: &MetricExpr, window: Option<Span>) -> Option<SplitQuery<'_>> {
    let mut subqueries = Vec::new();
    let below = match metric {
        MetricExpr::Vector(sort) if matches!(sort.op, VectorOp::Sort | VectorOp::SortDesc) => &sort.expr,
        other => other,
    };
    let is_root = std::ptr::eq(below, metric);
    // Sorting at the top does not prevent a split. Inside an expression it does.
    collect(below, window, is_root, &mut subqueries)?;
    subqueries
        .iter()
        .any(|subquery| subquery.merge.is_some())
        .then_some(SplitQuery { expr: metric, subqueries })
}

/// Collects the subqueries of an expression. Returns `None` if the query must not be split. `shows_series` says
/// that the series of this expression are also in the answer, so there are not many.
fn collect<'q>(
    metric: &'q MetricExpr,
    window: Option<Span>,
    shows_series: bool,
    subqueries: &mut Vec<Subquery<'q>>,
) -> Option<()> {
    match metric {
        MetricExpr::Range(range) => {
            let subquery = range_subquery(metric, range, window, shows_series);
            subqueries.push(subquery.unwrap_or_else(|| whole(metric)));
        }
        MetricExpr::Vector(vector) => collect_vector(metric, vector, window, subqueries)?,
        MetricExpr::Binary(binary) => {
            collect(&binary.left, window, false, subqueries)?;
            collect(&binary.right, window, false, subqueries)?;
        }
        MetricExpr::LabelReplace(replace) => collect(&replace.expr, window, shows_series, subqueries)?,
        MetricExpr::Literal(_) | MetricExpr::VectorOf(_) => {}
    }
    Some(())
}

fn collect_vector<'q>(
    metric: &'q MetricExpr,
    vector: &'q VectorAggregation,
    window: Option<Span>,
    subqueries: &mut Vec<Subquery<'q>>,
) -> Option<()> {
    match vector.op {
        VectorOp::Sort | VectorOp::SortDesc => None,
        VectorOp::Topk | VectorOp::Bottomk | VectorOp::ApproxTopk => {
            collect(&vector.expr, window, false, subqueries)
        }
        VectorOp::Sum
        | VectorOp::Min
        | VectorOp::Max
        | VectorOp::Avg
        | VectorOp::Count
        | VectorOp::Stddev
        | VectorOp::Stdvar => {
            if let Some(subquery) = vector_subquery(metric, vector, window) {
                subqueries.push(subquery);
                return Some(());
            }
            let before = subqueries.len();
            collect(&vector.expr, window, false, subqueries)?;
            // Nothing below is split, so this aggregation can be evaluated together with it.
            if subqueries[before..].iter().all(|subquery| subquery.merge.is_none()) {
                subqueries.truncate(before);
                subqueries.push(whole(metric));
            }
            Some(())
        }
    }
}

/// A subquery that is not split.
fn whole(metric: &MetricExpr) -> Subquery<'_> {
    Subquery { root: metric, parts: vec![metric.clone()], merge: None, divisor: 1.0 }
}

/// For an operator whose results can be merged: the operator for the parts, how to merge, and the divisor.
/// For `rate` over 5 minutes: `count_over_time`, sum, 300.
fn additive(aggregation: &RangeAggregation) -> Option<(RangeOp, Merge, f64)> {
    let counts_rows = aggregation.range.unwrap.is_none();
    let seconds = aggregation.range.range.as_secs_f64();
    match aggregation.op {
        RangeOp::CountOverTime | RangeOp::BytesOverTime if counts_rows => {
            Some((aggregation.op, Merge::Sum, 1.0))
        }
        RangeOp::Rate if counts_rows => Some((RangeOp::CountOverTime, Merge::Sum, seconds)),
        RangeOp::BytesRate if counts_rows => Some((RangeOp::BytesOverTime, Merge::Sum, seconds)),
        RangeOp::MinOverTime => Some((aggregation.op, Merge::Min, 1.0)),
        RangeOp::MaxOverTime => Some((aggregation.op, Merge::Max, 1.0)),
        _ => None,
    }
}

/// A subquery that is a range aggregation: `rate({a="b"}[5m])`.
fn range_subquery<'q>(
    metric: &'q MetricExpr,
    aggregation: &RangeAggregation,
    window: Option<Span>,
    shows_series: bool,
) -> Option<Subquery<'q>> {
    let (op, merge, divisor) = additive(aggregation)?;
    // Labels from a parser may make millions of series. If an operator above reduces them, they should not be
    // sent.
    let may_be_many = aggregation.grouping.is_none() && makes_labels(&aggregation.range);
    if may_be_many && !shows_series {
        return None;
    }
    let parts = ranges(&aggregation.range, window).into_iter().map(|range| part(aggregation, op, range));
    Some(Subquery { root: metric, parts: parts.collect(), merge: Some(merge), divisor })
}

/// A subquery that is an aggregation of a range: `sum(rate({a="b"}[5m]))`.
fn vector_subquery<'q>(
    metric: &'q MetricExpr,
    vector: &VectorAggregation,
    window: Option<Span>,
) -> Option<Subquery<'q>> {
    let MetricExpr::Range(aggregation) = &vector.expr else { return None };
    let (op, merge, divisor) = additive(aggregation)?;
    let merges_alike = match vector.op {
        VectorOp::Sum => merge == Merge::Sum && (op == aggregation.op || has_one_series(vector, aggregation)),
        VectorOp::Min => merge == Merge::Min,
        VectorOp::Max => merge == Merge::Max,
        _ => false,
    };
    if !merges_alike {
        return None;
    }
    let mut parts = Vec::new();
    for range in ranges(&aggregation.range, window) {
        let expr = part(aggregation, op, range);
        parts.push(MetricExpr::Vector(Box::new(VectorAggregation { expr, ..vector.clone() })));
    }
    Some(Subquery { root: metric, parts, merge: Some(merge), divisor })
}

fn ranges(range: &LogRange, window: Option<Span>) -> Vec<LogRange> {
    window.and_then(|window| windows(range, window)).unwrap_or_else(|| vec![range.clone()])
}

fn part(aggregation: &RangeAggregation, op: RangeOp, range: LogRange) -> MetricExpr {
    MetricExpr::Range(Box::new(RangeAggregation { op, range, ..aggregation.clone() }))
}

/// Whether each group of a sum has only one series below it. Then the sum of rates is the rate of the sum.
/// With several series, the two differ in the last digits.
fn has_one_series(vector: &VectorAggregation, aggregation: &RangeAggregation) -> bool {
    let grouping: &Grouping = &vector.grouping;
    // Below `sum without`, series may differ in a label with an empty value. The sum ignores it.
    let keeps_apart = !grouping.without || !makes_labels(&aggregation.range);
    // A row with a parser error keeps all its labels.
    let groups_errors = range_scan(aggregation, Some(grouping)).groups_errors;
    keeps_apart && (!groups_errors || drops_errors(&aggregation.range.log.pipeline))
}

/// Whether the pipeline drops rows with errors: `| json | __error__=""`.
fn drops_errors(pipeline: &[Stage]) -> bool {
    for stage in pipeline.iter().rev() {
        match stage {
            Stage::LineFilter(_) => {}
            Stage::LabelFilter(LabelFilter::Text(matcher))
                if matcher.name == "__error__"
                    && matcher.op == MatchOp::Equal
                    && matcher.value.is_empty() =>
            {
                return true;
            }
            Stage::LabelFilter(filter) if !may_fail(filter) => {}
            _ => return false,
        }
    }
    false
}

/// Whether the filter can cause an error itself, because it has to parse a number.
fn may_fail(filter: &LabelFilter) -> bool {
    let mut reads_numbers = false;
    filter.for_each_leaf(&mut |leaf| reads_numbers |= !matches!(leaf, LabelFilter::Text(_)));
    reads_numbers
}

/// Whether the pipeline adds labels to rows.
fn makes_labels(range: &LogRange) -> bool {
    range.log.pipeline.iter().any(|stage| {
        matches!(
            stage,
            Stage::Json(_)
                | Stage::Logfmt(_)
                | Stage::Regexp(_)
                | Stage::Pattern(_)
                | Stage::Unpack
                | Stage::LabelFormat(_)
        )
    })
}
