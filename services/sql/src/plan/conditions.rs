//! Recognises the predicates that queriers can decide exactly.

use datafusion::common::ScalarValue;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use larch_proto::sql::{Bound, Condition};
use larch_values::{Number, Value};

use super::chain::column_name;
use crate::columns::TIMESTAMP;
use crate::functions::{Class, Scalar, Values};
use crate::typing::literal_text;

/// A time range: its start, inclusive, and its end, exclusive.
pub(super) struct TimeBounds(pub(super) Option<i64>, pub(super) Option<i64>);

pub(super) fn time_bounds(predicate: &Expr) -> Option<TimeBounds> {
    let (value, op, ScalarValue::TimestampNanosecond(Some(time), None)) = comparison(predicate)? else {
        return None;
    };
    let next = Some(time.saturating_add(1));
    let time = Some(*time);
    match op {
        _ if column_name(value) != Some(TIMESTAMP) => None,
        Operator::Gt => Some(TimeBounds(next, None)),
        Operator::GtEq => Some(TimeBounds(time, None)),
        Operator::Lt => Some(TimeBounds(None, time)),
        Operator::LtEq => Some(TimeBounds(None, next)),
        Operator::Eq => Some(TimeBounds(time, next)),
        _ => None,
    }
}

/// Returns the name of the column, and the condition without its index.
pub(super) fn condition(predicate: &Expr) -> Option<(&str, Condition)> {
    let nothing = Condition::default();
    match predicate {
        Expr::IsNull(value) => Some((field_column(value)?, Condition { passes_null: true, ..nothing })),
        Expr::IsNotNull(value) => match number_column(value) {
            Some(name) => {
                let value = Value::Number(Number::Integer(0)).to_bytes().into();
                let any_number = Bound { value, less: true, equal: true, greater: true };
                Some((name, Condition { bounds: vec![any_number], ..nothing }))
            }
            None => Some((field_column(value)?, Condition { is_negated: true, ..nothing })),
        },
        Expr::Not(inner) => {
            let (name, inner) = of_call(inner)?;
            Some((name, Condition { is_negated: true, ..inner }))
        }
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
            either(condition(left)?, condition(right)?)
        }
        Expr::ScalarFunction(_) => of_call(predicate),
        _ => {
            let (name, bound) = bound(predicate)?;
            Some((name, Condition { bounds: vec![bound], ..nothing }))
        }
    }
}

/// The column in `number(x)` or `float(x)`.
pub(super) fn number_column(expr: &Expr) -> Option<&str> {
    field_column(Scalar::Number.arguments(expr).or(Scalar::Float.arguments(expr))?.first()?)
}

pub(super) fn field_column(expr: &Expr) -> Option<&str> {
    column_name(expr).filter(|name| *name != TIMESTAMP)
}

fn of_call(call: &Expr) -> Option<(&str, Condition)> {
    let mut condition = Condition::default();
    if let Some([value, regex]) = Scalar::RegexpLike.arguments(call) {
        condition.regexes.push(literal_text(regex)?.to_owned());
        return Some((field_column(value)?, condition));
    }
    let (value, list) = Scalar::IsIn.arguments(call)?.split_first()?;
    for member in list {
        match literal_text(member) {
            Some(text) => condition.texts.push(text.to_owned()),
            None => condition.values.push(encode(member.as_literal()?)?.into()),
        }
    }
    Some((field_column(value)?, condition))
}

fn either<'p>(
    (name, mut all): (&'p str, Condition),
    (other, more): (&str, Condition),
) -> Option<(&'p str, Condition)> {
    if name != other || all.is_negated || more.is_negated {
        return None;
    }
    all.texts.extend(more.texts);
    all.regexes.extend(more.regexes);
    all.values.extend(more.values);
    all.bounds.extend(more.bounds);
    all.passes_null |= more.passes_null;
    Some((name, all))
}

/// For `compare(x, 5) > 0` and `float(x) > 5`.
fn bound(predicate: &Expr) -> Option<(&str, Bound)> {
    let (operand, op, literal) = comparison(predicate)?;
    let (name, value) = match (Scalar::Compare.arguments(operand), literal) {
        (Some([field, other]), ScalarValue::Int64(Some(0))) => {
            let other = other.as_literal()?;
            let converted = number_column(field).filter(|_| Class::of(&other.data_type()).is_number());
            (converted.or(field_column(field))?, other)
        }
        // Beyond this size, different integers have the same float.
        (None, ScalarValue::Float64(Some(float))) if float.abs() < 1e15 => (number_column(operand)?, literal),
        _ => return None,
    };
    let [less, equal, greater] = match op {
        Operator::Eq => [false, true, false],
        Operator::NotEq => [true, false, true],
        Operator::Lt => [true, false, false],
        Operator::LtEq => [true, true, false],
        Operator::Gt => [false, false, true],
        Operator::GtEq => [false, true, true],
        _ => return None,
    };
    Some((name, Bound { value: encode(value)?.into(), less, equal, greater }))
}

/// With the literal on the right.
fn comparison(predicate: &Expr) -> Option<(&Expr, Operator, &ScalarValue)> {
    let Expr::BinaryExpr(BinaryExpr { left, op, right }) = predicate else { return None };
    match (&**left, &**right) {
        (value, Expr::Literal(literal, _)) => Some((value, *op, literal)),
        (Expr::Literal(literal, _), value) => Some((value, op.swap()?, literal)),
        _ => None,
    }
}

/// `None` for NULL.
fn encode(literal: &ScalarValue) -> Option<Vec<u8>> {
    Some(Values::of_array(&literal.to_array().ok()?).ok()?.get(0)?.to_bytes())
}
