//! Decimal arithmetic, without binary rounding errors: `addf 0.1 0.2` is `0.3`. Each float stands for the
//! shortest decimal number that parses to it.

use num_bigint::BigInt;

use crate::functions::FunctionError;
use crate::go::{FloatForm, float_text};

/// Number of decimal places in the result of a division.
const DIVISION_PLACES: i64 = 16;

/// Limit for the exponents of intermediate results. Floats need about 300; the limit keeps long products
/// cheap.
const MAX_EXPONENT: i64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Op {
    Add,
    Sub,
    Mul,
    Div,
}

/// The number `digits * 10^exponent`.
#[derive(Debug, Clone)]
struct Decimal {
    digits: BigInt,
    exponent: i64,
}

/// Combines all values from left to right.
pub(super) fn chain(values: impl Iterator<Item = f64>, op: Op) -> Result<f64, FunctionError> {
    let mut result: Option<Decimal> = None;
    for value in values {
        let value = from_float(value)?;
        let next = match result {
            None => value,
            Some(so_far) => apply(so_far, value, op)?,
        };
        if next.exponent.abs() > MAX_EXPONENT || next.digits.bits() > 4 * MAX_EXPONENT.unsigned_abs() {
            return Err(FunctionError::from("decimal out of range"));
        }
        result = Some(next);
    }
    Ok(result.map_or(0.0, |decimal| to_float(&decimal)))
}

fn from_float(value: f64) -> Result<Decimal, FunctionError> {
    if !value.is_finite() {
        let text = float_text(value, FloatForm::General, None);
        return Err(FunctionError::Invalid(format!("Cannot create a Decimal from {text}")));
    }
    let text = format!("{value:e}");
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let behind = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let digits: i64 = mantissa.replace('.', "").parse().unwrap_or(0);
    let exponent: i64 = exponent.parse().unwrap_or(0);
    Ok(Decimal { digits: BigInt::from(digits), exponent: exponent - behind as i64 })
}

fn to_float(decimal: &Decimal) -> f64 {
    format!("{}e{}", decimal.digits, decimal.exponent).parse().unwrap_or(0.0)
}

fn apply(a: Decimal, b: Decimal, op: Op) -> Result<Decimal, FunctionError> {
    match op {
        Op::Mul => Ok(Decimal { digits: a.digits * b.digits, exponent: a.exponent + b.exponent }),
        Op::Div => divide(&a, &b),
        Op::Add | Op::Sub => {
            let exponent = a.exponent.min(b.exponent);
            let a = shift_left(a.digits, a.exponent - exponent)?;
            let b = shift_left(b.digits, b.exponent - exponent)?;
            Ok(Decimal { digits: if op == Op::Add { a + b } else { a - b }, exponent })
        }
    }
}

fn shift_left(digits: BigInt, places: i64) -> Result<BigInt, FunctionError> {
    match u32::try_from(places) {
        Ok(power) if places <= 2 * MAX_EXPONENT => Ok(digits * BigInt::from(10).pow(power)),
        _ => Err(FunctionError::from("decimal out of range")),
    }
}

/// Rounds the last decimal place half away from zero.
fn divide(a: &Decimal, b: &Decimal) -> Result<Decimal, FunctionError> {
    let zero = BigInt::ZERO;
    if b.digits == zero {
        return Err(FunctionError::from("decimal division by 0"));
    }
    // Scales both numbers to integers so that a / b = quotient * 10^-16.
    let scale = a.exponent - b.exponent + DIVISION_PLACES;
    let (dividend, divisor) = if scale >= 0 {
        (shift_left(a.digits.clone(), scale)?, b.digits.clone())
    } else {
        (a.digits.clone(), shift_left(b.digits.clone(), -scale)?)
    };
    let mut quotient = &dividend / &divisor;
    let rest = &dividend - &quotient * &divisor;
    let twice = BigInt::from(2) * BigInt::from(rest.magnitude().clone());
    if twice >= BigInt::from(divisor.magnitude().clone()) {
        let negative = (dividend < zero) != (divisor < zero);
        quotient += if negative { -1 } else { 1 };
    }
    Ok(Decimal { digits: quotient, exponent: -DIVISION_PLACES })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_results_and_errors() {
        for (values, op, want) in [
            (&[0.1, 0.2][..], Op::Add, 0.3),
            (&[46.41, 0.5], Op::Sub, 45.91),
            (&[45.91, 2.0], Op::Mul, 91.82),
            (&[45.91, 3.0], Op::Div, 15.303_333_333_333_333),
            (&[7.0, 2.0], Op::Div, 3.5),
            (&[-1.0, 3.0], Op::Div, -0.333_333_333_333_333_3),
            (&[2.0, 3.0], Op::Div, 0.666_666_666_666_666_7),
            (&[1.0, 3e10], Op::Div, 3.333_33e-11),
            (&[1e300, 1e-300], Op::Add, 1e300),
            (&[1e300, 1e300], Op::Mul, f64::INFINITY),
            (&[], Op::Add, 0.0),
        ] {
            assert_eq!(chain(values.iter().copied(), op), Ok(want), "{values:?}");
        }
        let failed = |values: &[f64], op: Op| chain(values.iter().copied(), op).unwrap_err();
        assert_eq!(failed(&[1.0, 0.0], Op::Div), FunctionError::from("decimal division by 0"));
        assert_eq!(
            failed(&[f64::INFINITY], Op::Add),
            FunctionError::from("Cannot create a Decimal from +Inf")
        );
        assert_eq!(failed(&[1e300; 20], Op::Mul), FunctionError::from("decimal out of range"));
    }
}
