//! A value, its conversions, and its bytes in messages and arrays.

use std::borrow::Cow;

use crate::number::Number;
use crate::time::Time;

/// The first byte of an encoded value. UTF-8 has none of them, so a `Text` needs none.
const JSON: u8 = 0xf8;
const UNTYPED: u8 = 0xf9;
const INTEGER: u8 = 0xfa;
const FLOAT: u8 = 0xfb;
const TIME: u8 = 0xfc;
const BOOLEAN: u8 = 0xfd;

/// Rows have the first three, which keep their spelling. A statement computes the others.
#[derive(Debug, Clone, Copy)]
pub enum Value<'t> {
    /// A string of JSON, or a text of a statement.
    Text(&'t str),
    /// A number, boolean, object or array of JSON.
    Json(&'t str),
    /// From a label, metadata, logfmt or a regex. It is a number if it looks like one.
    Untyped(&'t str),
    Number(Number),
    Time(Time),
    Boolean(bool),
}

impl<'t> Value<'t> {
    /// `None` if the bytes are not from [`Value::encode`].
    pub fn decode(bytes: &'t [u8]) -> Option<Self> {
        Some(match bytes {
            [JSON, text @ ..] => Self::Json(str::from_utf8(text).ok()?),
            [UNTYPED, text @ ..] => Self::Untyped(str::from_utf8(text).ok()?),
            [INTEGER, rest @ ..] => Self::Number(Number::Integer(i128::from_le_bytes(rest.try_into().ok()?))),
            [FLOAT, rest @ ..] => Self::Number(Number::from_float(f64::from_le_bytes(rest.try_into().ok()?))),
            [TIME, rest @ ..] => Self::Time(Time(i128::from_le_bytes(rest.try_into().ok()?))),
            [BOOLEAN, truth] => Self::Boolean(*truth != 0),
            text => Self::Text(str::from_utf8(text).ok()?),
        })
    }

    /// Appends its bytes.
    pub fn encode(self, out: &mut Vec<u8>) {
        let mut write = |tag: &[u8], rest: &[u8]| {
            out.extend_from_slice(tag);
            out.extend_from_slice(rest);
        };
        match self {
            Self::Text(text) => write(&[], text.as_bytes()),
            Self::Json(text) => write(&[JSON], text.as_bytes()),
            Self::Untyped(text) => write(&[UNTYPED], text.as_bytes()),
            Self::Number(Number::Integer(integer)) => write(&[INTEGER], &integer.to_le_bytes()),
            Self::Number(Number::Float(float)) => write(&[FLOAT], &float.to_le_bytes()),
            Self::Time(time) => write(&[TIME], &time.0.to_le_bytes()),
            Self::Boolean(truth) => write(&[BOOLEAN], &[truth.into()]),
        }
    }

    pub fn to_bytes(self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.encode(&mut bytes);
        bytes
    }

    /// Its spelling, unless it is computed.
    pub const fn written(self) -> Option<&'t str> {
        match self {
            Self::Text(text) | Self::Json(text) | Self::Untyped(text) => Some(text),
            Self::Number(_) | Self::Time(_) | Self::Boolean(_) => None,
        }
    }

    pub fn to_text(self) -> Cow<'t, str> {
        match self {
            Self::Text(text) | Self::Json(text) | Self::Untyped(text) => text.into(),
            Self::Number(number) => number.to_string().into(),
            Self::Time(time) => time.to_string().into(),
            Self::Boolean(truth) => truth.to_string().into(),
        }
    }

    /// Also converts a text with a number. A boolean is 1 or 0, but a text with one is no number.
    pub fn to_number(self) -> Option<Number> {
        match self {
            Self::Text(text) => Number::parse(text),
            Self::Json(text) | Self::Untyped(text) => {
                Number::parse(text).or_else(|| parse_boolean(text, &["true"], &["false"]))
            }
            Self::Number(number) => Some(number),
            Self::Time(_) => None,
            Self::Boolean(truth) => Some(Number::Integer(truth.into())),
        }
    }

    /// The number that it stands for when it meets a boolean.
    pub(crate) fn to_truth(self) -> Option<Number> {
        self.to_number().or_else(|| {
            parse_boolean(self.written()?, &["true", "t", "yes", "y"], &["false", "f", "no", "n"])
        })
    }

    pub fn to_time(self) -> Option<Time> {
        match self {
            Self::Time(time) => Some(time),
            other => Time::parse(other.written()?),
        }
    }
}

fn parse_boolean(text: &str, true_words: &[&str], false_words: &[&str]) -> Option<Number> {
    let is_among = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_among(true_words) {
        return Some(Number::Integer(1));
    }
    is_among(false_words).then_some(Number::Integer(0))
}
