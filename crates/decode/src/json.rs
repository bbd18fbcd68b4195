//! Decodes both JSON formats in a streaming way, without an intermediate tree.
//!
//! Data after the first JSON value is ignored. Unknown keys are skipped without recursion. Strings can be
//! invalid UTF-8; strings without escapes are slices of the body.

mod entry;
mod stream;

use std::fmt;

use bytes::Bytes;
use serde::de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::seeds::{AnyValue, Key, ObjectValue};
use super::{Allowance, DecodeError};
use crate::pushed::PushedStream;
use stream::StreamVisitor;

/// The JSON format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// `stream` and `values`. `labels` and `entries` work too, for clients that send the old format to the
    /// new endpoint.
    V1,
    /// `labels` and `entries`.
    Legacy,
}

/// Decodes a push.
pub fn read_json(
    body: &Bytes,
    dialect: Dialect,
    allowance: &Allowance<'_>,
) -> Result<Vec<PushedStream>, DecodeError> {
    let reading = ParseContext { body, dialect, allowance };
    let mut deserializer = serde_json::Deserializer::from_slice(reading.body);
    AnyValue(PushVisitor(&reading)).deserialize(&mut deserializer).map_err(|error| allowance.explain(&error))
}

/// State shared by all deserializers of one push.
struct ParseContext<'b> {
    body: &'b Bytes,
    dialect: Dialect,
    allowance: &'b Allowance<'b>,
}

impl ParseContext<'_> {
    fn take_one<E: Error>(&self) -> Result<(), E> {
        self.allowance.take_one().map_err(E::custom)
    }
}

/// `null` or an object.
struct PushVisitor<'r>(&'r ParseContext<'r>);

impl<'de> Visitor<'de> for PushVisitor<'_> {
    type Value = Vec<PushedStream>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with the key streams")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Vec::new())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut streams = Vec::new();
        while let Some(key) = map.next_key_seed(Key::in_any_case(&["streams"]))? {
            match key {
                Some(_) => map.next_value_seed(AnyValue(StreamsVisitor(self.0, &mut streams)))?,
                None => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok(streams)
    }
}

/// `null` or an array of streams.
struct StreamsVisitor<'r>(&'r ParseContext<'r>, &'r mut Vec<PushedStream>);

impl<'de> Visitor<'de> for StreamsVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of streams")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(stream) = list.next_element_seed(ObjectValue(StreamVisitor(self.0)))? {
            self.0.take_one()?;
            self.1.push(stream);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
