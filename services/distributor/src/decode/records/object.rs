//! Splits a JSON object into its members, without decoding or copying their values.

use std::borrow::Cow;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

/// Ten times the fields that Elasticsearch allows by default.
const MAX_MEMBERS: usize = 10_000;
/// Objects that a dotted name may descend into, as in `kubernetes.pod.labels.app`. Each one is scanned again.
const MAX_DESCENTS: u32 = 3;

/// A member as it is written.
#[derive(Debug, Clone, Copy)]
pub(super) struct JsonMember<'t> {
    /// Without its quotes, but with its escapes.
    pub(super) name: &'t str,
    /// Valid JSON.
    pub(super) value: &'t str,
}

/// The reason why a record is no object. It never repeats the record, which may hold secrets.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoObject {
    #[error("it is no JSON object")]
    OtherValue,
    #[error("it has more than {MAX_MEMBERS} fields")]
    TooManyMembers,
    #[error("it is no valid JSON: {0}")]
    Syntax(serde_json::Error),
}

/// Replaces `members` by those of the object in `text`.
pub(super) fn read_object<'t>(text: &'t str, members: &mut Vec<JsonMember<'t>>) -> Result<(), NoObject> {
    members.clear();
    if !text.trim_ascii_start().starts_with('{') {
        return Err(NoObject::OtherValue);
    }
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let shape =
        ObjectSeed { members, nested: None }.deserialize(&mut deserializer).map_err(NoObject::Syntax)?;
    deserializer.end().map_err(NoObject::Syntax)?;
    shape
}

/// Returns the value of a field. `a.b` is a member of this name, or the member `b` of the object `a`.
pub(super) fn find<'t>(members: &[JsonMember<'t>], name: &str) -> Option<&'t str> {
    find_below(members, name, MAX_DESCENTS)
}

fn find_below<'t>(members: &[JsonMember<'t>], name: &str, descents: u32) -> Option<&'t str> {
    if let Some(member) = members.iter().find(|member| member.name == name) {
        return Some(member.value).filter(|value| *value != "null");
    }
    let (value, rest) = members
        .iter()
        .filter(|member| member.value.starts_with('{'))
        .find_map(|member| Some((member.value, name.strip_prefix(member.name)?.strip_prefix('.')?)))?;
    let descents = descents.checked_sub(1)?;
    let mut nested = Vec::new();
    read_object(value, &mut nested).ok()?;
    find_below(&nested, rest, descents)
}

/// Returns the content of a JSON string with its escapes, or `None` for other values.
pub(super) fn unquoted(value: &str) -> Option<&str> {
    value.strip_prefix('"')?.strip_suffix('"')
}

/// Returns the text of a string, or the JSON of any other value.
pub(super) fn text_of(value: &str) -> Cow<'_, str> {
    match unquoted(value) {
        // Half of a surrogate pair has no text, so it stays escaped.
        Some(escaped) if escaped.contains('\\') => {
            serde_json::from_str(value).map_or(Cow::Borrowed(escaped), Cow::Owned)
        }
        Some(text) => Cow::Borrowed(text),
        None => Cow::Borrowed(value),
    }
}

/// Appends the members of an object. Any other value is skipped and reported, so that its neighbours can be read.
pub(super) struct ObjectSeed<'s, 't> {
    pub(super) members: &'s mut Vec<JsonMember<'t>>,
    /// The name of an object within it, whose members go to a list of their own.
    pub(super) nested: Option<(&'static str, &'s mut Vec<JsonMember<'t>>)>,
}

impl<'t> DeserializeSeed<'t> for ObjectSeed<'_, 't> {
    type Value = Result<(), NoObject>;

    fn deserialize<D: Deserializer<'t>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'t> Visitor<'t> for ObjectSeed<'_, 't> {
    type Value = Result<(), NoObject>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_map<A: MapAccess<'t>>(mut self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut shape = Ok(());
        while let Some(name) = map.next_key::<&RawValue>()? {
            let name = unquoted(name.get()).unwrap_or_default();
            if let Some((_, members)) = self.nested.as_mut().filter(|(wanted, _)| *wanted == name) {
                shape = shape.and(map.next_value_seed(ObjectSeed { members, nested: None })?);
                continue;
            }
            let value = map.next_value::<&RawValue>()?.get();
            if self.members.len() < MAX_MEMBERS {
                self.members.push(JsonMember { name, value });
            } else {
                shape = Err(NoObject::TooManyMembers);
            }
        }
        Ok(shape)
    }

    /// `null` is an object without members.
    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Ok(()))
    }

    fn visit_seq<A: SeqAccess<'t>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        while list.next_element::<IgnoredAny>()?.is_some() {}
        Ok(Err(NoObject::OtherValue))
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self::Value, E> {
        Ok(Err(NoObject::OtherValue))
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self::Value, E> {
        Ok(Err(NoObject::OtherValue))
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self::Value, E> {
        Ok(Err(NoObject::OtherValue))
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self::Value, E> {
        Ok(Err(NoObject::OtherValue))
    }

    fn visit_str<E>(self, _: &str) -> Result<Self::Value, E> {
        Ok(Err(NoObject::OtherValue))
    }
}

/// Calls `take` with each element of a valid JSON array, until it fails.
pub(super) fn for_each_element<'t, E>(
    array: &'t str,
    mut take: impl FnMut(&'t str) -> Result<(), E>,
) -> Result<(), E> {
    let mut rest = array.get(1..).unwrap_or_default();
    // The closing bracket is no value, so it ends the loop.
    while let Ok(element) = serde::Deserialize::deserialize(&mut serde_json::Deserializer::from_str(rest)) {
        let element = RawValue::get(element);
        take(element)?;
        let behind = rest.trim_ascii_start().get(element.len()..).unwrap_or_default();
        rest = behind.trim_ascii_start().strip_prefix(',').unwrap_or_default();
    }
    Ok(())
}

/// Whether the text is exactly one JSON value.
pub(super) fn is_one_value(text: &str) -> bool {
    serde_json::from_str::<IgnoredAny>(text).is_ok()
}
