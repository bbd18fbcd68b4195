//! Reads the rows of an input, one chunk at a time.

use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;

use larch_segment::{Chunk, Decoder, ReadError, RowStamp};
use larch_types::SegmentId;

use super::MergeError;
use super::input::OpenInput;
use super::plan::InputSpan;

/// Most chunks of an input that stay decoded. One is enough, unless another input overlaps with several chunks of the same
/// streams. A first merge copies those of some ten flushes.
const MAX_OPEN_CHUNKS: usize = 12;

/// Position in an input: the unread spans of a stream, and the next of their rows.
pub(super) struct Cursor<'s> {
    input: &'s OpenInput<'s>,
    spans: VecDeque<InputSpan>,
    /// Number of unread rows of each chunk, without those of hidden spans.
    unread: Vec<u64>,
    /// Decoded chunks with their numbers. The current one is last.
    open: Vec<(u32, Rc<Chunk>)>,
    /// Unread rows of the current span.
    rows: Range<usize>,
}

/// A row in a decoded chunk.
pub(super) struct RowRef {
    pub(super) time: i64,
    pub(super) stamp: Option<RowStamp>,
    segment: SegmentId,
    chunk: Rc<Chunk>,
    row: usize,
}

impl<'s> Cursor<'s> {
    pub(super) fn new(input: &'s OpenInput<'s>) -> Self {
        let unread = vec![0; input.segment.chunks().len()];
        Self { input, spans: VecDeque::new(), unread, open: Vec::new(), rows: 0..0 }
    }

    /// Announces a span that the output needs. Its chunk stays decoded until the span is read.
    pub(super) fn expect_span(&mut self, span: &InputSpan) {
        self.unread[span.span.chunk as usize] += u64::from(span.span.rows);
    }

    /// Adds an announced span to read. All unread spans must be of one stream, and ascend in time.
    pub(super) fn add_span(&mut self, span: InputSpan) {
        self.spans.push_back(span);
    }

    /// The next visible row of the spans.
    pub(super) fn next_row(&mut self, decoder: &mut Decoder) -> Result<Option<RowRef>, MergeError> {
        let input = self.input;
        loop {
            if let Some((number, chunk)) = self.open.last() {
                let visible = input.visible.get(number);
                if let Some(row) = self.rows.find(|row| visible.is_none_or(|rows| rows.contains(*row as u32)))
                {
                    let time = chunk.times().map_err(|error| input.damaged(error))?[row];
                    let stamp = chunk.stamps(decoder).map_err(|error| input.damaged(error))?.get(row);
                    let (segment, chunk) = (input.input.id, Rc::clone(chunk));
                    return Ok(Some(RowRef { time, stamp, segment, chunk, row }));
                }
            }
            self.open.retain(|(number, _)| self.unread[*number as usize] > 0);
            let Some(span) = self.spans.pop_front() else { return Ok(None) };
            self.open_span(&span, decoder)?;
        }
    }

    fn open_span(&mut self, next: &InputSpan, decoder: &mut Decoder) -> Result<(), MergeError> {
        let InputSpan { stream, span, .. } = *next;
        let chunk = match self.open.iter().position(|(number, _)| *number == span.chunk) {
            Some(place) => self.open.remove(place).1,
            None => {
                // Streams go through the chunks in a circle, so the last one is needed latest.
                self.open.truncate(MAX_OPEN_CHUNKS - 1);
                Rc::new(self.input.chunk(span.chunk)?)
            }
        };
        let runs = chunk.streams(decoder).map_err(|error| self.input.damaged(error))?;
        let run = runs.binary_search_by_key(&stream, |run| run.stream).ok().map(|place| runs[place]);
        let run = run.filter(|run| run.rows == span.rows);
        self.rows = run.ok_or(MergeError::Unequal("the index differs from a chunk"))?.range();
        self.unread[span.chunk as usize] -= u64::from(span.rows);
        self.open.push((span.chunk, chunk));
        Ok(())
    }
}

impl RowRef {
    pub(super) fn line(&self, decoder: &mut Decoder) -> Result<&[u8], MergeError> {
        Ok(self.read(self.chunk.lines(decoder))?.get(self.row))
    }

    pub(super) fn metadata(&self, decoder: &mut Decoder) -> Result<Vec<(&str, &str)>, MergeError> {
        self.read(self.chunk.row_metadata(self.row, decoder))
    }

    pub(super) fn level(&self, decoder: &mut Decoder) -> Result<Option<&str>, MergeError> {
        Ok(self.read(self.chunk.levels(decoder))?.get(self.row))
    }

    fn read<T>(&self, read: Result<T, ReadError>) -> Result<T, MergeError> {
        read.map_err(|error| MergeError::Read(self.segment, error))
    }
}
