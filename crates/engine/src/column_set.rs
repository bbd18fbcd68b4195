//! Chooses the pages of a chunk that a metric query fetches.

use larch_segment::{ChunkDirectory, Column, Columns, PageRef};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ColumnSet {
    pub times: bool,
    pub lines: bool,
    pub lengths: bool,
    /// The names of all metadata in the chunk. They tell whether the query needs the values.
    pub metadata_names: bool,
    pub metadata: bool,
    pub levels: bool,
    pub stamps: bool,
}

impl ColumnSet {
    pub const ALL: Self = Self {
        times: true,
        lines: true,
        lengths: true,
        metadata_names: true,
        metadata: true,
        levels: true,
        stamps: true,
    };

    /// The columns to try if these were not enough. `None` if there are no more.
    pub fn widened(self) -> Option<Self> {
        let without_lines = self.union(Self { lines: false, stamps: false, ..Self::ALL });
        [without_lines, Self::ALL].into_iter().find(|wider| *wider != self)
    }

    pub fn pages(self, directory: &ChunkDirectory<'_>) -> Vec<PageRef> {
        let mut pages = directory.pages(Columns::ALL);
        // Older segments have no lengths.
        let lines = self.lines || (self.lengths && pages.iter().all(|page| page.column != Column::Lengths));
        pages.retain(|page| Self { lines, ..self }.has(page.column));
        pages
    }

    const fn has(self, column: Column) -> bool {
        match column {
            Column::Times => self.times,
            // The index already assigns rows to streams.
            Column::Streams => false,
            Column::Shapes => self.metadata || self.metadata_names,
            Column::MetadataRest | Column::Metadata(_) => self.metadata,
            Column::Levels => self.levels,
            Column::Lines => self.lines,
            Column::Lengths => self.lengths,
            Column::Stamps => self.stamps,
        }
    }

    pub(crate) fn union(self, other: Self) -> Self {
        Self {
            times: self.times || other.times,
            lines: self.lines || other.lines,
            lengths: self.lengths || other.lengths,
            metadata_names: self.metadata_names || other.metadata_names,
            metadata: self.metadata || other.metadata,
            levels: self.levels || other.levels,
            stamps: self.stamps || other.stamps,
        }
    }
}
