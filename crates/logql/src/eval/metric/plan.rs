//! Converts a metric expression to a list of operators in postfix order, so that a long chain needs no deep
//! stack:
//!
//! ```text
//! sum(rate(a)) / 2 + rate(b)    range a, sum, / 2, range b, +
//! ```

use std::sync::Arc;

use larch_types::Timestamp;

use super::RangeQuery;
use crate::analysis::pushed_grouping;
use crate::ast::{
    BinaryExpr, BinaryOp, Grouping, MetricExpr, RangeAggregation, Side, VectorAggregation, VectorMatching,
    VectorOp,
};
use crate::eval::vector::{self, OperatorBudget, Replace, SortDirection, Vector};
use crate::eval::{EvalError, EvalLimits, LabelSet, Sample, Steps};

#[derive(Debug)]
pub(super) enum Plan {
    /// A number without series.
    Number(f64),
    Vector(Vec<Operator>),
}

/// An operator pops its operands from the stack and pushes its result.
#[derive(Debug)]
pub(super) enum Operator {
    VectorOf(f64),
    /// The index of the range.
    Range(usize),
    /// The index of a subquery that was evaluated elsewhere.
    Subquery(usize),
    Aggregate {
        op: VectorOp,
        grouping: Grouping,
    },
    Top {
        direction: SortDirection,
        count: usize,
        grouping: Grouping,
    },
    Sort(SortDirection),
    WithLiteral {
        op: BinaryOp,
        return_bool: bool,
        literal: f64,
        side: Side,
    },
    Combine {
        op: BinaryOp,
        return_bool: bool,
        matching: Option<VectorMatching>,
    },
    Replace(Box<Replace>),
}

/// An input of the operators, by index.
#[derive(Debug, Clone, Copy)]
pub(super) enum Leaf {
    Range(usize),
    Subquery(usize),
}

/// Appends the ranges of the expression to `ranges`, in the order of the text, without those below an
/// evaluated subquery.
pub(super) fn plan(
    expr: &MetricExpr,
    steps: Steps,
    limits: &EvalLimits,
    subqueries: &[&MetricExpr],
    ranges: &mut Vec<RangeQuery>,
) -> Result<Plan, EvalError> {
    if let MetricExpr::Literal(value) = expr {
        return Ok(Plan::Number(*value));
    }
    let mut planner = PlanBuilder { steps, limits, subqueries, ranges };
    let mut operators = Vec::new();
    // The nodes to visit. The next one is last. This is a list instead of recursion, because expressions may
    // be very deep.
    let mut pending = vec![Node::Operand(expr, None)];
    while let Some(next) = pending.pop() {
        match next {
            Node::Operand(expr, pushed) => planner.open(expr, pushed, &mut pending)?,
            Node::Operator(operator) => operators.push(operator),
        }
    }
    Ok(Plan::Vector(operators))
}

enum Node<'q> {
    /// An expression, with the grouping of a sum right above it.
    Operand(&'q MetricExpr, Option<&'q Grouping>),
    Operator(Operator),
}

struct PlanBuilder<'a> {
    steps: Steps,
    limits: &'a EvalLimits,
    subqueries: &'a [&'a MetricExpr],
    ranges: &'a mut Vec<RangeQuery>,
}

impl PlanBuilder<'_> {
    /// Pushes the operator of the expression, and its operands on top of it.
    fn open<'q>(
        &mut self,
        expr: &'q MetricExpr,
        pushed: Option<&Grouping>,
        pending: &mut Vec<Node<'q>>,
    ) -> Result<(), EvalError> {
        // Subqueries are compared by address: a query may contain the same text twice.
        if let Some(place) = self.subqueries.iter().position(|subquery| std::ptr::eq(*subquery, expr)) {
            pending.push(Node::Operator(Operator::Subquery(place)));
            return Ok(());
        }
        match expr {
            MetricExpr::Range(aggregation) => {
                pending.push(Node::Operator(self.range(aggregation, pushed)?));
            }
            MetricExpr::Vector(aggregation) => {
                pending.push(Node::Operator(self.aggregation(aggregation)?));
                pending.push(Node::Operand(&aggregation.expr, pushed_grouping(aggregation)));
            }
            MetricExpr::Binary(binary) => open_binary(binary, pending)?,
            MetricExpr::LabelReplace(replace) => {
                pending.push(Node::Operator(Operator::Replace(Box::new(Replace::new(replace)?))));
                pending.push(Node::Operand(&replace.expr, None));
            }
            MetricExpr::VectorOf(value) => pending.push(Node::Operator(Operator::VectorOf(*value))),
            MetricExpr::Literal(_) => return Err(EvalError::LiteralOperand),
        }
        Ok(())
    }

    fn range(
        &mut self,
        aggregation: &RangeAggregation,
        pushed: Option<&Grouping>,
    ) -> Result<Operator, EvalError> {
        let range = aggregation.range.range;
        if let Some(limit) = self.limits.max_range.filter(|limit| range > *limit) {
            return Err(EvalError::RangeTooLong { range, limit });
        }
        let aggregation = aggregation.clone();
        self.ranges.push(RangeQuery { aggregation, pushed: pushed.cloned(), narrowed: None, summary: None });
        Ok(Operator::Range(self.ranges.len() - 1))
    }

    fn aggregation(&self, aggregation: &VectorAggregation) -> Result<Operator, EvalError> {
        let op = aggregation.op;
        if op == VectorOp::ApproxTopk && !self.steps.is_instant() {
            return Err(EvalError::SketchOverRange);
        }
        let grouping = aggregation.grouping.clone();
        // The parser guarantees a count for operators that need one.
        let count = aggregation.count.unwrap_or(0);
        Ok(match op {
            // The exact answer is a valid approximate answer.
            VectorOp::Topk | VectorOp::ApproxTopk => {
                Operator::Top { direction: SortDirection::Descending, count, grouping }
            }
            VectorOp::Bottomk => Operator::Top { direction: SortDirection::Ascending, count, grouping },
            VectorOp::Sort => Operator::Sort(SortDirection::Ascending),
            VectorOp::SortDesc => Operator::Sort(SortDirection::Descending),
            _ => Operator::Aggregate { op, grouping },
        })
    }
}

fn open_binary<'q>(binary: &'q BinaryExpr, pending: &mut Vec<Node<'q>>) -> Result<(), EvalError> {
    let op = binary.op;
    let return_bool = binary.return_bool;
    let (literal, side, other) = match (&binary.left, &binary.right) {
        (MetricExpr::Literal(value), other) => (*value, Side::Left, other),
        (other, MetricExpr::Literal(value)) => (*value, Side::Right, other),
        (left, right) => {
            let matching = binary.matching.clone();
            pending.push(Node::Operator(Operator::Combine { op, return_bool, matching }));
            pending.push(Node::Operand(right, None));
            pending.push(Node::Operand(left, None));
            return Ok(());
        }
    };
    if op.is_set() {
        return Err(EvalError::LiteralOperand);
    }
    pending.push(Node::Operator(Operator::WithLiteral { op, return_bool, literal, side }));
    pending.push(Node::Operand(other, None));
    Ok(())
}

/// Evaluates the operators at one time. `series` returns the series of a leaf at that time. Times must not go
/// back.
pub(super) fn evaluate(
    operators: &[Operator],
    time: Timestamp,
    series: &mut dyn FnMut(Leaf, Timestamp) -> Result<Vector, EvalError>,
    budget: &mut OperatorBudget<'_>,
) -> Result<Vector, EvalError> {
    budget.begin_step();
    // Each vector with the memory that it and those below it hold.
    let mut stack: Vec<(Vector, usize)> = Vec::new();
    for operator in operators {
        // The planner puts operands before their operator, so the stack has them.
        let mut operand = || stack.pop().unwrap_or_default().0;
        let vector = match operator {
            Operator::VectorOf(value) => {
                vec![Sample { labels: Arc::new(LabelSet::default()), value: *value }]
            }
            Operator::Range(place) => series(Leaf::Range(*place), time)?,
            Operator::Subquery(place) => series(Leaf::Subquery(*place), time)?,
            Operator::Aggregate { op, grouping } => vector::aggregate(*op, grouping, &operand(), budget)?,
            Operator::Top { direction, count, grouping } => {
                vector::top(*direction, *count, grouping, operand(), budget)?
            }
            Operator::Sort(direction) => vector::sort(*direction, operand()),
            Operator::WithLiteral { op, return_bool, literal, side } => {
                vector::with_literal(*op, *return_bool, *literal, *side, operand())
            }
            Operator::Combine { op, return_bool, matching } => {
                let right = operand();
                let left = operand();
                vector::combine(*op, *return_bool, matching.as_ref(), left, right, budget)?
            }
            Operator::Replace(replace) => replace.apply(operand(), budget)?,
        };
        let held = budget.end_operator(stack.last().map_or(0, |(_, held)| *held), &vector);
        stack.push((vector, held));
    }
    Ok(stack.pop().unwrap_or_default().0)
}

/// Whether the query sorts. An instant answer then keeps the order of the evaluation.
pub(super) fn sorts(operators: &[Operator]) -> bool {
    operators.iter().any(|operator| matches!(operator, Operator::Sort(_)))
}
