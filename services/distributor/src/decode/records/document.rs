//! Turns a JSON object of any shape into a row.
//!
//! By default, the line is the object as it was sent. With a message field, the line is the text of that field:
//!
//! ```text
//! {"ts":1790000000,"msg":"paid","order":{"id":7}}   ->   paid   with the metadata   order={"id":7}
//! ```

use std::borrow::Cow;

use bytes::Bytes;
use larch_ingest_rules::IngestRules;
use larch_logql::normalized_name;
use larch_types::quoted;

use super::collector::{Collector, DOCUMENT_ID, PUSH_ID, Row};
use super::object::{JsonMember, find, text_of};
use crate::decode::DecodeError;
use crate::pushed::PushedPair;

pub(super) struct Document<'d> {
    pub(super) text: &'d str,
    pub(super) members: &'d [JsonMember<'d>],
    /// Empty outside of Elasticsearch.
    pub(super) index: &'d str,
    /// Empty if the client has chosen none.
    pub(super) id: Bytes,
}

pub(super) fn add_document(document: Document<'_>, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
    let Document { text, members, index, id } = document;
    let options = collector.context.options;
    let mut timed = None;
    for field in &options.time_fields {
        let Some(value) = find(members, field) else { continue };
        timed = collector.times.read(value).map(|time| (time, field.as_str()));
        if timed.is_some() {
            break;
        }
        if options.is_time_strict {
            let reason = format!("its field {} is neither RFC 3339 nor a number since 1970", quoted(field));
            return collector.refuse(text.len(), &reason);
        }
    }
    let (line, mut metadata) = match split(members, timed.map(|(_, field)| field), collector)? {
        Some(parts) => parts,
        None => (collector.share(text.into())?, Vec::new()),
    };
    if !id.is_empty() && collector.context.allows_metadata {
        collector.allowance.take_one()?;
        metadata.push(PushedPair { name: Bytes::from_static(DOCUMENT_ID.as_bytes()), value: id });
    }
    collector.add(Row { time: timed.map(|(time, _)| time), line, metadata }, members, index)
}

/// Returns the message and the other fields. `None` if the object must stay whole: it has no message, rules need the
/// name of the message, or a field would be lost, because it has no valid name of its own as metadata.
fn split(
    members: &[JsonMember<'_>],
    time_field: Option<&str>,
    collector: &Collector<'_>,
) -> Result<Option<(Bytes, Vec<PushedPair>)>, DecodeError> {
    let field = collector.context.options.message_field.as_str();
    if field.is_empty() || !collector.context.allows_metadata {
        return Ok(None);
    }
    let Some(message) = find(members, field) else { return Ok(None) };
    if collector.context.rules.is_some_and(|rules| needs_name(rules, members, field, message)) {
        return Ok(None);
    }
    collector.allowance.take(members.len() as u32)?;
    let is_taken =
        |name: &str| name == DOCUMENT_ID || (name == PUSH_ID && collector.context.options.push_id.is_some());
    let mut metadata = Vec::with_capacity(members.len());
    for member in members {
        let value = text_of(member.value);
        // By its place, because a name can occur twice.
        let is_message = std::ptr::eq(member.value, message);
        if is_message || Some(member.name) == time_field || member.value == "null" || value.is_empty() {
            continue;
        }
        let Some(name) = metadata_name(member.name).filter(|name| !is_taken(name)) else {
            return Ok(None);
        };
        metadata.push(PushedPair { name: collector.share(name)?, value: collector.share(value)? });
    }
    metadata.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    if metadata.windows(2).any(|pair| pair[0].name == pair[1].name) {
        return Ok(None);
    }
    Ok(Some((collector.share(text_of(message))?, metadata)))
}

/// Whether rules could miss a value if the message lost its name: the message itself, or the `value` that it names.
fn needs_name(rules: &IngestRules, members: &[JsonMember<'_>], field: &str, message: &str) -> bool {
    let is_name = ["name", "Name", "key", "Key"].iter().any(|word| field.ends_with(word));
    rules.misses_copy(field, "")
        || rules.may_name_member(field, message)
        || rules.hides_by_neighbour(field, |name| find(members, name))
        || (is_name && rules.misses_copy(message, ""))
}

/// Takes a name with its escapes.
fn metadata_name(written: &str) -> Option<Cow<'_, str>> {
    if !written.contains('\\') {
        return normalized_name(written).ok();
    }
    let string = format!("\"{written}\"");
    normalized_name(&text_of(&string)).ok().map(|name| name.into_owned().into())
}
