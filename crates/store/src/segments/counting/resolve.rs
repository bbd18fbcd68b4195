//! Decides for each stream and cell: either its counts are proved to contain every row once, or its rows must be read.

use larch_proto::HistogramCell;
use larch_segment::{RowTally, select_disjoint};
use larch_types::Timestamp;

use super::{CellGrid, Count, Gap};

/// Iterates over streams.
pub(super) struct ResolvedCounts {
    cells: CellGrid,
    streams: Vec<Box<str>>,
    next: usize,
    /// Sorted by stream, time and segment. Items from here on belong to the next streams.
    counts: Vec<Count>,
    next_count: usize,
    /// Sorted by stream and time.
    gaps: Vec<Gap>,
    next_gap: usize,
}

/// One stream.
pub(super) struct ResolvedStream {
    pub(super) text: Box<str>,
    /// Sorted by time, each with the index of the segment that contains its first row. Streams and segments get their
    /// index in the response when a cell is added.
    pub(super) cells: Vec<(HistogramCell, u32)>,
    pub(super) gaps: Vec<Gap>,
}

impl ResolvedCounts {
    pub(super) fn new(cells: CellGrid, streams: Vec<Box<str>>, counts: Vec<Count>, gaps: Vec<Gap>) -> Self {
        Self { cells, streams, next: 0, counts, next_count: 0, gaps, next_gap: 0 }
    }
}

impl Iterator for ResolvedCounts {
    type Item = ResolvedStream;

    fn next(&mut self) -> Option<ResolvedStream> {
        let stream = self.next as u32;
        let text = std::mem::take(self.streams.get_mut(self.next)?);
        self.next += 1;
        // A stream has few of all items.
        let counts = &self.counts[self.next_count..];
        let gaps = &self.gaps[self.next_gap..];
        let counts = &counts[..counts.iter().take_while(|count| count.stream == stream).count()];
        let gaps = &gaps[..gaps.iter().take_while(|gap| gap.stream == stream).count()];
        self.next_count += counts.len();
        self.next_gap += gaps.len();
        let (cells, gaps) = resolve(stream, self.cells, counts, gaps.to_vec());
        Some(ResolvedStream { text, cells, gaps })
    }
}

type Cells = Vec<(HistogramCell, u32)>;

/// Counted cells, and gaps.
fn resolve(stream: u32, grid: CellGrid, counts: &[Count], mut gaps: Vec<Gap>) -> (Cells, Vec<Gap>) {
    let mut cells: Cells = Vec::new();
    for of_cell in counts.chunk_by(|one, other| grid.cell_end(one.end) == grid.cell_end(other.end)) {
        let end = grid.cell_end(of_cell[0].end);
        match united_counts(of_cell, end) {
            Some(cell) => cells.push(cell),
            None => {
                let rows = of_cell.iter().map(|count| count.tally.rows).sum();
                gaps.push(Gap { stream, start: end.saturating_sub(grid.width), end, rows });
            }
        }
    }
    let gaps = united(gaps);
    // Readers read all rows of a cell.
    cells.retain(|(cell, _)| {
        let end = cell.end.nanos();
        !gaps.iter().any(|gap| gap.start < end && end <= gap.end)
    });
    (cells, gaps)
}

/// `None` if a row may be counted twice.
fn united_counts(counts: &[Count], end: i64) -> Option<(HistogramCell, u32)> {
    let mut cell = empty_cell(end, &counts[0]);
    let mut source = None;
    let mut add = |count: &Count| {
        source.get_or_insert(count.source);
        add_to(&mut cell, count);
    };
    if counts.iter().any(|count| count.is_of_cell) {
        // A segment contains each row once.
        let mut by_source: Vec<(u32, RowTally)> = Vec::with_capacity(counts.len());
        for count in counts {
            match by_source.iter_mut().find(|(source, _)| *source == count.source) {
                Some((_, tally)) => unite(tally, &count.tally),
                None => by_source.push((count.source, count.tally)),
            }
        }
        let tallies: Vec<RowTally> = by_source.iter().map(|(_, tally)| *tally).collect();
        for place in select_disjoint(&tallies)? {
            counts.iter().filter(|count| count.source == by_source[place].0).for_each(&mut add);
        }
    } else {
        for of_minute in counts.chunk_by(|one, other| one.end == other.end) {
            let tallies: Vec<RowTally> = of_minute.iter().map(|count| count.tally).collect();
            select_disjoint(&tallies)?.into_iter().for_each(|place| add(&of_minute[place]));
        }
    }
    Some((cell, source?))
}

fn unite(tally: &mut RowTally, other: &RowTally) {
    tally.rows = tally.rows.saturating_add(other.rows);
    tally.digest = tally.digest.zip(other.digest).map(|(one, other)| one.wrapping_add(other));
    tally.first = tally.first.min(other.first);
    tally.last = tally.last.max(other.last);
}

fn empty_cell(end: i64, count: &Count) -> HistogramCell {
    HistogramCell {
        stream: 0,
        source: 0,
        end: Timestamp::from_nanos(end),
        rows: 0,
        bytes: 0,
        digest: Some(0),
        levels: Vec::new(),
        first: count.tally.first,
        last: count.tally.last,
    }
}

fn add_to(cell: &mut HistogramCell, count: &Count) {
    let HistogramCell { rows, digest, first, last, .. } = *cell;
    let mut tally = RowTally { rows, digest, first, last };
    unite(&mut tally, &count.tally);
    cell.rows = tally.rows;
    cell.digest = tally.digest;
    cell.first = tally.first;
    cell.last = tally.last;
    cell.bytes = cell.bytes.saturating_add(count.line_bytes);
    for count in &count.levels {
        match cell.levels.iter_mut().find(|known| known.level == count.level) {
            Some(known) => {
                known.rows = known.rows.saturating_add(count.rows);
                known.bytes = known.bytes.saturating_add(count.bytes);
            }
            None => cell.levels.push(*count),
        }
    }
}

fn united(mut gaps: Vec<Gap>) -> Vec<Gap> {
    gaps.sort_by_key(|gap| (gap.start, gap.end));
    let mut united: Vec<Gap> = Vec::new();
    for gap in gaps {
        match united.last_mut() {
            Some(last) if gap.start <= last.end => {
                last.end = last.end.max(gap.end);
                last.rows = last.rows.saturating_add(gap.rows);
            }
            _ => united.push(gap),
        }
    }
    united
}
