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
use std::hash::BuildHasher;

use foldhash::fast::FixedState;

use crate::number::Number;
use crate::time::Time;
use crate::value::Value;

/// The index has only numbers of at least this many digits.
const MIN_INDEXED_DIGITS: usize = 7;

/// Rounder numbers have too many spellings with an exponent.
const MIN_SIGNIFICANT_DIGITS: usize = 5;

/// The place of a value in `ORDER BY`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank<'t> {
    Boolean(bool),
    Number(Number),
    Time(Time),
    Text(&'t str),
}

impl<'t> Rank<'t> {
    /// The size of an encoded rank, unless it is a text.
    pub(crate) const BYTES: usize = 1 + 8 + 16;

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
            Self::Boolean(truth) => (1, (truth.into(), 0)),
            Self::Number(number) => (2, number.sort_key()),
            Self::Time(time) => (3, (0, time.0)),
            Self::Text(text) => {
                out.push(4);
                out.extend_from_slice(text.as_bytes());
                return;
            }
        };
        out.push(class);
        out.extend(high.to_be_bytes());
        out.extend((low ^ i128::MIN).to_be_bytes());
    }
}

/// For `<` and `>`. `None` if one value is a number or a boolean and the other does not convert, or likewise for a computed time.
pub fn compare(left: Value<'_>, right: Value<'_>) -> Option<Ordering> {
    let as_numbers = || Some(left.to_number()?.cmp(&right.to_number()?));
    let as_booleans = || Some(left.to_truth()?.cmp(&right.to_truth()?));
    let as_texts = || left.written().cmp(&right.written());
    match (left, right) {
        (Value::Number(_), _) | (_, Value::Number(_)) => return as_numbers(),
        (Value::Time(_), _) | (_, Value::Time(_)) => return Some(left.to_time()?.cmp(&right.to_time()?)),
        (Value::Boolean(_), _) | (_, Value::Boolean(_)) => return as_booleans(),
        _ => {}
    }
    match (Rank::of(left), Rank::of(right)) {
        (Rank::Number(left), Rank::Number(right)) => Some(left.cmp(&right)),
        (Rank::Time(left), Rank::Time(right)) => Some(left.cmp(&right)),
        (Rank::Boolean(_), _) | (_, Rank::Boolean(_)) => as_booleans(),
        // An id in logfmt may happen to have only digits.
        (Rank::Number(_), _) | (_, Rank::Number(_)) if is_untyped_and_text(left, right) => {
            as_numbers().or_else(|| Some(as_texts()))
        }
        (Rank::Number(_), _) | (_, Rank::Number(_)) => as_numbers(),
        // Also for a time and the beginning of one, such as `2026-03`.
        _ => Some(as_texts()),
    }
}

/// For `=` and `IN`. `None` if one value is computed, and the other does not convert to its type.
pub fn equals(left: Value<'_>, right: Value<'_>) -> Option<bool> {
    let (Some(text), Some(other)) = (left.written(), right.written()) else {
        return compare(left, right).map(Ordering::is_eq);
    };
    if is_untyped_and_text(left, right) {
        return Some(text == other || Time::parse(text).is_some_and(|time| Time::parse(other) == Some(time)));
    }
    Some(compare(left, right) == Some(Ordering::Equal))
}

/// Equal values have the same one.
pub fn equality_hash(value: Value<'_>) -> u64 {
    let state = FixedState::default();
    if let Some(number) = value.to_truth() {
        return state.hash_one(number.sort_key());
    }
    value.to_time().map_or_else(|| state.hash_one(value.written()), |time| state.hash_one(time))
}

/// Values with the same identity form one group.
///
/// Equality cannot serve for that: `"1.1"` and `"1.10"` differ, although each equals the number 1.1. So only times and the
/// numbers of JSON lose their spelling here.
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
    // `12345670.0` has the word `12345670`. Java prints this float as `1.234567E7`, and C as `1.234567e+07`, padded to six decimals.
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
        format!("{first}.{fraction:0<6}e+{exponent:02}"),
    ])
}

const fn is_untyped_and_text(left: Value<'_>, right: Value<'_>) -> bool {
    matches!((left, right), (Value::Text(_), Value::Untyped(_)) | (Value::Untyped(_), Value::Text(_)))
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
            (Text("-"), Json("5"), None, Some(false)),
            (Text("a"), Untyped("5"), Some(Ordering::Greater), Some(false)),
            (Text("2026-03"), Text("2026-03-10"), Some(Ordering::Less), Some(false)),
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
