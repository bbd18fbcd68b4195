//! The order and the equality of values.
//!
//! ```text
//! false < true < -1 < 9 < 10 = 10.0 < 2026-03-10T07:00+02:00 < 2026-03-10 06:00 < "10" < "9" < "a"
//! ```
//!
//! A text is converted if it is compared with a number or a boolean. Two texts are equal only if they have the same spelling or
//! are the same time, because the version `1.10` is not `1.1`.

use std::borrow::Cow;
use std::cmp::Ordering;

use crate::number::Number;
use crate::time::Time;
use crate::value::Value;

/// The index has only numbers of at least this many digits.
const MIN_INDEXED_DIGITS: usize = 7;

/// Rounder numbers have too many spellings with an exponent.
const MIN_SIGNIFICANT_DIGITS: usize = 5;

/// The place of a value in `ORDER BY`, `min` and `max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank<'t> {
    Boolean(bool),
    Number(Number),
    Time(Time),
    Text(&'t str),
}

impl<'t> Rank<'t> {
    /// The size of an encoded rank, unless it is a text.
    const BYTES: usize = 1 + 8 + 16;
    const TEXT: u8 = 3;

    pub fn of(value: Value<'t>) -> Self {
        let time_or_text = |text| Time::parse(text).map_or(Self::Text(text), Self::Time);
        match value {
            Value::Json("true") => Self::Boolean(true),
            Value::Json("false") => Self::Boolean(false),
            Value::Json(text) | Value::Untyped(text) => {
                Number::parse(text).map_or_else(|| time_or_text(text), Self::Number)
            }
            Value::Text(text) => time_or_text(text),
            Value::Number(number) => Self::Number(number),
            Value::Time(time) => Self::Time(time),
            Value::Boolean(truth) => Self::Boolean(truth),
        }
    }

    /// Appends bytes that sort as ranks do.
    pub fn encode(self, out: &mut Vec<u8>) {
        let (class, (high, low)) = match self {
            Self::Boolean(truth) => (0, (truth.into(), 0)),
            Self::Number(number) => (1, number.sort_key()),
            Self::Time(time) => (2, (0, time.0)),
            Self::Text(text) => {
                out.push(Self::TEXT);
                out.extend_from_slice(text.as_bytes());
                return;
            }
        };
        out.push(class);
        out.extend(high.to_be_bytes());
        out.extend((low ^ i128::MIN).to_be_bytes());
    }

    /// Appends the rank of a value, and enough to get the value back. Of equal values, the same one is always the least.
    pub fn encode_with_value(value: Value<'t>, out: &mut Vec<u8>) {
        let rank = Self::of(value);
        rank.encode(out);
        if !matches!(rank, Self::Text(_)) {
            value.encode(out);
        }
    }

    /// The reverse of [`Rank::encode_with_value`].
    pub fn decode_value(bytes: &'t [u8]) -> Option<Value<'t>> {
        match bytes {
            [Self::TEXT, text @ ..] => Value::decode(text),
            _ => Value::decode(bytes.get(Self::BYTES..)?),
        }
    }
}

/// For `<` and `>`. `None` if one value is computed, and the other does not convert to its type.
pub fn compare(left: Value<'_>, right: Value<'_>) -> Option<Ordering> {
    match (left, right) {
        (Value::Number(_), _) | (_, Value::Number(_)) => Some(left.to_number()?.cmp(&right.to_number()?)),
        (Value::Time(_), _) | (_, Value::Time(_)) => Some(left.to_time()?.cmp(&right.to_time()?)),
        (Value::Boolean(_), _) | (_, Value::Boolean(_)) => Some(left.to_truth()?.cmp(&right.to_truth()?)),
        _ => {
            let ranks = [Rank::of(left), Rank::of(right)];
            let numbers = match ranks {
                [Rank::Number(_), Rank::Number(_)] => None,
                [Rank::Boolean(_), _] | [_, Rank::Boolean(_)] => left.to_truth().zip(right.to_truth()),
                [Rank::Number(_), _] | [_, Rank::Number(_)] => left.to_number().zip(right.to_number()),
                _ => None,
            };
            Some(numbers.map_or_else(|| ranks[0].cmp(&ranks[1]), |(left, right)| left.cmp(&right)))
        }
    }
}

/// For `=` and `IN`. `None` as for [`compare`].
pub fn equals(left: Value<'_>, right: Value<'_>) -> Option<bool> {
    match (left, right) {
        (Value::Text(text), Value::Untyped(other)) | (Value::Untyped(other), Value::Text(text)) => {
            Some(text == other || Time::parse(text).is_some_and(|time| Time::parse(other) == Some(time)))
        }
        _ => compare(left, right).map(Ordering::is_eq),
    }
}

/// For groups and joins: a text that only equal values share.
///
/// An untyped value keeps its spelling, because the label `1.10` may be a version. So it joins a text with that spelling.
pub fn identity(value: Value<'_>) -> Cow<'_, str> {
    if let Some(time) = value.to_time() {
        return time.to_string().into();
    }
    match value {
        Value::Json(text) if text.contains(['.', 'e', 'E', '-']) => {
            Number::parse(text).map_or(text.into(), |number| number.to_string().into())
        }
        other => other.to_text(),
    }
}

/// For the index: texts of which a line contains one if it has a field that equals this text. `None` if there are too many.
pub fn spellings(text: &str) -> Option<Vec<String>> {
    let value = Value::Text(text);
    if value.to_time().is_some() {
        return None;
    }
    if value.to_truth().is_none() || matches!(text, "true" | "false") {
        return Some(vec![text.to_owned()]);
    }
    // `12345670.0` has the word `12345670`. Java prints this float as `1.234567E7`, and C as `1.234567e+07`.
    let significant = text.trim_end_matches('0');
    let is_id = text.len() >= MIN_INDEXED_DIGITS
        && significant.len() >= MIN_SIGNIFICANT_DIGITS
        && !text.starts_with('0')
        && text.bytes().all(|byte| byte.is_ascii_digit());
    let (first, fraction) = significant.split_at_checked(1).filter(|_| is_id)?;
    let exponent = text.len() - 1;
    Some(vec![
        text.to_owned(),
        format!("{first}.{fraction}E{exponent}"),
        format!("{first}.{fraction}e+{exponent:02}"),
    ])
}

#[cfg(test)]
pub(crate) mod tests {
    use Value::{Json, Text, Untyped};

    use super::*;

    /// Ascending. The values of a list have the same rank.
    pub(crate) const SORTED: &[&[Value<'static>]] = &[
        &[Json("false"), Value::Boolean(false)],
        &[Json("true")],
        &[Json("-1e300")],
        &[Json("-9007199254740993")],
        &[Json("-9007199254740992")],
        &[Json("-0"), Json("0.0"), Untyped("0")],
        &[Json("1"), Value::Number(Number::Integer(1))],
        &[Json("2.50"), Untyped("2.5"), Untyped("2.50"), Value::Number(Number::Float(2.5))],
        &[Json("10"), Json("10.0"), Json("1e1"), Untyped("010")],
        &[Json("9007199254740992"), Json("9007199254740992.0")],
        &[Untyped("9007199254740993")],
        &[Text("0001-01-01T00:00:00Z")],
        &[Text("1970-01-01"), Value::Time(Time(0))],
        &[Text("2026-03-10T07:00:00+01:00"), Untyped("2026-03-10 06:00")],
        &[Text("2026-03-10T06:00:00.5Z")],
        &[Text("")],
        &[Text("10")],
        &[Text("2.50")],
        &[Text("9")],
        &[Text("True"), Untyped("True")],
        &[Text("a"), Untyped("a")],
        &[Json("{}")],
    ];

    #[test]
    fn ranks_and_their_bytes_have_one_order() {
        let encode = |value| {
            let mut bytes = Vec::new();
            Rank::of(value).encode(&mut bytes);
            bytes
        };
        let placed = || (0..).zip(SORTED).flat_map(|(place, all)| all.iter().map(move |one| (place, *one)));
        for (place, value) in placed() {
            for (other_place, other) in placed() {
                let expected = usize::cmp(&place, &other_place);
                assert_eq!(Rank::of(value).cmp(&Rank::of(other)), expected, "{value:?} {other:?}");
                assert_eq!(encode(value).cmp(&encode(other)), expected, "{value:?} {other:?}");
            }
            let mut bytes = Vec::new();
            Rank::encode_with_value(value, &mut bytes);
            assert_eq!(Rank::decode_value(&bytes).unwrap().to_text(), value.to_text());
        }
    }

    #[test]
    fn texts_are_converted_only_for_other_types() {
        let five = Value::Number(Number::Integer(5));
        for (left, right, order, is_equal) in [
            (Text("10"), Text("9"), Some(Ordering::Less), Some(false)),
            (Text("10"), Json("9"), Some(Ordering::Greater), Some(false)),
            (Text("2.5"), Json("2.50"), Some(Ordering::Equal), Some(true)),
            (Text("1.1"), Untyped("1.10"), Some(Ordering::Equal), Some(false)),
            (Untyped("10"), Untyped("10.0"), Some(Ordering::Equal), Some(true)),
            (Text("True"), Json("true"), Some(Ordering::Equal), Some(true)),
            (Json("2"), Value::Boolean(true), Some(Ordering::Greater), Some(false)),
            (Text("05"), five, Some(Ordering::Equal), Some(true)),
            (Text("a"), five, None, None),
            (Text("a"), Json("5"), Some(Ordering::Greater), Some(false)),
        ] {
            assert_eq!((compare(left, right), equals(left, right)), (order, is_equal), "{left:?} {right:?}");
            assert_eq!(compare(right, left), order.map(Ordering::reverse), "{right:?} {left:?}");
        }
    }

    #[test]
    fn groups_merge_numbers_of_json_and_times() {
        let same = |left, right| identity(left) == identity(right);
        assert!(same(Json("503.0"), Json("5.03e2")) && same(Json("503.0"), Untyped("503")));
        assert!(same(Text("2026-03-10T07:00:00+01:00"), Text("2026-03-10 06:00")));
        assert!(same(Text("1.10"), Untyped("1.10")));
        assert!(!same(Text("1.10"), Text("1.1")) && !same(Untyped("1.10"), Untyped("1.1")));
    }

    #[test]
    fn only_long_integers_are_looked_up() {
        assert_eq!(spellings("r-41").unwrap(), ["r-41"]);
        assert_eq!(spellings("12345670").unwrap(), ["12345670", "1.234567E7", "1.234567e+07"]);
        assert_eq!(["503", "1000000", "1234567.5", "True", "2026-03-10"].map(spellings), [const { None }; 5]);
    }
}
