//! Decodes rows of a chunk, for stages and parsers that need them one by one.

use larch_logql::{EvalError, InputRow};
use larch_segment::{Chunk, Decoder, MetadataColumns, OptionalTexts, ReadError};
use larch_types::{PushStamp, RowOrder, Timestamp};

use crate::chunk_rows::{ChunkRows, StreamRows};
use crate::error::ReadFailure;

/// A chunk with its times, metadata and levels. Methods take ascending numbers of planned rows.
pub(super) struct StoredRows<'c> {
    pub(super) chunk: &'c Chunk,
    pub(super) metadata: MetadataColumns<'c>,
    pub(super) levels: &'c OptionalTexts,
    streams: &'c [StreamRows],
    times: &'c [i64],
}

impl<'c> StoredRows<'c> {
    pub(super) fn new(
        rows: &'c ChunkRows,
        chunk: &'c Chunk,
        decoder: &mut Decoder,
    ) -> Result<Self, ReadError> {
        let (metadata, levels) = (chunk.metadata(|_| true, None, decoder)?, chunk.levels(decoder)?);
        Ok(Self { chunk, metadata, levels, streams: &rows.streams, times: chunk.times()? })
    }

    /// Splits rows by stream, and omits streams without any.
    pub(super) fn split_by_stream<'n>(&self, mut numbers: &'n [u32]) -> Vec<(&'c StreamRows, &'n [u32])> {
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

    /// Returns the rows that another source may have too.
    pub(super) fn find_contested(&self, numbers: &[u32]) -> Vec<u32> {
        let mut contested = Vec::new();
        for (stream, numbers) in self.split_by_stream(numbers) {
            let Some(times) = &stream.contested else { continue };
            contested.extend(numbers.iter().copied().filter(|row| times.holds(self.times[*row as usize])));
        }
        contested
    }

    /// Calls `read` with the rows, unless there are none. Their lines are empty without `needs_lines`.
    pub(super) fn read(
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
        let (mut pairs, mut starts) = (Vec::new(), vec![0_usize]);
        for number in numbers {
            self.metadata.add_pairs(*number as usize, &mut pairs);
            starts.push(pairs.len());
        }
        let mut rows = Vec::with_capacity(numbers.len());
        for (StreamRows { stream, .. }, numbers) in self.split_by_stream(numbers) {
            for number in numbers {
                let (index, timestamp) = (rows.len(), Timestamp::from_nanos(self.times[*number as usize]));
                rows.push(InputRow {
                    stream: stream.id,
                    labels: stream.labels(),
                    order: RowOrder { timestamp, stamp: PushStamp(0), index: 0 },
                    line: lines.as_ref().map_or(&[][..], |lines| lines.get(index)),
                    metadata: &pairs[starts[index]..starts[index + 1]],
                    level: self.levels.get(*number as usize),
                });
            }
        }
        Ok(read(&rows)?)
    }
}
