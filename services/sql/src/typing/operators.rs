//! Converts the operands of binary operators.

use datafusion::arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::nullif;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, binary_expr, lit};
use larch_types::{Span, quoted};
use larch_values::Value;

use super::comparisons;
use super::operand::Operand;
use crate::functions::{Arithmetic, Class, Scalar};

pub(super) fn convert(left: Operand, op: Operator, right: Operand) -> Result<Expr> {
    match op {
        Operator::StringConcat => return Ok(binary_expr(left.into_text(), op, right.into_text())),
        Operator::BitwiseAnd | Operator::BitwiseOr => {
            return Ok(binary_expr(left.into_integer(), op, right.into_integer()));
        }
        _ => {}
    }
    let left = read_length(left, op, &right);
    let right = read_length(right, op, &left);
    let left = read_elapsed(left, op, &right);
    let right = read_elapsed(right, op, &left);
    check_types(&left, op, &right)?;
    check_types(&right, op, &left)?;
    let arithmetic = match op {
        Operator::Plus => Arithmetic::Add,
        Operator::Minus => Arithmetic::Subtract,
        Operator::Multiply => Arithmetic::Multiply,
        Operator::Modulo => Arithmetic::Remainder,
        Operator::Divide => return Ok(divide(left, right)),
        _ => return Ok(comparisons::compare(left, op, right)),
    };
    let classes = [left.class, right.class];
    let has = |class| classes.contains(&class);
    Ok(match op {
        Operator::Multiply if left.class == Class::Interval => Scalar::Scale.call([left.expr, right.expr]),
        Operator::Multiply if right.class == Class::Interval => Scalar::Scale.call([right.expr, left.expr]),
        // The difference of two dates is in days.
        _ if has(Class::Dynamic) && [&left, &right].iter().any(|side| side.data_type == DataType::Date32) => {
            let keep_date =
                |side: Operand| if side.class == Class::Time { side.into_text() } else { side.expr };
            Scalar::Arithmetic(arithmetic).call([keep_date(left), keep_date(right)])
        }
        _ if has(Class::Time) || has(Class::Interval) => binary_expr(left.into_time(), op, right.into_time()),
        _ if classes == [Class::Duration; 2] || has(Class::Other) && !has(Class::Dynamic) => {
            binary_expr(left.expr, op, right.expr)
        }
        Operator::Modulo if has(Class::Float) || has(Class::Duration) => {
            left.into_float() % unless_zero(right)
        }
        _ if has(Class::Float) || has(Class::Duration) => {
            binary_expr(left.into_float(), op, right.into_float())
        }
        _ => Scalar::Arithmetic(arithmetic).call([left.expr, right.expr]),
    })
}

pub(super) fn negate(value: Operand) -> Expr {
    match value.class {
        Class::Dynamic | Class::Text | Class::Integer => {
            Scalar::Arithmetic(Arithmetic::Subtract).call([lit(0_i64), value.expr])
        }
        _ => -value.expr,
    }
}

/// `ended - started` can be compared with an interval, if its values turn out to be times.
fn read_elapsed(own: Operand, op: Operator, other: &Operand) -> Operand {
    let times = Scalar::Arithmetic(Arithmetic::Subtract).arguments(&own.expr);
    match times
        .filter(|_| own.class == Class::Dynamic && other.class == Class::Interval && op != Operator::Multiply)
    {
        Some(times) => Operand {
            expr: Scalar::Elapsed.call(times.to_vec()),
            data_type: DataType::Duration(TimeUnit::Nanosecond),
            class: Class::Duration,
        },
        None => own,
    }
}

fn divide(left: Operand, right: Operand) -> Expr {
    if left.class == Class::Interval && !matches!(right.class, Class::Interval | Class::Duration) {
        return Scalar::Scale.call([left.expr, lit(1.0) / unless_zero(right)]);
    }
    left.into_float() / unless_zero(right)
}

fn unless_zero(divisor: Operand) -> Expr {
    nullif(divisor.into_float(), lit(0.0))
}

/// Parameters are texts, also in `now() - $age`.
fn read_length(own: Operand, op: Operator, other: &Operand) -> Operand {
    let is_sum = matches!(op, Operator::Plus | Operator::Minus);
    let takes_length =
        other.class == Class::Duration || (is_sum && matches!(other.class, Class::Time | Class::Dynamic));
    // A plain 0 would be read as a length.
    let text = own.literal_text().filter(|text| takes_length && Value::Text(text).to_number().is_none());
    let Some(length) = text.and_then(|text| Span::parse_prometheus(text).ok()) else { return own };
    let length = ScalarValue::new_interval_mdn(0, 0, length.nanos());
    Operand { data_type: length.data_type(), class: Class::Interval, expr: lit(length) }
}

/// Refuses what could only give NULL, or an error with the type names of Arrow.
fn check_types(own: &Operand, op: Operator, other: &Operand) -> Result<()> {
    let is_field = other.is_loose() && other.literal_text().is_none();
    let is_scaled = matches!(op, Operator::Multiply | Operator::Divide);
    match own.class {
        Class::Time if is_scaled || (other.is_number() && own.data_type != DataType::Date32) => {
            plan_err!(
                "a time cannot meet a number; use a length such as 1h, or convert with from_unixtime() or to_unixtime()"
            )
        }
        Class::Interval if is_scaled => Ok(()),
        Class::Interval
            if other.class.is_number() || (is_field && !matches!(op, Operator::Plus | Operator::Minus)) =>
        {
            plan_err!(
                "a number has no unit, so it cannot meet an interval; write a plain number, in seconds for a difference of times"
            )
        }
        Class::Dynamic | Class::Integer | Class::Float if is_difference(&own.expr) => {
            match other.literal_text() {
                Some(text) if Value::Text(text).to_number().is_none() => plan_err!(
                    "{} is no number, but meets a difference; a name with dashes needs double quotes, as in \"user-agent\"",
                    quoted(text)
                ),
                _ => Ok(()),
            }
        }
        _ => Ok(()),
    }
}

fn is_difference(expr: &Expr) -> bool {
    matches!(expr, Expr::BinaryExpr(BinaryExpr { op: Operator::Minus, .. }))
        || Scalar::Arithmetic(Arithmetic::Subtract).arguments(expr).is_some()
}
