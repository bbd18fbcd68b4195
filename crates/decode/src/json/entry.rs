//! Decodes a row in either format.

use std::fmt;

use bytes::Bytes;
use serde::de::{Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::ParseContext;
use crate::pushed::{PushedEntry, PushedPair, PushedTime};
use crate::seeds::{Key, ObjectValue, OrNull, Raw, StringValue};

/// `[time, line, metadata, …]`, or `null`.
pub(super) struct EntryVisitor<'r>(pub(super) &'r ParseContext<'r>);

impl<'de> Visitor<'de> for EntryVisitor<'_> {
    type Value = Option<PushedEntry>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of a time and a line")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        let time = list.next_element_seed(StringValue(Nanos))?.unwrap_or(PushedTime::MISSING);
        let line = list.next_element_seed(Raw(self.0.body))?.unwrap_or_default();
        let metadata = list.next_element_seed(ObjectValue(MetadataVisitor(self.0)))?.unwrap_or_default();
        while list.next_element::<IgnoredAny>()?.is_some() {}
        Ok(Some(PushedEntry { time, line, metadata, record: 0 }))
    }
}

/// Deserializes nanoseconds from a string.
struct Nanos;

impl Visitor<'_> for Nanos {
    type Value = PushedTime;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string of nanoseconds")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<PushedTime, E> {
        // Loki rejects a leading plus, which Rust accepts.
        let number = text.parse().ok().filter(|_| !text.starts_with('+'));
        number.map(PushedTime::from_nanos).ok_or_else(|| E::custom("a time is no whole number"))
    }
}

/// Deserializes an object of strings. Duplicate names are kept.
struct MetadataVisitor<'r>(&'r ParseContext<'r>);

impl<'de> Visitor<'de> for MetadataVisitor<'_> {
    type Value = Vec<PushedPair>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of metadata")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut pairs = Vec::new();
        while let Some(name) = map.next_key_seed(Raw(self.0.body))? {
            let value = map.next_value_seed(Raw(self.0.body))?;
            self.0.take_one()?;
            pairs.push(PushedPair { name, value });
        }
        Ok(pairs)
    }
}

/// Deserializes `{"ts": …, "line": …, "structuredMetadata": …}` or `null`. Null fields count as missing.
pub(super) struct LegacyEntryVisitor<'r>(pub(super) &'r ParseContext<'r>);

impl<'de> Visitor<'de> for LegacyEntryVisitor<'_> {
    type Value = Option<PushedEntry>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with the keys ts and line")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut entry =
            PushedEntry { time: PushedTime::MISSING, line: Bytes::new(), metadata: Vec::new(), record: 0 };
        while let Some(key) = map.next_key_seed(Key::in_any_case(&["ts", "line", "structuredMetadata"]))? {
            match key {
                Some(0) => {
                    entry.time =
                        map.next_value_seed(OrNull(StringValue(Rfc3339)))?.unwrap_or(PushedTime::MISSING)
                }
                Some(1) => entry.line = map.next_value_seed(OrNull(Raw(self.0.body)))?.unwrap_or_default(),
                Some(2) => {
                    entry.metadata = map
                        .next_value_seed(OrNull(ObjectValue(MetadataVisitor(self.0))))?
                        .unwrap_or_default();
                }
                _ => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok(Some(entry))
    }
}

/// Deserializes an RFC 3339 time with any offset and up to nine fractional digits.
struct Rfc3339;

impl Visitor<'_> for Rfc3339 {
    type Value = PushedTime;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string with an RFC 3339 time")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<PushedTime, E> {
        let time: jiff::Timestamp = text.parse().map_err(|_| E::custom("a time is not of RFC 3339"))?;
        let nanos = time.as_nanosecond();
        let seconds = nanos.div_euclid(NANOS_PER_SECOND);
        let below_second = nanos.rem_euclid(NANOS_PER_SECOND);
        // Both values are in range, because jiff supports the years -9999 to 9999.
        PushedTime::new(seconds as i64, below_second as i32).map_err(E::custom)
    }
}

const NANOS_PER_SECOND: i128 = 1_000_000_000;
