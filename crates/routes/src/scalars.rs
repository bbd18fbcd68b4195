//! Small values that many bodies have.

use std::borrow::Cow;
use std::collections::BTreeMap;

use larch_types::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Label values by name.
pub type LabelSet = BTreeMap<String, String>;

/// Nanoseconds since 1970 in a string, because many readers of JSON round large numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Nanos(#[cfg_attr(test, schemars(with = "String"))] pub Timestamp);

/// Seconds. A whole number has no fraction, as in Go.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Seconds(pub f64);

/// The text of [`Nanos`], without a copy.
#[derive(Deserialize)]
struct Digits<'a>(#[serde(borrow)] Cow<'a, str>);

impl Serialize for Nanos {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0.nanos())
    }
}

impl<'de> Deserialize<'de> for Nanos {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let nanos = Digits::deserialize(deserializer)?.0.parse().map_err(serde::de::Error::custom)?;
        Ok(Self(Timestamp::from_nanos(nanos)))
    }
}

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.0.fract() == 0.0 {
            serializer.serialize_i64(self.0 as i64)
        } else {
            serializer.serialize_f64(self.0)
        }
    }
}
