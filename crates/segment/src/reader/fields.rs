//! The lines of a chunk as skeletons and columns.

use memchr::memmem::Finder;

use crate::column::align::{Aligner, Needle};
use crate::column::blobs::Pages;
use crate::column::byte_set::ByteSet;
use crate::column::stored::{Picks, StoredColumn, times_below};
use crate::column::templates::{Skeleton, Templates};
use crate::compress::Decoder;
use crate::error::ReadError;
use crate::texts::Values;

/// Looking for a literal in a skeleton takes a few steps for each slot. Beyond this many, its place counts as unknown.
const MAX_STEPS: usize = 1 << 14;

/// Result of [`Chunk::fields`](crate::Chunk::fields). Methods panic if a skeleton or column does not exist.
#[derive(Debug, Clone, Copy)]
pub struct Fields<'c> {
    pub(super) skeletons: &'c Templates,
    pub(super) columns: &'c [StoredColumn],
    pub(super) pages: &'c Pages,
    pub(super) of_rows: &'c [u32],
    pub(super) times: &'c [i64],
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
        self.skeletons.iter(&self.pages.head)
    }

    pub fn skeleton(self, number: usize) -> Skeleton<'c> {
        self.skeletons.get(number, &self.pages.head)
    }

    /// The skeleton of each row.
    pub const fn of_rows(self) -> &'c [u32] {
        self.of_rows
    }

    /// By skeleton: whether it has the column.
    pub fn users(self, column: u32) -> Vec<bool> {
        self.skeletons.users(column)
    }

    /// By column: all bytes of its values, and possibly more.
    pub fn bytes(self) -> Vec<ByteSet> {
        self.columns.iter().map(|column| column.bytes(self.pages)).collect()
    }

    /// The values as they are in the lines, with their escapes. Value n belongs to the n-th row whose skeleton has the column.
    pub fn values(self, column: u32, decoder: &mut Decoder) -> Result<Values<'c>, ReadError> {
        let picks = Picks { indexes: None, times: &self.times_of(column) };
        self.columns[column as usize].values(picks, self.pages, decoder)
    }

    /// Like [`Fields::values`], if they are stored as decimal numbers. Each equals its parsed text.
    pub fn floats(self, column: u32, decoder: &mut Decoder) -> Result<Option<Vec<f64>>, ReadError> {
        self.columns[column as usize].floats(&self.times_of(column), self.pages, decoder)
    }

    fn times_of(self, column: u32) -> Vec<i64> {
        times_below(self.skeletons, &self.columns[column as usize], column, self.of_rows, self.times)
    }
}

impl Skeleton<'_> {
    /// Finds a text that is not empty from an offset on. `bytes` are [those of the columns](Fields::bytes).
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
