//! Decodes OTLP logs as JSON in a streaming way.
//!
//! Keys can be in lowerCamelCase or snake_case. Unknown keys are skipped without recursion, and null fields
//! count as missing. Data after the first JSON value is ignored.

mod scalar;

use std::fmt;

use bytes::Bytes;
use serde::de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::{Attribute, RECORD_ELEMENTS, Record, ResourceLogs, Scope, ScopeLogs, Value};
use crate::seeds::{AnyValue, Key, OrNull, Raw, StringValue};
use crate::{Allowance, DecodeError};
use scalar::{Base64, Double, HexId, Integer, Severity};

/// Decodes an `ExportLogsServiceRequest`.
pub fn read_otlp_json(body: &Bytes, allowance: &Allowance<'_>) -> Result<Vec<ResourceLogs>, DecodeError> {
    let reading = ParseContext { body, allowance };
    let mut request = Request::default();
    let mut deserializer = serde_json::Deserializer::from_slice(reading.body);
    AnyValue(Object(&reading, &mut request))
        .deserialize(&mut deserializer)
        .map_err(|error| allowance.explain(&error))?;
    Ok(request.0)
}

/// State shared by all deserializers of one request.
struct ParseContext<'b> {
    body: &'b Bytes,
    allowance: &'b Allowance<'b>,
}

/// A message whose fields are deserialized one by one.
trait Fields<'de>: Default {
    const KEYS: &'static [&'static str];
    /// Number of elements that the message counts as in a list.
    const ELEMENTS: u32 = 1;

    /// Deserializes the field with this index.
    fn read<A: MapAccess<'de>>(&mut self, key: usize, field: Field<'_, A>) -> Result<(), A::Error>;
}

#[derive(Default)]
struct Request(Vec<ResourceLogs>);

impl<'de> Fields<'de> for Request {
    const KEYS: &'static [&'static str] = &["resourceLogs"];

    fn read<A: MapAccess<'de>>(&mut self, _: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        field.list(&mut self.0)
    }
}

impl<'de> Fields<'de> for ResourceLogs {
    const KEYS: &'static [&'static str] = &["resource", "scopeLogs"];

    fn read<A: MapAccess<'de>>(&mut self, key: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        match key {
            0 => {
                let mut resource = Resource::default();
                field.object(&mut resource)?;
                self.attributes.extend(resource.0);
                Ok(())
            }
            _ => field.list(&mut self.scopes),
        }
    }
}

#[derive(Default)]
struct Resource(Vec<Attribute>);

impl<'de> Fields<'de> for Resource {
    const KEYS: &'static [&'static str] = &["attributes"];

    fn read<A: MapAccess<'de>>(&mut self, _: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        field.list(&mut self.0)
    }
}

impl<'de> Fields<'de> for ScopeLogs {
    const KEYS: &'static [&'static str] = &["scope", "logRecords"];

    fn read<A: MapAccess<'de>>(&mut self, key: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        match key {
            0 => field.object(&mut self.scope),
            _ => field.list(&mut self.records),
        }
    }
}

impl<'de> Fields<'de> for Scope {
    const KEYS: &'static [&'static str] = &["name", "version", "attributes", "droppedAttributesCount"];

    fn read<A: MapAccess<'de>>(&mut self, key: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        match key {
            0 => self.name = field.text()?,
            1 => self.version = field.text()?,
            2 => field.list(&mut self.attributes)?,
            _ => self.dropped_attributes = field.integer()?,
        }
        Ok(())
    }
}

impl<'de> Fields<'de> for Record {
    const KEYS: &'static [&'static str] = &[
        "timeUnixNano",
        "observedTimeUnixNano",
        "severityNumber",
        "severityText",
        "body",
        "attributes",
        "droppedAttributesCount",
        "flags",
        "traceId",
        "spanId",
        "eventName",
    ];
    const ELEMENTS: u32 = RECORD_ELEMENTS;

    fn read<A: MapAccess<'de>>(&mut self, key: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        match key {
            0 => self.time = field.integer()?,
            1 => self.observed = field.integer()?,
            2 => self.severity_number = field.map.next_value_seed(AnyValue(Severity))?,
            3 => self.severity_text = field.text()?,
            4 => field.object(&mut self.body)?,
            5 => field.list(&mut self.attributes)?,
            6 => self.dropped_attributes = field.integer()?,
            7 => self.flags = field.integer()?,
            8 => self.trace_id = field.encoded(HexId { digits: 32 })?,
            // Span ids have 16 digits.
            9 => self.span_id = field.encoded(HexId { digits: 16 })? as u64,
            _ => self.event_name = field.text()?,
        }
        Ok(())
    }
}

impl<'de> Fields<'de> for Attribute {
    const KEYS: &'static [&'static str] = &["key", "value"];

    fn read<A: MapAccess<'de>>(&mut self, key: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        match key {
            0 => self.key = field.text()?,
            _ => field.object(&mut self.value)?,
        }
        Ok(())
    }
}

impl<'de> Fields<'de> for Value {
    const KEYS: &'static [&'static str] =
        &["stringValue", "boolValue", "intValue", "doubleValue", "arrayValue", "kvlistValue", "bytesValue"];

    fn read<A: MapAccess<'de>>(&mut self, key: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        match key {
            0 => *self = Self::Text(field.text()?),
            1 => *self = Self::Bool(field.map.next_value::<Option<bool>>()?.unwrap_or_default()),
            2 => *self = Self::Int(field.integer()?),
            3 => *self = Self::Double(field.map.next_value_seed(AnyValue(Double))?),
            4 => {
                let mut list = Values::default();
                field.object(&mut list)?;
                *self = Self::List(list.0);
            }
            5 => {
                let mut list = Values::default();
                field.object(&mut list)?;
                *self = Self::Map(list.0);
            }
            _ => *self = Self::Bytes(field.encoded(Base64)?),
        }
        Ok(())
    }
}

/// `ArrayValue` and `KeyValueList`.
struct Values<T>(Vec<T>);

impl<T> Default for Values<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<'de, T: Fields<'de>> Fields<'de> for Values<T> {
    const KEYS: &'static [&'static str] = &["values"];

    fn read<A: MapAccess<'de>>(&mut self, _: usize, field: Field<'_, A>) -> Result<(), A::Error> {
        field.list(&mut self.0)
    }
}

/// The value of the key that was just read. `null` gives the default of each type.
struct Field<'f, A> {
    map: &'f mut A,
    reading: &'f ParseContext<'f>,
}

impl<'de, A: MapAccess<'de>> Field<'_, A> {
    fn object<T: Fields<'de>>(self, message: &mut T) -> Result<(), A::Error> {
        self.map.next_value_seed(AnyValue(Object(self.reading, message)))
    }

    fn list<T: Fields<'de>>(self, messages: &mut Vec<T>) -> Result<(), A::Error> {
        self.map.next_value_seed(AnyValue(List(self.reading, messages)))
    }

    fn text(self) -> Result<Bytes, A::Error> {
        Ok(self.map.next_value_seed(OrNull(Raw(self.reading.body)))?.unwrap_or_default())
    }

    /// Reads a string in an encoding such as base64.
    fn encoded<V: Visitor<'de, Value: Default>>(self, encoding: V) -> Result<V::Value, A::Error> {
        Ok(self.map.next_value_seed(OrNull(StringValue(encoding)))?.unwrap_or_default())
    }

    fn integer<T: TryFrom<i128>>(self) -> Result<T, A::Error> {
        let number = self.map.next_value_seed(AnyValue(Integer))?;
        T::try_from(number).map_err(|_| A::Error::custom(format_args!("the number {number} is out of range")))
    }
}

/// `null` or an object.
struct Object<'r, T>(&'r ParseContext<'r>, &'r mut T);

impl<'de, T: Fields<'de>> Visitor<'de> for Object<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an object with the keys {}", T::KEYS.join(", "))
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let Self(reading, message) = self;
        while let Some(key) = map.next_key_seed(Key { known: T::KEYS, is: is_key })? {
            match key {
                Some(key) => message.read(key, Field { map: &mut map, reading })?,
                None => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok(())
    }
}

/// `null` or an array of objects.
struct List<'r, T>(&'r ParseContext<'r>, &'r mut Vec<T>);

impl<'de, T: Fields<'de>> Visitor<'de> for List<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        loop {
            let mut element = T::default();
            if list.next_element_seed(AnyValue(Object(self.0, &mut element)))?.is_none() {
                return Ok(());
            }
            self.0.allowance.take(T::ELEMENTS).map_err(A::Error::custom)?;
            self.1.push(element);
        }
    }
}

/// Compares a key with a name in lowerCamelCase or snake_case.
fn is_key(camel: &[u8], key: &[u8]) -> bool {
    if camel == key {
        return true;
    }
    let snake = camel.iter().flat_map(|byte| {
        let underscore = byte.is_ascii_uppercase().then_some(b'_');
        underscore.into_iter().chain([byte.to_ascii_lowercase()])
    });
    snake.eq(key.iter().copied())
}

#[cfg(test)]
mod tests;
