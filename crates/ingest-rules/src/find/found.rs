//! The values that a search has found.

use std::ops::Range;

use crate::error::RuleError;
use crate::mask::is_mask;
use crate::unescape::Unescaped;

/// Their masks take 2 MB. A line of the default maximum size has room for 32,000 addresses.
const MAX_VALUES: usize = 100_000;

/// A value to hide.
#[derive(Debug, Clone)]
pub(crate) struct Found {
    /// In the unescaped text. It is never empty.
    pub(crate) range: Range<usize>,
    pub(crate) rule: usize,
    pub(crate) shape: Shape,
}

/// How a value relates to JSON around it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// In JSON, it can only be inside one string.
    Text,
    /// A whole number, list or object. Its mask needs quotes: copies of the quote at this position, or plain ones.
    Bare { quote: Option<usize> },
    /// It may be anywhere, and may cross the ends of strings.
    Loose,
}

/// Collects the values of one text.
pub(crate) struct Findings<'f, 't> {
    pub(crate) text: &'f Unescaped<'t>,
    /// The label or metadata whose value the text is. Empty for a line.
    pub(super) name: &'f [u8],
    values: Vec<Found>,
}

impl<'f, 't> Findings<'f, 't> {
    pub(crate) fn new(text: &'f Unescaped<'t>) -> Self {
        Self::named(b"", text)
    }

    pub(super) fn named(name: &'f [u8], text: &'f Unescaped<'t>) -> Self {
        Self { text, name, values: Vec::new() }
    }

    pub(crate) fn add(&mut self, range: Range<usize>, rule: usize, shape: Shape) {
        if !range.is_empty() && self.values.len() <= MAX_VALUES && !is_mask(&self.text.bytes[range.clone()]) {
            self.values.push(Found { range, rule, shape });
        }
    }

    pub(crate) fn finish(self) -> Result<Vec<Found>, RuleError> {
        if self.values.len() > MAX_VALUES { Err(RuleError::TooManyValues) } else { Ok(self.values) }
    }
}
