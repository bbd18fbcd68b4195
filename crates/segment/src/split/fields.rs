//! Finds the values in a line of JSON or logfmt.
//!
//! Queries run their parsers on skeletons instead of lines. So a line counts only if the parsers would take the same way
//! through it with any other values of the same kinds.

use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::scan;
use crate::split::template::SkeletonKind;

/// One bit for each level of nesting fits into a number. The parsers allow 128.
const MAX_DEPTH: usize = 63;

/// Scans one line after the other.
#[derive(Default)]
pub(super) struct FieldScanner {
    /// The values of the last line.
    pub(super) values: Vec<Range<usize>>,
    /// If set: a hash of the path of each value.
    pub(super) paths: Option<Vec<u64>>,
}

impl FieldScanner {
    /// `None` if the line is neither.
    pub(super) fn scan(&mut self, line: &[u8]) -> Option<SkeletonKind> {
        self.values.clear();
        let start = skip_space(line, 0);
        if line.get(start) != Some(&b'{') {
            return self.pairs(line, start).map(|()| SkeletonKind::Logfmt);
        }
        let end = self.object(line, start, 0, 0)?;
        (skip_space(line, end) == line.len()).then_some(SkeletonKind::Json)
    }

    /// Expects `{` at `at`. Returns the position behind the object.
    fn object(&mut self, line: &[u8], at: usize, depth: usize, parent: u64) -> Option<usize> {
        let mut at = skip_space(line, at + 1);
        if *line.get(at)? == b'}' {
            return Some(at + 1);
        }
        loop {
            let start = expect(line, at, b'"')?;
            let end = scan::find(line, start, |bytes| quote_or_backslash(bytes) | scan::below(bytes, b' '))?;
            let path = self.path(parent, &line[start..end]);
            at = skip_space(line, expect(line, end, b'"')?);
            at = skip_space(line, expect(line, at, b':')?);
            at = skip_space(line, self.member(line, at, depth, path)?);
            match line.get(at)? {
                b',' => at = skip_space(line, at + 1),
                b'}' => return Some(at + 1),
                _ => return None,
            }
        }
    }

    /// Returns the position behind the value at `at`.
    #[inline]
    fn member(&mut self, line: &[u8], at: usize, depth: usize, path: u64) -> Option<usize> {
        let rest = &line[at..];
        let (value, end) = match rest.first()? {
            b'"' => string_end(line, at + 1).map(|end| (at + 1..end, end + 1))?,
            b'{' if depth < MAX_DEPTH => return self.object(line, at, depth + 1, path),
            b'[' => array_end(line, at).map(|end| (at + 1..end, end + 1))?,
            b'n' => return rest.starts_with(b"null").then_some(at + 4),
            b't' if rest.starts_with(b"true") => (at..at + 4, at + 4),
            b'f' if rest.starts_with(b"false") => (at..at + 5, at + 5),
            b'-' | b'0'..=b'9' => {
                let is_of_number =
                    |byte: &&u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
                let end = at + rest.iter().take_while(is_of_number).count();
                (at..end, end)
            }
            _ => return None,
        };
        self.push(value, path);
        Some(end)
    }

    fn pairs(&mut self, line: &[u8], mut at: usize) -> Option<()> {
        let word_end = |at| {
            let stops =
                |bytes| scan::below(bytes, b'!') | scan::equal(bytes, b'=') | scan::equal(bytes, b'"');
            scan::find(line, at, stops).unwrap_or(line.len())
        };
        while at < line.len() {
            let key = &line[at..word_end(at)];
            let start = expect(line, at + key.len(), b'=').filter(|_| !key.is_empty() && key.is_ascii())?;
            let (value, end) = match line.get(start) {
                Some(b'"') => string_end(line, start + 1).map(|end| (start + 1..end, end + 1))?,
                _ => (start..word_end(start), word_end(start)),
            };
            at = skip_space(line, end);
            if (at == end && end < line.len())
                || (value.start > start && !is_valid_quoted(&line[value.clone()]))
            {
                return None;
            }
            if !value.is_empty() {
                self.push(value, self.path(1, key));
            }
        }
        (!self.values.is_empty()).then_some(())
    }

    #[inline]
    fn path(&self, parent: u64, key: &[u8]) -> u64 {
        if self.paths.is_some() { xxh3_64_with_seed(key, parent) } else { 0 }
    }

    #[inline]
    fn push(&mut self, value: Range<usize>, path: u64) {
        self.values.push(value);
        if let Some(paths) = &mut self.paths {
            paths.push(path);
        }
    }
}

#[inline]
fn skip_space(line: &[u8], mut at: usize) -> usize {
    while matches!(line.get(at), Some(b' ' | b'\n' | b'\r' | b'\t')) {
        at += 1;
    }
    at
}

/// The position behind the byte, if it is at `at`.
#[inline]
fn expect(line: &[u8], at: usize, byte: u8) -> Option<usize> {
    (line.get(at) == Some(&byte)).then_some(at + 1)
}

#[inline]
const fn quote_or_backslash(bytes: u64) -> u64 {
    scan::equal(bytes, b'"') | scan::equal(bytes, b'\\')
}

/// The position of the closing quote.
#[inline]
fn string_end(line: &[u8], mut at: usize) -> Option<usize> {
    loop {
        at = scan::find(line, at, quote_or_backslash)?;
        if line[at] == b'"' {
            return Some(at);
        }
        at += 2;
    }
}

/// The position of the closing bracket. The parsers check only that brackets and braces match.
fn array_end(line: &[u8], mut at: usize) -> Option<usize> {
    // Below the highest one, a bit for each open bracket or brace.
    let mut open = 1_u64;
    loop {
        match *line.get(at)? {
            b'"' => at = string_end(line, at + 1)?,
            byte @ (b'[' | b'{') => open = open.checked_mul(2)? | u64::from(byte == b'{'),
            byte @ (b']' | b'}') if open & 1 != u64::from(byte == b'}') => return None,
            b']' if open == 2 => return Some(at),
            b']' | b'}' => open >>= 1,
            _ => {}
        }
        at += 1;
    }
}

/// Whether the `logfmt` parser accepts the inside of quotes. With escapes, it refuses control characters.
fn is_valid_quoted(value: &[u8]) -> bool {
    if memchr::memchr(b'\\', value).is_none() {
        return true;
    }
    let mut rest = value;
    loop {
        rest = match rest {
            [] => return true,
            [b'\\', b'"' | b'\\' | b'/' | b'\'' | b'b' | b'f' | b'n' | b'r' | b't', rest @ ..] => rest,
            [b'\\', b'u', a, b, c, d, rest @ ..]
                if [a, b, c, d].iter().all(|digit| digit.is_ascii_hexdigit()) =>
            {
                rest
            }
            [b'\\' | ..b' ', ..] => return false,
            [_, rest @ ..] => rest,
        };
    }
}
