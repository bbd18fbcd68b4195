//! Copies values out of lines: resolves escapes and replaces invalid text.

use std::borrow::Cow;

use larch_template::decode_rune;

const REPLACEMENT: &[u8] = "\u{fffd}".as_bytes();

/// Appends a value. Bytes that are not UTF-8 and U+FFFD become a blank each.
pub fn push_readable(out: &mut Vec<u8>, value: &[u8]) {
    if value.is_ascii()
        || (str::from_utf8(value).is_ok() && memchr::memmem::find(value, REPLACEMENT).is_none())
    {
        out.extend_from_slice(value);
        return;
    }
    let mut rest = value;
    while let Some(rune) = decode_rune(rest) {
        if rune.c == char::REPLACEMENT_CHARACTER {
            out.push(b' ');
        } else {
            out.extend_from_slice(&rest[..rune.len]);
        }
        rest = &rest[rune.len..];
    }
}

/// Appends the value of a JSON string, given without its quotes. An invalid escape makes the value empty.
pub fn push_unescaped(out: &mut Vec<u8>, inside: &[u8]) {
    if memchr::memchr(b'\\', inside).is_none() {
        push_readable(out, inside);
        return;
    }
    let start = out.len();
    if !unescape_json(out, inside) {
        out.truncate(start);
    } else if !out[start..].is_ascii() {
        let text = out.split_off(start);
        push_readable(out, &text);
    }
}

/// Appends the value of a JSON string. Returns false at an invalid escape.
pub fn unescape_json(out: &mut Vec<u8>, inside: &[u8]) -> bool {
    let mut rest = inside;
    while let Some(plain) = memchr::memchr(b'\\', rest) {
        out.extend_from_slice(&rest[..plain]);
        rest = &rest[plain..];
        let Some(len) = push_escape(out, rest) else {
            return false;
        };
        rest = &rest[len..];
    }
    out.extend_from_slice(rest);
    true
}

/// The value of a JSON key, given without its quotes. `None` if it has an invalid escape.
pub(crate) fn json_key(inside: &[u8], is_escaped: bool) -> Option<Cow<'_, [u8]>> {
    if !is_escaped {
        return Some(Cow::Borrowed(inside));
    }
    let mut key = Vec::with_capacity(inside.len());
    unescape_json(&mut key, inside).then_some(Cow::Owned(key))
}

/// Appends the character of the escape at the start of the text, and returns the length of the escape.
fn push_escape(out: &mut Vec<u8>, text: &[u8]) -> Option<usize> {
    match text.get(1)? {
        b'u' => push_unicode_escape(out, text),
        byte => {
            out.push(short_escape(*byte)?);
            Some(2)
        }
    }
}

/// The character of an escape with one letter, such as `\n`.
pub(crate) fn short_escape(byte: u8) -> Option<u8> {
    match byte {
        b'"' | b'\\' | b'/' => Some(byte),
        b'b' => Some(0x08),
        b'f' => Some(0x0c),
        b'n' => Some(b'\n'),
        b'r' => Some(b'\r'),
        b't' => Some(b'\t'),
        _ => None,
    }
}

/// A value in the range of surrogates needs a second escape that is at least a low surrogate. The sum is not
/// checked, as in Loki.
fn push_unicode_escape(out: &mut Vec<u8>, text: &[u8]) -> Option<usize> {
    let first = hex_unit(text)?;
    if !(0xD800..=0xDFFF).contains(&first) {
        push_code(out, first);
        return Some(6);
    }
    let second = text[6..].starts_with(b"\\u").then(|| hex_unit(&text[6..])).flatten()?;
    if second < 0xDC00 {
        return None;
    }
    push_code(out, from_surrogates(first, second));
    Some(12)
}

pub(crate) fn from_surrogates(high: u32, low: u32) -> u32 {
    0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00)
}

/// Appends a character. An invalid code becomes U+FFFD.
pub(crate) fn push_code(out: &mut Vec<u8>, code: u32) {
    let c = char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER);
    out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
}

/// The value of the four digits behind `\u`.
pub(crate) fn hex_unit(text: &[u8]) -> Option<u32> {
    let mut unit = 0;
    for byte in text.get(2..6)? {
        unit = unit << 4 | char::from(*byte).to_digit(16)?;
    }
    Some(unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes() {
        for (inside, want) in [
            (&br#"a\tb\"\\\/"#[..], &b"a\tb\"\\/"[..]),
            (br"\u00e9", "\u{e9}".as_bytes()),
            (br"\ud83d\ude00", "\u{1f600}".as_bytes()),
            (br"\ud800", b""),
            (br"\ud800\u0041", b""),
            (br"\x41", b""),
            (br"\u12", b""),
            (br"ok\", b""),
            (br"\ufffd", b" "),
            (br"\udfff\udfff", b" "),
            (b"a\xff\xe2\x82b", b"a   b"),
            ("\u{fffd}\u{e9}".as_bytes(), " \u{e9}".as_bytes()),
        ] {
            let mut out = Vec::new();
            push_unescaped(&mut out, inside);
            assert_eq!(out, want, "{}", String::from_utf8_lossy(inside));
        }
    }
}
