//! Decodes lines of text or JSON. A line that is no JSON object is stored as text.

use bytes::Bytes;

use super::collector::{Collector, Row};
use super::document::{Document, add_document};
use super::object::{JsonMember, for_each_element, is_one_value, read_object, text_of};
use crate::decode::DecodeError;

pub(super) fn read_lines(text: &str, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
    let mut members = Vec::new();
    filled_lines(text).try_for_each(|line| add_record(line, &mut members, collector))
}

/// Also accepts an array of records, or one object on several lines.
pub(super) fn read_json(text: &str, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
    let whole = text.trim_ascii();
    let mut members = Vec::new();
    if whole.starts_with('[') && is_one_value(whole) {
        return for_each_element(whole, |element| {
            if element.starts_with('"') {
                let line = collector.share(text_of(element))?;
                return collector.add(Row { time: None, line, metadata: Vec::new() }, &[], "");
            }
            add_record(element, &mut members, collector)
        });
    }
    if is_indented_object(whole) {
        return add_record(whole, &mut members, collector);
    }
    read_lines(text, collector)
}

/// The lines that are not blank, without their line breaks.
pub(super) fn filled_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.trim_ascii_start().is_empty())
}

/// Whether the text is one object on several lines, as people write it.
pub(super) fn is_indented_object(text: &str) -> bool {
    let first = text.lines().next().unwrap_or_default();
    first.starts_with('{') && first.len() < text.len() && is_one_value(text)
}

fn add_record<'t>(
    text: &'t str,
    members: &mut Vec<JsonMember<'t>>,
    collector: &mut Collector<'_>,
) -> Result<(), DecodeError> {
    if read_object(text, members).is_err() {
        members.clear();
    }
    add_document(Document { text, members, index: "", id: Bytes::new() }, collector)
}
