//! Input and result of adding rows to an arena.

use larch_types::{Labels, PushStamp, StreamId};

use crate::row::{Row, RowError, check_labels};

/// Rows of one stream in a push. A part is accepted or refused as a whole.
#[derive(Debug, Clone, Copy)]
pub struct PushPart<'a> {
    pub labels: &'a Labels,
    /// Id of the stream with these labels.
    pub id: StreamId,
    pub stamp: PushStamp,
    /// Index of the first row within the push. The others count up from it.
    pub first_index: u32,
    pub rows: &'a [Row<'a>],
}

/// Result of applying a part of a push.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ApplyOutcome {
    pub rows: usize,
    /// Rows that the arena already had.
    pub duplicates: usize,
    /// Line bytes of the duplicates.
    pub duplicate_bytes: usize,
    pub duplicate_metadata_bytes: usize,
    /// Rows that exceed the limits of the format. Always 0 if the part was checked before.
    pub unfit: usize,
}

impl PushPart<'_> {
    /// Checks that a segment can hold the labels and rows. The limits of the distributor are lower.
    pub fn check(&self) -> Result<(), RowError> {
        check_labels(self.labels)?;
        self.rows.iter().try_for_each(Row::check)
    }
}
