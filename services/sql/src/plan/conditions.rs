//! Recognises the predicates that queriers can decide exactly.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use larch_proto::sql::{Condition, NumberRange};

use super::chain::column_name;
use super::operands::literal_text;
use crate::columns::TIMESTAMP;
use crate::functions::Scalar;

/// A time range: its start, inclusive, and its end, exclusive.
pub(super) struct TimeBounds(pub(super) Option<i64>, pub(super) Option<i64>);

pub(super) fn time_bounds(predicate: &Expr) -> Option<TimeBounds> {
    let (value, op, ScalarValue::TimestampNanosecond(Some(time), None)) = comparison(predicate)? else {
        return None;
    };
    let (time, next) = (Some(*time), Some(time.saturating_add(1)));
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
        Expr::IsNull(value) => Some((text_column(value)?, Condition { passes_null: true, ..nothing })),
        Expr::IsNotNull(value) => match number_column(value) {
            Some(name) => Some((
                name,
                Condition { ranges: vec![NumberRange { min: f64::MIN, max: f64::MAX }], ..nothing },
            )),
            None => Some((text_column(value)?, Condition { is_negated: true, ..nothing })),
        },
        Expr::Not(inner) => {
            // A text that is no number fails both a comparison and its negation.
            let (name, inner) =
                condition(inner).filter(|(_, inner)| inner.ranges.is_empty() && !inner.passes_null)?;
            let is_negated = !inner.is_negated;
            (!inner.texts.is_empty() || !inner.regexes.is_empty())
                .then_some((name, Condition { is_negated, ..inner }))
        }
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
            either(condition(left)?, condition(right)?)
        }
        Expr::InList(list) => {
            if let Some(name) = number_column(&list.expr).filter(|_| !list.negated) {
                let numbers = list
                    .list
                    .iter()
                    .map(|one| if let Expr::Literal(value, _) = one { number(value) } else { None });
                let ranges = numbers
                    .map(|one| one.map(|one| NumberRange { min: one, max: one }))
                    .collect::<Option<_>>()?;
                return Some((name, Condition { ranges, ..nothing }));
            }
            let texts =
                list.list.iter().map(|one| literal_text(one).map(str::to_owned)).collect::<Option<_>>()?;
            Some((text_column(&list.expr)?, Condition { texts, is_negated: list.negated, ..nothing }))
        }
        Expr::ScalarFunction(_) => {
            let [value, regex] = Scalar::RegexpLike.arguments(predicate)? else { return None };
            Some((
                text_column(value)?,
                Condition { regexes: vec![literal_text(regex)?.to_owned()], ..nothing },
            ))
        }
        _ => {
            let (value, op, literal) = comparison(predicate)?;
            if let Some(name) = number_column(value) {
                return Some((name, Condition { ranges: ranges(op, number(literal)?)?, ..nothing }));
            }
            let (texts, is_negated) = (vec![literal.try_as_str()??.to_owned()], op == Operator::NotEq);
            (is_negated || op == Operator::Eq)
                .then_some((text_column(value)?, Condition { texts, is_negated, ..nothing }))
        }
    }
}

/// The column in `number(x)`, also with a cast to the type that it has already.
pub(super) fn number_column(expr: &Expr) -> Option<&str> {
    match expr {
        Expr::TryCast(cast) if *cast.field.data_type() == DataType::Float64 => number_column(&cast.expr),
        Expr::Cast(cast) if *cast.field.data_type() == DataType::Float64 => number_column(&cast.expr),
        _ => text_column(Scalar::Number.arguments(expr)?.first()?),
    }
}

pub(super) fn text_column(expr: &Expr) -> Option<&str> {
    column_name(expr).filter(|name| *name != TIMESTAMP)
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
    all.ranges.extend(more.ranges);
    all.passes_null |= more.passes_null;
    Some((name, all))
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

/// Arrow has its own order for NaN and -0.
fn number(literal: &ScalarValue) -> Option<f64> {
    let ScalarValue::Float64(Some(number)) = *literal else { return None };
    (number.is_finite() && number.to_bits() != (-0.0_f64).to_bits()).then_some(number)
}

fn ranges(op: Operator, number: f64) -> Option<Vec<NumberRange>> {
    let (from, to) = (|min| NumberRange { min, max: f64::MAX }, |max| NumberRange { min: f64::MIN, max });
    Some(match op {
        Operator::Eq => vec![NumberRange { min: number, max: number }],
        Operator::NotEq => vec![to(number.next_down()), from(number.next_up())],
        Operator::Lt => vec![to(number.next_down())],
        Operator::LtEq => vec![to(number)],
        Operator::Gt => vec![from(number.next_up())],
        Operator::GtEq => vec![from(number)],
        _ => return None,
    })
}
