//! Mines patterns: `order 17 was accepted` and `order 18 was accepted` become `order <_> was accepted`.
//!
//! A query counts its rows by level, step and *mask*: the line without numbers and values. Chunks with skeletons give their
//! masks without their lines. At the end, the miner sees each mask once, and finds the other words that vary.

mod counts;
mod mask;
mod miner;
mod pairs;
mod skeletons;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use larch_logql::{EvalError, QueryBudget};
use larch_segment::{Chunk, Decoder, MetadataColumns, OptionalTexts};
use larch_types::Span;

use crate::scan::chunk_rows::ChunkRows;
use crate::scan::chunk_rows::LooseRow;
use crate::scan::dedup::Deduplicator;
use crate::scan::error::ReadFailure;
use crate::scan::span::{count_rows, find_spans, list_rows, time_range};
use crate::scan::stored_rows::StoredRows;
use mask::mask_line;
use skeletons::{MaskKey, SkeletonMasks};

pub use counts::{Pattern, PatternCounts};

/// Rows that were pushed with this metadata have no level besides it.
const DETECTED_LEVEL: &str = "detected_level";

const UNKNOWN_LEVEL: &str = "unknown";

/// All threads of a query share it. Of several copies of a row, it counts the first one that it reads.
#[derive(Debug)]
pub struct PatternQuery {
    step: Span,
    message_fields: Vec<String>,
    seen: Deduplicator,
    budget: Arc<QueryBudget>,
}

impl PatternQuery {
    /// Steps start at multiples of `step` since 1970. `message_fields` are the fields of JSON and logfmt lines whose text
    /// is mined, the most important first.
    pub fn new(step: Span, message_fields: Vec<String>, budget: &Arc<QueryBudget>) -> Self {
        Self { step, message_fields, seen: Deduplicator::default(), budget: Arc::clone(budget) }
    }

    pub fn new_counts(&self) -> PatternCounts {
        PatternCounts::new(&self.budget)
    }

    /// `rows` must not contain copies of each other.
    pub fn read_rows(&self, rows: &[LooseRow<'_>], counts: &mut PatternCounts) -> Result<(), EvalError> {
        let mut mask = Vec::new();
        for LooseRow { row, is_contested, .. } in rows {
            if *is_contested && !self.seen.enter_rows(&[*row], &self.budget)?.contains(&true) {
                continue;
            }
            mask_line(row.line, &self.message_fields, &mut mask);
            let step = self.step_start(row.timestamp().nanos());
            counts.add(level_of(row.level, row.metadata), &mask, [(step, 1)])?;
        }
        Ok(())
    }

    /// Needs the pages of times, lines, levels and metadata. Returns the number of rows in the time range of the read.
    pub fn read_chunk(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        counts: &mut PatternCounts,
    ) -> Result<u64, ReadFailure> {
        let times = chunk.times()?;
        let spans = find_spans(&rows.streams, times, time_range(rows))?;
        let mut remaining = list_rows(&spans);
        if rows.is_contested() {
            let stored = StoredRows::new(rows, &remaining, chunk, decoder)?;
            remaining = stored.remove_copies(remaining, &self.seen, &self.budget, decoder)?;
        }
        let pushed = chunk.metadata(|name| name == DETECTED_LEVEL, None, decoder)?;
        let mut levels = RowLevels { detected: chunk.levels(decoder)?, pushed: &pushed, pairs: Vec::new() };
        if let Some(fields) = chunk.fields(decoder)? {
            let masks = SkeletonMasks::read(fields, &self.message_fields, decoder)?;
            remaining = self.count_by_skeleton(&remaining, &masks, times, &mut levels, counts)?;
        }
        if !remaining.is_empty() {
            let lines = chunk.pick_lines(&remaining, decoder)?;
            let mut mask = Vec::new();
            for (index, row) in remaining.iter().enumerate() {
                mask_line(lines.get(index), &self.message_fields, &mut mask);
                let step = self.step_start(times[*row as usize]);
                counts.add(levels.get(*row as usize), &mask, [(step, 1)]).map_err(EvalError::from)?;
            }
        }
        Ok(count_rows(&spans))
    }

    /// Returns the rows that need their lines.
    fn count_by_skeleton(
        &self,
        rows: &[u32],
        masks: &SkeletonMasks<'_>,
        times: &[i64],
        levels: &mut RowLevels<'_>,
        counts: &mut PatternCounts,
    ) -> Result<Vec<u32>, EvalError> {
        let mut cells: foldhash::HashMap<Cell<'_>, u64> = foldhash::HashMap::default();
        let mut remaining = Vec::new();
        for row in rows {
            let Some(key) = masks.key(*row as usize) else {
                remaining.push(*row);
                continue;
            };
            let level = levels.get(*row as usize);
            let step = self.step_start(times[*row as usize]);
            *cells.entry(Cell { key, level, step }).or_default() += 1;
        }
        let mut cells = Vec::from_iter(cells);
        let mut mask = Vec::new();
        cells.sort_unstable();
        for same in cells.chunk_by(|(one, _), (next, _)| one.key == next.key && one.level == next.level) {
            let Cell { key, level, .. } = same[0].0;
            masks.write_mask(key, &mut mask);
            counts.add(level, &mask, same.iter().map(|(cell, rows)| (cell.step, *rows)))?;
        }
        Ok(remaining)
    }

    fn step_start(&self, time: i64) -> i64 {
        time.saturating_sub(time.rem_euclid(self.step.nanos().max(1)))
    }
}

/// Rows of a chunk that are counted together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Cell<'c> {
    key: MaskKey,
    level: &'c str,
    step: i64,
}

/// The levels of the rows of a chunk.
struct RowLevels<'c> {
    detected: &'c OptionalTexts,
    pushed: &'c MetadataColumns<'c>,
    /// Scratch buffer.
    pairs: Vec<(&'c str, &'c str)>,
}

impl<'c> RowLevels<'c> {
    fn get(&mut self, row: usize) -> &'c str {
        self.pairs.clear();
        self.pushed.add_pairs(row, &mut self.pairs);
        level_of(self.detected.get(row), &self.pairs)
    }
}

fn level_of<'a>(detected: Option<&'a str>, metadata: &[(&'a str, &'a str)]) -> &'a str {
    let pushed = || metadata.iter().find(|pair| pair.0 == DETECTED_LEVEL).map(|pair| pair.1);
    detected.or_else(pushed).unwrap_or(UNKNOWN_LEVEL)
}
