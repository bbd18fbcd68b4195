//! Evaluates rows by their columns, if no stage reads their lines.
//!
//! The rows of a stream are cut into runs that lie in the same windows. Within a run, a table turns the
//! [combination](Combinations) of each row's metadata and level into its series.

use std::ops::Range;

use larch_logql::EvalError;

use crate::accumulator::{RangeAccumulator, RowCount, UniqueSample};
use crate::chunk_reader::ChunkReader;
use crate::chunk_rows::ChunkRows;
use crate::combinations::Combinations;
use crate::error::ReadFailure;
use crate::metadata::{ChunkMetadata, MetadataUse};
use crate::outcome::{Evaluator, RowLabels};
use crate::outcome_cache::{RowKey, RowOutcome};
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
        let mut scan = ColumnScan::new(self, metadata, combinations.as_ref(), lengths);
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
        if !scan.failed.is_empty() && !self.plan.expects_errors {
            out.has_unexpected_error = true;
        } else if !scan.failed.is_empty() {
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
    combinations: Option<&'s Combinations<'c>>,
    /// The last stream, and its class.
    class: Option<(&'c KnownStream, u128)>,
    /// By combination: its outcome for that class, as `UNKNOWN`, `DROPPED`, `FAILED`, or `FIRST_SERIES` plus its series.
    slots: Vec<u32>,
    /// By combination: the value of its samples, if the range keeps them.
    values: Vec<f64>,
    /// The combinations whose slot is known.
    known: Vec<usize>,
    /// The slots with rows in the current run.
    counted: Vec<u32>,
    failed: Vec<(Run<'c>, usize)>,
    /// Scratch buffer.
    pairs: Vec<(&'c str, &'c str)>,
}

const UNKNOWN: u32 = 0;
const DROPPED: u32 = 1;
const FAILED: u32 = 2;
const FIRST_SERIES: u32 = 3;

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
        combinations: Option<&'s Combinations<'c>>,
        lengths: Option<&'c [u32]>,
    ) -> Self {
        let count = combinations.map_or(0, |combinations| combinations.count);
        Self {
            evaluator: reader.evaluator(),
            rows: reader.rows,
            times: reader.times,
            lengths,
            metadata,
            combinations,
            class: None,
            slots: vec![UNKNOWN; count],
            values: vec![0.0; if reader.plan.accumulation.keeps_samples() { count } else { 0 }],
            known: Vec::new(),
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
        let (plan, times, stream) = (self.evaluator.plan, self.times, &self.rows.streams[stream].stream);
        self.start_stream(stream);
        while !indexes.is_empty() {
            let StepRange { steps, to, .. } = plan.windows.steps_at(times[row_at(indexes.start)]);
            let end = first_index(indexes.start + 1..indexes.end, |index| times[row_at(index)] > to);
            let rows = (indexes.start..end).map(row_at);
            indexes.start = end;
            // A series without rows in any window must not count towards the series limit.
            let Some(steps) = steps else { continue };
            let run = Run { stream, steps };
            match self
                .combinations
                .filter(|_| !plan.accumulation.keeps_samples())
                .map(|all| all.codes.as_deref())
            {
                None => self.read_each(run, rows, out)?,
                Some(None) => self.count_alike(run, rows, out)?,
                Some(Some(codes)) => self.count_by_code(run, rows, codes, out)?,
            }
        }
        self.evaluator.budget.check()?;
        out.charge_large(self.evaluator.budget)
    }

    /// Forgets the slots if the class changes.
    fn start_stream(&mut self, stream: &'c KnownStream) {
        if self.class.is_some_and(|(last, _)| last.shares_labels(stream)) {
            return;
        }
        let class = self.evaluator.class(stream);
        if self.class.replace((stream, class)).is_some_and(|(_, last)| last != class) {
            self.known.drain(..).for_each(|code| self.slots[code] = UNKNOWN);
        }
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
        let mut rest = rows.clone();
        while let Some(row) = self.count_known(&mut rest, codes, &mut out.run_counts) {
            self.outcome(run, row, out)?;
            let slots = out.run_counts.len().max(self.slots[codes[row] as usize] as usize + 1);
            out.run_counts.resize(slots, RowCount::default());
            self.count_known(&mut std::iter::once(row), codes, &mut out.run_counts);
        }
        if let Some(lengths) = self.lengths {
            for row in rows.clone() {
                out.run_counts[self.slots[codes[row] as usize] as usize].line_bytes +=
                    u64::from(lengths[row]);
            }
        }
        while let Some(slot) = self.counted.pop() {
            let count = std::mem::take(&mut out.run_counts[slot as usize]);
            if let Some(series) = slot.checked_sub(FIRST_SERIES) {
                out.add_count(self.evaluator.plan, run.stream.place, series, run.steps, count);
            } else if slot == FAILED {
                let failed = rows.clone().filter(|row| self.slots[codes[*row] as usize] == FAILED);
                self.failed.extend(failed.map(|row| (run, row)));
            }
        }
        Ok(())
    }

    /// Counts rows by slot. Stops at a row whose slot is unknown, and returns it.
    fn count_known(
        &mut self,
        rows: &mut impl Iterator<Item = usize>,
        codes: &[u32],
        counts: &mut [RowCount],
    ) -> Option<usize> {
        let slots = self.slots.as_slice();
        for row in rows {
            let slot = slots[codes[row] as usize];
            let Some(count) = counts.get_mut(slot as usize) else { return Some(row) };
            if count.rows == 0 {
                if slot == UNKNOWN {
                    return Some(row);
                }
                self.counted.push(slot);
            }
            count.rows += 1;
        }
        None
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
        let Some(code) = self.combinations.map(|all| all.code(row)) else {
            return self.look_up(run, row, out);
        };
        Ok(match self.slots[code] {
            UNKNOWN => {
                let outcome = self.look_up(run, row, out)?;
                self.remember(code, outcome);
                outcome
            }
            DROPPED => RowOutcome::Dropped,
            FAILED => RowOutcome::Failed,
            slot => RowOutcome::Sample {
                series: slot - FIRST_SERIES,
                value: self.values.get(code).copied().unwrap_or(0.0),
            },
        })
    }

    fn remember(&mut self, code: usize, outcome: RowOutcome) {
        self.known.push(code);
        self.slots[code] = match outcome {
            RowOutcome::Dropped => DROPPED,
            RowOutcome::Failed => FAILED,
            RowOutcome::Sample { series, value } => {
                if let Some(known) = self.values.get_mut(code) {
                    *known = value;
                }
                // Memory runs out long before 2^32 series.
                FIRST_SERIES + series
            }
        };
    }

    fn look_up(
        &mut self,
        run: Run<'_>,
        row: usize,
        out: &mut RangeAccumulator,
    ) -> Result<RowOutcome, EvalError> {
        let class = self.class.map_or(0, |(_, class)| class);
        let key = self.combinations.map(|all| all.key(class, row));
        if let Some(known) = key.and_then(|key| out.outcomes.get(key)) {
            return Ok(known);
        }
        let level = self.metadata.read(row, &mut self.pairs);
        let key = key.unwrap_or_else(|| RowKey::new(class, &self.pairs, level));
        self.evaluator.outcome(key, RowLabels { stream: run.stream, metadata: &self.pairs, level }, out)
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
