//! Converts values to one type.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, Float64Array, Int64Array, StringArray, TimestampNanosecondArray};
use datafusion::common::exec_err;
use datafusion::error::Result;
use larch_values::{Number, Value};

use super::values::Values;
use crate::connection::NO_NUMBERS;

pub(super) fn to_texts(values: &Values) -> ArrayRef {
    Arc::new(values.iter().map(|value| value.map(Value::to_text)).collect::<StringArray>())
}

pub(super) fn to_floats(values: &Values) -> ArrayRef {
    Arc::new(values.iter().map(|value| Some(value?.to_number()?.to_float())).collect::<Float64Array>())
}

pub(super) fn to_exact_floats(values: &Values) -> Result<ArrayRef> {
    let mut numbers = values.iter().filter_map(|value| value?.to_number());
    if let Some(large) = numbers.find(|number| number.is_large_integer()) {
        return exec_err!(
            "{large} would lose digits as a float; cast it with ::bigint to keep them, or with ::float"
        );
    }
    Ok(to_floats(values))
}

pub(super) fn to_integers(values: &Values) -> ArrayRef {
    Arc::new(values.iter().map(|value| to_integer(value?)).collect::<Int64Array>())
}

/// Some databases count a negative position from the end, and others go on before the start.
pub(super) fn to_positions(values: &Values) -> Result<ArrayRef> {
    if let Some(negative) =
        values.iter().filter_map(|value| to_integer(value?)).find(|position| *position < 0)
    {
        return exec_err!(
            "substr takes no negative start or length such as {negative}; use right() for the end of a text"
        );
    }
    Ok(to_integers(values))
}

/// One field that is no time gives NULL, but a statement that has computed a number has made a mistake.
pub(super) fn to_times(values: &Values) -> Result<ArrayRef> {
    if values.iter().any(|value| matches!(value, Some(Value::Number(_)))) {
        return exec_err!(
            "a number is no time; convert it with from_unixtime(), and note that the difference of two fields is in seconds"
        );
    }
    let times = values.iter().map(|value| i64::try_from(value?.to_time()?.0).ok());
    Ok(Arc::new(times.collect::<TimestampNanosecondArray>()))
}

/// A single value that is no number is expected, but not a batch without any.
pub(super) fn number_warning(values: &Values) -> Option<&'static str> {
    values.are_all(|value| value.to_number().is_none()).then_some(NO_NUMBERS)
}

/// As in DuckDB and PostgreSQL, half of a float goes to the even neighbour, and half of a decimal text away from zero.
fn to_integer(value: Value<'_>) -> Option<i64> {
    if let Some(digits) = value.written().and_then(|text| text.strip_prefix("0x")) {
        return i64::from_str_radix(digits, 16).ok();
    }
    let rounded = match value.to_number()? {
        Number::Float(float) if matches!(value, Value::Text(_)) => float.round() as i128,
        Number::Float(float) if !float.is_nan() => float.round_ties_even() as i128,
        Number::Float(_) => return None,
        Number::Integer(integer) => integer,
    };
    rounded.try_into().ok()
}
