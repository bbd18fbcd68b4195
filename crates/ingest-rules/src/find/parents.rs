//! The names of the JSON objects around a position: `details` for `address` in `{"details":{"address":1}}`.

use std::ops::Range;

use crate::unescape::Unescaped;

/// Outer names are forgotten beyond this. No field has that many parts.
const MAX_LEVELS: usize = 128;

/// Reads the text only as far as it is asked, and only once.
#[derive(Default)]
pub(super) struct Parents<'n> {
    /// The name of the whole text.
    pub(super) outermost: &'n [u8],
    read: usize,
    /// The start of the string that is open.
    string: Option<usize>,
    last_string: Range<usize>,
    /// The name of each open object or list. It is empty for the elements of a list.
    names: Vec<Range<usize>>,
}

impl<'n> Parents<'n> {
    pub(super) fn below(outermost: &'n [u8]) -> Self {
        Self { outermost, ..Self::default() }
    }

    /// Returns the names from the outermost one on. Positions must not decrease.
    pub(super) fn at(&mut self, text: &Unescaped<'_>, position: usize) -> &[Range<usize>] {
        for at in self.read..position {
            match (text.bytes[at], self.string) {
                (b'"', None) => self.string = Some(at + 1),
                (b'"', Some(start)) if text.depth(at) == 0 => {
                    (self.string, self.last_string) = (None, start..at)
                }
                (b'{' | b'[', None) => {
                    if self.names.len() == 2 * MAX_LEVELS {
                        self.names.drain(..MAX_LEVELS);
                    }
                    self.names.push(std::mem::take(&mut self.last_string));
                }
                (b'}' | b']', None) => self.names.truncate(self.names.len().saturating_sub(1)),
                (b',', None) => self.last_string = 0..0,
                _ => {}
            }
        }
        self.read = self.read.max(position);
        &self.names
    }
}
