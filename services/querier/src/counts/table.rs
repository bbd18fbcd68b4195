//! Collects counts of all sources and removes duplicates.
//!
//! Sources can have copies of the same rows. Their digests show whether they are copies or different rows. If
//! this cannot be proven, the cell becomes a gap, and its rows are read.
//!
//! The table consists of few large lists, because a tenant can have a million streams with one row each.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use larch_engine::CountedRows;
use larch_proto::{HistogramBatch, HistogramCell};
use larch_rpc::CallError;
use larch_segment::{RowTally, select_disjoint};
use larch_types::{StreamId, TenantId};

use super::borders::{Cells, NANOS_PER_MINUTE, is_in_ranges};
use super::{CountedStream, Counts, StreamCell};
use crate::rows::{Budget, identify};

/// Approximate memory of a cell, and of a stream without its labels.
const CELL_BYTES: usize = 160;
const STREAM_BYTES: usize = 96;

pub(super) struct Table {
    has_several_tenants: bool,
    budget: Budget,
    by_level: bool,
    numbers: HashMap<StreamId, u32>,
    streams: Vec<CountedStream>,
    cells: Vec<SourceCell>,
    gaps: Vec<Gap>,
    levels: HashMap<String, Arc<str>>,
    /// Duration of a cell in nanoseconds.
    width: i64,
    /// Cells in these ranges are ignored, because their rows are read.
    partial: Vec<(i64, i64)>,
}

/// Count of one stream in one cell, from one source.
struct SourceCell {
    stream: u32,
    /// End of the cell.
    end: i64,
    tally: RowTally,
    line_bytes: u64,
    levels: Box<[LevelRows]>,
}

struct LevelRows {
    level: Option<Arc<str>>,
    rows: u64,
    line_bytes: u64,
}

/// Range whose rows must be read. It excludes its start and includes its end.
#[derive(Debug, Clone, Copy)]
struct Gap {
    stream: u32,
    start: i64,
    end: i64,
    rows: u64,
}

/// Ranges of one stream whose rows must be read. They exclude their start and include their end.
pub(super) struct StreamGaps {
    pub(super) id: StreamId,
    pub(super) text: String,
    pub(super) ranges: Vec<(i64, i64)>,
}

impl Table {
    pub(super) fn new(has_several_tenants: bool, budget: Budget, by_level: bool, cells: &Cells) -> Self {
        Self {
            has_several_tenants,
            budget,
            by_level,
            numbers: HashMap::new(),
            streams: Vec::new(),
            cells: Vec::new(),
            gaps: Vec::new(),
            levels: HashMap::new(),
            width: NANOS_PER_MINUTE.saturating_mul(i64::from(cells.minutes_per_cell.get())),
            partial: cells.partial.clone(),
        }
    }

    pub(super) fn add(&mut self, tenant: &TenantId, batch: HistogramBatch) -> Result<(), CallError> {
        let HistogramBatch { streams, levels, cells, gaps, .. } = batch;
        let mut numbers = Vec::with_capacity(streams.len());
        for text in streams {
            numbers.push(self.stream_number(tenant, text)?);
        }
        let mut known: Vec<Arc<str>> = Vec::with_capacity(levels.len());
        for level in levels {
            let shared = self.levels.entry(level).or_insert_with_key(|level| level.as_str().into());
            known.push(Arc::clone(shared));
        }
        for cell in cells {
            // Batches of other processes are checked when they are received, so this never skips a cell.
            let Some(stream) = numbers.get(cell.stream as usize).copied() else { continue };
            if !is_in_ranges(&self.partial, cell.end.nanos()) {
                self.budget.take(CELL_BYTES)?;
                self.cells.push(SourceCell::new(stream, cell, self.by_level.then_some(&known)));
            }
        }
        for gap in gaps {
            let Some(stream) = numbers.get(gap.stream as usize).copied() else { continue };
            self.budget.take(CELL_BYTES)?;
            let start = gap.start.nanos();
            let end = gap.end.nanos();
            self.gaps.push(Gap { stream, start, end, rows: gap.rows });
        }
        Ok(())
    }

    fn stream_number(&mut self, tenant: &TenantId, text: String) -> Result<u32, CallError> {
        let (id, _) = identify(self.has_several_tenants, tenant, &text)?;
        match self.numbers.entry(id) {
            Entry::Occupied(known) => Ok(*known.get()),
            Entry::Vacant(free) => {
                self.budget.take(STREAM_BYTES + text.len())?;
                // There is no memory for 2^32 streams.
                let place = *free.insert(self.streams.len() as u32);
                self.streams.push(CountedStream { tenant: tenant.clone(), text, id });
                Ok(place)
            }
        }
    }

    /// Keeps the sources that together have each row of a cell once. If there is no such choice, the cell
    /// becomes a gap.
    pub(super) fn deduplicate(&mut self) {
        // No more streams are added, so this memory can be freed.
        self.numbers = HashMap::new();
        self.cells.sort_unstable_by_key(|cell| (cell.stream, cell.end));
        let mut kept: Vec<bool> = Vec::with_capacity(self.cells.len());
        for cells in self.cells.chunk_by(|one, other| (one.stream, one.end) == (other.stream, other.end)) {
            match select_cells(cells, self.by_level) {
                Some(chosen) => kept.extend((0..cells.len()).map(|place| chosen.contains(&place))),
                None => {
                    let rows = cells.iter().map(|cell| cell.tally.rows).sum();
                    let stream = cells[0].stream;
                    let end = cells[0].end;
                    self.gaps.push(Gap { stream, start: end - self.width, end, rows });
                    kept.extend(cells.iter().map(|_| false));
                }
            }
        }
        self.gaps = merge_gaps(std::mem::take(&mut self.gaps));
        let mut place = 0;
        let mut next_gap = 0;
        let gaps = &self.gaps;
        self.cells.retain(|cell| {
            place += 1;
            while gaps.get(next_gap).is_some_and(|gap| (gap.stream, gap.end) < (cell.stream, cell.end)) {
                next_gap += 1;
            }
            let is_read =
                gaps.get(next_gap).is_some_and(|gap| gap.stream == cell.stream && gap.start < cell.end);
            kept[place - 1] && !is_read
        });
    }

    pub(super) fn counted_rows(&self) -> u64 {
        self.cells.iter().map(|cell| cell.tally.rows).fold(0, u64::saturating_add)
    }

    pub(super) fn gap_rows(&self) -> u64 {
        self.gaps.iter().map(|gap| gap.rows).fold(0, u64::saturating_add)
    }

    pub(super) fn finish(self) -> (Counts, Vec<StreamGaps>) {
        let mut gaps: Vec<StreamGaps> = Vec::new();
        for stream_gaps in self.gaps.chunk_by(|one, other| one.stream == other.stream) {
            let CountedStream { text, id, .. } = &self.streams[stream_gaps[0].stream as usize];
            let ranges = stream_gaps.iter().map(|gap| (gap.start, gap.end)).collect();
            gaps.push(StreamGaps { id: *id, text: text.clone(), ranges });
        }
        let mut cells: Vec<StreamCell> = Vec::with_capacity(self.cells.len());
        for SourceCell { stream, end: time, tally, line_bytes, levels } in self.cells {
            if self.by_level {
                for LevelRows { level, rows, line_bytes } in levels {
                    cells.push(StreamCell { stream, level, rows: CountedRows { time, rows, line_bytes } });
                }
            } else {
                cells.push(StreamCell {
                    stream,
                    level: None,
                    rows: CountedRows { time, rows: tally.rows, line_bytes },
                });
            }
        }
        if self.by_level {
            // Stable, so times stay in order.
            cells.sort_by(|one, other| (one.stream, &one.level).cmp(&(other.stream, &other.level)));
        }
        (Counts { streams: self.streams, cells }, gaps)
    }
}

impl SourceCell {
    fn new(stream: u32, cell: HistogramCell, levels: Option<&Vec<Arc<str>>>) -> Self {
        let HistogramCell { end, rows, bytes, digest, first, last, .. } = cell;
        let mut by_level = Vec::new();
        if let Some(known) = levels {
            for count in &cell.levels {
                let level = count.level.and_then(|place| known.get(place as usize).cloned());
                by_level.push(LevelRows { level, rows: count.rows, line_bytes: count.bytes });
            }
        }
        let tally = RowTally { rows, digest, first, last };
        Self { stream, end: end.nanos(), tally, line_bytes: bytes, levels: by_level.into() }
    }
}

/// Returns the indexes of sources that together have every row once.
fn select_cells(cells: &[SourceCell], by_level: bool) -> Option<Vec<usize>> {
    let tallies: Vec<RowTally> = cells.iter().map(|cell| cell.tally).collect();
    let level_rows = |cell: &SourceCell| cell.levels.iter().map(|level| level.rows).sum::<u64>();
    let chosen = select_disjoint(&tallies)?;
    // Sources combine rare levels if there are very many. Such a count is incomplete.
    let is_complete = |place: &usize| level_rows(&cells[*place]) == cells[*place].tally.rows;
    (!by_level || chosen.iter().all(is_complete)).then_some(chosen)
}

/// Merges overlapping gaps. The result is sorted by stream and time.
fn merge_gaps(mut gaps: Vec<Gap>) -> Vec<Gap> {
    gaps.sort_unstable_by_key(|gap| (gap.stream, gap.start));
    gaps.dedup_by(|other, gap| {
        let touches = gap.stream == other.stream && other.start <= gap.end;
        if touches {
            gap.end = gap.end.max(other.end);
            gap.rows = gap.rows.saturating_add(other.rows);
        }
        touches
    });
    gaps
}
