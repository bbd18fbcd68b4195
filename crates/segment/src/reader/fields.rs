//! The lines of a chunk as skeletons and columns.

use memchr::memmem::Finder;

use crate::column::align::{Aligner, Needle};
use crate::column::byte_set::ByteSet;
use crate::column::facts::KeyPresence;
use crate::column::lines::StoredLines;
use crate::column::search;
use crate::column::stored::{OpenColumn, Picks, times_below};
use crate::column::templates::Skeleton;
use crate::compress::Decoder;
use crate::error::ReadError;
use crate::split::SkeletonKind;
use crate::texts::{Substring, Values};

/// Looking for a literal in a skeleton takes a few steps for each slot. Beyond this many, its place counts as unknown.
const MAX_STEPS: usize = 1 << 14;

/// Result of [`Chunk::fields`](crate::Chunk::fields). Methods panic if a skeleton or column does not exist.
#[derive(Debug, Clone, Copy)]
pub struct Fields<'c> {
    pub(super) lines: &'c StoredLines,
    pub(super) of_rows: &'c [u32],
    pub(super) times: &'c [i64],
    pub(super) raw_bytes: usize,
}

/// A position in the literal text of a skeleton.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SkeletonOffset {
    pub piece: usize,
    pub byte: usize,
}

/// The first occurrence of a text in the lines of a skeleton.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occurrence {
    /// In all lines, it is at this place of the literal text.
    At(SkeletonOffset),
    Nowhere,
    /// It depends on the values.
    Unknown,
}

impl<'c> Fields<'c> {
    pub fn skeletons(self) -> impl ExactSizeIterator<Item = Skeleton<'c>> {
        self.lines.skeletons.iter(&self.lines.pages.head)
    }

    pub fn skeleton(self, number: usize) -> Skeleton<'c> {
        self.lines.skeletons.get(number, &self.lines.pages.head)
    }

    /// The skeleton of each row.
    pub const fn of_rows(self) -> &'c [u32] {
        self.of_rows
    }

    /// By skeleton: whether it has the column.
    pub fn users(self, column: u32) -> Vec<bool> {
        self.lines.skeletons.users(column)
    }

    /// The number of rows whose skeleton has the column.
    pub fn count(self, column: u32) -> usize {
        self.lines.skeletons.counts[column as usize]
    }

    /// By column: all bytes of its values, and possibly more. Only for the columns of [`SkeletonKind::Text`].
    pub fn text_bytes(self, decoder: &mut Decoder) -> Result<Vec<ByteSet>, ReadError> {
        let mut bytes = vec![ByteSet::default(); self.lines.skeletons.counts.len()];
        for skeleton in self.skeletons().filter(|skeleton| skeleton.kind() == SkeletonKind::Text) {
            for number in skeleton.columns() {
                let OpenColumn { column, pages } = self.lines.column(number, decoder)?;
                bytes[number as usize] = column.bytes(pages);
            }
        }
        Ok(bytes)
    }

    /// Whether a value of `json` or `logfmt` can have this byte where its line has an escape or invalid text.
    pub fn may_be_escaped(self, byte: u8) -> bool {
        self.lines.facts.may_be_escaped(byte)
    }

    /// For keys that end with this word of ASCII letters and digits. It says nothing about [`SkeletonKind::Logfmt`].
    pub fn find_key(self, word: &str) -> KeyPresence {
        self.lines.facts.find_key(word.as_bytes())
    }

    /// Fails unless the narrow pages of these columns were fetched. The chunk then names all of them as missed.
    pub fn require(self, columns: impl Iterator<Item = u32>) -> Result<(), ReadError> {
        self.lines.require(columns)
    }

    /// The values as they are in the lines, with their escapes. Value n belongs to the n-th row whose skeleton has the column.
    pub fn values(self, column: u32, decoder: &mut Decoder) -> Result<Values<'c>, ReadError> {
        let open = self.lines.column(column, decoder)?;
        open.column.values(Picks { indexes: None, times: &self.times_of(column, open) }, open.pages, decoder)
    }

    /// Like [`Fields::values`], for ascending rows whose skeletons have the column. Value n belongs to the n-th of them.
    pub fn pick(self, column: u32, rows: &[u32], decoder: &mut Decoder) -> Result<Values<'c>, ReadError> {
        let open = self.lines.column(column, decoder)?;
        let indexes = self.indexes(column, rows);
        let picks = Picks { indexes: indexes.as_deref(), times: &self.times_at(rows, open) };
        open.column.shared_values(picks, open.pages, decoder)
    }

    /// Like [`Fields::pick`], if the values are stored as decimal numbers. Each equals its parsed text.
    pub fn floats(
        self,
        column: u32,
        rows: &[u32],
        decoder: &mut Decoder,
    ) -> Result<Option<Vec<f64>>, ReadError> {
        let open = self.lines.column(column, decoder)?;
        if !open.column.is_decimal() {
            return Ok(None);
        }
        let indexes = self.indexes(column, rows);
        let picks = Picks { indexes: indexes.as_deref(), times: &self.times_at(rows, open) };
        open.column.floats(picks, open.pages, decoder)
    }

    /// By row: whether its value in the column contains the text. It is arbitrary for rows without one. `None` if decoding
    /// the values is cheaper.
    pub fn search(
        self,
        column: u32,
        text: &Substring,
        decoder: &mut Decoder,
    ) -> Result<Option<Vec<bool>>, ReadError> {
        let open = self.lines.column(column, decoder)?;
        if !open.column.is_worth_searching() {
            return Ok(None);
        }
        let matches = search::values_with(open, text, &self.times_of(column, open), self.raw_bytes, decoder)?;
        Ok(matches.map(|matches| search::spread(&matches, &self.users(column), self.of_rows)))
    }

    /// The index of each row's value in the column. `None` if these are all values.
    fn indexes(self, column: u32, rows: &[u32]) -> Option<Vec<u32>> {
        let count = self.count(column);
        if rows.len() == count {
            return None;
        } else if count == self.of_rows.len() {
            return Some(rows.to_vec());
        }
        let users = self.users(column);
        let mut before = Vec::with_capacity(self.of_rows.len());
        let mut next = 0;
        for skeleton in &self.of_rows[..rows.last().map_or(0, |last| *last as usize + 1)] {
            before.push(next);
            next += u32::from(users[*skeleton as usize]);
        }
        Some(rows.iter().map(|row| before[*row as usize]).collect())
    }

    fn times_of(self, column: u32, open: OpenColumn<'_>) -> Vec<i64> {
        times_below(&self.lines.skeletons, open.column, column, self.of_rows, self.times)
    }

    fn times_at(self, rows: &[u32], open: OpenColumn<'_>) -> Vec<i64> {
        let rows = if open.column.needs_times { rows } else { &[] };
        rows.iter().map(|row| self.times[*row as usize]).collect()
    }
}

impl Skeleton<'_> {
    /// Finds a text that is not empty from an offset on. `bytes` are [those of the columns](Fields::text_bytes).
    pub fn find(self, text: &Finder<'_>, from: SkeletonOffset, bytes: &[ByteSet]) -> Occurrence {
        let mut steps_left = MAX_STEPS;
        let needle = Needle { text: text.needle(), at_start: false, at_end: false };
        let mut aligner = Aligner::new(needle, false, bytes, &mut steps_left);
        for (piece, literal) in self.pieces().enumerate().skip(from.piece) {
            let start = if piece == from.piece { from.byte } else { 0 };
            if let Some(at) = text.find(&literal[start..]) {
                return Occurrence::At(SkeletonOffset { piece, byte: start + at });
            }
            if aligner.start_at(self, piece, &literal[start..]).is_err() || aligner.has_ways() {
                return Occurrence::Unknown;
            }
        }
        Occurrence::Nowhere
    }
}
