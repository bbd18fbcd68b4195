//! Lists of byte strings in one buffer, which is searched as a whole.

use std::borrow::Cow;

use memchr::{memchr_iter, memmem};

use crate::error::{Corrupt, Section};

/// Byte that follows each text in a buffer. Texts may contain it too.
pub(crate) const SEPARATOR: u8 = 0;

/// Byte strings, each followed by a separator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Texts {
    pub(crate) bytes: Vec<u8>,
    /// Start of each text, and the end of the buffer.
    pub(crate) starts: Vec<u32>,
}

/// The values of a column. Repeated ones share an entry.
#[derive(Debug, Clone)]
pub struct Values<'c> {
    pub entries: Cow<'c, Texts>,
    /// The entry of each value. `None` if value n is entry n.
    pub codes: Option<Cow<'c, [u32]>>,
}

/// The lines of a chunk.
#[derive(Debug, Clone, Copy)]
pub struct Lines<'a> {
    bytes: &'a [u8],
    starts: &'a [u32],
}

/// Some lines of a chunk, in the order of their rows.
#[derive(Debug)]
pub struct PickedLines<'a>(pub(crate) PickedFrom<'a>);

#[derive(Debug)]
pub(crate) enum PickedFrom<'a> {
    All(Lines<'a>, &'a [u32]),
    Columns(Texts),
}

/// A text to search for.
#[derive(Debug, Clone)]
pub struct Substring {
    /// In lower case if case is ignored.
    pub(crate) finder: Box<memmem::Finder<'static>>,
    pub(crate) ignores_case: bool,
}

impl Texts {
    pub const fn len(&self) -> usize {
        self.starts.len() - 1
    }

    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Panics if the text does not exist.
    #[inline]
    pub fn get(&self, number: usize) -> &[u8] {
        self.view().get(number)
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.view().iter()
    }

    /// All texts. The byte between two of them belongs to neither.
    pub fn buffer(&self) -> &[u8] {
        &self.bytes
    }

    /// The memory of the texts.
    pub const fn size(&self) -> usize {
        self.bytes.len() + self.starts.len() * size_of::<u32>()
    }

    pub fn with_capacity(texts: usize, bytes: usize) -> Self {
        let mut starts = Vec::with_capacity(texts + 1);
        starts.push(0);
        Self { bytes: Vec::with_capacity(bytes), starts }
    }

    #[cfg(test)]
    pub(crate) fn from_all<'a>(all: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut texts = Self::with_capacity(0, 0);
        all.into_iter().for_each(|text| texts.push(text));
        texts
    }

    /// Cuts a buffer at its separators. There must be `count` of them.
    pub(crate) fn separated(bytes: Vec<u8>, count: usize, section: Section) -> Result<Self, Corrupt> {
        let mut starts = Vec::with_capacity(count.min(bytes.len()) + 1);
        starts.push(0);
        starts.extend(memchr_iter(SEPARATOR, &bytes).take(count).map(|end| end as u32 + 1));
        if starts.len() != count + 1 || starts[count] as usize != bytes.len() {
            return Err(Corrupt::new(section, "number of texts does not match the number of values"));
        }
        Ok(Self { bytes, starts })
    }

    pub fn push(&mut self, text: &[u8]) {
        self.bytes.extend_from_slice(text);
        self.end();
    }

    /// Ends a text, which consists of all bytes appended since the last one.
    #[inline]
    pub(crate) fn end(&mut self) {
        self.bytes.push(SEPARATOR);
        self.starts.push(self.bytes.len() as u32);
    }

    #[inline]
    pub(crate) fn view(&self) -> Lines<'_> {
        Lines::new(&self.bytes, &self.starts)
    }
}

impl Values<'_> {
    pub(crate) const fn distinct(entries: Texts) -> Self {
        Self { entries: Cow::Owned(entries), codes: None }
    }

    /// Panics if the value does not exist.
    #[inline]
    pub fn get(&self, number: usize) -> &[u8] {
        self.entries.get(self.codes.as_ref().map_or(number, |codes| codes[number] as usize))
    }

    pub fn len(&self) -> usize {
        self.codes.as_ref().map_or(self.entries.len(), |codes| codes.len())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn into_owned(self) -> Values<'static> {
        let codes = self.codes.map(|codes| Cow::Owned(codes.into_owned()));
        Values { entries: Cow::Owned(self.entries.into_owned()), codes }
    }
}

impl<'a> Lines<'a> {
    /// `starts` is empty, or has the start of each line and the end of the buffer.
    pub(crate) const fn new(bytes: &'a [u8], starts: &'a [u32]) -> Self {
        Self { bytes, starts }
    }

    pub const fn len(&self) -> usize {
        self.starts.len().saturating_sub(1)
    }

    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Panics if the row does not exist.
    #[inline]
    pub fn get(&self, row: usize) -> &'a [u8] {
        &self.bytes[self.starts[row] as usize..self.starts[row + 1] as usize - 1]
    }

    pub fn iter(self) -> impl ExactSizeIterator<Item = &'a [u8]> + Clone {
        (0..self.len()).map(move |row| self.get(row))
    }

    /// All lines in one buffer. The byte between two lines belongs to neither.
    pub const fn buffer(&self) -> &'a [u8] {
        self.bytes
    }

    /// The rows whose line contains the text, ascending.
    pub(crate) fn rows_with(self, finder: &memmem::Finder<'_>, ignores_case: bool) -> Vec<u32> {
        if ignores_case {
            // The copy costs less than a search that ignores case.
            return Lines::new(&self.bytes.to_ascii_lowercase(), self.starts).rows_with(finder, false);
        }
        let mut rows = Vec::new();
        let mut row = 0;
        while row < self.len()
            && let Some(hit) = finder.find(&self.bytes[self.starts[row] as usize..])
        {
            let hit = self.starts[row] as usize + hit;
            while self.starts[row + 1] as usize <= hit {
                row += 1;
            }
            // If the first hit of a line runs over its end, later ones do too.
            if hit + finder.needle().len() < self.starts[row + 1] as usize {
                rows.push(row as u32);
            }
            row += 1;
        }
        rows
    }
}

impl PickedLines<'_> {
    /// Line of the n-th picked row. Panics if there are not that many.
    pub fn get(&self, number: usize) -> &[u8] {
        match &self.0 {
            PickedFrom::All(lines, rows) => lines.get(rows[number] as usize),
            PickedFrom::Columns(lines) => lines.get(number),
        }
    }
}

impl Substring {
    pub fn new(text: &[u8]) -> Self {
        Self { finder: Box::new(memmem::Finder::new(text).into_owned()), ignores_case: false }
    }

    /// Ignores the case of ASCII letters.
    pub fn any_case(text: &[u8]) -> Self {
        Self { ignores_case: true, ..Self::new(&text.to_ascii_lowercase()) }
    }
}
