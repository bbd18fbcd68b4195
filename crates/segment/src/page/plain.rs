//! Lines as plain text in one buffer, which is searched as a whole.

use std::sync::OnceLock;

use memchr::{memchr, memchr_iter, memmem};

use crate::error::{Corrupt, Section};

/// Byte that follows each line in memory and in most pages. Lines that contain it need another page format.
pub(crate) const SEPARATOR: u8 = 0;

/// Lines in one buffer, borrowed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlainLines<'a> {
    bytes: &'a [u8],
    starts: Starts<'a>,
    /// Number of bytes between two lines: 1 if they are separated, else 0.
    gap: u32,
    rows: usize,
    /// Every line ends with a separator and contains none.
    pub(super) is_separated: bool,
}

/// Start of each line, and the end of the last.
#[derive(Debug, Clone, Copy)]
enum Starts<'a> {
    Known(&'a [u32]),
    /// Computed from the separators on first use.
    Lazy(&'a OnceLock<Vec<u32>>),
}

/// Lines in one buffer, owned.
#[derive(Debug)]
pub(crate) struct PlainLinesBuf {
    pub(super) bytes: Vec<u8>,
    starts: OnceLock<Vec<u32>>,
    gap: u32,
    rows: usize,
}

impl<'a> PlainLines<'a> {
    /// Lines that are each followed by a separator. `starts` has one entry per line, and one for the end.
    pub(super) const fn joined(bytes: &'a [u8], starts: &'a [u32], is_separated: bool) -> Self {
        let rows = starts.len().saturating_sub(1);
        Self { bytes, starts: Starts::Known(starts), gap: 1, rows, is_separated }
    }

    pub(crate) const fn len(&self) -> usize {
        self.rows
    }

    pub(crate) fn get(&self, row: usize) -> &'a [u8] {
        let starts = self.starts();
        &self.bytes[starts[row] as usize..(starts[row + 1] - self.gap) as usize]
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = &'a [u8]> {
        (0..self.rows).map(move |row| self.get(row))
    }

    pub(crate) const fn buffer(&self) -> &'a [u8] {
        self.bytes
    }

    fn row_at(&self, hit: std::ops::Range<usize>) -> Option<usize> {
        let starts = self.starts();
        let row = starts.partition_point(|start| *start as usize <= hit.start).checked_sub(1)?;
        let end = starts.get(row + 1)? - self.gap;
        (hit.end <= end as usize).then_some(row)
    }

    pub(crate) fn rows_with(&self, needle: &memmem::Finder<'_>) -> Vec<u32> {
        if self.is_separated && matches!(self.starts, Starts::Lazy(starts) if starts.get().is_none()) {
            self.rows_between_separators(needle)
        } else {
            self.rows_between_starts(needle)
        }
    }

    /// Searches a lower-case copy of the buffer. Making it costs less than a case-insensitive search.
    pub(crate) fn rows_with_any_case(&self, needle: &[u8]) -> Vec<u32> {
        let lower = self.bytes.to_ascii_lowercase();
        PlainLines { bytes: &lower, ..*self }.rows_with(&memmem::Finder::new(needle))
    }

    /// Counts separators only up to each hit, so that a search with few hits need not locate all lines.
    fn rows_between_separators(&self, needle: &memmem::Finder<'_>) -> Vec<u32> {
        let mut rows = Vec::new();
        if memchr(SEPARATOR, needle.needle()).is_some() {
            return rows;
        }
        let (mut at, mut row) = (0, 0);
        while let Some(hit) = needle.find(&self.bytes[at..]) {
            row += memchr_iter(SEPARATOR, &self.bytes[at..at + hit]).count() as u32;
            rows.push(row);
            at += hit;
            match memchr(SEPARATOR, &self.bytes[at..]) {
                Some(end) => at += end + 1,
                None => break,
            }
            row += 1;
        }
        rows
    }

    fn rows_between_starts(&self, needle: &memmem::Finder<'_>) -> Vec<u32> {
        let mut rows = Vec::new();
        let starts = self.starts();
        let mut at = 0;
        while let Some(hit) = needle.find(&self.bytes[at..]) {
            let hit = at + hit;
            match self.row_at(hit..hit + needle.needle().len()) {
                Some(row) => {
                    rows.push(row as u32);
                    at = starts[row + 1] as usize;
                }
                None => at = hit + 1,
            }
        }
        rows
    }

    fn starts(&self) -> &'a [u32] {
        match self.starts {
            Starts::Known(starts) => starts,
            Starts::Lazy(starts) => starts.get_or_init(|| {
                let mut starts = Vec::with_capacity(self.rows + 1);
                starts.push(0);
                starts.extend(memchr_iter(SEPARATOR, self.bytes).map(|end| end as u32 + 1));
                starts
            }),
        }
    }
}

impl PlainLinesBuf {
    /// Lines without separators. `starts` must ascend, stay within `bytes`, and have one entry more than
    /// there are lines.
    pub(crate) fn with_starts(bytes: Vec<u8>, starts: Vec<u32>) -> Self {
        let rows = starts.len().saturating_sub(1);
        Self { bytes, starts: OnceLock::from(starts), gap: 0, rows }
    }

    /// Lines that are each followed by a separator and contain none. The caller guarantees this.
    pub(crate) fn joined(bytes: Vec<u8>, starts: Vec<u32>) -> Self {
        let rows = starts.len().saturating_sub(1);
        Self { bytes, starts: OnceLock::from(starts), gap: 1, rows }
    }

    /// Like [`PlainLinesBuf::joined`], for untrusted bytes. There must be `rows` lines.
    pub(crate) fn separated(bytes: Vec<u8>, rows: usize, section: Section) -> Result<Self, Corrupt> {
        let ends = memchr_iter(SEPARATOR, &bytes).count();
        if ends != rows || bytes.last().is_some_and(|last| *last != SEPARATOR) {
            return Err(Corrupt::new(section, "number of lines does not match the number of rows"));
        }
        Ok(Self { bytes, starts: OnceLock::new(), gap: 1, rows })
    }

    pub(crate) fn view(&self) -> PlainLines<'_> {
        let starts = Starts::Lazy(&self.starts);
        PlainLines { bytes: &self.bytes, starts, gap: self.gap, rows: self.rows, is_separated: self.gap == 1 }
    }
}
