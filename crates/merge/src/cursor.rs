//! Reads the rows of a segment in order, one chunk at a time.

use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use larch_engine::{RowHider, StreamVisibility};
use larch_segment::{Chunk, Columns, Corrupt, Decoder, ReadError, RowStamp, Segment, SeriesSpan, StreamRank};
use larch_types::{Labels, SegmentId, StreamId};

use super::{MergeError, MergeInput, hide_error};

/// Position in a segment: a stream, and the next of its rows.
pub(super) struct Cursor<'s> {
    input: &'s MergeInput,
    segment: &'s Segment,
    stream: u32,
    /// `None` behind the last stream.
    rank: Option<StreamRank>,
    rules: Option<Arc<StreamVisibility>>,
    /// Chunks of the stream that are not read yet.
    spans: VecDeque<SeriesSpan>,
    /// The last chunk that was read. The next stream may begin in it.
    open: Option<(u32, Rc<Chunk>)>,
    /// Visible rows of the open chunk.
    rows: VecDeque<Range<usize>>,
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
    pub(super) fn new(input: &'s MergeInput, segment: &'s Segment) -> Result<Self, MergeError> {
        let mut cursor = Self {
            input,
            segment,
            stream: 0,
            rank: None,
            rules: None,
            spans: VecDeque::new(),
            open: None,
            rows: VecDeque::new(),
        };
        cursor.enter_stream()?;
        Ok(cursor)
    }

    pub(super) fn rank(&self) -> Option<&StreamRank> {
        self.rank.as_ref()
    }

    pub(super) fn labels(&self) -> Result<Labels, MergeError> {
        self.segment.index().labels(self.stream).map_err(|error| self.damaged(error))
    }

    pub(super) fn next_stream(&mut self) -> Result<(), MergeError> {
        self.stream += 1;
        self.enter_stream()
    }

    fn enter_stream(&mut self) -> Result<(), MergeError> {
        self.rank = None;
        if self.stream < self.segment.index().streams() {
            let labels = self.labels()?;
            let spans = self.segment.index().spans(self.stream).map_err(|error| self.damaged(error))?;
            self.rank = Some(StreamRank::of(&labels, StreamId::of(&labels)));
            self.spans = spans.into();
            self.spans.retain(|span| !self.input.skipped_chunks.contains(&span.chunk));
        }
        Ok(())
    }

    pub(super) fn start_rows(&mut self, rules: &Arc<StreamVisibility>) {
        self.rules = Some(Arc::clone(rules));
    }

    /// The next visible row of the stream. Adds the number of hidden rows before it to `hidden`.
    pub(super) fn next_row(
        &mut self,
        hider: &mut RowHider,
        decoder: &mut Decoder,
        hidden: &mut u64,
    ) -> Result<Option<RowRef>, MergeError> {
        loop {
            if let (Some(range), Some((_, chunk))) = (self.rows.front_mut(), &self.open) {
                let row = range.start;
                range.start += 1;
                let chunk = Rc::clone(chunk);
                if range.start >= range.end {
                    self.rows.pop_front();
                }
                return self.row(chunk, row, decoder).map(Some);
            }
            let Some(span) = self.spans.pop_front() else { return Ok(None) };
            self.read_span(&span, hider, decoder, hidden)?;
        }
    }

    fn row(&self, chunk: Rc<Chunk>, row: usize, decoder: &mut Decoder) -> Result<RowRef, MergeError> {
        let unreadable = |error| MergeError::Read(self.input.id, error);
        let time = chunk.times().map_err(unreadable)?[row];
        let stamp = chunk.stamps(decoder).map_err(unreadable)?.get(row);
        Ok(RowRef { time, stamp, segment: self.input.id, chunk, row })
    }

    /// Finds the visible rows of the stream in the next chunk.
    fn read_span(
        &mut self,
        span: &SeriesSpan,
        hider: &mut RowHider,
        decoder: &mut Decoder,
        hidden: &mut u64,
    ) -> Result<(), MergeError> {
        let id = self.input.id;
        let chunk = match &self.open {
            Some((number, chunk)) if *number == span.chunk => Rc::clone(chunk),
            _ => {
                // Frees the memory of the last chunk first.
                self.open = None;
                let read = self.segment.chunk_of(&self.input.bytes, span.chunk, Columns::ALL);
                Rc::new(read.map_err(|error| self.damaged(error))?)
            }
        };
        self.open = Some((span.chunk, Rc::clone(&chunk)));
        let runs = chunk.streams(decoder).map_err(|error| MergeError::Read(id, error))?;
        let run = runs.iter().find(|run| run.stream == self.stream);
        let run = run.filter(|run| u64::from(run.rows) == u64::from(span.rows));
        let rows = run.map(|run| run.range()).ok_or(MergeError::Unequal("the index differs from a chunk"))?;
        let Some(rules) = &self.rules else { return Err(MergeError::Unequal("a stream has no rules")) };
        let (mut visible, count) = (0, rows.len());
        let found = &mut |rows: Range<usize>| {
            visible += rows.len();
            self.rows.push_back(rows);
        };
        let done = hider.visible(rules, &chunk, rows, &self.input.applied, decoder, found);
        done.map_err(|failure| hide_error(id, hider, failure))?;
        *hidden += (count - visible) as u64;
        Ok(())
    }

    fn damaged(&self, error: Corrupt) -> MergeError {
        MergeError::Read(self.input.id, error.into())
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
