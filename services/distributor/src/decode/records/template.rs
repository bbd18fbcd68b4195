//! Renders message templates: `Order {id} paid` with the property `"id":7` is `Order 7 paid`.
//!
//! Input and output are the contents of JSON strings, so texts are copied with their escapes.

use std::collections::HashMap;

use larch_ingest_rules::IngestRules;

use super::object::{JsonMember, for_each_element, unquoted};

/// Bytes that values may add to any message. A larger event may add twice its size, which has room for each property
/// once, with its quotes escaped.
const FREE_BYTES: usize = 1 << 10;
/// Four times the default limit for a line.
const MAX_ADDED_BYTES: usize = 1 << 20;
/// More properties get an index, so that the time is not their product with the holes.
const MAX_SEARCHED: usize = 32;

/// A part of a template.
enum Token<'t> {
    Text(&'t str),
    /// `{name}`, `{@name}` or `{name,-5:0.00}`.
    Hole {
        text: &'t str,
        name: &'t str,
        has_format: bool,
    },
}

/// Appends the message. `renderings` is CLEF's array of the texts for all holes with a format. A hole stays as it is if
/// it has no property, if the message has grown too much, or if `rules` would not recognize its value in the message.
pub(super) fn render(
    template: &str,
    properties: &[JsonMember<'_>],
    renderings: Option<&str>,
    event_bytes: usize,
    rules: Option<&IngestRules>,
    out: &mut String,
) {
    let index: Option<HashMap<&str, &str>> = (properties.len() > MAX_SEARCHED)
        .then(|| properties.iter().rev().map(|member| (member.name, member.value)).collect());
    let value_of = |name: &str| match &index {
        Some(index) => index.get(name).copied(),
        None => properties.iter().find(|member| member.name == name).map(|member| member.value),
    };
    let mut renderings =
        renderings.and_then(|array| matching_renderings(template, array)).into_iter().flatten();
    let mut room = (FREE_BYTES + 2 * event_bytes).min(MAX_ADDED_BYTES);
    let mut searchable = room;
    for (token, after) in tokens(template) {
        match token {
            Token::Text(text) => out.push_str(text),
            Token::Hole { text, name, has_format } => {
                let formatted = if has_format { renderings.next() } else { None };
                let property = value_of(name);
                let value = property.unwrap_or_default();
                let is_disguised = formatted.is_some() || touches_word(out, after);
                let is_secret = rules.is_some_and(|rules| {
                    rules.may_name_member(name, value)
                        || rules.hides_by_neighbour(name, value_of)
                        || (is_disguised && may_have_secret(rules, value, &mut searchable))
                });
                match formatted.or(property).filter(|value| !is_secret && value.len() <= room) {
                    Some(value) => {
                        let before = out.len();
                        push_value(value, out);
                        // Space that is left out was still read.
                        room = room.saturating_sub(value.len().max(out.len() - before));
                    }
                    None => out.push_str(text),
                }
            }
        }
    }
}

/// Patterns find whole words, so they miss the values of `card{Number}`, `{A}{B}` and `{Number}-{Month}`.
fn touches_word(before: &str, after: &str) -> bool {
    fn is_joined(mut neighbours: impl Iterator<Item = char>) -> bool {
        let is_in_word = |c: char| c.is_alphanumeric() || c == '_' || c == '{';
        let nearest = neighbours.next();
        let is_link = nearest.is_some_and(|c| ".-+@%".contains(c));
        if is_link { neighbours.next().is_some_and(|c| c != ' ') } else { nearest.is_some_and(is_in_word) }
    }
    is_joined(before.chars().rev()) || is_joined(after.chars())
}

/// A template can repeat a hole, so only `searchable` bytes are searched.
fn may_have_secret(rules: &IngestRules, value: &str, searchable: &mut usize) -> bool {
    let Some(rest) = searchable.checked_sub(value.len()) else { return true };
    *searchable = rest;
    rules.finds_in(value)
}

/// `None` unless there is one for each hole with a format: Python's client sends other things under this name.
fn matching_renderings<'t>(template: &str, array: &'t str) -> Option<Vec<&'t str>> {
    let wanted =
        tokens(template).filter(|(token, _)| matches!(token, Token::Hole { has_format: true, .. })).count();
    if !array.starts_with('[') || !(1..=MAX_SEARCHED).contains(&wanted) {
        return None;
    }
    let mut renderings = Vec::new();
    let taken = for_each_element(array, |element| {
        renderings.push(element);
        if renderings.len() > wanted { Err(()) } else { Ok(()) }
    });
    (taken.is_ok() && renderings.len() == wanted).then_some(renderings)
}

/// Appends the content of a string, or the escaped JSON of another value.
fn push_value(value: &str, out: &mut String) {
    if let Some(content) = unquoted(value) {
        return out.push_str(content);
    }
    if !value.starts_with(['{', '[']) {
        return out.push_str(value);
    }
    for c in value.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            // Only the space between values can have these.
            '\n' | '\r' | '\t' => {}
            _ => out.push(c),
        }
    }
}

/// Each token comes with the text behind it.
fn tokens(mut rest: &str) -> impl Iterator<Item = (Token<'_>, &str)> {
    std::iter::from_fn(move || {
        let (token, length) = match rest.as_bytes() {
            [] => return None,
            [b'{', b'{', ..] | [b'}', b'}', ..] => (Token::Text(&rest[..1]), 2),
            [b'{', ..] => read_hole(rest).unwrap_or((Token::Text("{"), 1)),
            [b'}', ..] => (Token::Text("}"), 1),
            _ => {
                let length = next_brace(rest).unwrap_or(rest.len());
                (Token::Text(&rest[..length]), length)
            }
        };
        rest = &rest[length..];
        Some((token, rest))
    })
}

/// Reads the hole at the start of the text, and returns its length too.
fn read_hole(text: &str) -> Option<(Token<'_>, usize)> {
    let end = 1 + next_brace(&text[1..])?;
    let hole = text[..=end].strip_suffix('}')?;
    let inside = hole[1..].strip_prefix(['@', '$']).unwrap_or(&hole[1..]);
    let name_bytes = inside.bytes().position(|byte| byte == b',' || byte == b':').unwrap_or(inside.len());
    let (name, options) = inside.split_at(name_bytes);
    Some((Token::Hole { text: &text[..=end], name, has_format: options.contains(':') }, end + 1))
}

fn next_brace(text: &str) -> Option<usize> {
    text.bytes().position(|byte| byte == b'{' || byte == b'}')
}
