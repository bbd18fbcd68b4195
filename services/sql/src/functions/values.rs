//! Reads arrays of any type as values, and writes values into arrays.
//!
//! Arrow has no type for values that differ from row to row, so they travel as bytes. DataFusion must never compare these bytes:
//! `typing` and `plan::equality` put a function around them wherever it would.

use std::sync::Arc;

use datafusion::arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, BooleanArray, Float64Array, GenericBinaryBuilder, Int64Array,
    LargeBinaryArray, OffsetSizeTrait, StringArray, TimestampNanosecondArray,
};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{
    DataType, Int64Type, IntervalMonthDayNano, IntervalMonthDayNanoType, IntervalUnit, TimeUnit,
};
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ColumnarValue;
use larch_types::Span;
use larch_values::{Number, Time, Value};

use crate::columns::{COMPUTED, FIELD, TIME};

/// The types that behave alike.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    /// [`FIELD`] or [`COMPUTED`].
    Dynamic,
    Text,
    Integer,
    Float,
    Boolean,
    Time,
    /// The difference of two times.
    Duration,
    Interval,
    Other,
}

#[derive(Debug)]
pub(crate) struct Values {
    array: TypedArray,
    /// Whether the array has one value for all rows.
    is_constant: bool,
    rows: usize,
}

#[derive(Debug)]
enum TypedArray {
    Fields(BinaryArray),
    Computed(LargeBinaryArray),
    Texts(StringArray),
    Integers(Int64Array),
    Floats(Float64Array),
    Booleans(BooleanArray),
    Times(TimestampNanosecondArray),
}

impl Class {
    pub(crate) fn of(data_type: &DataType) -> Self {
        match data_type {
            &FIELD | &COMPUTED => Self::Dynamic,
            DataType::Utf8 | DataType::Utf8View | DataType::LargeUtf8 => Self::Text,
            DataType::Boolean => Self::Boolean,
            DataType::Timestamp(..) | DataType::Date32 | DataType::Date64 => Self::Time,
            DataType::Duration(_) => Self::Duration,
            DataType::Interval(_) => Self::Interval,
            other if other.is_integer() => Self::Integer,
            other if other.is_numeric() => Self::Float,
            _ => Self::Other,
        }
    }

    pub(crate) const fn is_number(self) -> bool {
        matches!(self, Self::Integer | Self::Float)
    }
}

impl Values {
    /// Lengths of time become seconds.
    pub(crate) fn of_array(array: &ArrayRef) -> Result<Self> {
        let typed = match Class::of(array.data_type()) {
            Class::Dynamic if *array.data_type() == FIELD => TypedArray::Fields(array.as_binary().clone()),
            Class::Dynamic => TypedArray::Computed(array.as_binary().clone()),
            Class::Integer => TypedArray::Integers(cast(array, &DataType::Int64)?.as_primitive().clone()),
            Class::Float => TypedArray::Floats(cast(array, &DataType::Float64)?.as_primitive().clone()),
            Class::Boolean => TypedArray::Booleans(array.as_boolean().clone()),
            Class::Time => TypedArray::Times(cast(array, &TIME)?.as_primitive().clone()),
            Class::Duration => {
                let nanos = cast(&cast(array, &DataType::Duration(TimeUnit::Nanosecond))?, &DataType::Int64)?;
                TypedArray::Floats(nanos.as_primitive::<Int64Type>().unary(|nanos| nanos as f64 / 1e9))
            }
            Class::Interval => {
                let lengths = cast(array, &DataType::Interval(IntervalUnit::MonthDayNano))?;
                TypedArray::Floats(lengths.as_primitive::<IntervalMonthDayNanoType>().try_unary(to_seconds)?)
            }
            Class::Text | Class::Other => {
                TypedArray::Texts(cast(array, &DataType::Utf8)?.as_string().clone())
            }
        };
        Ok(Self { array: typed, is_constant: false, rows: array.len() })
    }

    pub(super) fn of_argument(argument: &ColumnarValue, rows: usize) -> Result<Self> {
        match argument {
            ColumnarValue::Array(array) => Self::of_array(array),
            ColumnarValue::Scalar(one) => {
                Ok(Self { is_constant: true, rows, ..Self::of_array(&one.to_array()?)? })
            }
        }
    }

    pub(super) const fn is_constant(&self) -> bool {
        self.is_constant
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = Option<Value<'_>>> {
        (0..self.rows).map(|row| self.get(row))
    }

    /// Ignores NULL, but needs at least one other value.
    pub(super) fn are_all(&self, test: impl Fn(Value<'_>) -> bool) -> bool {
        let mut present = self.iter().flatten().peekable();
        present.peek().is_some() && present.all(test)
    }

    pub(crate) fn get(&self, row: usize) -> Option<Value<'_>> {
        let row = if self.is_constant { 0 } else { row };
        match &self.array {
            TypedArray::Fields(all) => Value::decode(all.is_valid(row).then(|| all.value(row))?),
            TypedArray::Computed(all) => Value::decode(all.is_valid(row).then(|| all.value(row))?),
            TypedArray::Texts(all) => all.is_valid(row).then(|| Value::Text(all.value(row))),
            TypedArray::Integers(all) => {
                all.is_valid(row).then(|| Value::Number(Number::Integer(all.value(row).into())))
            }
            TypedArray::Floats(all) => {
                all.is_valid(row).then(|| Value::Number(Number::from_float(all.value(row))))
            }
            TypedArray::Booleans(all) => all.is_valid(row).then(|| Value::Boolean(all.value(row))),
            TypedArray::Times(all) => all.is_valid(row).then(|| Value::Time(Time(all.value(row).into()))),
        }
    }
}

/// Returns a [`FIELD`] for `i32`, and a [`COMPUTED`] for `i64`.
pub(crate) fn encode_values<'v, Offset: OffsetSizeTrait>(
    values: impl Iterator<Item = Option<Value<'v>>>,
) -> ArrayRef {
    let mut array = GenericBinaryBuilder::<Offset>::with_capacity(values.size_hint().0, 0);
    let mut bytes = Vec::new();
    for value in values {
        bytes.clear();
        array.append_option(value.map(|value| {
            value.encode(&mut bytes);
            &bytes
        }));
    }
    Arc::new(array.finish())
}

pub(super) fn encode_numbers(numbers: impl IntoIterator<Item = Option<Number>>) -> ArrayRef {
    encode_values::<i64>(numbers.into_iter().map(|number| number.map(Value::Number)))
}

fn to_seconds(length: IntervalMonthDayNano) -> Result<f64> {
    if length.months != 0 {
        return exec_err!("a month or a year has no fixed length; write it in days");
    }
    Ok((f64::from(length.days) * Span::from_days(1).nanos() as f64 + length.nanoseconds as f64) / 1e9)
}
