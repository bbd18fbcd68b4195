//! Decodes a stream and its labels.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use serde::de::{Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::entry::{EntryVisitor, LegacyEntryVisitor};
use super::{Dialect, ParseContext};
use crate::pushed::{PushedEntry, PushedLabels, PushedStream};
use crate::seeds::{AnyValue, Key, ObjectValue, Raw};

const LABELS: usize = 0;
const ENTRIES: usize = 1;
const STREAM: usize = 2;
const VALUES: usize = 3;

impl Dialect {
    fn key(self) -> Key {
        match self {
            Self::V1 => Key::exactly(&["labels", "entries", "stream", "values"]),
            Self::Legacy => Key::in_any_case(&["labels", "entries"]),
        }
    }
}

pub(super) struct StreamVisitor<'r>(pub(super) &'r ParseContext<'r>);

impl<'de> Visitor<'de> for StreamVisitor<'_> {
    type Value = PushedStream;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a stream")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<PushedStream, A::Error> {
        let Self(reading) = self;
        let mut labels = PushedLabels::Text(Bytes::new());
        let mut entries = Vec::new();
        while let Some(key) = map.next_key_seed(reading.dialect.key())? {
            match key {
                Some(LABELS) => labels = PushedLabels::Text(map.next_value_seed(Raw(reading.body))?),
                Some(STREAM) => {
                    labels = PushedLabels::Pairs(map.next_value_seed(ObjectValue(LabelsVisitor(reading)))?)
                }
                Some(key @ (ENTRIES | VALUES)) => {
                    let visitor = EntriesVisitor { reading, legacy: key == ENTRIES, entries: &mut entries };
                    map.next_value_seed(AnyValue(visitor))?;
                }
                _ => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok(PushedStream { labels, entries })
    }
}

/// Deserializes `null` or an array of rows in either format.
struct EntriesVisitor<'r> {
    reading: &'r ParseContext<'r>,
    legacy: bool,
    entries: &'r mut Vec<PushedEntry>,
}

impl<'de> Visitor<'de> for EntriesVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of entries")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        loop {
            let entry = if self.legacy {
                list.next_element_seed(AnyValue(LegacyEntryVisitor(self.reading)))?
            } else {
                list.next_element_seed(AnyValue(EntryVisitor(self.reading)))?
            };
            match entry {
                None => return Ok(()),
                // Null elements are ignored.
                Some(None) => {}
                Some(Some(entry)) => {
                    self.reading.take_one()?;
                    self.entries.push(entry);
                }
            }
        }
    }
}

/// Deserializes labels. Values that are not strings are kept as JSON text. For duplicate names, the last
/// value wins.
struct LabelsVisitor<'r>(&'r ParseContext<'r>);

impl<'de> Visitor<'de> for LabelsVisitor<'_> {
    type Value = Vec<(String, String)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of labels")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut labels = BTreeMap::new();
        while let Some(name) = map.next_key::<String>()? {
            let value = map.next_value::<&RawValue>()?.get();
            let value = match value.as_bytes().first() {
                Some(b'"') => serde_json::from_str(value).map_err(A::Error::custom)?,
                _ => value.to_owned(),
            };
            self.0.take_one()?;
            labels.insert(name, value);
        }
        Ok(labels.into_iter().collect())
    }
}
