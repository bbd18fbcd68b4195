//! Counts rows and bytes by stream and time cell, for metric queries that need no log lines.
//!
//! A cell covers whole minutes: with a width of one minute, the cell that ends at 12:01 has the rows after 12:00 up to
//! 12:01.

use std::collections::HashMap;
use std::iter::Peekable;
use std::num::NonZeroU32;
use std::vec::IntoIter;

use futures_util::stream::{StreamExt, iter};
use larch_proto::{CountedLabels, HistogramBatch, HistogramCell, HistogramGap, HistogramSource, LevelCount};
use larch_rpc::{CallError, CallStream};
use larch_segment::{Chunk, Columns, Decoder, ReadError};
use larch_store::SegmentCounter;
use larch_types::{NodeId, StreamId, Timestamp};

use super::SelectedSource;
use super::visible_rows::{Part, VisibleRows};
use crate::selection::VisibleSelection;
use crate::selection::source::Source;

const NANOS_PER_MINUTE: i64 = 60_000_000_000;

const LEVEL_LABEL: &str = "detected_level";

/// Cells of one message. A cell has some hundred bytes.
const MESSAGE_CELLS: usize = 4096;

/// How many levels are counted separately. Rows of further levels count only in the total of their cell. Larch detects
/// seven levels, but clients may push any text as a level.
const MAX_LEVELS: usize = 64;

pub(super) struct HistogramQuery {
    pub(super) selection: VisibleSelection,
    pub(super) minutes_per_cell: NonZeroU32,
    /// Labels that the query groups or filters by.
    pub(super) labels: CountedLabels,
}

/// Rows of one stream in one cell.
struct Cell {
    /// Number of the stream in its source.
    stream: u32,
    end: i64,
    rows: u64,
    bytes: u64,
    digest: u64,
    levels: Vec<LevelCount>,
    first: i64,
    last: i64,
    /// Whether the metadata of a row has one of the query's labels. The querier then must read the rows of the cell.
    is_gap: bool,
}

/// The levels of one source, numbered.
#[derive(Default)]
struct Levels {
    texts: Vec<String>,
    indexes: HashMap<String, u32>,
}

/// How a row counts for the levels of its cell.
enum LevelIndex {
    Level(Option<u32>),
    /// There are too many levels already.
    Uncounted,
}

/// Counts segments by their footers, and other sources by their rows.
///
/// Only cells that lie completely in the time range are counted.
pub(super) async fn read(
    sources: Vec<Source>,
    query: &HistogramQuery,
    node: NodeId,
) -> Result<CallStream<HistogramBatch>, CallError> {
    let width = NANOS_PER_MINUTE.saturating_mul(i64::from(query.minutes_per_cell.get()));
    let mut batches = Vec::new();
    let selection = &query.selection;
    let mut footers =
        SegmentCounter::new((selection.start, selection.end), query.minutes_per_cell, query.labels.clone());
    for source in sources {
        if let Some(local) = source.visible_segment(selection) {
            let streams = source.selected(selection).await?;
            footers
                .add(local.segment(), &local.entry(), &streams)
                .map_err(|error| local.unreadable(error))?;
            continue;
        }
        let segment = match &source {
            Source::Plain(_) => None,
            Source::Segment(local) => Some(local.segment().provenance().id),
        };
        let selected = SelectedSource::new(source, &query.selection).await?;
        let counts = Counter { selected: &selected, query, width }.count().await?;
        let source = HistogramSource { uploader: node, segment };
        batches.push(Batches::new(&selected.source, counts, source, width)?);
    }
    Ok(iter(batches.into_iter().flatten().chain(footers.finish())).map(Ok).boxed())
}

struct Counter<'a> {
    selected: &'a SelectedSource,
    query: &'a HistogramQuery,
    /// Width of a cell in nanoseconds.
    width: i64,
}

#[derive(Default)]
struct Counts {
    /// Sorted by stream and time.
    cells: Vec<Cell>,
    levels: Levels,
}

impl Counter<'_> {
    async fn count(&self) -> Result<Counts, CallError> {
        let mut counts = Counts::default();
        let mut decoder = Decoder::new();
        let mut visible = VisibleRows::new(&self.query.selection);
        let columns = Columns { stamps: false, ..Columns::ALL };
        let source = &self.selected.source;
        let unreadable = |error| source.unreadable(&error);
        for (number, _) in self.selected.chunks(&self.query.selection) {
            let chunk = source.chunk(number, columns).await?;
            let parts =
                visible.find(self.selected, &chunk, &self.query.selection, &mut decoder, |_| true).await?;
            for parts in parts.chunk_by(|one, other| one.0 == other.0) {
                let stream = parts[0].0;
                self.add(&chunk, (stream, source.stream_id(stream)?), parts, &mut counts)
                    .map_err(unreadable)?;
            }
        }
        counts.cells.sort_unstable_by_key(|cell| (cell.stream, cell.end));
        counts.cells.dedup_by(|other, cell| {
            let is_same = (cell.stream, cell.end) == (other.stream, other.end);
            if is_same {
                cell.merge(other);
            }
            is_same
        });
        Ok(counts)
    }

    /// Adds the rows of one stream in a chunk. They are sorted by time, so rows of one cell are adjacent.
    fn add(
        &self,
        chunk: &Chunk,
        (stream, id): (u32, StreamId),
        parts: &[Part],
        counts: &mut Counts,
    ) -> Result<(), ReadError> {
        let Counts { cells, levels } = counts;
        let labels = &self.query.labels;
        let mut decoder = Decoder::new();
        let times = chunk.times()?;
        let lines = chunk.lines(&mut decoder)?;
        let row_levels = if labels.has(LEVEL_LABEL) { Some(chunk.levels(&mut decoder)?) } else { None };
        let before = cells.len();
        for row in parts.iter().flat_map(|(_, rows)| rows.clone()) {
            let time = times[row];
            let Some(end) = self.cell_end(time) else { continue };
            if cells.len() == before || cells.last().is_some_and(|cell| cell.end != end) {
                cells.push(Cell::new(stream, end, time));
            }
            let Some(cell) = cells.last_mut() else { continue };
            let bytes = lines.get(row).len() as u64;
            let identity = chunk.identity(row, id, &mut decoder)?;
            cell.last = time;
            cell.rows += 1;
            cell.bytes += bytes;
            cell.digest = cell.digest.wrapping_add(identity.0);
            if !cell.is_gap && *labels != CountedLabels::default() {
                let metadata = chunk.row_metadata(row, &mut decoder)?;
                cell.is_gap = metadata.iter().any(|(name, _)| labels.has(name));
            }
            if let Some(row_levels) = row_levels
                && let LevelIndex::Level(level) = levels.index(row_levels.get(row))
            {
                cell.count_level(&LevelCount { level, rows: 1, bytes });
            }
        }
        Ok(())
    }

    /// The end of the cell (end − width, end] that contains the time. `None` if the cell is partly out of the range.
    fn cell_end(&self, time: i64) -> Option<i64> {
        let start = time.checked_sub(1)?.div_euclid(self.width).checked_mul(self.width)?;
        let end = start.checked_add(self.width)?;
        let first = Timestamp::from_nanos(start.checked_add(1)?);
        let selection = &self.query.selection;
        (selection.start <= first && Timestamp::from_nanos(end) < selection.end).then_some(end)
    }
}

impl Cell {
    const fn new(stream: u32, end: i64, time: i64) -> Self {
        let levels = Vec::new();
        Self { stream, end, rows: 0, bytes: 0, digest: 0, levels, first: time, last: time, is_gap: false }
    }

    fn count_level(&mut self, other: &LevelCount) {
        match self.levels.iter_mut().find(|known| known.level == other.level) {
            Some(known) => {
                known.rows += other.rows;
                known.bytes += other.bytes;
            }
            None => self.levels.push(*other),
        }
    }

    /// Adds the rows of the same stream and cell in another chunk.
    fn merge(&mut self, other: &Self) {
        self.rows += other.rows;
        self.bytes += other.bytes;
        self.digest = self.digest.wrapping_add(other.digest);
        self.first = self.first.min(other.first);
        self.last = self.last.max(other.last);
        self.is_gap |= other.is_gap;
        for level in &other.levels {
            self.count_level(level);
        }
    }
}

impl Levels {
    fn index(&mut self, level: Option<&str>) -> LevelIndex {
        let Some(level) = level else { return LevelIndex::Level(None) };
        if let Some(index) = self.indexes.get(level) {
            return LevelIndex::Level(Some(*index));
        }
        if self.texts.len() >= MAX_LEVELS {
            return LevelIndex::Uncounted;
        }
        let index = self.texts.len() as u32;
        self.texts.push(level.to_owned());
        self.indexes.insert(level.to_owned(), index);
        LevelIndex::Level(Some(index))
    }
}

/// Splits the cells of one source into messages, one at a time.
struct Batches {
    cells: Peekable<IntoIter<Cell>>,
    /// Labels of the streams, in the order of the cells.
    texts: IntoIter<String>,
    levels: Vec<String>,
    source: HistogramSource,
    width: i64,
    /// Number and labels of the last cell's stream. The next message may start with the same stream.
    last: Option<(u32, String)>,
}

impl Batches {
    fn new(from: &Source, counts: Counts, source: HistogramSource, width: i64) -> Result<Self, CallError> {
        let Counts { cells, levels } = counts;
        let mut texts = Vec::new();
        let mut stream_texts = from.texts();
        for cells in cells.chunk_by(|one, other| one.stream == other.stream) {
            texts.push(stream_texts.get(cells[0].stream)?);
        }
        let cells = cells.into_iter().peekable();
        let texts = texts.into_iter();
        Ok(Self { cells, texts, levels: levels.texts, source, width, last: None })
    }

    fn add(&self, batch: &mut HistogramBatch, cell: Cell) {
        let Cell { end, rows, bytes, digest, levels, first, last, is_gap, .. } = cell;
        let at = Timestamp::from_nanos;
        let stream = batch.streams.len() as u32 - 1;
        if is_gap {
            batch.gaps.push(HistogramGap { stream, start: at(end - self.width), end: at(end), rows });
            return;
        }
        batch.cells.push(HistogramCell {
            stream,
            source: 0,
            end: at(end),
            rows,
            bytes,
            digest: Some(digest),
            levels,
            first: at(first),
            last: at(last),
        });
    }
}

impl Iterator for Batches {
    type Item = HistogramBatch;

    fn next(&mut self) -> Option<HistogramBatch> {
        self.cells.peek()?;
        let mut batch = HistogramBatch {
            levels: self.levels.clone(),
            sources: vec![self.source],
            ..HistogramBatch::default()
        };
        let mut in_batch = None;
        while batch.cells.len() + batch.gaps.len() < MESSAGE_CELLS
            && let Some(cell) = self.cells.next()
        {
            if self.last.as_ref().is_none_or(|(stream, _)| *stream != cell.stream) {
                self.last = Some((cell.stream, self.texts.next().unwrap_or_default()));
            }
            if in_batch != Some(cell.stream) {
                batch.streams.extend(self.last.as_ref().map(|(_, text)| text.clone()));
                in_batch = Some(cell.stream);
            }
            self.add(&mut batch, cell);
        }
        Some(batch)
    }
}
