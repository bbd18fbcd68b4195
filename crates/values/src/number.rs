//! Numbers that keep every digit of an integer.

use std::cmp::Ordering;
use std::fmt;

/// A float holds every integer up to this size.
const MAX_EXACT_FLOAT: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// Floats below this size convert to an `i128` without saturating.
const MAX_INTEGER_FLOAT: f64 = 1e38;

/// Compares by value: 10 equals 10.0, and 2⁵³ + 1 exceeds the float 2⁵³.
#[derive(Debug, Clone, Copy)]
pub enum Number {
    Integer(i128),
    /// Has a fraction, or is too large to tell.
    Float(f64),
}

/// Adds integers exactly.
#[derive(Debug, Clone, Copy, Default)]
pub struct Sum {
    integers: i128,
    floats: f64,
    count: i64,
    float_count: i64,
}

impl Number {
    /// Reads a finite decimal number, such as `12`, `-1.5` or `1e3`.
    pub fn parse(text: &str) -> Option<Self> {
        if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '-' | '+' | '.')) {
            return None;
        }
        if let Ok(integer) = text.parse::<i64>() {
            return Some(Self::Integer(integer.into()));
        }
        let float = text.parse().ok().filter(|float: &f64| float.is_finite())?;
        if float.abs() >= MAX_EXACT_FLOAT
            && let Ok(integer) = text.parse()
        {
            return Some(Self::Integer(integer));
        }
        Some(Self::from_float(float))
    }

    pub fn from_float(float: f64) -> Self {
        if float.abs() < MAX_EXACT_FLOAT && float.fract() == 0.0 {
            Self::Integer((float as i64).into())
        } else {
            Self::Float(float)
        }
    }

    /// The nearest float.
    pub fn to_float(self) -> f64 {
        match self {
            // The conversion of 64 bits is one instruction.
            Self::Integer(integer) => {
                i64::try_from(integer).map_or_else(|_| integer as f64, |small| small as f64)
            }
            Self::Float(float) => float,
        }
    }

    /// Whether it is an integer whose neighbours a float cannot tell apart.
    pub fn is_large_integer(self) -> bool {
        matches!(self, Self::Integer(_)) && self.to_float().abs() >= MAX_EXACT_FLOAT
    }

    /// Two integers that sort as the number does: its nearest float, and its distance from that.
    pub(crate) fn sort_key(self) -> (u64, i128) {
        let float = self.to_float();
        // The bits of positive floats ascend with their values, and those of negative ones descend.
        let bits = if float < 0.0 { !float.to_bits() } else { float.to_bits() | 1 << 63 };
        match self {
            Self::Integer(integer) if self.is_large_integer() => (bits, integer - float as i128),
            _ => (bits, 0),
        }
    }
}

impl Ord for Number {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Integer(own), Self::Integer(other)) => own.cmp(other),
            _ => self.sort_key().cmp(&other.sort_key()),
        }
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Number {}

impl fmt::Display for Number {
    /// Equal numbers have the same text.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Integer(integer) => integer.fmt(f),
            Self::Float(float) if float.abs() >= MAX_INTEGER_FLOAT => write!(f, "{float:e}"),
            Self::Float(float) if float.fract() == 0.0 => (float as i128).fmt(f),
            Self::Float(float) => float.fmt(f),
        }
    }
}

impl Sum {
    pub fn add(&mut self, number: Number) {
        self.change(number, 1);
    }

    /// Takes back a number that was added.
    pub fn remove(&mut self, number: Number) {
        self.change(number, -1);
    }

    /// `None` without numbers.
    pub fn total(&self) -> Option<Number> {
        let integers = Number::Integer(self.integers);
        match (self.count, self.float_count) {
            (0, _) => None,
            (_, 0) => Some(integers),
            _ => Some(Number::from_float(integers.to_float() + self.floats)),
        }
    }

    fn change(&mut self, number: Number, sign: i8) {
        // 2³⁶ such integers cannot overflow. Larger ones are no measurements.
        const MAX_INTEGER: u128 = 1 << 90;
        self.count += i64::from(sign);
        match number {
            Number::Integer(integer) if integer.unsigned_abs() < MAX_INTEGER => {
                self.integers = self.integers.saturating_add(integer * i128::from(sign));
            }
            _ => {
                self.float_count += i64::from(sign);
                // Removing all floats must leave no rounding error behind.
                let rest = self.floats + number.to_float() * f64::from(sign);
                self.floats = if self.float_count == 0 { 0.0 } else { rest };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_only_finite_numbers() {
        for (text, expected) in [
            ("12", Some("12")),
            ("-1.5e2", Some("-150")),
            ("-0.0", Some("0")),
            ("2.50", Some("2.5")),
            ("1e18", Some("1000000000000000000")),
            ("1e300", Some("1e300")),
            ("12345678901234567890123", Some("12345678901234567890123")),
            ("NaN", None),
            ("-inf", None),
            ("1e999", None),
            (" 1", None),
            ("", None),
            ("12ms", None),
        ] {
            assert_eq!(Number::parse(text).map(|number| number.to_string()).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn sums_keep_every_digit() {
        let mut sum = Sum::default();
        assert_eq!(sum.total(), None);
        for number in [Number::Integer(i64::MAX.into()), Number::Float(0.1), Number::Integer(2)] {
            sum.add(number);
        }
        sum.remove(Number::Float(0.1));
        assert_eq!(sum.total().unwrap().to_string(), "9223372036854775809");
    }
}
