//! A text without its escapes, so that one search finds a value in all of its forms.
//!
//! ```text
//! raw         {"args":"{\"to\":\"kim\u0040example.org\"}","url":"/?pin%3D12"}
//! unescaped   {"args":"{"to":"kim@example.org"}","url":"/?pin=12"}
//! ```
//!
//! The *depth* of a character tells the quotes of nested strings apart: it is 0 for `"`, 1 for `\"` and 2 for `\\\"`.
//! Colour codes are removed. A range of the unescaped text never covers only a part of an escape, so replacing it keeps the
//! string around it valid.

use std::borrow::Cow;
use std::ops::Range;

use memchr::memchr3;

use crate::error::RuleError;

/// They take 40 MB. A line of the default maximum size has at most an eighth as many.
const MAX_ESCAPES: usize = 1 << 20;

/// The depth of `%22`. It is deeper than any real nesting of strings.
const PERCENT_DEPTH: u8 = 8;

/// Depths are bits of a number.
const MAX_DEPTH: u8 = 15;

/// `[38;2;255;255;255;48;2;255;255;255m` sets two colours.
const MAX_COLOUR_BYTES: usize = 40;

const ESCAPE: u8 = 0x1b;

pub(crate) struct Unescaped<'t> {
    pub(crate) raw: &'t [u8],
    pub(crate) bytes: Cow<'t, [u8]>,
    escapes: Vec<Escape>,
}

struct Escape {
    raw: Range<usize>,
    /// Empty for a colour code.
    unescaped: Range<usize>,
    depth: u8,
}

/// The meaning of the bytes at the start of a text.
struct Unit {
    length: usize,
    meaning: Meaning,
    depth: u8,
}

enum Meaning {
    Byte(u8),
    Character(char),
    Colour,
}

impl<'t> Unescaped<'t> {
    pub(crate) fn new(raw: &'t [u8]) -> Result<Self, RuleError> {
        let mut bytes = Vec::new();
        let mut escapes = Vec::new();
        let mut copied = 0;
        let mut from = 0;
        while let Some(at) = memchr3(b'\\', b'%', ESCAPE, &raw[from..]).map(|offset| from + offset) {
            let Some(Unit { length, meaning, depth }) = read_unit(&raw[at..]) else {
                from = at + 1;
                continue;
            };
            if escapes.len() == MAX_ESCAPES {
                return Err(RuleError::TooManyValues);
            }
            bytes.reserve(raw.len() - copied);
            bytes.extend_from_slice(&raw[copied..at]);
            let start = bytes.len();
            match meaning {
                Meaning::Byte(byte) => bytes.push(byte),
                Meaning::Character(c) => bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
                Meaning::Colour => {}
            }
            copied = at + length;
            from = at + length;
            escapes.push(Escape {
                raw: at..copied,
                unescaped: start..bytes.len(),
                depth: depth.min(MAX_DEPTH),
            });
        }
        if escapes.is_empty() {
            return Ok(Self { raw, bytes: Cow::Borrowed(raw), escapes });
        }
        bytes.extend_from_slice(&raw[copied..]);
        Ok(Self { raw, bytes: Cow::Owned(bytes), escapes })
    }

    /// Returns 0 beyond the ends. So `at.wrapping_sub(1)` needs no check.
    pub(crate) fn byte(&self, at: usize) -> u8 {
        self.bytes.get(at).copied().unwrap_or(0)
    }

    /// The byte before a position, or 0.
    pub(crate) fn before(&self, at: usize) -> u8 {
        self.byte(at.wrapping_sub(1))
    }

    /// The end of the run of such bytes that starts at `from`.
    pub(crate) fn run_end(&self, from: usize, belongs: impl Fn(u8) -> bool) -> usize {
        from + self.bytes[from..].iter().take_while(|byte| belongs(**byte)).count()
    }

    /// The start of the run of such bytes that ends at `end`.
    pub(crate) fn run_start(&self, end: usize, belongs: impl Fn(u8) -> bool) -> usize {
        end - self.bytes[..end].iter().rev().take_while(|byte| belongs(**byte)).count()
    }

    pub(crate) fn depth(&self, at: usize) -> u8 {
        self.last_escape(at).filter(|escape| at < escape.unescaped.end).map_or(0, |escape| escape.depth)
    }

    /// The raw bytes of a range that is not empty.
    pub(crate) fn raw_range(&self, range: &Range<usize>) -> Range<usize> {
        self.raw_byte(range.start).start..self.raw_byte(range.end - 1).end
    }

    fn raw_byte(&self, at: usize) -> Range<usize> {
        let start = match self.last_escape(at) {
            Some(escape) if at < escape.unescaped.end => return escape.raw.clone(),
            Some(escape) => escape.raw.end + (at - escape.unescaped.end),
            None => at,
        };
        start..start + 1
    }

    /// The last escape that starts at or before a position.
    fn last_escape(&self, at: usize) -> Option<&Escape> {
        self.escapes[..self.escapes.partition_point(|escape| escape.unescaped.start <= at)].last()
    }
}

fn read_unit(text: &[u8]) -> Option<Unit> {
    match text[0] {
        b'\\' => Some(read_backslashes(text)),
        b'%' => read_percent(text),
        _ => Some(Unit { length: 1 + colour_length(&text[1..])?, meaning: Meaning::Colour, depth: 0 }),
    }
}

/// Each level of nesting doubles the backslashes of an escape. Other backslashes become a single one.
fn read_backslashes(text: &[u8]) -> Unit {
    let count = text.iter().take_while(|byte| **byte == b'\\').count();
    let backslash = |length| Unit { length, meaning: Meaning::Byte(b'\\'), depth: 0 };
    let escaped = |byte, depth| Unit { length: count + 1, meaning: Meaning::Byte(byte), depth };
    let next = text.get(count).copied().unwrap_or(0);
    if next == b'"' {
        // A quote of depth d has 2^d - 1 backslashes of its own.
        let depth = count.trailing_ones();
        let others = count - ((1 << depth) - 1);
        return if others > 0 { backslash(others) } else { escaped(b'"', depth as u8) };
    }
    if !count.is_power_of_two() {
        // The last of an odd number starts an escape.
        return backslash(count - count % 2);
    }
    match next {
        b'\'' => escaped(b'\'', 1),
        b'/' => escaped(b'/', 0),
        b'n' => escaped(b'\n', 0),
        b'r' => escaped(b'\r', 0),
        b't' => escaped(b'\t', 0),
        b'b' => escaped(0x08, 0),
        b'f' => escaped(0x0c, 0),
        b'u' => read_code_point(text, count).unwrap_or_else(|| backslash(count)),
        b'x' => read_hexadecimal_byte(text, count).unwrap_or_else(|| backslash(count)),
        _ => backslash(count),
    }
}

/// Reads `\x22`, as nginx writes a quote.
fn read_hexadecimal_byte(text: &[u8], backslashes: usize) -> Option<Unit> {
    let length = backslashes + "x00".len();
    let byte = hexadecimal(text.get(length - 2..length)?)? as u8;
    let depth = if b"\"\\".contains(&byte) { backslashes.trailing_zeros() as u8 + 1 } else { 0 };
    // The paths of Windows, such as `bin\x64`, have no escapes.
    (!byte.is_ascii_alphanumeric()).then_some(Unit { length, meaning: Meaning::Byte(byte), depth })
}

/// Reads `\u00e9`, or both halves of `\ud83d\ude00`.
fn read_code_point(text: &[u8], backslashes: usize) -> Option<Unit> {
    let prefix = &text[..=backslashes];
    let mut length = backslashes + "u0000".len();
    let half = |at: usize| hexadecimal(text.get(at..)?.strip_prefix(prefix)?.get(..4)?);
    let first = half(0)?;
    if first == u16::from(ESCAPE)
        && let Some(colour) = colour_length(&text[length..])
    {
        return Some(Unit { length: length + colour, meaning: Meaning::Colour, depth: 0 });
    }
    let halves = std::iter::once(first).chain(half(length));
    let character = char::decode_utf16(halves).next()?.unwrap_or(char::REPLACEMENT_CHARACTER);
    length *= character.len_utf16();
    let depth = if character == '"' { backslashes.trailing_zeros() as u8 + 1 } else { 0 };
    Some(Unit { length, meaning: Meaning::Character(character), depth })
}

/// Reads `%40`, or `%2540`, which was encoded twice.
fn read_percent(text: &[u8]) -> Option<Unit> {
    let byte_at = |at: usize| hexadecimal(text.get(at..at + 2)?).map(|number| number as u8);
    let (length, byte, depth) = match (byte_at(1)?, byte_at(3)) {
        (b'%', Some(byte)) => (5, byte, PERCENT_DEPTH + 1),
        (byte, _) => (3, byte, PERCENT_DEPTH),
    };
    Some(Unit { length, meaning: Meaning::Byte(byte), depth })
}

/// The length of `[1;32m` at the start of a text.
fn colour_length(text: &[u8]) -> Option<usize> {
    let codes = text.strip_prefix(b"[")?.iter().take(MAX_COLOUR_BYTES);
    let length = 1 + codes.take_while(|byte| byte.is_ascii_digit() || **byte == b';').count();
    (text.get(length) == Some(&b'm')).then_some(length + 1)
}

fn hexadecimal(digits: &[u8]) -> Option<u16> {
    digits.iter().try_fold(0, |number, digit| Some(number << 4 | char::from(*digit).to_digit(16)? as u16))
}
