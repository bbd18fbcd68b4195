//! Numbers the combinations of metadata and level in a chunk.
//!
//! ```text
//! route   0 1 0 1    2 codes
//! level   2 0 2 1    3 codes
//!         2 3 2 4    route × 3 + level
//! ```

use std::borrow::Cow;

use larch_segment::OptionalTexts;

use crate::metadata::ChunkMetadata;

/// Each combination needs an entry in a table. With more entries than this for each row, clearing the table takes longer
/// than looking up every row.
const MAX_PER_ROW: usize = 4;

pub(crate) enum Combinations<'c> {
    /// All rows have the same values.
    One,
    /// Rows with the same code have the same values. All codes are below `count`.
    Coded { codes: Cow<'c, [u32]>, count: usize },
    /// Too many for a table.
    Many,
}

impl<'c> Combinations<'c> {
    pub(crate) fn new(metadata: &ChunkMetadata<'c>, rows: usize) -> Self {
        let mut columns: Vec<&OptionalTexts> = metadata.levels.into_iter().collect();
        if let Some(named) = &metadata.columns {
            // If the stream has `a`, then the later one of `a` and `a_extracted` wins. Columns do not tell the order.
            let has_order = named.names().any(|name| name.ends_with("_extracted"));
            let Some(named) = named.columns().filter(|_| !has_order) else { return Self::Many };
            columns.extend(named);
        }
        columns.retain(|column| column.code_count() > 1);
        let count = columns.iter().fold(1_usize, |count, column| count.saturating_mul(column.code_count()));
        let Some((first, others)) = columns.split_first() else { return Self::One };
        if count > MAX_PER_ROW * rows {
            return Self::Many;
        }
        let mut codes = Cow::Borrowed(first.codes());
        for column in others {
            let factor = column.code_count() as u32;
            for (code, own) in codes.to_mut().iter_mut().zip(column.codes()) {
                *code = *code * factor + own;
            }
        }
        Self::Coded { codes, count }
    }
}
