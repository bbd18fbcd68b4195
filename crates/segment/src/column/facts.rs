//! What the lines of a chunk can turn into when a parser reads them. Queries then need not search for it.

use memchr::{memchr_iter, memmem};
use xxhash_rust::xxh3::xxh3_64;

use crate::column::byte_set::ByteSet;
use crate::error::Corrupt;
use crate::wire::{Cursor, put_varint};

/// Chunks of JSON have up to a few hundred keys of logfmt in their strings, so at most one lookup in ten is a false hit.
const KEY_HASHES: usize = 4096;

/// In place of a hash: a key ends with a blank outside ASCII. Parsers remove it, so a search for `name=` misses that key.
const PADDED_KEY: u16 = KEY_HASHES as u16;

#[derive(Debug, Default)]
pub(crate) struct LineFacts {
    /// A parsed value can have these bytes where its line has others.
    escaped: ByteSet,
    /// Hashes of the words before `=`, ascending.
    keys: Vec<u16>,
}

/// Whether lines that are not pure logfmt have a pair with some key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyPresence {
    Absent,
    /// Only in the lines that contain the word and `=`.
    Searchable,
    Unknown,
}

impl LineFacts {
    /// `buffer` has all lines, separated by ASCII. `others` are those that are not pure logfmt.
    pub(super) fn of<'l>(buffer: &[u8], others: impl Iterator<Item = &'l [u8]>) -> Self {
        let mut has_key = vec![false; KEY_HASHES + 1];
        for line in others {
            for at in memchr_iter(b'=', line) {
                has_key[usize::from(hash_before(&line[..at]))] = true;
            }
        }
        let keys = (0..).zip(has_key).filter(|(_, is_set)| *is_set).map(|(hash, _)| hash).collect();
        Self { escaped: escaped_bytes(buffer), keys }
    }

    pub(super) fn put(&self, head: &mut Vec<u8>) {
        let escaped: Vec<u8> = (0..=0x80).filter(|byte| self.escaped.has(*byte)).collect();
        crate::wire::put_bytes(head, &escaped);
        put_varint(head, self.keys.len() as u64);
        let mut last = 0;
        for key in &self.keys {
            put_varint(head, u64::from(key - last));
            last = *key;
        }
    }

    pub(super) fn read(cursor: &mut Cursor<'_>) -> Result<Self, Corrupt> {
        let escaped = ByteSet::of(cursor.bytes()?);
        let mut keys = Vec::new();
        let mut last = 0;
        for _ in 0..cursor.at_most(KEY_HASHES + 1)? {
            last += cursor.at_most(KEY_HASHES - last)?;
            keys.push(last as u16);
        }
        Ok(Self { escaped, keys })
    }

    pub(crate) fn may_be_escaped(&self, byte: u8) -> bool {
        self.escaped.has(byte.min(0x80))
    }

    pub(crate) fn find_key(&self, word: &[u8]) -> KeyPresence {
        if self.keys.last() == Some(&PADDED_KEY) {
            KeyPresence::Unknown
        } else if self.keys.binary_search(&hash_before(word)).is_ok() {
            KeyPresence::Searchable
        } else {
            KeyPresence::Absent
        }
    }
}

/// The hash of the ASCII letters and digits at the end of a text.
fn hash_before(text: &[u8]) -> u16 {
    let len = text.iter().rev().take_while(|byte| byte.is_ascii_alphanumeric()).count();
    if len == 0 && ends_with_wide_blank(text) {
        return PADDED_KEY;
    }
    (xxh3_64(&text[text.len() - len..]) % KEY_HASHES as u64) as u16
}

fn ends_with_wide_blank(text: &[u8]) -> bool {
    let is_blank = |len: usize| {
        let last = text.len().checked_sub(len).and_then(|start| str::from_utf8(&text[start..]).ok());
        last.is_some_and(|last| last.ends_with(|letter: char| !letter.is_ascii() && letter.is_whitespace()))
    };
    is_blank(2) || is_blank(3)
}

/// 0x80 stands for all bytes outside ASCII.
fn escaped_bytes(buffer: &[u8]) -> ByteSet {
    let mut is_escaped = [false; 0x81];
    for at in memchr_iter(b'\\', buffer) {
        let byte = match buffer.get(at + 1) {
            Some(byte @ (b'"' | b'\\' | b'/' | b'\'')) => *byte,
            Some(b'b') => 0x08,
            Some(b'f') => 0x0c,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'u') => {
                let digits = buffer.get(at + 2..at + 6).and_then(|digits| str::from_utf8(digits).ok());
                let Some(code) = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok()) else {
                    continue;
                };
                // Broken pairs of surrogates and U+FFFD become blanks.
                is_escaped[usize::from(b' ')] |= code >= 0xd800;
                code.min(0x80) as u8
            }
            _ => continue,
        };
        is_escaped[usize::from(byte)] = true;
    }
    let is_readable = buffer.is_ascii()
        || (str::from_utf8(buffer).is_ok() && memmem::find(buffer, "\u{fffd}".as_bytes()).is_none());
    is_escaped[usize::from(b' ')] |= !is_readable;
    let bytes: Vec<u8> = (0..=0x80).filter(|byte| is_escaped[usize::from(*byte)]).collect();
    ByteSet::of(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(line: &[u8]) -> LineFacts {
        let mut head = Vec::new();
        LineFacts::of(line, [line].into_iter()).put(&mut head);
        LineFacts::read(&mut Cursor::new(&head, crate::Section::Lines)).unwrap()
    }

    #[test]
    fn knows_the_bytes_that_parsers_make() {
        for (line, want) in [
            ("caf\u{e9} C:\\Windows".as_bytes(), &b""[..]),
            (br#"a\"b\n\u003c\u00e9"#, b"\n\"<\x80"),
            (br"\ud83d", b" \x80"),
            (b"a\xffb", b" "),
        ] {
            let facts = stored(line);
            assert_eq!(Vec::from_iter((0..=0x80).filter(|byte| facts.may_be_escaped(*byte))), want);
        }
    }

    #[test]
    fn knows_the_keys_of_pairs() {
        let facts = stored(br#"{"log":"got user.id=7","user":1}"#);
        assert_eq!(facts.find_key(b"id"), KeyPresence::Searchable);
        assert_eq!(facts.find_key(b"user"), KeyPresence::Absent);
        assert_eq!(stored("user\u{a0}=7".as_bytes()).find_key(b"user"), KeyPresence::Unknown);
    }
}
