//! Reads one chunk for a metric query.
//!
//! [`ChunkReader::read`] takes the cheapest way that the query allows: count row ranges by their times, count
//! rows that pass the line filters, evaluate rows by their line forms, or decode rows and run the whole
//! pipeline.

use std::sync::Arc;

use larch_logql::stage::Row;
use larch_logql::{EvalError, Identity, InputRow, QueryBudget};
use larch_segment::{Chunk, Decoder, PickedLines, RowStamp, Stamps};
use larch_types::{PushStamp, RowOrder, Timestamp};

use crate::accumulator::{ContestedSample, MetricAccumulator, RangeAccumulator, UniqueSample};
use crate::chunk_rows::ChunkRows;
use crate::dedup::Deduplicator;
use crate::error::ReadFailure;
use crate::metadata::{MetadataUse, RowsMetadata};
use crate::outcome_cache::{RowKey, RowOutcome};
use crate::query::MetricQuery;
use crate::range::{Accumulation, RangePlan};
use crate::span::{RowSpan, SpanRows, count_rows, find_spans, list_rows, split_by_span, time_range};
use crate::streams::KnownStream;
use crate::windows::StepRange;

impl MetricQuery {
    /// Adds the rows of a chunk to the accumulator, for some of the query's ranges. Returns the number of
    /// rows in the time range of the read.
    ///
    /// Fails with [`larch_segment::ReadError::NotFetched`] if the query turns out to need a page that was not
    /// fetched. The accumulator is unchanged then, and the caller repeats the call with all pages.
    pub fn read_chunk(
        &self,
        ranges: &[usize],
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        accumulator: &mut MetricAccumulator,
        seen: &Deduplicator,
    ) -> Result<u64, ReadFailure> {
        let times = chunk.times()?;
        let (start, end) = time_range(rows);
        let all_spans = find_spans(&rows.streams, times, (start, end))?;
        let mut reads = Vec::with_capacity(ranges.len());
        for range in ranges {
            let plan = &self.ranges[*range];
            let (first, last) = plan.windows.bounds();
            let spans = find_spans(&rows.streams, times, (first.max(start), last.min(end)))?;
            let uses = MetadataUse::new(plan, chunk, decoder)?;
            // Reading one row fails if a metadata page is missing, before the accumulator changes.
            let first_row: Vec<u32> = spans.first().map(|span| span.rows.start).into_iter().collect();
            RowsMetadata::read(chunk, &first_row, uses, decoder)?;
            reads.push((*range, spans, uses));
        }
        for (range, spans, uses) in reads {
            let mut reader = ChunkReader {
                plan: &self.ranges[range],
                range: range as u32,
                now: self.now,
                rows,
                chunk,
                times,
                uses,
                decoder: &mut *decoder,
                budget: &self.budget,
                seen,
            };
            let out = &mut accumulator.ranges[range];
            reader.read(&spans, out)?;
            out.charge(&self.budget)?;
        }
        Ok(count_rows(&all_spans))
    }
}

/// Reads one chunk for one range aggregation.
pub(crate) struct ChunkReader<'a> {
    pub(crate) plan: &'a RangePlan,
    pub(crate) range: u32,
    pub(crate) now: Timestamp,
    pub(crate) rows: &'a ChunkRows,
    pub(crate) chunk: &'a Chunk,
    pub(crate) times: &'a [i64],
    pub(crate) uses: MetadataUse,
    pub(crate) decoder: &'a mut Decoder,
    pub(crate) budget: &'a Arc<QueryBudget>,
    pub(crate) seen: &'a Deduplicator,
}

/// Decoded columns of the rows that go through the pipeline.
struct DecodedRows<'l> {
    rows: &'l [u32],
    /// `None` if the range does not use lines.
    lines: Option<PickedLines<'l>>,
    metadata: RowsMetadata<'l>,
    /// The contested rows, sorted by index.
    identities: Vec<RowIdentity>,
    /// Only if there are contested rows.
    stamps: Option<&'l Stamps>,
}

/// A contested row: one that another source may have too.
#[derive(Clone, Copy)]
struct RowIdentity {
    /// Index in the list of rows.
    index: usize,
    identity: Identity,
}

impl<'a> ChunkReader<'a> {
    fn read(&mut self, spans: &[RowSpan], out: &mut RangeAccumulator) -> Result<(), ReadFailure> {
        if spans.is_empty() {
            return Ok(());
        }
        let plan = self.plan;
        let counts_streams = plan.accumulation == Accumulation::Rows
            && !plan.reads_line
            && self.uses == MetadataUse::default()
            && !spans.iter().any(|span| self.is_contested(span));
        if counts_streams && plan.filters.is_empty() {
            for span in spans {
                self.count_span(span, out)?;
            }
            return Ok(());
        }
        let rows = if plan.filters.is_empty() {
            list_rows(spans)
        } else {
            plan.filters.select_rows(spans, self.chunk, self.decoder, self.budget)?
        };
        if rows.is_empty() {
            return Ok(());
        }
        if counts_streams {
            for SpanRows { span, rows, .. } in split_by_span(spans, &rows) {
                self.count_rows(span, rows, out)?;
            }
            return Ok(());
        }
        let mut identities = self.read_identities(spans, &rows)?;
        let mut rows = self.remove_copies(rows, &identities)?;
        if plan.accumulation.keeps_samples() && !identities.is_empty() {
            // Only these rows need their stamps and identities. The others can be evaluated by their forms.
            let contested: Vec<u32> = identities.iter().map(|row| rows[row.index]).collect();
            identities.iter_mut().enumerate().for_each(|(index, row)| row.index = index);
            self.sample_rows(spans, &contested, identities, out)?;
            rows.retain(|row| contested.binary_search(row).is_err());
        }
        let rows = self.read_by_form(spans, rows, out)?;
        if rows.is_empty() {
            return Ok(());
        }
        self.sample_rows(spans, &rows, Vec::new(), out)
    }

    fn is_contested(&self, span: &RowSpan) -> bool {
        let (first, last) = (span.rows.start as usize, span.rows.end as usize - 1);
        self.rows.streams[span.stream].contested.touches(self.times[first], self.times[last])
    }

    /// Counts all rows of a span. They have the same outcome.
    fn count_span(&self, span: &RowSpan, out: &mut RangeAccumulator) -> Result<(), EvalError> {
        let mut times = &self.times[span.rows.start as usize..span.rows.end as usize];
        while let Some(time) = times.first() {
            let steps = self.plan.windows.steps_at(*time);
            let count = times.partition_point(|time| *time <= steps.to);
            if !self.add_stream_rows(span.stream, steps.steps, count as u64, out)? {
                break;
            }
            times = &times[count..];
        }
        Ok(())
    }

    /// Like `count_span`, for some rows of the span.
    fn count_rows(&self, span: &RowSpan, rows: &[u32], out: &mut RangeAccumulator) -> Result<(), EvalError> {
        let mut rows = rows;
        while let Some(row) = rows.first() {
            let steps = self.plan.windows.steps_at(self.times[*row as usize]);
            let count = rows.partition_point(|row| self.times[*row as usize] <= steps.to);
            if !self.add_stream_rows(span.stream, steps.steps, count as u64, out)? {
                break;
            }
            rows = &rows[count..];
        }
        Ok(())
    }

    /// Counts rows that are in the windows of the same steps. Returns false if the pipeline drops the stream.
    fn add_stream_rows(
        &self,
        stream: usize,
        steps: Option<(u32, u32)>,
        rows: u64,
        out: &mut RangeAccumulator,
    ) -> Result<bool, EvalError> {
        // A series without rows in any window must not count towards the series limit.
        if steps.is_none() {
            return Ok(true);
        }
        let RowOutcome::Sample(series) = self.stream_outcome(stream, out)? else { return Ok(false) };
        out.add_rows(series, steps, rows);
        Ok(true)
    }

    /// The outcome of all rows of a stream, if it depends only on the stream.
    fn stream_outcome(&self, stream: usize, out: &mut RangeAccumulator) -> Result<RowOutcome, EvalError> {
        let stream = &self.rows.streams[stream].stream;
        let key = RowKey::new(stream.place, &[], None);
        if let Some(outcome) = out.outcomes.get(key) {
            return Ok(outcome);
        }
        let row = input_row(stream, Timestamp::EPOCH, &[], &[], None);
        let mut scratch = Row::within(self.now, self.budget);
        let outcome = out.outcome_of(self.plan.sampler.sample_filtered(&row, &mut scratch)?);
        out.outcomes.insert(key, outcome);
        out.check_limits(self.plan, self.budget)?;
        Ok(outcome)
    }

    /// Computes the identities of the contested rows.
    fn read_identities(&mut self, spans: &[RowSpan], rows: &[u32]) -> Result<Vec<RowIdentity>, ReadFailure> {
        // Index in `rows` and stream of each contested row.
        let mut contested_rows: Vec<(usize, usize)> = Vec::new();
        for SpanRows { span, indexes, .. } in split_by_span(spans, rows) {
            let contested = &self.rows.streams[span.stream].contested;
            if !self.is_contested(span) {
                continue;
            }
            let is_contested = |index: &usize| contested.holds(self.times[rows[*index] as usize]);
            contested_rows.extend(indexes.filter(is_contested).map(|index| (index, span.stream)));
        }
        if contested_rows.is_empty() {
            return Ok(Vec::new());
        }
        let numbers: Vec<u32> = contested_rows.iter().map(|(index, _)| rows[*index]).collect();
        let lines = self.chunk.lines(self.decoder)?.pick(&numbers);
        let uses = MetadataUse { metadata: true, level: false };
        let metadata = RowsMetadata::read(self.chunk, &numbers, uses, self.decoder)?;
        let mut identities = Vec::with_capacity(contested_rows.len());
        for (place, (index, stream)) in contested_rows.into_iter().enumerate() {
            let stream = &self.rows.streams[stream].stream;
            let time = Timestamp::from_nanos(self.times[numbers[place] as usize]);
            let row = input_row(stream, time, lines.get(place), metadata.pairs(place), None);
            identities.push(RowIdentity { index, identity: row.identity() });
        }
        Ok(identities)
    }

    /// Removes rows that another source has already counted. Ranges that keep samples remove copies in
    /// `finish`.
    fn remove_copies(&self, rows: Vec<u32>, identities: &[RowIdentity]) -> Result<Vec<u32>, ReadFailure> {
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

    /// Decodes rows and runs them through the pipeline.
    fn sample_rows(
        &mut self,
        spans: &[RowSpan],
        rows: &[u32],
        identities: Vec<RowIdentity>,
        out: &mut RangeAccumulator,
    ) -> Result<(), ReadFailure> {
        let decoded = self.decode(rows, identities, self.uses)?;
        // A row with an error keeps all its labels. Errors are rare, so the remaining metadata is read only
        // for these rows.
        let is_partial = self.plan.may_fail && self.uses != MetadataUse::ALL;
        let failed = self.sample(spans, &decoded, is_partial, out)?;
        if failed.is_empty() {
            return Ok(());
        }
        let new_index = |row: &RowIdentity| {
            let index = failed.binary_search(&row.index).ok()?;
            Some(RowIdentity { index, identity: row.identity })
        };
        let identities = decoded.identities.iter().filter_map(new_index).collect();
        let rows: Vec<u32> = failed.iter().map(|index| rows[*index]).collect();
        let decoded = self.decode(&rows, identities, MetadataUse::ALL)?;
        self.sample(spans, &decoded, false, out)?;
        Ok(())
    }

    fn decode<'l>(
        &mut self,
        rows: &'l [u32],
        identities: Vec<RowIdentity>,
        uses: MetadataUse,
    ) -> Result<DecodedRows<'l>, ReadFailure>
    where
        'a: 'l,
    {
        let chunk = self.chunk;
        let needs_lines = self.plan.reads_line || self.plan.accumulation != Accumulation::Rows;
        Ok(DecodedRows {
            lines: if needs_lines { Some(chunk.lines(self.decoder)?.pick(rows)) } else { None },
            metadata: RowsMetadata::read(chunk, rows, uses, self.decoder)?,
            stamps: if identities.is_empty() { None } else { Some(chunk.stamps(self.decoder)?) },
            identities,
            rows,
        })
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
        for SpanRows { span, indexes, .. } in split_by_span(spans, decoded.rows) {
            for index in indexes {
                let time = self.times[decoded.rows[index] as usize];
                if !steps.is_valid_at(time) {
                    steps = self.plan.windows.steps_at(time);
                }
                if steps.steps.is_none() {
                    continue;
                }
                let row = SampledRow { stream: span.stream, index, time, steps: steps.steps };
                let is_complete = if self.plan.reads_line || self.plan.accumulation.keeps_samples() {
                    self.add_sample(row, decoded, is_partial, &mut scratch, out)?
                } else {
                    self.add_cached(row, decoded, &mut scratch, out)?;
                    true
                };
                if !is_complete {
                    failed.push(index);
                }
                out.check_limits(self.plan, self.budget)?;
            }
        }
        Ok(failed)
    }

    /// Counts a row whose outcome depends only on its stream and metadata, so that it can be cached.
    fn add_cached<'r>(
        &'r self,
        row: SampledRow,
        decoded: &'r DecodedRows<'_>,
        scratch: &mut Row<'r>,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        let input = self.input(row, decoded);
        let key = RowKey::new(self.rows.streams[row.stream].stream.place, input.metadata, input.level);
        let outcome = match out.outcomes.get(key) {
            Some(outcome) => outcome,
            None => {
                let outcome = out.outcome_of(self.plan.sampler.sample_filtered(&input, scratch)?);
                out.outcomes.insert(key, outcome);
                outcome
            }
        };
        if let RowOutcome::Sample(series) = outcome {
            out.add_counted_row(self.plan.accumulation, series, row.steps, input.line.len() as f64);
        }
        Ok(())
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
            out.add_counted_row(accumulation, series, row.steps, value);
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
            out.add_sample(accumulation, series, row.steps, sample);
            return Ok(true);
        };
        let stamp = decoded.stamps.and_then(|stamps| stamps.get(decoded.rows[row.index] as usize));
        let RowStamp { stamp, index } = stamp.unwrap_or(RowStamp { stamp: PushStamp(0), index: 0 });
        let (time, identity) = (Timestamp::from_nanos(row.time), decoded.identities[place].identity);
        out.add_contested(ContestedSample { series, stream, time, value, stamp, index, identity });
        Ok(true)
    }

    fn input<'r>(&'r self, row: SampledRow, decoded: &'r DecodedRows<'_>) -> InputRow<'r> {
        let stream = &self.rows.streams[row.stream].stream;
        let line = decoded.lines.as_ref().map_or(&[][..], |lines| lines.get(row.index));
        let (metadata, level) = (decoded.metadata.pairs(row.index), decoded.metadata.level(row.index));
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
    steps: Option<(u32, u32)>,
}

/// An input of the pipeline. It needs no stamp, because stamps do not change the outcome.
pub(crate) fn input_row<'r>(
    stream: &'r KnownStream,
    time: Timestamp,
    line: &'r [u8],
    metadata: &'r [(&'r str, &'r str)],
    level: Option<&'r str>,
) -> InputRow<'r> {
    let order = RowOrder { timestamp: time, stamp: PushStamp(0), index: 0 };
    InputRow { stream: stream.id, labels: stream.labels(), order, line, metadata, level }
}
