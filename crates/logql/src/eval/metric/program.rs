//! A metric query without its rows: its ranges, and the operators on their series. Other engines compute the
//! ranges differently and share the operators.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::Timestamp;

use super::RangeQuery;
use super::plan::{Leaf, Operator, Plan, evaluate, plan, sorts};
use crate::ast::{MetricExpr, RangeOp};
use crate::budget::Memory;
use crate::check::check_metric_stages;
use crate::eval::metric::simplify::simplify;
use crate::eval::vector::{OperatorBudget, Vector};
use crate::eval::{EvalError, EvalLimits, LabelSet, MetricAnswer, Series, Steps};

/// The ranges of a metric query, and the plan of its operators.
#[derive(Debug)]
pub struct MetricProgram {
    plan: Plan,
    ranges: Vec<RangeQuery>,
    steps: Steps,
    max_series: usize,
}

impl MetricProgram {
    /// Refuses invalid queries.
    pub fn new(expr: &MetricExpr, steps: Steps, limits: &EvalLimits) -> Result<Self, EvalError> {
        Self::with_subqueries(expr, steps, limits, &[])
    }

    /// Lets the ranges do a part of the operators' work. The caller must obey [`RangeQuery::summary`].
    #[must_use]
    pub fn simplified(mut self) -> Self {
        if let Plan::Vector(operators) = &mut self.plan {
            simplify(operators, &mut self.ranges);
        }
        self
    }

    /// Like `new`, with subqueries that were evaluated elsewhere.
    pub(super) fn with_subqueries(
        expr: &MetricExpr,
        steps: Steps,
        limits: &EvalLimits,
        subqueries: &[&MetricExpr],
    ) -> Result<Self, EvalError> {
        check_metric_stages(expr)?;
        let mut ranges = Vec::new();
        let plan = plan(expr, steps, limits, subqueries, &mut ranges)?;
        Ok(Self { plan, ranges, steps, max_series: limits.max_series })
    }

    /// Whether the answer contains every series of the only range. Then the range can be refused as soon as
    /// it has too many series.
    pub fn shows_its_range(&self) -> bool {
        let Plan::Vector(operators) = &self.plan else { return false };
        let Some((Operator::Range(0), above)) = operators.split_first() else { return false };
        let is_absence = self.ranges.iter().any(|range| range.aggregation.op == RangeOp::AbsentOverTime);
        let is_summarized = self.ranges.iter().any(|range| range.summary.is_some());
        !is_absence && !is_summarized && above.iter().all(|operator| self.keeps_series(operator))
    }

    fn keeps_series(&self, operator: &Operator) -> bool {
        match operator {
            Operator::Sort(_) => true,
            Operator::WithLiteral { op, return_bool, .. } => !op.is_comparison() || *return_bool,
            // The grouping was already applied to the samples, so each series is a group.
            Operator::Aggregate { grouping, .. } => {
                let has_groups = |range: &RangeQuery| {
                    range.pushed.as_ref() == Some(grouping) && range.aggregation.grouping.is_none()
                };
                !grouping.without && self.ranges.iter().any(has_groups)
            }
            _ => false,
        }
    }

    /// The ranges in the order of the text.
    pub fn ranges(&self) -> &[RangeQuery] {
        &self.ranges
    }

    /// Evaluates the query, or returns `None` if `go_on` returned false between two steps. Within a step, that is an
    /// error. `range` returns the series of a range at a time, sorted by labels. Its times only go forward.
    pub fn finish_while(
        &self,
        range: &mut dyn FnMut(usize, Timestamp) -> Result<Vector, EvalError>,
        memory: &mut Memory,
        go_on: impl FnMut() -> bool,
    ) -> Result<Option<MetricAnswer>, EvalError> {
        // Other leaves occur only in the program of a split query.
        let mut series = |leaf, time| match leaf {
            Leaf::Range(place) => range(place, time),
            Leaf::Subquery(_) => Ok(Vector::new()),
        };
        self.finish_leaves(&mut series, memory, go_on)
    }

    /// Like `finish_while`, with the series of ranges and of subqueries.
    pub(super) fn finish_leaves(
        &self,
        series: &mut dyn FnMut(Leaf, Timestamp) -> Result<Vector, EvalError>,
        memory: &mut Memory,
        mut go_on: impl FnMut() -> bool,
    ) -> Result<Option<MetricAnswer>, EvalError> {
        let operators = match &self.plan {
            Plan::Number(value) => return self.number(*value, memory).map(Some),
            Plan::Vector(operators) => operators,
        };
        let mut budget = OperatorBudget::new(memory.budget(), &mut go_on);
        if self.steps.is_instant() {
            let mut vector = evaluate(operators, self.steps.start(), series, &mut budget)?;
            if vector.len() > self.max_series {
                return Err(EvalError::TooManySeries(self.max_series));
            }
            if !sorts(operators) {
                vector.sort_by(|left, right| left.labels.cmp(&right.labels));
            }
            return Ok(Some(MetricAnswer::Vector(vector)));
        }
        let mut table = Table::new(self.max_series);
        for time in self.steps.iter() {
            if !budget.goes_on() {
                return Ok(None);
            }
            let vector = evaluate(operators, time, series, &mut budget)?;
            table.add(time, vector, memory)?;
        }
        Ok(Some(MetricAnswer::Matrix(table.into_series())))
    }

    /// The answer of a query without series. Over a range it is one series without labels.
    fn number(&self, value: f64, memory: &mut Memory) -> Result<MetricAnswer, EvalError> {
        if self.steps.is_instant() {
            return Ok(MetricAnswer::Scalar(value));
        }
        let mut points = Vec::new();
        for time in self.steps.iter() {
            memory.take(POINT_BYTES)?;
            points.push((time, value));
        }
        Ok(MetricAnswer::Matrix(vec![Series { labels: Arc::default(), points }]))
    }
}

const POINT_BYTES: usize = std::mem::size_of::<(Timestamp, f64)>();

/// Collects points by series.
struct Table {
    series: BTreeMap<Arc<LabelSet>, Vec<(Timestamp, f64)>>,
    max_series: usize,
}

impl Table {
    fn new(max_series: usize) -> Self {
        Self { series: BTreeMap::new(), max_series }
    }

    /// Adds the series of one step. Series with equal labels become one series, which then has several points
    /// at one time.
    fn add(&mut self, time: Timestamp, vector: Vector, memory: &mut Memory) -> Result<(), EvalError> {
        for sample in vector {
            memory.take(POINT_BYTES)?;
            match self.series.get_mut(&sample.labels) {
                Some(points) => points.push((time, sample.value)),
                None => {
                    if self.series.len() == self.max_series {
                        return Err(EvalError::TooManySeries(self.max_series));
                    }
                    memory.take(sample.labels.bytes())?;
                    self.series.insert(sample.labels, vec![(time, sample.value)]);
                }
            }
        }
        Ok(())
    }

    fn into_series(self) -> Vec<Series> {
        let mut out = Vec::with_capacity(self.series.len());
        for (labels, points) in self.series {
            out.push(Series { labels, points });
        }
        out
    }
}
