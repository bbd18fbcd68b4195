//! Reads the rows of an input, one chunk at a time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::rc::Rc;

use larch_segment::{Chunk, Decoder, ReadError, RowStamp};
use larch_types::SegmentId;

use super::MergeError;
use super::input::OpenInput;
use super::plan::InputSpan;

/// Raw bytes of the chunks that a merge keeps decoded for later streams, besides the current chunk of each input.
///
/// It keeps chunks if one input overlaps with several chunks of the same streams in another. A first merge copies those of
/// some ten flushes, and this is room for 16 of the largest size.
pub const MAX_KEPT_BYTES: u64 = 64 << 20;

/// Position in an input: the unread spans of a stream, and the next of their rows.
pub(super) struct Cursor<'s> {
    input: &'s OpenInput<'s>,
    spans: VecDeque<InputSpan>,
    /// Number of unread rows of each chunk, without those of hidden spans.
    unread: Vec<u64>,
    current: Option<Rc<OpenSpan>>,
    /// Unread rows of the current span.
    rows: Range<usize>,
    /// Other decoded chunks with unread rows. None makes way for a new one, because streams go through the chunks in a circle.
    kept: BTreeMap<u32, Rc<Chunk>>,
    /// Chunks with unread rows that did not fit.
    evicted: BTreeSet<u32>,
}

/// The rows of a stream in a decoded chunk.
struct OpenSpan {
    number: u32,
    chunk: Rc<Chunk>,
    first_row: usize,
    /// The lines of the span, if the other lines of the chunk are not rebuilt.
    picked: Option<Vec<Vec<u8>>>,
}

/// A row in a decoded chunk.
pub(super) struct RowRef {
    pub(super) time: i64,
    pub(super) stamp: Option<RowStamp>,
    segment: SegmentId,
    span: Rc<OpenSpan>,
    row: usize,
}

impl<'s> Cursor<'s> {
    pub(super) fn new(input: &'s OpenInput<'s>) -> Self {
        Self {
            input,
            spans: VecDeque::new(),
            unread: vec![0; input.segment.chunks().len()],
            current: None,
            rows: 0..0,
            kept: BTreeMap::new(),
            evicted: BTreeSet::new(),
        }
    }

    /// Announces a span that the output needs. If there is room, its chunk stays decoded until the span is read.
    pub(super) fn expect_span(&mut self, span: &InputSpan) {
        self.unread[span.span.chunk as usize] += u64::from(span.span.rows);
    }

    /// Adds an announced span to read. All unread spans must be of one stream, and ascend in time.
    pub(super) fn add_span(&mut self, span: InputSpan) {
        self.spans.push_back(span);
    }

    /// The next visible row of the spans. All cursors share `free_bytes`, the unused part of [`MAX_KEPT_BYTES`].
    pub(super) fn next_row(
        &mut self,
        free_bytes: &mut u64,
        decoder: &mut Decoder,
    ) -> Result<Option<RowRef>, MergeError> {
        let input = self.input;
        loop {
            if let Some(span) = &self.current {
                let visible = input.visible.get(&span.number);
                if let Some(row) = self.rows.find(|row| visible.is_none_or(|rows| rows.contains(*row as u32)))
                {
                    let time = span.chunk.times().map_err(|error| input.damaged(error))?[row];
                    let stamp = span.chunk.stamps(decoder).map_err(|error| input.damaged(error))?.get(row);
                    let segment = input.input.id;
                    let span = Rc::clone(span);
                    return Ok(Some(RowRef { time, stamp, segment, span, row }));
                }
                if self.unread[span.number as usize] == 0 {
                    self.current = None;
                }
            }
            let Some(span) = self.spans.pop_front() else { return Ok(None) };
            self.open_span(&span, free_bytes, decoder)?;
        }
    }

    fn open_span(
        &mut self,
        next: &InputSpan,
        free_bytes: &mut u64,
        decoder: &mut Decoder,
    ) -> Result<(), MergeError> {
        let InputSpan { stream, span, .. } = *next;
        let input = self.input;
        let decoded = self.switch_chunk(span.chunk, free_bytes);
        let was_evicted = decoded.is_none() && self.evicted.contains(&span.chunk);
        let chunk = match decoded {
            Some(chunk) => chunk,
            None => Rc::new(input.chunk(span.chunk)?),
        };
        let runs = chunk.streams(decoder).map_err(|error| input.damaged(error))?;
        let run = runs.binary_search_by_key(&stream, |run| run.stream).ok().map(|place| runs[place]);
        let run = run.filter(|run| run.rows == span.rows);
        self.rows = run.ok_or(MergeError::Unequal("the index differs from a chunk"))?.range();
        self.unread[span.chunk as usize] -= u64::from(span.rows);
        let mut picked = None;
        // The chunk is likely to be evicted again after this span. Picking pays for less than half of its rows.
        if was_evicted && 2 * self.rows.len() < chunk.rows() {
            let rows: Vec<u32> = (self.rows.start as u32..self.rows.end as u32).collect();
            let lines = chunk.pick_lines(&rows, decoder).map_err(|error| input.damaged(error))?;
            picked = Some((0..rows.len()).map(|row| lines.get(row).to_vec()).collect());
        }
        self.current =
            Some(Rc::new(OpenSpan { number: span.chunk, chunk, first_row: self.rows.start, picked }));
        Ok(())
    }

    /// Returns the chunk with this number if it is decoded. Any other current chunk is kept or evicted.
    fn switch_chunk(&mut self, number: u32, free_bytes: &mut u64) -> Option<Rc<Chunk>> {
        let next = self.kept.remove(&number);
        *free_bytes += next.as_ref().map_or(0, |chunk| chunk.info().raw_bytes);
        let Some(last) = self.current.take() else { return next };
        if last.number == number {
            return Some(Rc::clone(&last.chunk));
        }
        if let Some(rest) = free_bytes.checked_sub(last.chunk.info().raw_bytes) {
            *free_bytes = rest;
            self.kept.insert(last.number, Rc::clone(&last.chunk));
        } else {
            self.evicted.insert(last.number);
        }
        next
    }
}

impl RowRef {
    pub(super) fn line(&self, decoder: &mut Decoder) -> Result<&[u8], MergeError> {
        match &self.span.picked {
            Some(lines) => Ok(lines[self.row - self.span.first_row].as_slice()),
            None => Ok(self.read(self.span.chunk.lines(decoder))?.get(self.row)),
        }
    }

    pub(super) fn metadata(&self, decoder: &mut Decoder) -> Result<Vec<(&str, &str)>, MergeError> {
        self.read(self.span.chunk.row_metadata(self.row, decoder))
    }

    pub(super) fn level(&self, decoder: &mut Decoder) -> Result<Option<&str>, MergeError> {
        Ok(self.read(self.span.chunk.levels(decoder))?.get(self.row))
    }

    fn read<T>(&self, read: Result<T, ReadError>) -> Result<T, MergeError> {
        read.map_err(|error| MergeError::Read(self.segment, error))
    }
}
