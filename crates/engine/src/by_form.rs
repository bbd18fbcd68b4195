//! Evaluates rows by their line forms, without decoding the lines.
//!
//! Pages of similar lines store a template for each line, and the values of its slots in columns. Rows with
//! the same template and the same relevant slots have the same outcome. So the pipeline runs for one line per
//! outcome, and [`FormCache`] remembers the result.

use std::borrow::Cow;
use std::ops::Range;

use larch_logql::stage::Row;
use larch_logql::{EvalError, FormReader, LabelSet, SeriesLabels};
use larch_types::Timestamp;
use memchr::memchr_iter;

use crate::accumulator::{RangeAccumulator, UniqueSample};
use crate::chunk_reader::ChunkReader;
use crate::error::ReadFailure;
use crate::form_cache::{FormCache, FormKey, FormOutcome, KeyParts, MAX_SMALL};
use crate::form_page::{MARKER, TemplatePage, TemplatePlan};
use crate::metadata::RowsMetadata;
use crate::outcome::input_row;
use crate::outcome_cache::RowKey;
use crate::span::{RowSpan, SpanRows, split_by_span};

/// Analyzing all templates of a page pays off only for at least this many rows, and for at least a sixteenth
/// of the page.
const MIN_ROWS: usize = 32;
const MIN_PART: usize = 16;

impl ChunkReader<'_> {
    /// Adds the rows that can be evaluated by their forms to the accumulator, and returns the others. `rows`
    /// must be sorted.
    pub(crate) fn read_by_form(
        &mut self,
        spans: &[RowSpan],
        rows: Vec<u32>,
        out: &mut RangeAccumulator,
    ) -> Result<Vec<u32>, ReadFailure> {
        let (plan, chunk) = (self.plan, self.chunk);
        let Some(forms) = &plan.forms else { return Ok(rows) };
        let is_few = rows.len() < MIN_ROWS || rows.len() * MIN_PART < chunk.rows();
        if is_few || (forms.value_label().is_some() && self.uses.has_metadata()) {
            return Ok(rows);
        }
        let Some(outline) = chunk.templates(self.decoder)? else { return Ok(rows) };
        let readings: Vec<_> =
            (0..outline.count()).map(|template| out.forms.reading(forms, outline, template)).collect();
        let mut templates = None;
        if readings.iter().flatten().any(|reading| reading.all_slots().next().is_some()) {
            let Some(columns) = chunk.lines(self.decoder)?.slot_columns() else { return Ok(rows) };
            templates = Some(columns);
        }
        let metadata = RowsMetadata::read(chunk, &rows, self.uses, self.decoder)?;
        let page = TemplatePage::new(forms, outline, templates, readings, &mut out.forms);
        let scan = PageScan {
            chunk: self,
            forms,
            page,
            metadata,
            rows: &rows,
            remaining: Vec::new(),
            tables: Vec::new(),
            text: Vec::new(),
        };
        let remaining = scan.run(spans, out)?;
        out.rows_by_form += (rows.len() - remaining.len()) as u64;
        Ok(remaining)
    }
}

/// One pass over the rows of a page.
struct PageScan<'t, 'a> {
    chunk: &'t ChunkReader<'a>,
    forms: &'t FormReader,
    page: TemplatePage<'t>,
    metadata: RowsMetadata<'t>,
    /// The rows to read, and those of them that must be evaluated one by one.
    rows: &'t [u32],
    remaining: Vec<u32>,
    /// By plan: its table of small numbers in the cache, for the class of the current stream.
    tables: Vec<Option<usize>>,
    /// Scratch buffer.
    text: Vec<u8>,
}

/// Rows of one stream that are in the windows of the same steps.
struct RowRun {
    /// Index in `ChunkRows::streams`.
    stream: usize,
    /// The class of the stream in the cache.
    class: u32,
    /// Part of [`PageScan::rows`].
    indexes: Range<usize>,
    steps: Option<(u32, u32)>,
}

/// The current row of a scan.
#[derive(Clone, Copy)]
struct ScannedRow<'r> {
    run: &'r RowRun,
    /// Index in [`PageScan::rows`].
    index: usize,
    /// Index in [`TemplatePage::plans`].
    plan: usize,
}

impl PageScan<'_, '_> {
    /// Returns the rows that must be evaluated one by one.
    fn run(mut self, spans: &[RowSpan], out: &mut RangeAccumulator) -> Result<Vec<u32>, EvalError> {
        let only_counts = !self.chunk.plan.accumulation.keeps_samples() && self.chunk.uses.is_none();
        let variants = if only_counts { self.page.variants(self.rows) } else { None };
        let numbers = (only_counts && variants.is_none()).then(|| self.page.key_numbers());
        let (times, mut last_class) = (self.chunk.times, None);
        for SpanRows { span, indexes, rows } in split_by_span(spans, self.rows) {
            let stream = &self.chunk.rows.streams[span.stream].stream;
            let class = out.forms.class(self.forms, stream);
            if last_class.replace(class) != Some(class) {
                self.find_tables(class, &mut out.forms);
            }
            // Then the value comes from the stream's labels, not from the line.
            if self.forms.value_label().is_some_and(|label| stream.labels().get(label).is_some()) {
                self.remaining.extend(rows);
                continue;
            }
            let mut end = indexes.start;
            while end < indexes.end {
                let (start, range) = (end, self.chunk.plan.windows.steps_at(times[self.rows[end] as usize]));
                let later = &self.rows[start + 1..indexes.end];
                end += 1 + later.partition_point(|row| times[*row as usize] <= range.to);
                let Some(steps) = range.steps else { continue };
                out.set_steps(steps);
                let run = RowRun { stream: span.stream, class, indexes: start..end, steps: range.steps };
                match &variants {
                    Some(variants) => self.count_variants(&run, &variants[start..end], out)?,
                    None => self.read_rows(&run, numbers.as_deref(), out)?,
                }
            }
        }
        self.remaining.sort_unstable();
        Ok(self.remaining)
    }

    /// Evaluates the first row of each variant, and counts the others with vector instructions.
    fn count_variants(
        &mut self,
        run: &RowRun,
        variants: &[u8],
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        for variant in 0..=variants.iter().copied().max().unwrap_or(0) {
            let places = || memchr_iter(variant, variants);
            let Some(first) = places().next() else { continue };
            let row = self.seek(run, run.indexes.start + first);
            match self.outcome(row, out)? {
                FormOutcome::Dropped => {}
                FormOutcome::PerRow => {
                    self.remaining.extend(places().map(|at| self.rows[run.indexes.start + at]))
                }
                FormOutcome::Sample { series, .. } => {
                    out.add_rows(series, run.steps, places().count() as u64)
                }
            }
        }
        Ok(())
    }

    /// `numbers` are the [`TemplatePage::key_numbers`], if the range only counts rows.
    fn read_rows(
        &mut self,
        run: &RowRun,
        numbers: Option<&[u64]>,
        out: &mut RangeAccumulator,
    ) -> Result<(), EvalError> {
        let Range { start: mut index, end } = run.indexes;
        loop {
            if let Some(numbers) = numbers {
                let (rows, number) =
                    (&self.rows[index..end], |row: usize| numbers.get(row).copied().unwrap_or(0));
                index += match self.tables[..] {
                    [table] => out.forms.count_known(rows, |row| (table, number(row))),
                    _ => out
                        .forms
                        .count_known(rows, |row| (self.tables[self.page.plan_of_row(row)], number(row))),
                };
            }
            if index == end {
                return Ok(());
            }
            let row = self.seek(run, index);
            if !self.read_row(row, out)? {
                self.remaining.push(self.rows[index]);
            }
            index += 1;
        }
    }

    fn seek<'r>(&mut self, run: &'r RowRun, index: usize) -> ScannedRow<'r> {
        self.page.seek(self.rows[index] as usize);
        ScannedRow { run, index, plan: self.page.plan_of_row(self.page.row) }
    }

    fn find_tables(&mut self, class: u32, cache: &mut FormCache) {
        self.tables.clear();
        let keeps_samples = self.chunk.plan.accumulation.keeps_samples();
        for plan in &self.page.plans {
            let group = plan.as_ref().and_then(|plan| {
                let has_small_key = match plan.key_columns[..] {
                    [] => true,
                    [key] => self.page.columns[key].format.is_some(),
                    _ => false,
                };
                // Tables store no values, so the value is computed for each row.
                (has_small_key && (!keeps_samples || plan.value.is_some())).then_some(plan.group)
            });
            self.tables.push(group.and_then(|group| cache.table(group, class)));
        }
    }

    /// Returns false if the row must be evaluated individually.
    fn read_row(&mut self, row: ScannedRow<'_>, out: &mut RangeAccumulator) -> Result<bool, EvalError> {
        let Some(plan) = &self.page.plans[row.plan] else { return Ok(false) };
        let own_value = match &plan.value {
            None => None,
            Some(value) => match value.sample(self.forms, &self.page.columns, &mut self.text) {
                None => return Ok(false),
                sample => sample,
            },
        };
        let outcome = self.outcome(row, out)?;
        Ok(self.add_outcome(outcome, own_value, row, out))
    }

    #[inline]
    fn outcome(&self, row: ScannedRow<'_>, out: &mut RangeAccumulator) -> Result<FormOutcome, EvalError> {
        let Some(plan) = &self.page.plans[row.plan] else { return Ok(FormOutcome::PerRow) };
        let (metadata, level) = (self.metadata.pairs(row.index), self.metadata.level(row.index));
        let has_extras = !metadata.is_empty() || level.is_some();
        let table = if has_extras { None } else { self.tables[row.plan] };
        let slot = plan.key_columns.first().map_or(Some(0), |key| self.page.columns[*key].next_number());
        let small_key = table.zip(slot);
        let outcome = match small_key.and_then(|(table, slot)| out.forms.small_outcome(table, slot)) {
            Some(outcome) => outcome,
            None => {
                let extras = has_extras.then(|| RowKey::new(row.run.class.into(), metadata, level).0);
                let parts = KeyParts { group: plan.group, class: row.run.class, extras };
                let key = self.page.key(plan, &parts);
                let outcome = match out.forms.outcome(key) {
                    Some(outcome) => outcome,
                    None => match table.and_then(|table| self.fill_in(row, plan, table, out)) {
                        Some(series) => {
                            let outcome = FormOutcome::Sample { series, value: 0.0 };
                            if slot >= Some(MAX_SMALL) {
                                out.forms.insert_outcome(key, outcome);
                            }
                            out.check_limits(self.chunk.plan, self.chunk.budget)?;
                            outcome
                        }
                        None => self.evaluate(row, key, out)?,
                    },
                };
                if let Some((table, slot)) = small_key {
                    out.forms.insert_small_outcome(table, slot, outcome);
                }
                outcome
            }
        };
        Ok(outcome)
    }

    /// Returns false if the row must be evaluated individually.
    fn add_outcome(
        &self,
        outcome: FormOutcome,
        own_value: Option<f64>,
        row: ScannedRow<'_>,
        out: &mut RangeAccumulator,
    ) -> bool {
        let accumulation = self.chunk.plan.accumulation;
        match outcome {
            FormOutcome::Dropped => true,
            FormOutcome::PerRow => false,
            FormOutcome::Sample { series, value } if accumulation.keeps_samples() => {
                let stream = self.chunk.rows.streams[row.run.stream].stream.place;
                let value = own_value.unwrap_or(value);
                let sample = UniqueSample {
                    time: self.chunk.times[self.page.row],
                    value,
                    stream,
                    place: self.chunk.rows.place(self.page.row as u32),
                };
                out.add_sample(accumulation, series, row.run.steps, sample);
                true
            }
            FormOutcome::Sample { series, .. } => {
                out.add_row(series, row.run.steps);
                true
            }
        }
    }

    /// Finds the series of the current row without the pipeline, if its only key slot goes into the labels unchanged.
    /// Queries that group by a user or a port have a new series in most rows.
    fn fill_in(
        &self,
        row: ScannedRow<'_>,
        plan: &TemplatePlan,
        table: usize,
        out: &mut RangeAccumulator,
    ) -> Option<u32> {
        let column = &self.page.columns[*plan.key_columns.first().filter(|_| plan.reading.is_verbatim)?];
        let pattern = out.forms.pattern(table, || self.find_pattern(row, column.column))?;
        let mut text = Vec::new();
        column.values.append(column.next, &mut text);
        let text = str::from_utf8(&text).ok()?;
        let fill = |value: &'_ str| {
            if value == MARKER { Cow::Borrowed(text) } else { value.replace(MARKER, text).into() }
        };
        let labels: SeriesLabels<'_> =
            pattern.iter().map(|label| (&*label.name, fill(&label.value))).collect();
        Some(out.find_or_add_series(&labels))
    }

    /// Runs the pipeline for the current row with a marker in a column.
    fn find_pattern(&self, row: ScannedRow<'_>, column: usize) -> Option<LabelSet> {
        let line = self.page.line(Some(column));
        let stream = &self.chunk.rows.streams[row.run.stream].stream;
        let mut scratch = Row::within(self.chunk.now, self.chunk.budget);
        let input = input_row(stream, Timestamp::EPOCH, &line, &[], None);
        let labels =
            LabelSet::from_pairs(self.chunk.plan.sampler.sample_filtered(&input, &mut scratch).ok()??.1);
        let is_ambiguous = stream.labels().iter().any(|label| label.value.contains(MARKER));
        (!is_ambiguous && labels.get("__error__").is_none()).then_some(labels)
    }

    /// Runs the pipeline for the current row and caches the outcome for all rows with the same key.
    fn evaluate(
        &self,
        row: ScannedRow<'_>,
        key: FormKey,
        out: &mut RangeAccumulator,
    ) -> Result<FormOutcome, EvalError> {
        let line = self.page.line(None);
        let stream = &self.chunk.rows.streams[row.run.stream].stream;
        let (metadata, level) = (self.metadata.pairs(row.index), self.metadata.level(row.index));
        let input = input_row(stream, Timestamp::EPOCH, &line, metadata, level);
        let mut scratch = Row::within(self.chunk.now, self.chunk.budget);
        let outcome = match self.chunk.plan.sampler.sample_filtered(&input, &mut scratch)? {
            None => FormOutcome::Dropped,
            // A row with an error keeps all its labels, and the error names a position in the line.
            Some((_, labels)) if labels.iter().any(|(name, _)| *name == "__error__") => FormOutcome::PerRow,
            Some((value, labels)) => FormOutcome::Sample { series: out.find_or_add_series(&labels), value },
        };
        out.forms.insert_outcome(key, outcome);
        out.check_limits(self.chunk.plan, self.chunk.budget)?;
        Ok(outcome)
    }
}
