//! Opens an input and finds its expired and deleted rows.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use larch_engine::{HiddenRows, ReadFailure, RowHider};
use larch_segment::{Chunk, Columns, Decoder, OrdinalSet, ReadError, Segment};

use super::{MergeError, MergeInput};

pub(super) struct OpenInput<'a> {
    pub(super) input: &'a MergeInput,
    pub(super) segment: Segment,
    /// The visible rows of each chunk that has hidden ones.
    pub(super) visible: BTreeMap<u32, OrdinalSet>,
    /// Chunk and stream of each span without visible rows.
    pub(super) hidden_spans: BTreeSet<(u32, u32)>,
}

impl<'a> OpenInput<'a> {
    pub(super) fn new(input: &'a MergeInput) -> Result<Self, MergeError> {
        let opened = Segment::open(&input.bytes, input.bytes.len() as u64);
        let segment = opened.map_err(|error| MergeError::Open(input.id, error))?;
        if segment.provenance().id != input.id {
            return Err(MergeError::Other { wanted: input.id, found: segment.provenance().id });
        }
        Ok(Self { input, segment, visible: BTreeMap::new(), hidden_spans: BTreeSet::new() })
    }

    /// Number of rows, without those of skipped chunks.
    pub(super) fn rows(&self) -> u64 {
        let skipped =
            (0..).zip(self.segment.chunks()).filter(|(number, _)| self.input.skipped_chunks.contains(number));
        self.segment.totals().rows.saturating_sub(skipped.map(|(_, chunk)| chunk.rows as u64).sum())
    }

    /// Finds the hidden rows, and returns their number.
    pub(super) fn hide_rows(
        &mut self,
        hidden: &HiddenRows,
        hider: &mut RowHider,
        decoder: &mut Decoder,
    ) -> Result<u64, MergeError> {
        let mut count = 0;
        for number in 0..self.segment.totals().chunks {
            let info = self.segment.directory(number).info();
            if self.input.skipped_chunks.contains(&number) || !hidden.touches(info.first_time, info.last_time)
            {
                continue;
            }
            let chunk = self.chunk(number)?;
            let index = self.segment.index();
            let mut visible = OrdinalSet::none(info.rows as u32);
            for run in chunk.streams(decoder).map_err(|error| self.damaged(error))? {
                let id = index.stream_id(run.stream).map_err(|error| self.damaged(error))?;
                let rules =
                    hider.stream(id, || index.labels(run.stream)).map_err(|error| self.damaged(error))?;
                let mut has_visible = false;
                let found = &mut |rows: Range<usize>| {
                    has_visible = true;
                    visible.insert_range(rows.start as u32..rows.end as u32);
                };
                let done = hider.visible(&rules, &chunk, run.range(), &self.input.applied, decoder, found);
                done.map_err(|failure| self.hide_error(hider, failure))?;
                if !has_visible {
                    self.hidden_spans.insert((number, run.stream));
                }
            }
            if visible.len() < info.rows {
                count += (info.rows - visible.len()) as u64;
                self.visible.insert(number, visible);
            }
        }
        Ok(count)
    }

    pub(super) fn chunk(&self, number: u32) -> Result<Chunk, MergeError> {
        self.segment.chunk_of(&self.input.bytes, number, Columns::ALL).map_err(|error| self.damaged(error))
    }

    pub(super) fn damaged(&self, error: impl Into<ReadError>) -> MergeError {
        MergeError::Read(self.input.id, error.into())
    }

    fn hide_error(&self, hider: &RowHider, failure: ReadFailure) -> MergeError {
        match failure {
            ReadFailure::Query(error) => {
                hider.last_request().map_or(MergeError::Stopped, |request| MergeError::Delete(request, error))
            }
            ReadFailure::Chunk(error) => self.damaged(error),
            ReadFailure::Plan => MergeError::Unequal("a chunk has fewer rows than its streams"),
        }
    }
}
