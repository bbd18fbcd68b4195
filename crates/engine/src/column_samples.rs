//! Finds the series of rows by their columns, and adds them to a metric query.
//!
//! The rows of a stream are cut into runs that lie in the same windows. Within a run, rows are counted by series first.

use std::ops::Range;

use larch_logql::EvalError;
use larch_segment::Decoder;

use crate::accumulator::{RangeAccumulator, RowCount, UniqueSample};
use crate::chunk_reader::ChunkReader;
use crate::columns::combinations::{ChunkColumns, Combinations};
use crate::columns::outcomes::{OutcomeTable, codes_of};
use crate::columns::selected::SelectedRows;
use crate::error::ReadFailure;
use crate::outcome::RowInput;
use crate::outcome_key::RowOutcome;
use crate::range::Accumulation;
use crate::span::{RowSpan, split_by_span};
use crate::streams::KnownStream;
use crate::windows::StepRange;

/// Numbers of outcomes. From `FIRST_SAMPLE` on, they are series if the range counts, and otherwise indexes of samples.
const DROPPED: u32 = 0;
const BY_ROW: u32 = 1;
const FIRST_SAMPLE: u32 = 2;

/// The outcomes of rows, before they are added to the accumulator.
pub(crate) struct ColumnSamples<'c> {
    /// `None` means all rows, so that an index is a row.
    listed: Option<Vec<u32>>,
    runs: Vec<Run<'c>>,
    /// By index, or by run if `is_by_run`.
    outcomes: Vec<u32>,
    is_by_run: bool,
    /// Series and value.
    samples: Vec<(u32, f64)>,
    /// See [`Combinations::samples`].
    own_values: Vec<f64>,
    /// Only if the range counts bytes.
    lengths: Option<&'c [u32]>,
    /// The rows that must take the row path, ascending.
    pub(crate) remaining: Vec<u32>,
}

/// Rows of one stream that are in the windows of the same steps.
struct Run<'c> {
    stream: &'c KnownStream,
    steps: (u32, u32),
    indexes: Range<usize>,
}

impl<'c> ChunkReader<'c> {
    /// Evaluates the rows of the spans, or only the listed ones, which must have no copies. It takes the list, unless it
    /// returns `None`: all rows must take the row path then. It adds series to the accumulator, but no rows.
    pub(crate) fn read_columns(
        &self,
        spans: &[RowSpan],
        listed: &mut Option<Vec<u32>>,
        decoder: &mut Decoder,
        out: &mut RangeAccumulator,
    ) -> Result<Option<ColumnSamples<'c>>, ReadFailure> {
        let Some(plan) = &self.plan.fields else { return Ok(None) };
        let metadata = self.uses.decode(self.chunk, None, decoder)?;
        let columns = ChunkColumns { plan, chunk: self.chunk, metadata: &metadata, budget: self.budget };
        let selected = listed.as_deref().map_or(SelectedRows::Spans(spans), SelectedRows::Listed);
        let Some(mut all) = Combinations::new(columns, selected, &mut out.readings, decoder)? else {
            return Ok(None);
        };
        let listed = listed.take();
        let counts_bytes = self.plan.accumulation == Accumulation::LineBytes;
        let runs = self.find_runs(spans, listed.as_deref());
        let codes = all.codes.take().map(|codes| codes_of(codes, listed.as_deref()));
        let mut found = ColumnSamples {
            is_by_run: codes.is_none(),
            outcomes: codes.unwrap_or_else(|| vec![0; runs.len()]),
            samples: Vec::new(),
            own_values: std::mem::take(&mut all.samples),
            lengths: if counts_bytes { Some(self.chunk.lengths()?) } else { None },
            remaining: Vec::new(),
            listed,
            runs,
        };
        if self.find_outcomes(&all, &mut found, out)? {
            for (number, run) in found.runs.iter().enumerate() {
                let indexes = run.indexes.clone().filter(|index| found.outcome(number, *index) == BY_ROW);
                let rows: Vec<u32> = indexes.map(|index| found.row(index) as u32).collect();
                found.remaining.extend(rows);
            }
        }
        Ok(Some(found))
    }

    /// Leaves out rows that are in no window: a series without samples must not count towards the series limit.
    fn find_runs(&self, spans: &[RowSpan], listed: Option<&[u32]>) -> Vec<Run<'c>> {
        let time_at = |index: usize| self.times[listed.map_or(index, |rows| rows[index] as usize)];
        let mut runs = Vec::with_capacity(spans.len());
        let mut range = StepRange::INVALID;
        let mut add = |span: &RowSpan, mut indexes: Range<usize>| {
            while !indexes.is_empty() {
                if !range.is_valid_at(time_at(indexes.start)) {
                    range = self.plan.windows.steps_at(time_at(indexes.start));
                }
                let end = match time_at(indexes.end - 1) <= range.to {
                    true => indexes.end,
                    false => first_index(indexes.start + 1..indexes.end, |index| time_at(index) > range.to),
                };
                let stream = &self.rows.streams[span.stream].stream;
                runs.extend(range.steps.map(|steps| Run { stream, steps, indexes: indexes.start..end }));
                indexes.start = end;
            }
        };
        match listed {
            None => spans.iter().for_each(|span| add(span, span.rows.start as usize..span.rows.end as usize)),
            Some(rows) => split_by_span(spans, rows).for_each(|part| add(part.span, part.indexes)),
        }
        runs
    }

    /// Returns whether some row must take the row path.
    fn find_outcomes(
        &self,
        all: &Combinations<'_>,
        found: &mut ColumnSamples<'c>,
        out: &mut RangeAccumulator,
    ) -> Result<bool, EvalError> {
        let evaluator = self.evaluator();
        let mut table = OutcomeTable::new(all.count);
        let mut has_remaining = false;
        let ColumnSamples { listed, runs, outcomes, is_by_run, samples, .. } = found;
        for (number, run) in runs.iter().enumerate() {
            let class = table.start_stream(run.stream, || evaluator.class(run.stream));
            let codes = &mut outcomes[if *is_by_run { number..number + 1 } else { run.indexes.clone() }];
            table.replace(codes, |offset| {
                let index = run.indexes.start + offset;
                let row = listed.as_ref().map_or(index, |rows| rows[index] as usize);
                let outcome = match all.key(class, row) {
                    None => RowOutcome::Failed,
                    Some(key) => out.outcome(key, |out| {
                        let example = all.example(row);
                        let line = &example.line[..];
                        let metadata = &example.metadata[..];
                        let level = example.level;
                        evaluator.evaluate(RowInput { stream: run.stream, line, metadata, level }, out)
                    })?,
                };
                has_remaining |= outcome == RowOutcome::Failed;
                Ok(match outcome {
                    RowOutcome::Dropped => DROPPED,
                    RowOutcome::Failed => BY_ROW,
                    RowOutcome::Sample { series, value } if self.plan.accumulation.keeps_samples() => {
                        samples.push((series, value));
                        FIRST_SAMPLE + samples.len() as u32 - 1
                    }
                    // Memory runs out long before 2^32 series.
                    RowOutcome::Sample { series, .. } => FIRST_SAMPLE + series,
                })
            })?;
        }
        Ok(has_remaining)
    }

    /// Adds all rows but the remaining ones.
    pub(crate) fn add_columns(
        &self,
        found: &ColumnSamples<'_>,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        let mut counts = std::mem::take(&mut out.run_counts);
        counts.resize(FIRST_SAMPLE as usize + out.series.len(), 0);
        let mut counted = Vec::new();
        let mut bytes = vec![0; if found.lengths.is_some() { counts.len() } else { 0 }];
        for (number, run) in found.runs.iter().enumerate() {
            if self.plan.accumulation.keeps_samples() {
                self.add_samples(found, number, out);
                continue;
            }
            found.count(number, &mut counts, &mut counted, &mut bytes);
            for outcome in counted.drain(..) {
                let rows = std::mem::take(&mut counts[outcome as usize]).into();
                let count =
                    RowCount { rows, line_bytes: bytes.get_mut(outcome as usize).map_or(0, std::mem::take) };
                if let Some(series) = outcome.checked_sub(FIRST_SAMPLE) {
                    out.add_count(self.plan, run.stream.place, series, run.steps, count);
                }
            }
        }
        out.run_counts = counts;
        out.rows_by_columns +=
            (found.runs.iter().map(|run| run.indexes.len()).sum::<usize>() - found.remaining.len()) as u64;
        Ok(self.budget.check()?)
    }

    fn add_samples(&self, found: &ColumnSamples<'_>, number: usize, out: &mut RangeAccumulator) {
        let run = &found.runs[number];
        // A label of the stream hides fields and metadata of the same name.
        let mut labels =
            self.plan.fields.iter().flat_map(|plan| &plan.labels).filter(|label| label.is_unwrapped());
        let is_hidden = labels.any(|label| run.stream.labels().get(&label.name).is_some());
        let own_values = if is_hidden { &[] } else { &found.own_values[..] };
        for index in run.indexes.clone() {
            let Some(sample) = found.outcome(number, index).checked_sub(FIRST_SAMPLE) else { continue };
            let row = found.row(index);
            let (series, value) = found.samples[sample as usize];
            let value = own_values.get(row).copied().filter(|own| !own.is_nan()).unwrap_or(value);
            let time = self.times[row];
            let stream = run.stream.place;
            let place = self.rows.place(row as u32);
            out.add_sample(
                self.plan.accumulation,
                series,
                Some(run.steps),
                UniqueSample { time, value, stream, place },
            );
        }
    }
}

impl ColumnSamples<'_> {
    #[inline]
    fn row(&self, index: usize) -> usize {
        self.listed.as_ref().map_or(index, |rows| rows[index] as usize)
    }

    #[inline]
    fn outcome(&self, run: usize, index: usize) -> u32 {
        self.outcomes[if self.is_by_run { run } else { index }]
    }

    /// Counts the rows and bytes of a run by outcome. `counted` gets the outcomes that occur.
    #[inline]
    fn count(&self, run: usize, counts: &mut [u32], counted: &mut Vec<u32>, bytes: &mut [u64]) {
        let indexes = self.runs[run].indexes.clone();
        if self.is_by_run {
            let outcome = self.outcomes[run];
            counted.push(outcome);
            counts[outcome as usize] = indexes.len() as u32;
            if let Some(lengths) = self.lengths {
                bytes[outcome as usize] = indexes.map(|index| u64::from(lengths[self.row(index)])).sum();
            }
            return;
        }
        for outcome in &self.outcomes[indexes.clone()] {
            let count = &mut counts[*outcome as usize];
            if *count == 0 {
                counted.push(*outcome);
            }
            *count += 1;
        }
        if let Some(lengths) = self.lengths {
            indexes.for_each(|index| {
                bytes[self.outcomes[index] as usize] += u64::from(lengths[self.row(index)])
            });
        }
    }
}

/// The first index that is behind a border, or the end. All later indexes must be behind it too.
fn first_index(indexes: Range<usize>, is_behind: impl Fn(usize) -> bool) -> usize {
    let mut start = indexes.start;
    let mut len = indexes.len();
    while len > 1 {
        let half = len / 2;
        start = std::hint::select_unpredictable(is_behind(start + half), start, start + half);
        len -= half;
    }
    start + usize::from(len == 1 && !is_behind(start))
}
