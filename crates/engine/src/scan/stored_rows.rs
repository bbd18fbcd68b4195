//! Decodes rows of a chunk with all their metadata, for queries for fields, patterns and tables.

use std::sync::Arc;

use larch_logql::stage::{Pipeline, Row};
use larch_logql::{EvalError, InputRow, QueryBudget};
use larch_segment::{Chunk, Decoder, MetadataColumns, OptionalTexts, ReadError};
use larch_types::Timestamp;

use crate::scan::chunk_rows::{ChunkRows, StreamRows};
use crate::scan::dedup::Deduplicator;
use crate::scan::error::ReadFailure;
use crate::scan::streams::input_row;

/// A chunk with its times, metadata and levels. Methods take ascending numbers of planned rows.
pub(crate) struct StoredRows<'c> {
    pub(crate) chunk: &'c Chunk,
    pub(crate) metadata: MetadataColumns<'c>,
    pub(crate) levels: &'c OptionalTexts,
    streams: &'c [StreamRows],
    times: &'c [i64],
}

impl<'c> StoredRows<'c> {
    /// Only the rows in `numbers` can be read later.
    pub(crate) fn new(
        rows: &'c ChunkRows,
        numbers: &[u32],
        chunk: &'c Chunk,
        decoder: &mut Decoder,
    ) -> Result<Self, ReadError> {
        let metadata = chunk.metadata(|_| true, Some(numbers), decoder)?;
        let levels = chunk.levels(decoder)?;
        Ok(Self { chunk, metadata, levels, streams: &rows.streams, times: chunk.times()? })
    }

    /// Splits rows by stream, and omits streams without any.
    pub(crate) fn split_by_stream<'n>(&self, mut numbers: &'n [u32]) -> Vec<(&'c StreamRows, &'n [u32])> {
        let mut split = Vec::new();
        for stream in self.streams {
            let end = stream.first_row.saturating_add(stream.rows);
            let (of_stream, rest) = numbers.split_at(numbers.partition_point(|number| *number < end));
            if !of_stream.is_empty() {
                split.push((stream, of_stream));
            }
            numbers = rest;
        }
        split
    }

    /// Returns the rows that pass the stages.
    pub(crate) fn filter(
        &self,
        numbers: Vec<u32>,
        stages: &Pipeline,
        needs_lines: bool,
        (now, budget): (Timestamp, &Arc<QueryBudget>),
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadFailure> {
        if stages.is_empty() {
            return Ok(numbers);
        }
        let mut passed = Vec::new();
        self.read(&numbers, needs_lines, decoder, |rows| {
            let mut work = Row::within(now, budget);
            for (row, number) in rows.iter().zip(&numbers) {
                row.load_into(&mut work);
                if stages.run(&mut work) {
                    passed.push(*number);
                }
                work.check()?;
            }
            Ok(())
        })?;
        Ok(passed)
    }

    /// Removes the rows that another source has counted.
    pub(crate) fn remove_copies(
        &self,
        mut numbers: Vec<u32>,
        seen: &Deduplicator,
        budget: &QueryBudget,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadFailure> {
        let contested = self.find_contested(&numbers);
        let mut is_new = Vec::new();
        self.read(&contested, true, decoder, |rows| {
            is_new = seen.enter_rows(rows, budget)?;
            Ok(())
        })?;
        numbers.retain(|number| contested.binary_search(number).ok().is_none_or(|index| is_new[index]));
        Ok(numbers)
    }

    /// Returns the rows that another source may have too.
    fn find_contested(&self, numbers: &[u32]) -> Vec<u32> {
        let mut contested = Vec::new();
        for (stream, numbers) in self.split_by_stream(numbers) {
            let Some(times) = &stream.contested else { continue };
            contested.extend(numbers.iter().copied().filter(|row| times.holds(self.times[*row as usize])));
        }
        contested
    }

    /// Calls `read` with the rows, unless there are none. Their lines are empty without `needs_lines`.
    pub(crate) fn read(
        &self,
        numbers: &[u32],
        needs_lines: bool,
        decoder: &mut Decoder,
        read: impl FnOnce(&[InputRow<'_>]) -> Result<(), EvalError>,
    ) -> Result<(), ReadFailure> {
        if numbers.is_empty() {
            return Ok(());
        }
        let lines = if needs_lines { Some(self.chunk.pick_lines(numbers, decoder)?) } else { None };
        let mut pairs = Vec::new();
        let mut starts = vec![0_usize];
        for number in numbers {
            self.metadata.add_pairs(*number as usize, &mut pairs);
            starts.push(pairs.len());
        }
        let mut rows = Vec::with_capacity(numbers.len());
        for (StreamRows { stream, .. }, numbers) in self.split_by_stream(numbers) {
            for number in numbers {
                let index = rows.len();
                let time = Timestamp::from_nanos(self.times[*number as usize]);
                let line = lines.as_ref().map_or(&[][..], |lines| lines.get(index));
                let metadata = &pairs[starts[index]..starts[index + 1]];
                rows.push(input_row(stream, time, line, metadata, self.levels.get(*number as usize)));
            }
        }
        Ok(read(&rows)?)
    }
}
