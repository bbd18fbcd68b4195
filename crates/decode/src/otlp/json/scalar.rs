//! Deserializes numbers, ids and bytes in the JSON mapping of protobuf.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::de::{Error, Visitor};

/// Deserializes an integer, also from a string. Null is 0.
pub(super) struct Integer;

/// Numbers from 2^64 on do not fit any field.
const END_OF_INTEGERS: f64 = 18_446_744_073_709_551_616.0;

impl Visitor<'_> for Integer {
    type Value = i128;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a whole number")
    }

    fn visit_unit<E>(self) -> Result<i128, E> {
        Ok(0)
    }

    fn visit_i64<E>(self, number: i64) -> Result<i128, E> {
        Ok(number.into())
    }

    fn visit_u64<E>(self, number: u64) -> Result<i128, E> {
        Ok(number.into())
    }

    /// Accepts integers in floating point notation, such as `1.7e18`.
    fn visit_f64<E: Error>(self, number: f64) -> Result<i128, E> {
        if number.fract() != 0.0 || number.abs() > END_OF_INTEGERS {
            return Err(E::custom(format_args!("{number} is no whole number of 64 bits")));
        }
        Ok(number as i128)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<i128, E> {
        text.parse().map_err(|_| E::custom("a string holds no whole number"))
    }
}

/// Deserializes a number, also from a string, which can be `NaN` or `Infinity`. Null is 0.
pub(super) struct Double;

impl Visitor<'_> for Double {
    type Value = f64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number")
    }

    fn visit_unit<E>(self) -> Result<f64, E> {
        Ok(0.0)
    }

    fn visit_i64<E>(self, number: i64) -> Result<f64, E> {
        Ok(number as f64)
    }

    fn visit_u64<E>(self, number: u64) -> Result<f64, E> {
        Ok(number as f64)
    }

    fn visit_f64<E>(self, number: f64) -> Result<f64, E> {
        Ok(number)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<f64, E> {
        text.parse().map_err(|_| E::custom("a string holds no number"))
    }
}

/// Deserializes a `SeverityNumber` from its number or name.
pub(super) struct Severity;

/// Each name has four numbers: `INFO` is 9, `INFO2` to `INFO4` are 10 to 12.
const SEVERITIES: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];

impl Visitor<'_> for Severity {
    type Value = i32;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a severity")
    }

    fn visit_unit<E>(self) -> Result<i32, E> {
        Ok(0)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<i32, E> {
        number.try_into().map_err(|_| E::custom(format_args!("the number {number} is out of range")))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<i32, E> {
        number.try_into().map_err(|_| E::custom(format_args!("the number {number} is out of range")))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<i32, E> {
        severity(text)
            .or_else(|| text.parse().ok())
            .ok_or_else(|| E::custom("a severity has an unknown name"))
    }
}

fn severity(name: &str) -> Option<i32> {
    let name = name.strip_prefix("SEVERITY_NUMBER_")?;
    if name == "UNSPECIFIED" {
        return Some(0);
    }
    for (first, severity) in (1..).step_by(4).zip(SEVERITIES) {
        let Some(step) = name.strip_prefix(severity) else { continue };
        return match step {
            "" => Some(first),
            "2" => Some(first + 1),
            "3" => Some(first + 2),
            "4" => Some(first + 3),
            _ => None,
        };
    }
    None
}

/// Deserializes an id with a fixed number of hexadecimal digits. An empty string means no id.
pub(super) struct HexId {
    pub(super) digits: usize,
}

impl Visitor<'_> for HexId {
    type Value = u128;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a string of {} hexadecimal digits", self.digits)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<u128, E> {
        if text.is_empty() {
            return Ok(0);
        }
        let is_id = text.len() == self.digits && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let id = u128::from_str_radix(text, 16).ok().filter(|_| is_id);
        id.ok_or_else(|| E::custom(format_args!("an id is no {} hexadecimal digits", self.digits)))
    }
}

/// Deserializes base64.
pub(super) struct Base64;

impl Visitor<'_> for Base64 {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string in base64")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Bytes, E> {
        STANDARD.decode(text).map(Bytes::from).map_err(|_| E::custom("a string is not in base64"))
    }
}
