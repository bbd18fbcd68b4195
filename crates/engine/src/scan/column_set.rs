//! Chooses the pages of a chunk that a query fetches.

use larch_segment::{ChunkDirectory, Column, LinePages, PageRef};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ColumnSet {
    pub times: bool,
    pub lines: LinePages,
    pub lengths: bool,
    /// The names of all metadata in the chunk. They tell whether the query needs the values.
    pub metadata_names: bool,
    /// A bit for each column of metadata. The last one stands for all further values.
    pub metadata: u64,
    pub levels: bool,
    pub stamps: bool,
}

impl ColumnSet {
    pub const ALL: Self = Self {
        times: true,
        lines: LinePages::ALL,
        lengths: true,
        metadata_names: true,
        metadata: u64::MAX,
        levels: true,
        stamps: true,
    };

    /// Enough to rebuild whole rows.
    pub const ROWS: Self = Self { lengths: false, stamps: false, ..Self::ALL };

    pub fn pages(self, directory: &ChunkDirectory<'_>) -> Vec<PageRef> {
        directory.all_pages().filter(|page| self.has(page.column)).collect()
    }

    /// Whether the pages are a small part of the chunk.
    pub const fn is_light(self) -> bool {
        self.metadata != u64::MAX && !self.lines.is_large()
    }

    /// The bit of a column in [`ColumnSet::metadata`].
    pub(crate) const fn metadata_bit(column: Column) -> u64 {
        match column {
            Column::Metadata(number @ ..63) => 1 << number,
            _ => 1 << 63,
        }
    }

    const fn has(self, column: Column) -> bool {
        match column {
            Column::Times => self.times,
            // The index already assigns rows to streams.
            Column::Streams => false,
            Column::Shapes => self.metadata != 0 || self.metadata_names,
            Column::MetadataRest | Column::Metadata(_) => self.metadata & Self::metadata_bit(column) != 0,
            Column::Levels => self.levels,
            Column::Head | Column::Narrow(_) | Column::Wide(_) => self.lines.has(column),
            Column::Lengths => self.lengths,
            Column::Stamps => self.stamps,
        }
    }

    pub(crate) fn union(self, other: Self) -> Self {
        Self {
            times: self.times || other.times,
            lines: self.lines.union(other.lines),
            lengths: self.lengths || other.lengths,
            metadata_names: self.metadata_names || other.metadata_names,
            metadata: self.metadata | other.metadata,
            levels: self.levels || other.levels,
            stamps: self.stamps || other.stamps,
        }
    }
}
