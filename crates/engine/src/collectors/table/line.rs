//! Finds a field in a line, or in all lines of a skeleton.
//!
//! ```text
//! {"user":{"id":7},"a.b":"x"}    user.id is 7, user is {"id":7}, a.b is x
//! GET /cart user=ann             user is ann
//! ```
//!
//! A line that starts with `{` is JSON, and any other is logfmt. The first field with a value wins.

use std::borrow::Cow;

use foldhash::HashMap;
use larch_logql::stage::{JsonValue, Members, ValueKind, for_each_logfmt_pair, unescape_json};
use larch_proto::sql::EntryKind;
use larch_segment::{Skeleton, SkeletonKind};
use xxhash_rust::xxh3::xxh3_128;

use crate::operators::marked::{MarkedLine, Markers};

/// The same as for the `json` stage.
const MAX_DEPTH: usize = 128;

/// A full cache is cleared. It then takes about 1 MB.
const MAX_PLACES: usize = 1 << 14;

/// How a value is written in its line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Quoting {
    Json,
    /// A value of JSON other than a string.
    BareJson,
    Logfmt,
    None,
}

/// A value without its quotes and escapes.
pub(super) struct Field<'l> {
    pub(super) text: Cow<'l, [u8]>,
    pub(super) kind: EntryKind,
}

/// Where the lines of a skeleton have a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Nowhere,
    Slot(usize, Quoting),
    /// Only the lines can tell.
    Unknown,
}

/// The places that one thread has looked up. Most chunks of a service have the same skeletons.
#[derive(Debug, Default)]
pub(super) struct Places(HashMap<u128, Place>);

pub(super) fn find_field<'l>(line: &'l [u8], name: &str) -> Option<Field<'l>> {
    if let Ok(members) = Members::new(line) {
        let value = find_member(members, name.as_bytes(), 0)?;
        let quoting = if value.kind == ValueKind::String { Quoting::Json } else { Quoting::BareJson };
        return Some(Field::new(value.text, quoting));
    }
    let mut found = None;
    for_each_logfmt_pair(line, |key, value| {
        if found.is_none() && key == name.as_bytes() && !value.is_empty() {
            found = Some(Field { text: Cow::Owned(value.to_vec()), kind: EntryKind::Unspecified });
        }
    });
    found
}

/// Reads up to the first syntax error.
fn find_member<'l>(mut members: Members<'l>, name: &[u8], depth: usize) -> Option<JsonValue<'l>> {
    while let Some((key, is_escaped)) = members.key().ok()? {
        let key = unescape(key, if is_escaped { Quoting::Json } else { Quoting::None });
        let value = members.value().ok()?;
        let found = match (name.strip_prefix(&*key), value.kind) {
            (_, ValueKind::Null) => None,
            (Some([]), _) => Some(value),
            (Some([b'.', rest @ ..]), ValueKind::Object) if depth < MAX_DEPTH => {
                Members::new(value.text).ok().and_then(|inner| find_member(inner, rest, depth + 1))
            }
            _ => None,
        };
        if found.is_some() {
            return found;
        }
        members.advance().ok()?;
    }
    None
}

/// Resolves the escapes of a value without its quotes. With an invalid escape, the value stays as it is.
fn unescape(text: &[u8], quoting: Quoting) -> Cow<'_, [u8]> {
    if matches!(quoting, Quoting::None | Quoting::BareJson) || !text.contains(&b'\\') {
        return Cow::Borrowed(text);
    }
    let mut value = Vec::with_capacity(text.len());
    if quoting == Quoting::Logfmt {
        for_each_logfmt_pair(&[b"v=\"", text, b"\""].concat(), |_, found| value = found.to_vec());
    } else if !unescape_json(&mut value, text) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(value)
}

impl<'l> Field<'l> {
    pub(super) fn new(written: &'l [u8], quoting: Quoting) -> Self {
        let kind = match quoting {
            Quoting::Json => EntryKind::JsonString,
            Quoting::BareJson => EntryKind::Json,
            Quoting::Logfmt | Quoting::None => EntryKind::Unspecified,
        };
        Self { text: unescape(written, quoting), kind }
    }
}

impl Places {
    /// For skeletons of JSON and logfmt.
    pub(super) fn find(&mut self, skeleton: Skeleton<'_>, name: &str) -> Place {
        if self.0.len() >= MAX_PLACES {
            self.0.clear();
        }
        *self
            .0
            .entry(skeleton.key() ^ xxh3_128(name.as_bytes()))
            .or_insert_with(|| find_place(skeleton, name))
    }
}

/// Reads the skeleton with markers as values. Writers guarantee that the parser takes the same way for all values.
fn find_place(skeleton: Skeleton<'_>, name: &str) -> Place {
    let Some(line) = MarkedLine::new(skeleton, Markers::WORDS) else { return Place::Unknown };
    let Some(value) = find_field(&line.text, name) else { return Place::Nowhere };
    let Some(slot) = line.slot(&value.text) else { return Place::Unknown };
    match (skeleton.piece(slot).ends_with(b"\""), skeleton.kind()) {
        (false, SkeletonKind::Json) => Place::Slot(slot, Quoting::BareJson),
        (false, _) => Place::Slot(slot, Quoting::None),
        (true, SkeletonKind::Json) => Place::Slot(slot, Quoting::Json),
        (true, _) => Place::Slot(slot, Quoting::Logfmt),
    }
}
