//! The names of the objects around a position: `details` for `address` in `{"details":{"address":1}}`.

use std::ops::Range;

use super::values::{is_name_byte, is_quote};
use crate::unescape::Unescaped;

/// Outer names are forgotten beyond this. No field has that many parts.
const MAX_LEVELS: usize = 128;

/// Reads the text only as far as it is asked, and only once.
#[derive(Default)]
pub(super) struct Parents<'n> {
    /// The name of the whole text.
    pub(super) outermost: &'n [u8],
    read: usize,
    /// At most one for each quote and depth. A string may hold objects, but they end with it.
    strings: Vec<OpenString>,
    /// The name of each open object or list. It is empty for the elements of a list.
    names: Vec<Range<usize>>,
}

struct OpenString {
    /// The byte and its depth.
    quote: (u8, u8),
    /// The number of names outside of it.
    level: usize,
}

impl<'n> Parents<'n> {
    pub(super) fn below(outermost: &'n [u8]) -> Self {
        Self { outermost, ..Self::default() }
    }

    /// Returns the names from the outermost one on. Positions must not decrease.
    pub(super) fn at(&mut self, text: &Unescaped<'_>, position: usize) -> &[Range<usize>] {
        for at in self.read..position {
            match text.bytes[at] {
                b'"' | b'\'' => self.read_quote(text, at),
                b'{' | b'[' => self.open(text, at),
                b'}' | b']' if self.names.len() > self.strings.last().map_or(0, |string| string.level) => {
                    self.names.pop();
                }
                _ => {}
            }
        }
        self.read = self.read.max(position);
        &self.names
    }

    /// The quotes of `5"` and `it's` open no string.
    fn read_quote(&mut self, text: &Unescaped<'_>, at: usize) {
        let quote = (text.bytes[at], text.depth(at));
        if let Some(place) = self.strings.iter().rposition(|string| string.quote == quote) {
            self.names.truncate(self.strings[place].level);
            self.strings.truncate(place);
        } else if !text.before(at).is_ascii_alphanumeric() {
            self.strings.push(OpenString { quote, level: self.names.len() });
        }
    }

    fn open(&mut self, text: &Unescaped<'_>, bracket: usize) {
        if self.names.len() == 2 * MAX_LEVELS {
            self.names.drain(..MAX_LEVELS);
            self.strings.iter_mut().for_each(|string| string.level = string.level.saturating_sub(MAX_LEVELS));
        }
        let end = text.run_start(bracket, |byte| {
            byte.is_ascii_whitespace() || is_quote(byte) || b":=>".contains(&byte)
        });
        self.names.push(text.run_start(end, is_name_byte)..end);
    }
}
