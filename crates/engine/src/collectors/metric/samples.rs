//! Finds the series of rows by their columns.
//!
//! If the query names its labels, a frame computes them. If it keeps all labels and reads no line, the pipeline runs once for
//! each combination of stream and metadata.

use std::borrow::Cow;

use larch_logql::EvalError;
use larch_segment::{Decoder, OptionalTexts, Texts};

use super::accumulator::RangeAccumulator;
use super::chunk_reader::ChunkReader;
use super::outcome::RowInput;
use super::outcome_key::{RowKey, RowOutcome};
use super::range::{Accumulation, ColumnPlan};
use super::runs::{ColumnSamples, NO_SERIES, Run};
use super::series::push_text;
use crate::operators::Halt;
use crate::operators::frame::{Frame, FrameInput, Part};
use crate::operators::groups::Groups;
use crate::scan::error::ReadFailure;
use crate::scan::metadata::ChunkMetadata;
use crate::scan::span::{RowSpan, list_rows};
use crate::scan::streams::KnownStream;

/// The values of one label that the selected rows have, as they are written in keys.
struct KeyParts {
    name: Vec<u8>,
    /// The first one stands for rows without the label.
    values: Texts,
    /// By index in the selected rows.
    codes: Vec<u32>,
}

impl<'c> ChunkReader<'c> {
    /// Evaluates the rows of the spans, or only the listed ones, which must have no copies. `None` if all rows must pass through
    /// the pipeline one by one. It adds series to the accumulator, but no rows.
    pub(super) fn read_columns(
        &self,
        spans: &[RowSpan],
        listed: Option<&[u32]>,
        decoder: &mut Decoder,
        out: &mut RangeAccumulator,
    ) -> Result<Option<ColumnSamples<'c>>, ReadFailure> {
        let only_counts_labels = !self.plan.reads_line && !self.plan.accumulation.keeps_samples();
        if self.plan.columns.is_none() && !only_counts_labels {
            return Ok(None);
        }
        let metadata = self.uses.decode(self.chunk, listed, decoder)?;
        let Some(columns) = metadata.named_columns() else { return Ok(None) };
        let found = match &self.plan.columns {
            Some(plan) if !only_counts_labels || !columns.is_empty() => {
                let rows = listed.map_or_else(|| list_rows(spans), <[u32]>::to_vec);
                match self.run_frame(plan, &metadata, (spans, rows), decoder, out) {
                    Ok(found) => Some(found),
                    Err(Halt::NeedsRows) => None,
                    Err(Halt::Failed(failure)) => return Err(failure),
                }
            }
            _ => Some(self.combine_labels(&metadata, &columns, (spans, listed), out)?),
        };
        let Some(mut found) = found else { return Ok(None) };
        if self.plan.accumulation == Accumulation::LineBytes && found.lengths.is_none() {
            found.lengths = Some(Cow::Borrowed(self.chunk.lengths()?));
        }
        Ok(Some(found))
    }

    fn run_frame(
        &self,
        plan: &ColumnPlan,
        metadata: &ChunkMetadata<'_>,
        (spans, rows): (&[RowSpan], Vec<u32>),
        decoder: &mut Decoder,
        out: &mut RangeAccumulator,
    ) -> Result<ColumnSamples<'c>, Halt> {
        let Self { rows: planned, chunk, now, budget, .. } = *self;
        let input = FrameInput { plan: &plan.stages, planned, chunk, metadata, now, budget };
        let mut frame = Frame::new(input, rows, decoder)?;
        let mut found = ColumnSamples::default();
        frame.run(&mut out.readings)?;
        if let Some(unwrap) = &plan.unwrap {
            found.values = frame.unwrap(unwrap.label, &unwrap.conversion)?;
            frame.filter_labels(&unwrap.conditions)?;
        }
        found.failed = frame.take_failed(plan.failing);
        if self.plan.accumulation == Accumulation::LineBytes && plan.stages.changes_line() {
            found.lengths = Some(frame.map(Part::Line, 0, |line| Ok(line.len() as u32))?.into());
        }
        let mut groups = Groups::new(frame.rows().len());
        let mut labels = Vec::new();
        for label in &plan.grouped {
            let parts = read_key_parts(&mut frame, *label, &plan.stages.labels[*label])?;
            groups.refine(&parts.codes, parts.values.len());
            labels.push(parts);
        }
        found.rebuilt_rows = frame.rebuilt_rows();
        found.runs = self.find_runs(spans, Some(frame.rows()));
        found.listed = Some(frame.into_rows());

        found.series = self.find_series(&found.runs, &groups, &labels, out)?;
        Ok(found)
    }

    /// Returns the series by index. Each group needs one lookup.
    fn find_series(
        &self,
        runs: &[Run<'_>],
        groups: &Groups,
        labels: &[KeyParts],
        out: &mut RangeAccumulator,
    ) -> Result<Vec<u32>, EvalError> {
        let mut of_groups = vec![NO_SERIES; groups.count];
        let mut of_rows = vec![NO_SERIES; groups.codes.len()];
        let mut key = Vec::new();
        for run in runs {
            for index in run.indexes.clone() {
                let series = &mut of_groups[groups.codes[index] as usize];
                if *series == NO_SERIES {
                    key.clear();
                    for label in labels.iter().filter(|label| label.codes[index] > 0) {
                        key.extend_from_slice(&label.name);
                        key.extend_from_slice(label.values.get(label.codes[index] as usize));
                    }
                    *series = out.find_or_add_key(&key);
                    out.check_limits(self.plan, self.budget)?;
                }
                of_rows[index] = *series;
            }
        }
        Ok(of_rows)
    }

    /// For ranges that count rows by their labels alone.
    fn combine_labels(
        &self,
        metadata: &ChunkMetadata<'_>,
        columns: &[(&str, &OptionalTexts)],
        (spans, listed): (&[RowSpan], Option<&[u32]>),
        out: &mut RangeAccumulator,
    ) -> Result<ColumnSamples<'c>, EvalError> {
        let runs = self.find_runs(spans, listed);
        let is_by_run = columns.iter().all(|(_, column)| column.code_count() <= 1);
        let mut groups =
            Groups::new(if is_by_run { runs.len() } else { listed.map_or(self.chunk.rows(), <[u32]>::len) });
        for (_, column) in columns.iter().filter(|_| !is_by_run) {
            let picked =
                listed.map(|rows| rows.iter().map(|row| column.codes()[*row as usize]).collect::<Vec<_>>());
            groups.refine(picked.as_deref().unwrap_or(column.codes()), column.code_count());
        }
        let mut found =
            ColumnSamples { listed: listed.map(<[u32]>::to_vec), is_by_run, ..ColumnSamples::default() };
        // By group: its outcome, and the class of the streams for which that holds.
        let mut known: Vec<Option<(u128, RowOutcome)>> = vec![None; groups.count];
        let mut last: Option<(&KnownStream, u128)> = None;
        for (number, run) in runs.iter().enumerate() {
            last = last.filter(|(stream, _)| stream.shares_labels(run.stream));
            let class = last.get_or_insert_with(|| (run.stream, self.evaluator().class(run.stream))).1;
            let places = if is_by_run { number..number + 1 } else { run.indexes.clone() };
            for (code, index) in groups.codes[places].iter_mut().zip(run.indexes.clone()) {
                let outcome = match known[*code as usize] {
                    Some((known_class, outcome)) if known_class == class => outcome,
                    _ => {
                        let outcome = self.outcome_of(run.stream, class, metadata, found.row(index), out)?;
                        known[*code as usize].insert((class, outcome)).1
                    }
                };
                *code = if let RowOutcome::Sample { series, .. } = outcome { series } else { NO_SERIES };
                if outcome == RowOutcome::Failed {
                    for index in if is_by_run { run.indexes.clone() } else { index..index + 1 } {
                        found.failed.push(found.row(index) as u32);
                    }
                }
            }
        }
        Ok(ColumnSamples { runs, series: groups.codes, ..found })
    }

    fn outcome_of(
        &self,
        stream: &KnownStream,
        class: u128,
        columns: &ChunkMetadata<'_>,
        row: usize,
        out: &mut RangeAccumulator,
    ) -> Result<RowOutcome, EvalError> {
        let mut metadata = Vec::new();
        columns.columns.iter().for_each(|columns| columns.add_pairs(row, &mut metadata));
        let level = columns.levels.and_then(|levels| levels.get(row));
        let mut key = RowKey(class);
        for (name, value) in &metadata {
            key = key.with(name.as_bytes()).with(value.as_bytes());
        }
        key = level.map_or(key, |level| key.with(level.as_bytes()));
        out.outcome(key, |out| {
            self.evaluator().evaluate(RowInput { stream, metadata: &metadata, level }, out)
        })
    }
}

fn read_key_parts(frame: &mut Frame<'_>, label: usize, name: &str) -> Result<KeyParts, Halt> {
    let mut values = Texts::with_capacity(0, 0);
    let mut text = Vec::new();
    values.push(&text);
    let of_rows = frame.map(Part::Label(label), 0, |value| {
        text.clear();
        if value.is_ascii() {
            push_text(&mut text, value);
        } else {
            push_text(&mut text, String::from_utf8_lossy(value).as_bytes());
        }
        values.push(&text);
        Ok(values.len() as u32 - 1)
    })?;
    frame.hold(values.size())?;
    text.clear();
    push_text(&mut text, name.as_bytes());
    Ok(KeyParts {
        name: text,
        values,
        codes: frame.rows().iter().map(|row| of_rows[*row as usize]).collect(),
    })
}
