//! A tolerant JSON scanner. It reads a line only as far as needed, keeps the values before a syntax error,
//! and reports errors with Loki's texts.

use memchr::{memchr2, memchr3};

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum JsonFault {
    #[error("Value looks like object, but can't find closing '}}' symbol")]
    Object,
    #[error("Value is array, but can't find closing ']' symbol")]
    Array,
    #[error("Value is string, but can't find closing '\"' symbol")]
    String,
    #[error("Unknown value type")]
    UnknownValue,
    #[error("Malformed JSON error")]
    Malformed,
    #[error("Encountered an invalid escape sequence in a string")]
    Escape,
    /// Loki has no such limit.
    #[error("Names of nested members take too much memory")]
    Names,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueKind {
    String,
    Number,
    Bool,
    Null,
    Object,
    Array,
}

/// A value and the offset of its end. The text of a string is without its quotes.
#[derive(Debug, Clone, Copy)]
pub struct Value<'j> {
    pub kind: ValueKind,
    pub text: &'j [u8],
    pub(crate) end: usize,
}

/// The offset of the first byte that is not white space.
#[inline]
pub(crate) fn skip_space(text: &[u8]) -> Option<usize> {
    text.iter().position(|b| !is_space(*b))
}

#[inline]
fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\n' | b'\r' | b'\t')
}

/// Expects the text after an opening quote. Returns the offset after the closing quote, and whether the
/// string has escapes.
#[inline]
pub(crate) fn string_end(text: &[u8]) -> Option<(usize, bool)> {
    let mut at = 0;
    let mut escaped = false;
    loop {
        let found = at + quote_or_backslash(&text[at..])?;
        if text[found] == b'"' {
            return Some((found + 1, escaped));
        }
        escaped = true;
        // A quote behind a backslash does not end the string.
        at = found + 2;
        if at > text.len() {
            return None;
        }
    }
}

/// Most keys and values are short. For them, testing 16 bytes as one number is faster than a call of `memchr`.
#[inline]
fn quote_or_backslash(text: &[u8]) -> Option<usize> {
    const ONES: u128 = u128::MAX / 0xff;
    if let Some(start) = text.first_chunk() {
        // The lowest set bit is in the first byte that equals `byte`.
        let equal = |byte: u8| {
            let others = u128::from_le_bytes(*start) ^ (ONES * u128::from(byte));
            others.wrapping_sub(ONES) & !others & (ONES << 7)
        };
        let found = equal(b'"') | equal(b'\\');
        if found != 0 {
            return Some(found.trailing_zeros() as usize / 8);
        }
    }
    memchr2(b'"', b'\\', text)
}

/// The end of the array or object at the start of the text. Only brackets of the same kind are counted.
pub(crate) fn block_end(text: &[u8], open: u8, close: u8) -> Option<usize> {
    let mut level = 0_usize;
    let mut at = 0;
    loop {
        let found = at + memchr3(b'"', open, close, &text[at..])?;
        at = found + 1;
        match text[found] {
            b'"' => at += string_end(&text[at..])?.0,
            byte if byte == open => level += 1,
            _ => {
                level = level.wrapping_sub(1);
                if level == 0 {
                    return Some(at);
                }
            }
        }
    }
}

/// Reads the value at the start of the text, behind white space.
#[inline]
pub(crate) fn value(text: &[u8]) -> Result<Value<'_>, JsonFault> {
    let start = skip_space(text).ok_or(JsonFault::Malformed)?;
    let rest = &text[start..];
    match rest[0] {
        b'"' => {
            let (len, _) = string_end(&rest[1..]).ok_or(JsonFault::String)?;
            Ok(Value { kind: ValueKind::String, text: &rest[1..len], end: start + 1 + len })
        }
        b'[' => {
            let len = block_end(rest, b'[', b']').ok_or(JsonFault::Array)?;
            Ok(Value { kind: ValueKind::Array, text: &rest[..len], end: start + len })
        }
        b'{' => {
            let len = block_end(rest, b'{', b'}').ok_or(JsonFault::Object)?;
            Ok(Value { kind: ValueKind::Object, text: &rest[..len], end: start + len })
        }
        _ => bare_value(rest).map(|(kind, text)| Value { kind, text, end: start + text.len() }),
    }
}

/// Reads a number, a boolean or null. Only the first byte of a number is checked.
fn bare_value(rest: &[u8]) -> Result<(ValueKind, &[u8]), JsonFault> {
    let len = rest.iter().position(|b| is_space(*b) || matches!(b, b',' | b'}' | b']')).unwrap_or(rest.len());
    let text = &rest[..len];
    let kind = match text {
        b"true" | b"false" => ValueKind::Bool,
        b"null" => ValueKind::Null,
        [b'0'..=b'9' | b'-', ..] => ValueKind::Number,
        _ => return Err(JsonFault::UnknownValue),
    };
    Ok((kind, text))
}

/// Iterates over the members of an object. For each member, call `key`, `value` and `advance`.
#[derive(Debug)]
pub struct Members<'j> {
    rest: &'j [u8],
    done: bool,
}

impl<'j> Members<'j> {
    pub fn new(text: &'j [u8]) -> Result<Self, JsonFault> {
        let start = skip_space(text).filter(|start| text[*start] == b'{').ok_or(JsonFault::Object)?;
        let inside = &text[start + 1..];
        let first = skip_space(inside).ok_or(JsonFault::Malformed)?;
        Ok(Self { rest: &inside[first..], done: inside[first] == b'}' })
    }

    /// Returns the next key without its quotes, and whether it has escapes. Returns `None` at the end of the
    /// object. Text behind the object and a comma at its end are ignored.
    #[inline]
    pub fn key(&mut self) -> Result<Option<(&'j [u8], bool)>, JsonFault> {
        if self.done {
            return Ok(None);
        }
        match self.rest.first() {
            Some(b'"') => {}
            Some(b'}') => return Ok(None),
            _ => return Err(JsonFault::Object),
        }
        let (len, is_escaped) = string_end(&self.rest[1..]).ok_or(JsonFault::Malformed)?;
        let key = &self.rest[1..len];
        self.rest = &self.rest[1 + len..];
        Ok(Some((key, is_escaped)))
    }

    #[inline]
    pub fn value(&mut self) -> Result<Value<'j>, JsonFault> {
        let colon = skip_space(self.rest).filter(|at| self.rest[*at] == b':').ok_or(JsonFault::Malformed)?;
        let behind = &self.rest[colon + 1..];
        let value = value(behind)?;
        self.rest = &behind[value.end..];
        Ok(value)
    }

    #[inline]
    pub fn advance(&mut self) -> Result<(), JsonFault> {
        let at = skip_space(self.rest).ok_or(JsonFault::Array)?;
        match self.rest[at] {
            b'}' => {
                self.done = true;
                return Ok(());
            }
            b',' => {}
            _ => return Err(JsonFault::Object),
        }
        let behind = &self.rest[at + 1..];
        let next = skip_space(behind).ok_or(JsonFault::Array)?;
        self.rest = &behind[next..];
        Ok(())
    }
}

/// Calls `each` with the offset and the value of each element of the array at the start of the text. Returns
/// the offset of the closing bracket or of the syntax error.
pub(crate) fn each_element<'j>(text: &'j [u8], mut each: impl FnMut(usize, Value<'j>)) -> usize {
    let Some(open) = skip_space(text) else {
        return text.len();
    };
    let mut at = open + 1;
    match skip_space(&text[at..]) {
        None => return at,
        Some(space) => at += space,
    }
    if text[at] == b']' {
        return at;
    }
    loop {
        let Ok(element) = value(&text[at..]) else {
            return at;
        };
        let start = at;
        at += element.end;
        each(start, element);
        match skip_space(&text[at..]) {
            None => return at,
            Some(space) => at += space,
        }
        if text[at] != b',' {
            return at;
        }
        at += 1;
    }
}
