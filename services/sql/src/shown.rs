//! Converts the columns of a result to the five types that all formats have.
//!
//! `max(x)` is a text for routes and a number for durations, so the values of such a column decide its type.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, AsArray, Float64Array, Int64Array, RecordBatch, StringArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Field, Float64Type, Schema, SchemaRef, TimeUnit};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use larch_proto::sql::Format;
use larch_values::{Number, Rank, Value};

use crate::columns::COMPUTED;
use crate::functions::{Class, Values};

/// `head` has the first rows, or all of them.
pub(crate) fn shown_schema(
    schema: &Schema,
    head: &[RecordBatch],
    is_complete: bool,
    format: Format,
) -> Result<SchemaRef> {
    let mut fields = Vec::new();
    for (index, field) in schema.fields().iter().enumerate() {
        let shown = match Class::of(field.data_type()) {
            _ if needs_values(field, format) => {
                let columns = head.iter().map(|batch| Values::of_array(batch.column(index)));
                infer_type(&columns.collect::<Result<Vec<_>>>()?, is_complete)
            }
            Class::Boolean => DataType::Boolean,
            Class::Time => DataType::Timestamp(TimeUnit::Nanosecond, Some("UTC".into())),
            Class::Integer => DataType::Int64,
            Class::Float | Class::Duration => DataType::Float64,
            Class::Dynamic | Class::Text | Class::Interval | Class::Other => DataType::Utf8,
        };
        fields.push(Field::new(field.name(), shown, true));
    }
    Ok(Arc::new(Schema::new(fields)))
}

/// Whether only its values tell its type. CSV has no types.
pub(crate) fn needs_values(field: &Field, format: Format) -> bool {
    *field.data_type() == COMPUTED && format != Format::Csv
}

/// For the format `json`.
pub(crate) const fn type_name(shown: &DataType) -> &'static str {
    match shown {
        DataType::Boolean => "boolean",
        DataType::Timestamp(..) => "timestamp",
        DataType::Int64 => "integer",
        DataType::Float64 => "float",
        _ => "text",
    }
}

pub(crate) fn convert(array: &ArrayRef, shown: &Field, format: Format) -> Result<ArrayRef> {
    let converted = match Class::of(array.data_type()) {
        Class::Dynamic | Class::Duration => convert_values(&Values::of_array(array)?, shown)?,
        _ => cast(array, shown.data_type())?,
    };
    // The writer would make it NULL.
    if matches!(format, Format::Json | Format::JsonLines)
        && let Some(floats) = converted.as_primitive_opt::<Float64Type>()
        && let Some(float) = floats.iter().flatten().find(|float| !float.is_finite())
    {
        return exec_err!(
            "the column {} has the value {float}, which JSON cannot hold; use the format csv",
            shown.name()
        );
    }
    Ok(converted)
}

fn infer_type(columns: &[Values], is_complete: bool) -> DataType {
    let mut integers = Vec::new();
    let mut has_floats = false;
    for value in columns.iter().flat_map(Values::iter).flatten() {
        match shown_number(value) {
            Some(Number::Integer(integer)) => integers.push(integer),
            Some(Number::Float(_)) => has_floats = true,
            None => return DataType::Utf8,
        }
    }
    let has_large = integers.iter().any(|integer| Number::Integer(*integer).is_large_integer());
    // Later rows may have fractions.
    if !has_large && (has_floats || integers.is_empty() || !is_complete) {
        return DataType::Float64;
    }
    if !has_floats && integers.iter().all(|integer| i64::try_from(*integer).is_ok()) {
        DataType::Int64
    } else {
        DataType::Utf8
    }
}

/// A postcode such as `00501` and a hash such as `12e34` stay texts, unless JSON says otherwise.
fn shown_number(value: Value<'_>) -> Option<Number> {
    match (value, Rank::of(value)) {
        (Value::Untyped(text), _) if matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..] | [b'+', ..]) => None,
        (Value::Untyped(text), _) if text.contains(['e', 'E']) && !text.contains(['.', '+', '-']) => None,
        (_, Rank::Number(number)) => Some(number),
        _ => None,
    }
}

fn convert_values(values: &Values, shown: &Field) -> Result<ArrayRef> {
    let misfit = |value: Value<'_>| {
        exec_datafusion_err!(
            "the column {} began with values of the type {}, but then has {}; cast it with ::text or ::float",
            shown.name(),
            type_name(shown.data_type()),
            value.to_text()
        )
    };
    let to_integer = |value| match shown_number(value) {
        Some(Number::Integer(integer)) => i64::try_from(integer).map_err(|_| misfit(value)),
        _ => Err(misfit(value)),
    };
    let to_float = |value| match shown_number(value) {
        Some(number) if !number.is_large_integer() => Ok(number.to_float()),
        _ => Err(misfit(value)),
    };
    Ok(match shown.data_type() {
        DataType::Int64 => Arc::new(
            values.iter().map(|value| value.map(to_integer).transpose()).collect::<Result<Int64Array>>()?,
        ),
        DataType::Float64 => Arc::new(
            values.iter().map(|value| value.map(to_float).transpose()).collect::<Result<Float64Array>>()?,
        ),
        _ => Arc::new(values.iter().map(|value| value.map(Value::to_text)).collect::<StringArray>()),
    })
}
