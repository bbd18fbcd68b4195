//! Evaluates rows by their columns, if no stage reads their lines.
//!
//! The rows of a stream are cut into runs that lie in the same windows. Within a run, rows are only counted by their
//! [combination](Combinations) of metadata and level.

use std::ops::Range;

use larch_logql::EvalError;

use crate::accumulator::{RangeAccumulator, RowCount, UniqueSample};
use crate::chunk_reader::ChunkReader;
use crate::chunk_rows::ChunkRows;
use crate::combinations::Combinations;
use crate::error::ReadFailure;
use crate::metadata::{ChunkMetadata, MetadataUse};
use crate::outcome::{Evaluator, RowLabels};
use crate::outcome_cache::RowOutcome;
use crate::range::Accumulation;
use crate::span::{RowSpan, SpanRows, split_by_span};
use crate::streams::KnownStream;
use crate::windows::StepRange;

impl ChunkReader<'_> {
    /// Adds the rows of the spans, or only the listed ones. They must be sorted and have no copies.
    pub(crate) fn read_columns(
        &mut self,
        spans: &[RowSpan],
        listed: Option<&[u32]>,
        out: &mut RangeAccumulator,
    ) -> Result<(), ReadFailure> {
        if listed.is_some_and(<[u32]>::is_empty) {
            return Ok(());
        }
        let metadata = self.uses.decode(self.chunk, self.decoder)?;
        let combinations = Combinations::new(&metadata, self.chunk.rows());
        let counts_bytes = self.plan.accumulation == Accumulation::LineBytes;
        let lengths = if counts_bytes { Some(self.chunk.lengths(self.decoder)?) } else { None };
        let mut scan = ColumnScan::new(self, metadata, &combinations, lengths);
        match listed {
            None => {
                for RowSpan { stream, rows } in spans {
                    scan.read_stream(*stream, rows.start as usize..rows.end as usize, |row| row, out)?;
                }
            }
            Some(listed) => {
                for SpanRows { span, indexes, .. } in split_by_span(spans, listed) {
                    scan.read_stream(span.stream, indexes, |index| listed[index] as usize, out)?;
                }
            }
        }
        if !scan.failed.is_empty() {
            // Errors are rare, so the remaining metadata is decoded only now.
            scan.metadata = MetadataUse::ALL.decode(self.chunk, self.decoder)?;
            scan.read_failed(out)?;
        }
        Ok(())
    }
}

struct ColumnScan<'s, 'c> {
    evaluator: Evaluator<'c>,
    rows: &'c ChunkRows,
    times: &'c [i64],
    /// Only if the range counts bytes.
    lengths: Option<&'c [u32]>,
    metadata: ChunkMetadata<'c>,
    combinations: &'s Combinations<'c>,
    class: u128,
    /// Counts the changes of `class`, from 1.
    class_number: u32,
    /// By combination: its outcome, and the number of the class for which it holds.
    outcomes: Vec<(u32, RowOutcome)>,
    /// By combination: its rows in the current run.
    counts: Vec<RowCount>,
    /// The first row of each combination in the current run.
    counted: Vec<usize>,
    failed: Vec<(Run<'c>, usize)>,
    /// Scratch buffer.
    pairs: Vec<(&'c str, &'c str)>,
}

/// Rows of one stream that are in the windows of the same steps.
#[derive(Clone, Copy)]
struct Run<'c> {
    stream: &'c KnownStream,
    steps: (u32, u32),
}

impl<'s, 'c> ColumnScan<'s, 'c> {
    fn new(
        reader: &ChunkReader<'c>,
        metadata: ChunkMetadata<'c>,
        combinations: &'s Combinations<'c>,
        lengths: Option<&'c [u32]>,
    ) -> Self {
        let count = if let Combinations::Coded { count, .. } = combinations { *count } else { 1 };
        Self {
            evaluator: reader.evaluator(),
            rows: reader.rows,
            times: reader.times,
            lengths,
            metadata,
            combinations,
            class: 0,
            class_number: 1,
            outcomes: vec![(0, RowOutcome::Dropped); count],
            counts: vec![RowCount::default(); count],
            counted: Vec::new(),
            failed: Vec::new(),
            pairs: Vec::new(),
        }
    }

    /// Reads the rows `row_at(index)` of one stream.
    fn read_stream(
        &mut self,
        stream: usize,
        mut indexes: Range<usize>,
        row_at: impl Fn(usize) -> usize + Copy,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        let (plan, times, stream) = (self.evaluator.plan, self.times, &*self.rows.streams[stream].stream);
        let class = self.evaluator.class(stream);
        self.class_number += u32::from(std::mem::replace(&mut self.class, class) != class);
        while !indexes.is_empty() {
            let StepRange { steps, to, .. } = plan.windows.steps_at(times[row_at(indexes.start)]);
            let end = first_index(indexes.start + 1..indexes.end, |index| times[row_at(index)] > to);
            let rows = (indexes.start..end).map(row_at);
            indexes.start = end;
            // A series without rows in any window must not count towards the series limit.
            let Some(steps) = steps else { continue };
            let run = Run { stream, steps };
            match self.combinations {
                _ if plan.accumulation.keeps_samples() => self.read_each(run, rows, out)?,
                Combinations::Many => self.read_each(run, rows, out)?,
                Combinations::One => self.count_alike(run, rows, out)?,
                Combinations::Coded { codes, .. } => self.count_by_code(run, rows, codes, out)?,
            }
        }
        self.evaluator.budget.check()?;
        out.charge_large(self.evaluator.budget)
    }

    fn count_alike(
        &mut self,
        run: Run<'c>,
        rows: impl ExactSizeIterator<Item = usize> + Clone,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        match self.outcome(run, rows.clone().next().unwrap_or_default(), out)? {
            RowOutcome::Dropped => {}
            RowOutcome::Failed => self.failed.extend(rows.map(|row| (run, row))),
            RowOutcome::Sample { series, .. } => {
                let sum = |lengths: &[u32]| rows.clone().map(|row| u64::from(lengths[row])).sum();
                let count = RowCount { rows: rows.len() as u64, line_bytes: self.lengths.map_or(0, sum) };
                out.add_count(self.evaluator.plan, run.stream.place, series, run.steps, count);
            }
        }
        Ok(())
    }

    fn count_by_code(
        &mut self,
        run: Run<'c>,
        rows: impl Iterator<Item = usize> + Clone,
        codes: &[u32],
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        let counts = self.counts.as_mut_slice();
        for row in rows.clone() {
            let count = &mut counts[codes[row] as usize];
            if count.rows == 0 {
                self.counted.push(row);
            }
            count.rows += 1;
        }
        if let Some(lengths) = self.lengths {
            rows.clone().for_each(|row| counts[codes[row] as usize].line_bytes += u64::from(lengths[row]));
        }
        let mut has_failed = false;
        while let Some(row) = self.counted.pop() {
            let count = std::mem::take(&mut self.counts[codes[row] as usize]);
            match self.outcome(run, row, out)? {
                RowOutcome::Dropped => {}
                RowOutcome::Failed => has_failed = true,
                RowOutcome::Sample { series, .. } => {
                    out.add_count(self.evaluator.plan, run.stream.place, series, run.steps, count);
                }
            }
        }
        if has_failed {
            let failed = rows.filter(|row| self.outcomes[codes[*row] as usize].1 == RowOutcome::Failed);
            self.failed.extend(failed.map(|row| (run, row)));
        }
        Ok(())
    }

    fn read_each(
        &mut self,
        run: Run<'c>,
        rows: impl Iterator<Item = usize>,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        for row in rows {
            match self.outcome(run, row, out)? {
                RowOutcome::Failed => self.failed.push((run, row)),
                outcome => self.add_row(run, row, outcome, out),
            }
        }
        Ok(())
    }

    fn read_failed(&mut self, out: &mut RangeAccumulator) -> Result<(), EvalError> {
        for (run, row) in std::mem::take(&mut self.failed) {
            let level = self.metadata.read(row, &mut self.pairs);
            let labels = RowLabels { stream: run.stream, metadata: &self.pairs, level };
            let outcome = self.evaluator.outcome_with_error(labels, out)?;
            self.add_row(run, row, outcome, out);
        }
        Ok(())
    }

    fn add_row(&self, run: Run<'_>, row: usize, outcome: RowOutcome, out: &mut RangeAccumulator) {
        let RowOutcome::Sample { series, value } = outcome else { return };
        let (accumulation, steps) = (self.evaluator.plan.accumulation, Some(run.steps));
        if accumulation.keeps_samples() {
            let (time, place) = (self.times[row], self.rows.place(row as u32));
            out.add_sample(
                accumulation,
                series,
                steps,
                UniqueSample { time, value, stream: run.stream.place, place },
            );
        } else {
            out.add_counted_row(
                accumulation,
                series,
                steps,
                self.lengths.map_or(0.0, |lengths| lengths[row].into()),
            );
        }
    }

    #[inline]
    fn outcome(
        &mut self,
        run: Run<'_>,
        row: usize,
        out: &mut RangeAccumulator,
    ) -> Result<RowOutcome, EvalError> {
        let code = match self.combinations {
            Combinations::One => 0,
            Combinations::Coded { codes, .. } => codes[row] as usize,
            Combinations::Many => return self.look_up(run, row, out),
        };
        if self.outcomes[code].0 != self.class_number {
            self.outcomes[code] = (self.class_number, self.look_up(run, row, out)?);
        }
        Ok(self.outcomes[code].1)
    }

    fn look_up(
        &mut self,
        run: Run<'_>,
        row: usize,
        out: &mut RangeAccumulator,
    ) -> Result<RowOutcome, EvalError> {
        let level = self.metadata.read(row, &mut self.pairs);
        self.evaluator.outcome(
            self.class,
            RowLabels { stream: run.stream, metadata: &self.pairs, level },
            out,
        )
    }
}

/// The first index that is behind a border, or the end. All later indexes must be behind it too.
fn first_index(indexes: Range<usize>, is_behind: impl Fn(usize) -> bool) -> usize {
    let (mut start, mut len) = (indexes.start, indexes.len());
    while len > 1 {
        let half = len / 2;
        start = std::hint::select_unpredictable(is_behind(start + half), start, start + half);
        len -= half;
    }
    start + usize::from(len == 1 && !is_behind(start))
}
