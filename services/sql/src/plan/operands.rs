//! Converts texts where they meet numbers, booleans and times in an operator.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::{DFSchema, ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::nullif;
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::logical_expr::{BinaryExpr, Expr, ExprSchemable, Operator, cast, lit, try_cast};
use datafusion::sql::sqlparser::ast::BinaryOperator as Op;
use larch_proto::sql::parse_number;
use larch_types::{Span, quoted};

use crate::columns::TIME;
use crate::functions::{Scalar, is_text};

#[derive(Debug)]
pub(crate) struct Operands;

impl ExprPlanner for Operands {
    fn plan_binary_op(&self, raw: RawBinaryExpr, schema: &DFSchema) -> Result<PlannerResult<RawBinaryExpr>> {
        let is_arithmetic = matches!(raw.op, Op::Plus | Op::Minus | Op::Multiply | Op::Divide | Op::Modulo);
        let is_order = matches!(raw.op, Op::Lt | Op::LtEq | Op::Gt | Op::GtEq);
        if !is_arithmetic && !is_order && !matches!(raw.op, Op::Eq | Op::NotEq) {
            return Ok(PlannerResult::Original(raw));
        }
        // DataFusion reports an unknown column later, with its place.
        let (Ok(left_type), Ok(right_type)) = (raw.left.get_type(schema), raw.right.get_type(schema)) else {
            return Ok(PlannerResult::Original(raw));
        };
        let RawBinaryExpr { op, mut left, mut right } = raw;
        check_types(&op, [&left_type, &right_type], [&left, &right])?;
        let literals = [literal_text(&left), literal_text(&right)];
        let as_numbers = is_arithmetic
            || (is_order && literals.into_iter().flatten().any(|text| parse_number(text).is_some()));
        if is_order && is_text(&left_type) && is_text(&right_type) && literals == [None, None] {
            [left, right] = [left, right].map(|side| Scalar::SortKey.function().call(vec![side]));
        } else if needs_seconds(&op, [&left_type, &right_type], literals) {
            let seconds = |side| Scalar::Seconds.function().call(vec![side]);
            [left, right] = [left, right].map(|side| Scalar::Number.function().call(vec![seconds(side)]));
        } else {
            left = convert(left, &left_type, &right_type, as_numbers);
            right = convert(right, &right_type, &left_type, as_numbers);
        }
        if matches!(op, Op::Divide | Op::Modulo)
            && left.get_type(schema)?.is_numeric()
            && right.get_type(schema)?.is_numeric()
        {
            if op == Op::Divide {
                left = cast(left, DataType::Float64);
            }
            right = nullif(right, lit(0_i64));
        }
        Ok(PlannerResult::Original(RawBinaryExpr { op, left, right }))
    }
}

/// Refuses what could only give NULL, or an error with the type names of Arrow.
fn check_types(op: &Op, types: [&DataType; 2], operands: [&Expr; 2]) -> Result<()> {
    for (own, other) in [(0, 1), (1, 0)] {
        let literal = literal_text(operands[other]);
        let is_field = is_text(types[other]) && literal.is_none();
        let is_number = types[other].is_numeric();
        let is_difference = matches!(operands[own], Expr::BinaryExpr(BinaryExpr { op: Operator::Minus, .. }));
        match (types[own], literal) {
            (DataType::Timestamp(..), _) if is_number => {
                return plan_err!(
                    "a time cannot meet a number; use a length such as 1h, or convert with from_unixtime() or to_unixtime()"
                );
            }
            (DataType::Interval(_), _) if *op == Op::Divide && own == 0 && types[other].is_floating() => {}
            (DataType::Interval(_), _) if matches!(op, Op::Multiply | Op::Divide) => {
                return plan_err!(
                    "an interval can only be divided by a float; write its whole length, such as 3h"
                );
            }
            (DataType::Interval(_), _) if is_number || (is_field && !matches!(op, Op::Plus | Op::Minus)) => {
                return plan_err!(
                    "a number has no unit, so it cannot meet an interval; write a plain number, in seconds for a difference of times"
                );
            }
            (own, Some(text)) if own.is_numeric() && is_difference && parse_number(text).is_none() => {
                return plan_err!(
                    "{} is no number, but meets a difference; a name with dashes needs double quotes, as in \"user-agent\"",
                    quoted(text)
                );
            }
            _ => {}
        }
    }
    Ok(())
}

/// Whether the difference of two times meets a number.
fn needs_seconds(op: &Op, types: [&DataType; 2], literals: [Option<&str>; 2]) -> bool {
    let is_duration = |side: usize| matches!(types[side], DataType::Duration(_));
    let is_number = |side: usize| match literals[side] {
        Some(text) => parse_number(text).is_some(),
        None => types[side].is_numeric() || is_text(types[side]) || (*op == Op::Divide && is_duration(side)),
    };
    (is_duration(0) && is_number(1)) || (is_duration(1) && is_number(0))
}

/// `other` is the type of the other operand.
fn convert(operand: Expr, own: &DataType, other: &DataType, as_number: bool) -> Expr {
    if *own == DataType::Boolean && is_text(other) && !as_number {
        return cast(operand, DataType::Utf8);
    }
    // Parameters are texts: `now() - $age`.
    let length = literal_text(&operand).and_then(|text| Span::parse_prometheus(text).ok());
    let takes_length =
        matches!((other, as_number), (DataType::Timestamp(..), true) | (DataType::Duration(_), _));
    if let Some(length) = length.filter(|_| takes_length) {
        return lit(ScalarValue::new_interval_mdn(0, 0, length.nanos()));
    }
    match other {
        _ if !is_text(own) => operand,
        // A literal that is no time is a mistake.
        DataType::Timestamp(..) | DataType::Date32 | DataType::Interval(_)
            if literal_text(&operand).is_some() =>
        {
            cast(operand, TIME)
        }
        DataType::Timestamp(..) | DataType::Date32 | DataType::Interval(_) => try_cast(operand, TIME),
        _ if as_number || other.is_numeric() => Scalar::Number.function().call(vec![operand]),
        _ => operand,
    }
}

pub(super) fn literal_text(expr: &Expr) -> Option<&str> {
    if let Expr::Literal(value, _) = expr { value.try_as_str().flatten() } else { None }
}
