//! Names, lists and reads the objects with usage.
//!
//! ```text
//! .usage/<day>/<part>-open     the totals of one process so far; it is overwritten
//! .usage/<day>/<part>-closed   its final totals; replaces the open object
//! .usage/<day>/sum             the totals of all parts; replaces them
//! ```
//!
//! A write can take effect long after it has failed, and undo later ones. So final totals get a name of their own.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use larch_store::{Folder, Key, ObjectError, ObjectInfo, Store, StoreError, list};
use larch_types::Day;

use crate::format::{Content, Damage, decode};

/// Twice the size of the largest usage whose names are random bytes.
const MAX_OBJECT_BYTES: u64 = 128 << 20;

/// Names the counts of one process on one day. It is random, so it differs after a restart.
pub(crate) type PartId = u64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ObjectName {
    Open(PartId),
    Closed(PartId),
    Sum,
}

/// The listed objects of one day.
pub(crate) type DayObjects = BTreeMap<ObjectName, ObjectInfo>;

/// The bytes of a listed object.
pub(crate) struct Fetched {
    pub(crate) key: Key,
    /// `None` if the object is too large.
    pub(crate) bytes: Option<Bytes>,
}

/// Lists all days. Objects with other names are ignored.
pub(crate) async fn list_days(store: &Store) -> Result<BTreeMap<Day, DayObjects>, ObjectError> {
    let mut days: BTreeMap<Day, DayObjects> = BTreeMap::new();
    for object in list(store, &Folder::usage()).await? {
        if let Some((day, name)) = object.name.split_once('/')
            && let (Ok(day), Some(name)) = (day.parse(), ObjectName::parse(name))
        {
            days.entry(day).or_default().insert(name, object.info);
        }
    }
    Ok(days)
}

/// The objects that together have each count of a day once.
pub(crate) fn current(objects: &DayObjects) -> Vec<(ObjectName, ObjectInfo)> {
    let is_replaced = |name: ObjectName| match name {
        ObjectName::Sum => false,
        _ if objects.contains_key(&ObjectName::Sum) => true,
        ObjectName::Open(part) => objects.contains_key(&ObjectName::Closed(part)),
        ObjectName::Closed(_) => false,
    };
    objects.iter().filter(|(name, _)| !is_replaced(**name)).map(|(name, info)| (*name, *info)).collect()
}

pub(crate) async fn fetch(store: &Store, key: Key, info: ObjectInfo) -> Result<Fetched, StoreError> {
    let bytes =
        if info.size > MAX_OBJECT_BYTES { None } else { Some(store.get(&key, MAX_OBJECT_BYTES).await?) };
    Ok(Fetched { key, bytes })
}

impl Fetched {
    /// See [`decode`]. A server must not call it on an async thread.
    pub(crate) fn decode(&self, only: Option<&str>) -> Result<Content, Damage> {
        decode(self.bytes.as_ref().ok_or(Damage::TooLarge)?, only)
    }
}

impl ObjectName {
    pub(crate) fn key(self, day: Day) -> Key {
        Key::usage(day, &self.to_string())
    }

    pub(crate) fn part(self) -> Option<PartId> {
        match self {
            Self::Open(part) | Self::Closed(part) => Some(part),
            Self::Sum => None,
        }
    }

    /// Accepts only the canonical text, so that no object counts under two names.
    fn parse(text: &str) -> Option<Self> {
        let part = text.split_once('-').and_then(|(part, _)| PartId::from_str_radix(part, 16).ok());
        let candidates = [Some(Self::Sum), part.map(Self::Open), part.map(Self::Closed)];
        candidates.into_iter().flatten().find(|name| name.to_string() == text)
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open(part) => write!(f, "{part:016x}-open"),
            Self::Closed(part) => write!(f, "{part:016x}-closed"),
            Self::Sum => f.write_str("sum"),
        }
    }
}
