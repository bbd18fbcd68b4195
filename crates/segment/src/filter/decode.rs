//! Decodes lines as the `json` and `logfmt` parsers decode values, because that changes words.
//!
//! ```text
//! line      {"msg":"failed\nretry","user":"\u0061lice"}
//! words     msg failed nretry user u0061lice
//! decoded   failed retry alice
//! ```
//!
//! It needs no parser: a value starts after a byte that cannot be inside an escape, so its escapes are those of the line.

use memchr::{memchr, memchr2, memmem, memrchr2};

/// Parsers replace this character, and bytes that are not UTF-8, by a blank.
const REPLACEMENT: &[u8] = "\u{fffd}".as_bytes();

/// Length of `\u0041`.
const UNICODE_ESCAPE: usize = 6;

/// Half a surrogate pair. The two parsers decode it differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LoneSurrogate;

/// Returns false if decoding changes no line in the buffer.
pub(super) fn may_be_encoded(buffer: &[u8]) -> bool {
    !buffer.is_ascii() || memchr(b'\\', buffer).is_some()
}

/// Calls `each` with the decoded parts of the line that may have new words. `buffer` is scratch space.
pub(super) fn for_each_decoded(
    line: &[u8],
    buffer: &mut Vec<u8>,
    mut each: impl FnMut(&[u8]),
) -> Result<(), LoneSurrogate> {
    if !line.is_ascii() && (str::from_utf8(line).is_err() || memmem::find(line, REPLACEMENT).is_some()) {
        let readable = String::from_utf8_lossy(line).replace(char::REPLACEMENT_CHARACTER, " ");
        unescape(readable.as_bytes(), buffer)?;
        each(buffer);
        return Ok(());
    }
    // No entry of the map spans a blank or a quote, so only the text between them is decoded.
    let mut rest = line;
    while let Some(escape) = memchr(b'\\', rest) {
        if rest.get(escape + 1) == Some(&b'"') {
            rest = &rest[escape + 2..];
            continue;
        }
        let start = memrchr2(b' ', b'"', &rest[..escape]).map_or(0, |at| at + 1);
        let end = memchr2(b' ', b'"', &rest[escape..]).map_or(rest.len(), |len| escape + len);
        unescape(&rest[start..end], buffer)?;
        each(buffer);
        rest = &rest[end..];
    }
    Ok(())
}

/// Replaces the contents of `out`. Escapes other than `\u` never stand for a part of a word, so they become blanks.
fn unescape(text: &[u8], out: &mut Vec<u8>) -> Result<(), LoneSurrogate> {
    out.clear();
    let mut rest = text;
    while let Some(escape) = memchr(b'\\', rest) {
        out.extend_from_slice(&rest[..escape]);
        rest = &rest[escape..];
        let (character, len) = match (unit_at(rest, 0), rest.get(1)) {
            (Some(first), _) => {
                let units = [first, unit_at(rest, UNICODE_ESCAPE).unwrap_or(0)];
                let character = char::decode_utf16(units).next().and_then(Result::ok).ok_or(LoneSurrogate)?;
                (character, UNICODE_ESCAPE * character.len_utf16())
            }
            (None, Some(b'\\' | b'b' | b'f' | b'n' | b'r' | b't')) => (' ', 2),
            (None, _) => (' ', 1),
        };
        let character = if character == char::REPLACEMENT_CHARACTER { ' ' } else { character };
        out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        rest = &rest[len..];
    }
    out.extend_from_slice(rest);
    Ok(())
}

/// Value of the `\u` escape at this offset, if there is one.
fn unit_at(text: &[u8], at: usize) -> Option<u16> {
    let digits = text.get(at..at + UNICODE_ESCAPE)?.strip_prefix(b"\\u")?;
    let mut unit = 0;
    for digit in digits {
        unit = (unit << 4) | char::from(*digit).to_digit(16)? as u16;
    }
    Some(unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_parts_with_escapes() {
        let cases: [(&[u8], Option<&str>); 9] = [
            (br#"plain "a\"b\"" text"#, Some("")),
            (br#"{"msg":"it failed\nretry now"}"#, Some("failed retry|")),
            (br"a=\u0061lice b=x\u002dy", Some("a=alice|b=x-y|")),
            (br"a\\nb\\\nc", Some("a nb  c|")),
            (br"\ud83d\ude00\ufffdx", Some("\u{1f600} x|")),
            (br"\x41\u12 \", Some(" x41 u12| |")),
            (b"ab\xffcd e\\tf", Some("ab cd e f|")),
            (br"\ud800\ue000", None),
            (br"\udc00", None),
        ];
        for (line, want) in cases {
            let mut parts = String::new();
            let done = for_each_decoded(line, &mut Vec::new(), |part| {
                parts.push_str(str::from_utf8(part).unwrap());
                parts.push('|');
            });
            assert_eq!(done.ok().map(|()| parts.as_str()), want, "{}", String::from_utf8_lossy(line));
        }
    }
}
