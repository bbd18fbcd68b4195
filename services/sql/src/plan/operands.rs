//! Converts texts where they meet numbers, booleans and times in an operator.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::nullif;
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::logical_expr::{Expr, ExprSchemable, cast, lit, try_cast};
use datafusion::sql::sqlparser::ast::BinaryOperator as Op;
use larch_proto::sql::parse_number;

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
        let literals = [literal_text(&left), literal_text(&right)];
        let as_numbers = is_arithmetic
            || (is_order && literals.into_iter().flatten().any(|text| parse_number(text).is_some()));
        if is_order && is_text(&left_type) && is_text(&right_type) && literals == [None, None] {
            [left, right] = [left, right].map(|side| Scalar::SortKey.function().call(vec![side]));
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

/// `other` is the type of the other operand.
fn convert(operand: Expr, own: &DataType, other: &DataType, as_number: bool) -> Expr {
    if *own == DataType::Boolean && is_text(other) && !as_number {
        return cast(operand, DataType::Utf8);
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
