//! Collects the values that rows get from their streams or from a stage.

use std::borrow::Cow;
use std::ops::Range;

use foldhash::HashMap;
use larch_segment::Texts;

use crate::operators::source::{Decoded, Entries, Halt, SourceId, Sources};

/// Only the first short values share their entries. Later and longer ones are mostly ids and messages.
const SHARED_ENTRIES: usize = 1 << 10;
const MAX_SHARED_BYTES: usize = 64;

/// Memory is counted in steps of this size, because threads contend for the budget.
const HOLD_STEP: usize = 256 << 10;

/// One column for each label, and a last one for the line.
pub(super) struct Outputs {
    columns: Vec<Option<Output>>,
    rows: usize,
    unheld_bytes: usize,
}

struct Output {
    id: SourceId,
    texts: Texts,
    shared: HashMap<Box<[u8]>, u32>,
    /// By row of the chunk.
    codes: Vec<u32>,
}

impl Outputs {
    pub(super) fn new(labels: usize, rows: usize) -> Self {
        Self { columns: (0..=labels).map(|_| None).collect(), rows, unheld_bytes: 0 }
    }

    /// Gives a row its value in a column, and returns the source of the column.
    pub(super) fn set(
        &mut self,
        column: usize,
        row: usize,
        value: &[u8],
        sources: &mut Sources<'_>,
    ) -> Result<SourceId, Halt> {
        let output = self.columns[column].get_or_insert_with(|| {
            self.unheld_bytes += self.rows * size_of::<u32>();
            let texts = Texts::with_capacity(0, 0);
            Output { id: sources.add_listed(), texts, shared: HashMap::default(), codes: vec![0; self.rows] }
        });
        let is_short = value.len() <= MAX_SHARED_BYTES;
        let known = if is_short { output.shared.get(value).copied() } else { None };
        output.codes[row] = known.unwrap_or(output.texts.len() as u32);
        if known.is_none() {
            if is_short && output.shared.len() < SHARED_ENTRIES {
                output.shared.insert(value.into(), output.codes[row]);
            }
            output.texts.push(value);
            self.unheld_bytes += value.len() + size_of::<u32>();
        }
        if self.unheld_bytes >= HOLD_STEP {
            sources.hold(std::mem::take(&mut self.unheld_bytes))?;
        }
        Ok(output.id)
    }

    /// Gives rows all values of another one.
    pub(super) fn copy(&mut self, from: usize, to: Range<usize>) {
        for Output { codes, .. } in self.columns.iter_mut().flatten() {
            let code = codes[from];
            codes[to.clone()].fill(code);
        }
    }

    pub(super) fn finish(self, sources: &mut Sources<'_>) -> Result<(), Halt> {
        for Output { id, texts, codes, .. } in self.columns.into_iter().flatten() {
            sources.fill(
                id,
                Decoded { entries: Entries::Texts(Cow::Owned(texts)), rows: None, codes: codes.into() },
            );
        }
        sources.hold(self.unheld_bytes)
    }
}
