//! Adds rows whose series are known. The rows of a stream are cut into *runs* that lie in the same windows. Within a run, rows
//! are counted by series first.

use std::borrow::Cow;
use std::ops::Range;

use larch_logql::EvalError;

use super::accumulator::{RangeAccumulator, RowCount, UniqueSample};
use super::chunk_reader::ChunkReader;
use super::windows::StepRange;
use crate::scan::span::{RowSpan, split_by_span};
use crate::scan::streams::KnownStream;

/// In place of a series: the row is not added here.
pub(super) const NO_SERIES: u32 = u32::MAX;

/// The series of rows, before they are added to the accumulator.
#[derive(Default)]
pub(super) struct ColumnSamples<'c> {
    /// `None` means all rows, so that an index is a row.
    pub(super) listed: Option<Vec<u32>>,
    pub(super) runs: Vec<Run<'c>>,
    /// By index, or by run if `is_by_run`.
    pub(super) series: Vec<u32>,
    pub(super) is_by_run: bool,
    /// By row. Only if the range unwraps a label.
    pub(super) values: Vec<f64>,
    /// By row. Only if the range counts bytes.
    pub(super) lengths: Option<Cow<'c, [u32]>>,
    /// The rows with an error, ascending. They keep all their labels, so they pass through the pipeline one by one.
    pub(super) failed: Vec<u32>,
    /// Rows that a parser or template has read whole.
    pub(super) rebuilt_rows: usize,
}

pub(super) struct Run<'c> {
    pub(super) stream: &'c KnownStream,
    steps: (u32, u32),
    /// Has all times with these steps.
    times: StepRange,
    pub(super) indexes: Range<usize>,
}

impl<'c> ChunkReader<'c> {
    /// Leaves out rows that are in no window: a series without samples must not count towards the series limit.
    pub(super) fn find_runs(&self, spans: &[RowSpan], listed: Option<&[u32]>) -> Vec<Run<'c>> {
        let time_at = |index: usize| self.times[listed.map_or(index, |rows| rows[index] as usize)];
        let mut runs = Vec::with_capacity(spans.len());
        let mut times = StepRange::INVALID;
        let mut add = |span: &RowSpan, mut indexes: Range<usize>| {
            while !indexes.is_empty() {
                if !times.is_valid_at(time_at(indexes.start)) {
                    times = self.plan.windows.steps_at(time_at(indexes.start));
                }
                let end = match time_at(indexes.end - 1) <= times.to {
                    true => indexes.end,
                    false => first_index(indexes.start + 1..indexes.end, |index| time_at(index) > times.to),
                };
                let stream = &self.rows.streams[span.stream].stream;
                runs.extend(times.steps.map(|steps| Run {
                    stream,
                    steps,
                    times,
                    indexes: indexes.start..end,
                }));
                indexes.start = end;
            }
        };
        match listed {
            None => spans.iter().for_each(|span| add(span, span.rows.start as usize..span.rows.end as usize)),
            Some(rows) => split_by_span(spans, rows).for_each(|part| add(part.span, part.indexes)),
        }
        runs
    }

    /// Adds all rows but the failed ones.
    pub(super) fn add_columns(
        &self,
        found: &ColumnSamples<'_>,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        if self.plan.accumulation.keeps_samples() {
            found.runs.iter().for_each(|run| self.add_samples(found, run, out));
            return Ok(self.budget.check()?);
        }
        // By series plus one, so that rows without a series need no branch.
        let mut counts = std::mem::take(&mut out.run_counts);
        counts.resize(out.series.len() + 1, RowCount::default());
        let mut counted = Vec::new();
        for (number, run) in found.runs.iter().enumerate() {
            found.count(number, &mut counts, &mut counted);
            for place in counted.drain(..) {
                let count = std::mem::take(&mut counts[place as usize]);
                if let Some(series) = place.checked_sub(1) {
                    out.add_count(self.plan, run.stream.place, series, run.steps, count);
                }
            }
        }
        out.run_counts = counts;
        Ok(self.budget.check()?)
    }

    fn add_samples(&self, found: &ColumnSamples<'_>, run: &Run<'_>, out: &mut RangeAccumulator) {
        for index in run.indexes.clone() {
            let row = found.row(index);
            let sample = UniqueSample {
                time: self.times[row],
                value: found.values[row],
                stream: run.stream.place,
                place: self.rows.place(row as u32),
            };
            out.add_sample(self.plan, found.series[index], run.times, sample);
        }
    }
}

impl ColumnSamples<'_> {
    #[inline]
    pub(super) fn row(&self, index: usize) -> usize {
        self.listed.as_ref().map_or(index, |rows| rows[index] as usize)
    }

    /// Counts the rows and bytes of a run by series. `counted` gets the places that it has used.
    #[inline]
    fn count(&self, run: usize, counts: &mut [RowCount], counted: &mut Vec<u32>) {
        let indexes = self.runs[run].indexes.clone();
        if self.is_by_run {
            let place = self.series[run].wrapping_add(1);
            let bytes =
                |lengths: &[u32]| indexes.clone().map(|index| u64::from(lengths[self.row(index)])).sum();
            let line_bytes = self.lengths.as_deref().map_or(0, bytes);
            counted.push(place);
            counts[place as usize] = RowCount { rows: indexes.len() as u64, line_bytes };
            return;
        }
        for series in &self.series[indexes.clone()] {
            let place = series.wrapping_add(1);
            let count = &mut counts[place as usize];
            if count.rows == 0 {
                counted.push(place);
            }
            count.rows += 1;
        }
        if let Some(lengths) = &self.lengths {
            for index in indexes {
                counts[self.series[index].wrapping_add(1) as usize].line_bytes +=
                    u64::from(lengths[self.row(index)]);
            }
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
