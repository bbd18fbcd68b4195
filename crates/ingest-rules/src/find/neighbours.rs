//! In `{"name":"DB_PASSWORD","value":"x"}`, one member tells what another one is.

use std::ops::Range;

use memchr::{memchr_iter, memchr2_iter};

use super::values::{Assignment, is_name_byte, is_quote};
use crate::unescape::Unescaped;

/// How far a name may be from its value. It has room for a few short members, and keeps the time linear.
pub(crate) const MAX_DISTANCE: usize = 200;

const VALUE: &[u8] = b"value";

/// The texts that may tell what a member `value` is: the string before it, and the `name` or `key` of its object.
pub(super) fn meanings<'t>(text: &'t Unescaped<'_>, assignment: &Assignment) -> Vec<&'t [u8]> {
    let name = assignment.name.clone();
    if !text.bytes[name.clone()].eq_ignore_ascii_case(VALUE) {
        return Vec::new();
    }
    let mut found: Vec<_> = string_before(text, name.start).into_iter().collect();
    let is_brace = |at: &usize| b"{}".contains(&text.bytes[*at]);
    let brace = (name.start.saturating_sub(MAX_DISTANCE)..name.start).rfind(is_brace);
    if let Some(start) = brace.filter(|at| text.bytes[*at] == b'{') {
        let from = string_end(text, assignment.from).unwrap_or(assignment.from);
        let limit = text.bytes.len().min(from + MAX_DISTANCE);
        found.extend(names_in(text, start..name.start));
        found.extend(names_in(text, from..(from..limit).find(is_brace).unwrap_or(limit)));
    }
    found
}

fn string_before<'t>(text: &'t Unescaped<'_>, name: usize) -> Option<&'t [u8]> {
    let before = &text.bytes[..name - usize::from(is_quote(text.before(name)))];
    let (last, others) = before.trim_ascii_end().strip_suffix(b",")?.split_last()?;
    is_quote(*last).then(|| &others[text.run_start(others.len(), is_name_byte)..])
}

fn string_end(text: &Unescaped<'_>, opener: usize) -> Option<usize> {
    let quote = Some(text.byte(opener)).filter(|byte| is_quote(*byte))?;
    let mut quotes = memchr_iter(quote, &text.bytes[opener + 1..]).map(|offset| opener + 1 + offset);
    quotes.find(|at| text.depth(*at) <= text.depth(opener))
}

/// The values of the members `name` and `key`.
fn names_in<'t>(text: &'t Unescaped<'_>, range: Range<usize>) -> impl Iterator<Item = &'t [u8]> {
    let is_padding = |byte| byte == b' ' || is_quote(byte);
    let separators = memchr2_iter(b':', b'=', &text.bytes[range.clone()]);
    separators.map(move |offset| range.start + offset).filter_map(move |at| {
        let end = text.run_start(at, is_padding);
        is_name_or_key(&text.bytes[text.run_start(end, is_name_byte)..end]).then(|| {
            let start = text.run_end(at + 1, is_padding);
            &text.bytes[start..text.run_end(start, is_name_byte)]
        })
    })
}

fn is_name_or_key(word: &[u8]) -> bool {
    word.eq_ignore_ascii_case(b"name") || word.eq_ignore_ascii_case(b"key")
}

/// Returns `env_` for the metadata `env_value` or `env_Value_first`.
pub(crate) fn object_of_value(path: &[u8]) -> Option<&[u8]> {
    let is_value = |at: &usize| {
        path[*at..].split_at_checked(VALUE.len()).is_some_and(|(word, rest)| {
            word.eq_ignore_ascii_case(VALUE) && !rest.first().is_some_and(u8::is_ascii_alphanumeric)
        })
    };
    memchr2_iter(b'v', b'V', path).find(is_value).map(|at| &path[..at])
}

/// Whether metadata is the `name` or `key` of an object, once both are normalized.
pub(crate) fn is_name_of(object: &[u8], path: &[u8]) -> bool {
    let is_same = |(one, other): (&u8, &u8)| {
        one == other || !(one.is_ascii_alphanumeric() || other.is_ascii_alphanumeric())
    };
    path.get(object.len()..).is_some_and(is_name_or_key) && object.iter().zip(path).all(is_same)
}
