//! Finds the keys and values of JSON and logfmt lines, without decoding them.

use std::ops::Range;

/// A top-level field, as positions in its line.
#[derive(Debug)]
pub(super) struct Pair {
    key: Range<usize>,
    /// Includes the quotes.
    pub(super) value: Range<usize>,
    /// The value without its quotes. `None` for JSON values other than strings.
    text: Option<Range<usize>>,
}

/// Returns `None` if the line is neither a JSON object nor a list of `key=value`.
pub(super) fn split_pairs(line: &[u8]) -> Option<Vec<Pair>> {
    let mut cursor = Cursor { line, at: 0 };
    if is_json(line) { cursor.json() } else { cursor.logfmt() }
}

pub(super) fn is_json(line: &[u8]) -> bool {
    line.first() == Some(&b'{')
}

/// Finds the text of the first of these fields that the line has. It keeps its escapes.
pub(super) fn find_message(line: &[u8], pairs: &[Pair], fields: &[String]) -> Option<Range<usize>> {
    fields.iter().find_map(|field| {
        let pair = pairs.iter().find(|pair| line[pair.key.clone()] == *field.as_bytes())?;
        pair.text.clone()
    })
}

struct Cursor<'l> {
    line: &'l [u8],
    at: usize,
}

impl Cursor<'_> {
    fn json(&mut self) -> Option<Vec<Pair>> {
        let mut pairs = Vec::new();
        self.take(b'{')?;
        loop {
            let key = self.string()?;
            self.take(b':')?;
            let is_string = self.peek()? == b'"';
            let start = self.at;
            let text = if is_string {
                Some(self.string()?)
            } else {
                self.skip_value()?;
                None
            };
            pairs.push(Pair { key, value: start..self.at, text });
            if self.take(b',').is_none() {
                return self.take(b'}').map(|()| pairs);
            }
        }
    }

    fn logfmt(&mut self) -> Option<Vec<Pair>> {
        let mut pairs = Vec::new();
        while self.peek().is_some() {
            let key = self.take_while(|byte| byte.is_ascii_graphic() && byte != b'=' && byte != b'"');
            if key.is_empty() || self.byte() != Some(b'=') {
                return None;
            }
            self.at += 1;
            let start = self.at;
            let text = match self.byte() {
                Some(b'"') => self.string()?,
                _ => self.take_while(|byte| !byte.is_ascii_whitespace()),
            };
            pairs.push(Pair { key, value: start..self.at, text: Some(text) });
        }
        Some(pairs)
    }

    fn byte(&self) -> Option<u8> {
        self.line.get(self.at).copied()
    }

    fn take_while(&mut self, is_wanted: impl Fn(u8) -> bool) -> Range<usize> {
        let start = self.at;
        while self.byte().is_some_and(&is_wanted) {
            self.at += 1;
        }
        start..self.at
    }

    /// Skips white space and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.take_while(|byte| byte.is_ascii_whitespace());
        self.byte()
    }

    fn take(&mut self, wanted: u8) -> Option<()> {
        let is_there = self.peek()? == wanted;
        self.at += usize::from(is_there);
        is_there.then_some(())
    }

    /// Returns the text between the quotes.
    fn string(&mut self) -> Option<Range<usize>> {
        self.take(b'"')?;
        let start = self.at;
        loop {
            match self.byte()? {
                b'"' => break,
                b'\\' => self.at += 2,
                _ => self.at += 1,
            }
        }
        self.at += 1;
        Some(start..self.at - 1)
    }

    /// Skips nested objects and arrays by counting brackets.
    fn skip_value(&mut self) -> Option<()> {
        let mut depth = 0_usize;
        loop {
            match self.byte()? {
                b'"' => {
                    self.string()?;
                    continue;
                }
                b',' | b'}' | b']' if depth == 0 => return Some(()),
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                _ => {}
            }
            self.at += 1;
        }
    }
}
