//! The values that a search has found.

use std::ops::Range;

use crate::error::RuleError;
use crate::mask::is_mask;
use crate::unescape::Unescaped;

/// Their masks take 2 MB. A line of the default maximum size has room for 32,000 addresses.
const MAX_VALUES: usize = 100_000;

/// The random part of a key of AWS. No service has shorter ones.
pub(super) const MIN_SECRET_BYTES: usize = 16;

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

/// A part of a text that a search has read. The search goes on behind it.
pub(super) struct Candidate {
    pub(super) range: Range<usize>,
    pub(super) is_secret: bool,
}

impl Candidate {
    pub(super) const NONE: Self = Self { range: 0..0, is_secret: false };

    /// It is a secret if it is long enough for one.
    pub(super) fn long(range: Range<usize>) -> Self {
        Self { is_secret: range.len() >= MIN_SECRET_BYTES, range }
    }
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

    /// Returns the end of the candidate.
    pub(super) fn add_candidate(&mut self, candidate: Candidate, rule: usize, shape: Shape) -> usize {
        let end = candidate.range.end;
        if candidate.is_secret {
            self.add(candidate.range, rule, shape);
        }
        end
    }

    pub(crate) fn finish(self) -> Result<Vec<Found>, RuleError> {
        if self.values.len() > MAX_VALUES { Err(RuleError::TooManyValues) } else { Ok(self.values) }
    }
}
