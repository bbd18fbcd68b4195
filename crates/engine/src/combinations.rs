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
use crate::outcome_cache::RowKey;

/// Each combination needs an entry in a table. With more entries than this for each row, clearing the table takes longer
/// than looking up every row.
const MAX_PER_ROW: usize = 4;

/// Rows with the same code have the same values.
pub(crate) struct Combinations<'c> {
    /// `None` if all rows have code 0.
    pub(crate) codes: Option<Cow<'c, [u32]>>,
    /// All codes are below it.
    pub(crate) count: usize,
    columns: Vec<HashedColumn<'c>>,
}

struct HashedColumn<'c> {
    codes: &'c [u32],
    /// By code: a hash of name and value, or 0 for rows without a value. Codes differ between chunks, but hashes do not.
    hashes: Vec<u128>,
}

impl<'c> Combinations<'c> {
    /// `None` if there are too many.
    pub(crate) fn new(metadata: &ChunkMetadata<'c>, rows: usize) -> Option<Self> {
        let mut named: Vec<(&str, &OptionalTexts)> =
            metadata.levels.map(|levels| ("", levels)).into_iter().collect();
        if let Some(columns) = &metadata.columns {
            // If the stream has `a`, then the later one of `a` and `a_extracted` wins. Columns do not tell the order.
            named.extend(
                columns.columns().filter(|_| !columns.names().any(|name| name.ends_with("_extracted")))?,
            );
        }
        let count =
            named.iter().fold(1_usize, |count, (_, column)| count.saturating_mul(column.code_count()));
        if count > MAX_PER_ROW * rows {
            return None;
        }
        let (mut codes, mut columns): (Option<Cow<'c, [u32]>>, _) = (None, Vec::with_capacity(named.len()));
        for (place, (name, column)) in named.iter().enumerate() {
            match (&mut codes, column.code_count() as u32) {
                (_, ..=1) => {}
                (None, _) => codes = Some(Cow::Borrowed(column.codes())),
                (Some(codes), factor) => {
                    codes
                        .to_mut()
                        .iter_mut()
                        .zip(column.codes())
                        .for_each(|(code, own)| *code = *code * factor + own);
                }
            }
            // A row can have a name several times, and the last value wins.
            let seed =
                RowKey(1 + named[..place].iter().filter(|(earlier, _)| earlier == name).count() as u128);
            let hash = |code| column.text_of(code).map_or(0, |value| seed.with_pair(name, value).0);
            columns.push(HashedColumn {
                codes: column.codes(),
                hashes: (0..column.code_count()).map(hash).collect(),
            });
        }
        Some(Self { codes, count, columns })
    }

    pub(crate) fn code(&self, row: usize) -> usize {
        self.codes.as_ref().map_or(0, |codes| codes[row] as usize)
    }

    /// The key of a row with a stream of this class.
    pub(crate) fn key(&self, class: u128, row: usize) -> RowKey {
        let hashes = self.columns.iter().map(|column| column.hashes[column.codes[row] as usize]);
        RowKey(hashes.fold(class, u128::wrapping_add))
    }
}
