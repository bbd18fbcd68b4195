//! Arithmetic that neither wraps around nor drops digits of an integer.

use std::sync::Arc;

use datafusion::arrow::array::{
    ArrayRef, AsArray, DurationNanosecondArray, Int64Array, IntervalMonthDayNanoArray,
};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, IntervalMonthDayNano, IntervalMonthDayNanoType, IntervalUnit};
use datafusion::common::exec_err;
use datafusion::error::Result;
use larch_types::Span;
use larch_values::{Number, Value, is_date};

use super::values::{Values, encode_numbers};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Remainder,
}

pub(super) fn calculate(
    op: Arithmetic,
    left: &Values,
    right: &Values,
    result_type: &DataType,
) -> Result<ArrayRef> {
    if matches!(op, Arithmetic::Add | Arithmetic::Subtract)
        && (are_times_and_numbers(left, right) || are_times_and_numbers(right, left))
    {
        return exec_err!(
            "a time cannot meet a number; use a length such as 1d, or multiply the number by 1s"
        );
    }
    let mut results = Vec::with_capacity(left.iter().len());
    for (left, right) in left.iter().zip(right.iter()) {
        results.push(left.zip(right).map_or(Ok(None), |(left, right)| of_values(op, left, right))?);
    }
    if *result_type != DataType::Int64 {
        return Ok(encode_numbers(results));
    }
    let narrow = |number| match number {
        Number::Integer(integer) if i64::try_from(integer).is_ok() => Ok(integer as i64),
        _ => exec_err!("the integer {number} has more than 64 bits; cast an operand with ::float"),
    };
    Ok(Arc::new(
        results.into_iter().map(|number| number.map(narrow).transpose()).collect::<Result<Int64Array>>()?,
    ))
}

pub(super) fn absolute(number: Number) -> Number {
    match number {
        Number::Integer(integer) => Number::Integer(integer.saturating_abs()),
        Number::Float(float) => Number::Float(float.abs()),
    }
}

pub(super) fn elapsed(ends: &Values, starts: &Values) -> Result<ArrayRef> {
    if ends.are_all(|value| value.to_number().is_some()) {
        return exec_err!("a number has no unit, so it cannot meet an interval; write a plain number");
    }
    let differences = ends.iter().zip(starts.iter()).map(|(end, start)| {
        let nanos = end?.to_time()?.0 - start?.to_time()?.0;
        // Beyond 292 years, it still exceeds every interval.
        Some(nanos.clamp(i64::MIN.into(), i64::MAX.into()) as i64)
    });
    Ok(Arc::new(differences.collect::<DurationNanosecondArray>()))
}

pub(super) fn scale_interval(lengths: &ArrayRef, factors: &Values) -> Result<ArrayRef> {
    let lengths = cast(lengths, &DataType::Interval(IntervalUnit::MonthDayNano))?;
    let rows = lengths.as_primitive::<IntervalMonthDayNanoType>().iter().zip(factors.iter());
    let scaled = rows.map(|(length, factor)| {
        let operands = length.zip(factor.and_then(Value::to_number));
        operands.map(|(length, factor)| scale(length, factor)).transpose()
    });
    Ok(Arc::new(scaled.collect::<Result<IntervalMonthDayNanoArray>>()?))
}

/// A single odd value only gives NULL.
fn are_times_and_numbers(times: &Values, numbers: &Values) -> bool {
    times.are_all(|value| value.to_time().is_some()) && numbers.are_all(|value| value.to_number().is_some())
}

/// The difference of two dates is in days, and that of other times in seconds.
fn of_values(op: Arithmetic, left: Value<'_>, right: Value<'_>) -> Result<Option<Number>> {
    let numbers = [left.to_number(), right.to_number()];
    if let [Some(left), Some(right)] = numbers {
        return of_numbers(op, left, right);
    }
    let dates = [left, right].map(|value| value.written().is_some_and(is_date));
    if let (Arithmetic::Subtract, Some(left), Some(right)) = (op, left.to_time(), right.to_time()) {
        let unit = if dates == [true, true] { Span::from_days(1) } else { Span::from_secs(1) };
        return Ok(Some(Number::from_float((left.0 - right.0) as f64 / unit.nanos() as f64)));
    }
    Ok(None)
}

fn of_numbers(op: Arithmetic, left: Number, right: Number) -> Result<Option<Number>> {
    if op == Arithmetic::Remainder && right == Number::Integer(0) {
        return Ok(None);
    }
    if let (Number::Integer(left), Number::Integer(right)) = (left, right) {
        let result = match op {
            Arithmetic::Add => left.checked_add(right),
            Arithmetic::Subtract => left.checked_sub(right),
            Arithmetic::Multiply => left.checked_mul(right),
            Arithmetic::Remainder => left.checked_rem(right),
        };
        return match result {
            Some(integer) => Ok(Some(Number::Integer(integer))),
            None => exec_err!("a result has more than 38 digits; cast an operand with ::float"),
        };
    }
    let left = left.to_float();
    let right = right.to_float();
    Ok(Some(Number::from_float(match op {
        Arithmetic::Add => left + right,
        Arithmetic::Subtract => left - right,
        Arithmetic::Multiply => left * right,
        Arithmetic::Remainder => left % right,
    })))
}

fn scale(length: IntervalMonthDayNano, factor: Number) -> Result<IntervalMonthDayNano> {
    let months = f64::from(length.months) * factor.to_float();
    if months.fract() != 0.0 {
        return exec_err!("a month or a year has no fixed length, so it has no fractions; write it in days");
    }
    let nanos =
        i128::from(length.days) * i128::from(Span::from_days(1).nanos()) + i128::from(length.nanoseconds);
    let nanos = match factor {
        Number::Integer(factor) => nanos.saturating_mul(factor),
        Number::Float(factor) => (nanos as f64 * factor).round() as i128,
    };
    match (i32::try_from(months as i64), i64::try_from(nanos)) {
        (Ok(months), Ok(nanos)) => Ok(IntervalMonthDayNano::new(months, 0, nanos)),
        _ => exec_err!("an interval times {factor} is longer than 292 years"),
    }
}
