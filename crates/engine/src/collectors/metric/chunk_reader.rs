//! The row path: rebuilds rows of a chunk and runs them through the pipeline of a metric query. Also removes copies of rows.

use std::sync::Arc;

use larch_logql::stage::Row;
use larch_logql::{EvalError, Identity, InputRow, QueryBudget};
use larch_segment::{Chunk, Decoder, PickedLines, RowStamp, Stamps};
use larch_types::{PushStamp, Timestamp};

use super::accumulator::{ContestedSample, RangeAccumulator, UniqueSample};
use super::outcome::Evaluator;
use super::range::{Accumulation, RangePlan};
use super::windows::StepRange;
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::dedup::Deduplicator;
use crate::scan::error::ReadFailure;
use crate::scan::metadata::{ChunkMetadata, MetadataNames, MetadataUse, RowsMetadata};
use crate::scan::span::{RowSpan, SpanRows, split_by_span};
use crate::scan::streams::input_row;

/// Reads one chunk for one range aggregation.
pub(crate) struct ChunkReader<'a> {
    pub(crate) plan: &'a RangePlan,
    pub(crate) range: u32,
    pub(crate) now: Timestamp,
    pub(crate) rows: &'a ChunkRows,
    pub(crate) chunk: &'a Chunk,
    pub(crate) times: &'a [i64],
    pub(crate) uses: MetadataUse<'a>,
    pub(crate) budget: &'a Arc<QueryBudget>,
    pub(crate) seen: &'a Deduplicator,
}

/// Decoded columns of the rows that go through the pipeline.
struct DecodedRows<'l> {
    rows: &'l [u32],
    /// Only if a stage reads them.
    lines: Option<PickedLines<'l>>,
    /// By row. Only if the range counts bytes without reading lines.
    lengths: Option<&'l [u32]>,
    metadata: RowsMetadata<'l>,
    /// The contested rows, sorted by index.
    identities: &'l [ContestedRow],
    /// Only if there are contested rows.
    stamps: Option<&'l Stamps>,
}

/// A contested row: one that another source may have too.
#[derive(Clone, Copy)]
struct ContestedRow {
    /// Index in the list of rows.
    index: usize,
    identity: Identity,
}

impl<'a> ChunkReader<'a> {
    pub(crate) const fn evaluator(&self) -> Evaluator<'a> {
        Evaluator { plan: self.plan, now: self.now, budget: self.budget }
    }

    /// Removes the rows that another source has counted. If the range keeps samples, this adds those of all contested
    /// rows instead, because only they need stamps and identities. Returns the remaining rows.
    pub(crate) fn read_contested(
        &self,
        spans: &[RowSpan],
        rows: Vec<u32>,
        decoder: &mut Decoder,
        out: &mut RangeAccumulator,
    ) -> Result<Vec<u32>, ReadFailure> {
        let mut identities = self.read_identities(spans, &rows, decoder)?;
        let mut rows = self.remove_copies(rows, &identities)?;
        if self.plan.accumulation.keeps_samples() && !identities.is_empty() {
            let contested: Vec<u32> = identities.iter().map(|row| rows[row.index]).collect();
            identities.iter_mut().enumerate().for_each(|(index, row)| row.index = index);
            self.sample_identified(spans, &contested, &identities, decoder, out)?;
            rows.retain(|row| contested.binary_search(row).is_err());
        }
        Ok(rows)
    }

    pub(crate) fn is_contested(&self, span: &RowSpan) -> bool {
        let first = span.rows.start as usize;
        let last = span.rows.end as usize - 1;
        self.rows.streams[span.stream].is_contested_in(self.times[first], self.times[last])
    }

    /// Computes the identities of the contested rows.
    fn read_identities(
        &self,
        spans: &[RowSpan],
        rows: &[u32],
        decoder: &mut Decoder,
    ) -> Result<Vec<ContestedRow>, ReadFailure> {
        // Index in `rows` and stream of each contested row.
        let mut contested_rows: Vec<(usize, usize)> = Vec::new();
        for SpanRows { span, indexes } in split_by_span(spans, rows) {
            let contested = self.rows.streams[span.stream].contested.as_ref();
            let Some(contested) = contested.filter(|_| self.is_contested(span)) else { continue };
            let is_contested = |index: &usize| contested.holds(self.times[rows[*index] as usize]);
            contested_rows.extend(indexes.filter(is_contested).map(|index| (index, span.stream)));
        }
        if contested_rows.is_empty() {
            return Ok(Vec::new());
        }
        let numbers: Vec<u32> = contested_rows.iter().map(|(index, _)| rows[*index]).collect();
        let lines = self.chunk.pick_lines(&numbers, decoder)?;
        let uses = MetadataUse { names: MetadataNames::All, level: false };
        let columns = uses.decode(self.chunk, Some(&numbers), decoder)?;
        let metadata = RowsMetadata::of(&columns, &numbers);
        let mut identities = Vec::with_capacity(contested_rows.len());
        for (place, (index, stream)) in contested_rows.into_iter().enumerate() {
            let stream = &self.rows.streams[stream].stream;
            let time = Timestamp::from_nanos(self.times[numbers[place] as usize]);
            let row = input_row(stream, time, lines.get(place), metadata.pairs(place), None);
            identities.push(ContestedRow { index, identity: row.identity() });
        }
        Ok(identities)
    }

    /// Removes rows that another source has already counted. Ranges that keep samples remove copies in
    /// `finish`.
    fn remove_copies(&self, rows: Vec<u32>, identities: &[ContestedRow]) -> Result<Vec<u32>, ReadFailure> {
        if identities.is_empty() || self.plan.accumulation.keeps_samples() {
            return Ok(rows);
        }
        let time_of = |index: usize| Timestamp::from_nanos(self.times[rows[index] as usize]);
        let entered: Vec<(Timestamp, Identity)> =
            identities.iter().map(|row| (time_of(row.index), row.identity)).collect();
        let is_new = self.seen.enter(self.range, &entered, self.budget)?;
        let copies = identities.iter().zip(is_new).filter(|(_, is_new)| !is_new);
        let mut copies = copies.map(|(row, _)| row.index).peekable();
        let is_kept = |(index, row)| copies.next_if_eq(&index).is_none().then_some(row);
        Ok(rows.into_iter().enumerate().filter_map(is_kept).collect())
    }

    /// Fails unless the pages for [`ChunkReader::sample_rows`] were fetched.
    pub(crate) fn require_pages(&self, decoder: &mut Decoder) -> Result<(), ReadFailure> {
        self.uses.decode(self.chunk, Some(&[]), decoder)?;
        self.lengths()?;
        if self.plan.reads_line {
            self.chunk.require_lines()?;
        }
        Ok(())
    }

    /// Decodes rows without copies and runs them through the pipeline.
    pub(crate) fn sample_rows(
        &self,
        spans: &[RowSpan],
        rows: &[u32],
        decoder: &mut Decoder,
        out: &mut RangeAccumulator,
    ) -> Result<(), ReadFailure> {
        self.sample_identified(spans, rows, &[], decoder, out)
    }

    fn sample_identified(
        &self,
        spans: &[RowSpan],
        rows: &[u32],
        identities: &[ContestedRow],
        decoder: &mut Decoder,
        out: &mut RangeAccumulator,
    ) -> Result<(), ReadFailure> {
        // A row with an error keeps all its labels. Errors are rare, so the others are read only for these rows.
        let has_all_labels = self.plan.expects_errors && self.uses.is_all();
        let is_partial = (self.plan.may_fail || self.uses.is_all()) && !has_all_labels;
        let columns = self.uses.decode(self.chunk, Some(rows), decoder)?;
        let failed =
            self.sample(spans, &self.decode(rows, identities, &columns, decoder)?, is_partial, out)?;
        out.has_unexpected_error |= !failed.is_empty() && !self.plan.expects_errors;
        if failed.is_empty() || !self.plan.expects_errors {
            return Ok(());
        }
        let new_index = |row: &ContestedRow| {
            let index = failed.binary_search(&row.index).ok()?;
            Some(ContestedRow { index, identity: row.identity })
        };
        let identities: Vec<ContestedRow> = identities.iter().filter_map(new_index).collect();
        let rows: Vec<u32> = failed.iter().map(|index| rows[*index]).collect();
        let columns = MetadataUse::ALL.decode(self.chunk, Some(&rows), decoder)?;
        self.sample(spans, &self.decode(&rows, &identities, &columns, decoder)?, false, out)?;
        Ok(())
    }

    fn decode<'l>(
        &'l self,
        rows: &'l [u32],
        identities: &'l [ContestedRow],
        columns: &'l ChunkMetadata<'l>,
        decoder: &mut Decoder,
    ) -> Result<DecodedRows<'l>, ReadFailure> {
        Ok(DecodedRows {
            lines: if self.plan.reads_line { Some(self.chunk.pick_lines(rows, decoder)?) } else { None },
            lengths: self.lengths()?,
            metadata: RowsMetadata::of(columns, rows),
            stamps: if identities.is_empty() { None } else { Some(self.chunk.stamps(decoder)?) },
            identities,
            rows,
        })
    }

    fn lengths(&self) -> Result<Option<&'a [u32]>, ReadFailure> {
        let is_needed = self.plan.accumulation == Accumulation::LineBytes && !self.plan.reads_line;
        Ok(if is_needed { Some(self.chunk.lengths()?) } else { None })
    }

    /// Adds the samples of rows. If the metadata is partial, rows with an error are skipped, and their
    /// indexes are returned.
    fn sample(
        &self,
        spans: &[RowSpan],
        decoded: &DecodedRows<'_>,
        is_partial: bool,
        out: &mut RangeAccumulator,
    ) -> Result<Vec<usize>, EvalError> {
        let mut failed = Vec::new();
        let mut scratch = Row::within(self.now, self.budget);
        let mut steps = StepRange::INVALID;
        for SpanRows { span, indexes } in split_by_span(spans, decoded.rows) {
            for index in indexes {
                let time = self.times[decoded.rows[index] as usize];
                if !steps.is_valid_at(time) {
                    steps = self.plan.windows.steps_at(time);
                }
                if steps.steps.is_none() {
                    continue;
                }
                let row = SampledRow { stream: span.stream, index, time, times: steps };
                if !self.add_sample(row, decoded, is_partial, &mut scratch, out)? {
                    failed.push(index);
                }
                out.check_limits(self.plan, self.budget)?;
            }
        }
        Ok(failed)
    }

    /// Returns false if the row has an error and the metadata is partial.
    fn add_sample<'r>(
        &'r self,
        row: SampledRow,
        decoded: &'r DecodedRows<'_>,
        is_partial: bool,
        scratch: &mut Row<'r>,
        out: &mut RangeAccumulator,
    ) -> Result<bool, EvalError> {
        let accumulation = self.plan.accumulation;
        let input = self.input(row, decoded);
        let Some((value, labels)) = self.plan.sampler.sample_filtered(&input, scratch)? else {
            return Ok(true);
        };
        if is_partial && labels.iter().any(|(name, _)| *name == "__error__") {
            return Ok(false);
        }
        let series = out.find_or_add_series(&labels);
        if !accumulation.keeps_samples() {
            let length = decoded.lengths.map(|lengths| lengths[decoded.rows[row.index] as usize].into());
            out.add_counted_row(accumulation, series, row.times.steps, length.unwrap_or(value));
            return Ok(true);
        }
        let stream = self.rows.streams[row.stream].stream.place;
        let Ok(place) = decoded.identities.binary_search_by_key(&row.index, |row| row.index) else {
            let sample = UniqueSample {
                time: row.time,
                value,
                stream,
                place: self.rows.place(decoded.rows[row.index]),
            };
            out.add_sample(self.plan, series, row.times, sample);
            return Ok(true);
        };
        let stamp = decoded.stamps.and_then(|stamps| stamps.get(decoded.rows[row.index] as usize));
        let RowStamp { stamp, index } = stamp.unwrap_or(RowStamp { stamp: PushStamp(0), index: 0 });
        let time = Timestamp::from_nanos(row.time);
        let identity = decoded.identities[place].identity;
        out.add_contested(ContestedSample { series, stream, time, value, stamp, index, identity });
        Ok(true)
    }

    fn input<'r>(&'r self, row: SampledRow, decoded: &'r DecodedRows<'_>) -> InputRow<'r> {
        let stream = &self.rows.streams[row.stream].stream;
        let line = decoded.lines.as_ref().map_or(&[][..], |lines| lines.get(row.index));
        let metadata = decoded.metadata.pairs(row.index);
        let level = decoded.metadata.level(row.index);
        input_row(stream, Timestamp::from_nanos(row.time), line, metadata, level)
    }
}

/// A row that goes through the pipeline.
#[derive(Clone, Copy)]
struct SampledRow {
    /// Index in [`ChunkRows::streams`].
    stream: usize,
    /// Index in [`DecodedRows::rows`].
    index: usize,
    time: i64,
    /// The steps whose windows contain the row.
    times: StepRange,
}
