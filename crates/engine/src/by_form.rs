//! Evaluates rows by their line forms, without decoding the lines.
//!
//! Pages of similar lines store a template for each line, and the values of its slots in columns. Rows with
//! the same template and the same relevant slots have the same outcome. So the pipeline runs for one line per
//! outcome, and [`FormCache`] remembers the result.

use std::borrow::Cow;
use std::ops::Range;

use larch_logql::stage::Row;
use larch_logql::{EvalError, FormReader, FormReading, LabelSet, SeriesLabels};
use larch_segment::{SlotKind, Templates};
use larch_types::Timestamp;

use crate::accumulator::{RangeAccumulator, UniqueSample};
use crate::chunk::{ChunkReader, input_row};
use crate::error::ReadFailure;
use crate::form_cache::{FormCache, FormKey, FormOutcome, KeyParts, MAX_SMALL};
use crate::form_value::{FormValue, ReadColumn};
use crate::metadata::{MetadataUse, RowsMetadata};
use crate::outcome_cache::RowKey;
use crate::span::{RowSpan, SpanRows, split_by_span};

/// Analyzing all templates of a page pays off only for at least this many rows, and for at least a sixteenth
/// of the page.
const MIN_ROWS: usize = 32;
const MIN_PART: usize = 16;

/// Stands for the value of a slot. Templates have no digits, so it cannot come from another part of a line.
const MARKER: &str = "9070605";

/// The templates of a page, prepared for one range.
struct TemplatePage<'c> {
    templates: Templates<'c>,
    /// By template. `None` if its rows must be evaluated one by one.
    plans: Vec<Option<TemplatePlan>>,
    /// The slot columns that any of the plans reads.
    columns: Vec<ReadColumn<'c>>,
    /// By template: the part of `slot_columns` that lists the read columns in which its rows have a value.
    /// Columns with a value for every row are left out.
    slot_ranges: Vec<Range<usize>>,
    slot_columns: Vec<u16>,
    /// The row whose values are next in the columns.
    row: usize,
}

/// How to evaluate the rows of a template. Columns are indexes into [`TemplatePage::columns`].
struct TemplatePlan {
    group: u32,
    key_columns: Vec<usize>,
    /// How to compute the sample's value, if it comes from the line.
    value: Option<FormValue>,
    /// See [`FormReading::is_verbatim`].
    is_verbatim: bool,
}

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
        if is_few || (forms.value_label().is_some() && self.uses.metadata) {
            return Ok(rows);
        }
        let Some(templates) = chunk.lines(self.decoder)?.templates() else { return Ok(rows) };
        let metadata = RowsMetadata::read(chunk, &rows, self.uses, self.decoder)?;
        let page = TemplatePage::new(forms, templates, &mut out.forms);
        let mut scan = PageScan { chunk: self, forms, page, metadata, tables: Vec::new(), text: Vec::new() };
        let remaining = scan.run(spans, &rows, out)?;
        out.rows_by_form += (rows.len() - remaining.len()) as u64;
        Ok(remaining)
    }
}

impl<'c> TemplatePage<'c> {
    fn new(forms: &FormReader, templates: Templates<'c>, cache: &mut FormCache) -> Self {
        let mut page = Self {
            templates,
            plans: Vec::new(),
            columns: Vec::new(),
            slot_ranges: Vec::new(),
            slot_columns: Vec::new(),
            row: 0,
        };
        // By column of the page: its index among the columns that are read.
        let mut indexes = vec![None; templates.columns()];
        for (template, rows) in templates.uses().iter().enumerate() {
            let reading = cache.reading(forms, templates, template, *rows);
            let plan = reading.map(|reading| page.plan(forms, template, &reading, cache, &mut indexes));
            page.plans.push(plan);
        }
        for column in page.columns.iter().filter(|column| column.is_dense) {
            indexes[column.column] = None;
        }
        if page.columns.iter().all(|column| column.is_dense) {
            return page;
        }
        for template in 0..templates.count() {
            let start = page.slot_columns.len();
            for (_, column) in templates.slots(template) {
                // A page has at most 4096 columns.
                page.slot_columns.extend(indexes[column].map(|index: usize| index as u16));
            }
            page.slot_ranges.push(start..page.slot_columns.len());
        }
        page
    }

    fn plan(
        &mut self,
        forms: &FormReader,
        template: usize,
        reading: &FormReading,
        cache: &mut FormCache,
        indexes: &mut [Option<usize>],
    ) -> TemplatePlan {
        let mut index_of = |slot: u32| {
            let column = self.templates.column(template, slot as usize);
            *indexes[column].get_or_insert_with(|| {
                self.columns.push(ReadColumn::new(column, self.templates));
                self.columns.len() - 1
            })
        };
        let key_columns: Vec<usize> = reading.slots.iter().map(|slot| index_of(*slot)).collect();
        let value = reading.value.as_ref().map(|parts| FormValue::new(forms, parts, &mut index_of));
        let formats = key_columns.iter().map(|key| self.columns[*key].values.form());
        let group = cache.group(&reading.signature, formats);
        TemplatePlan { group, key_columns, value, is_verbatim: reading.is_verbatim }
    }

    /// Moves all columns forward to this row.
    fn seek(&mut self, row: usize) {
        if !self.slot_columns.is_empty() {
            for template in &self.templates.of_rows()[self.row..row] {
                for column in &self.slot_columns[self.slot_ranges[usize::from(*template)].clone()] {
                    self.columns[usize::from(*column)].next += 1;
                }
            }
        }
        self.columns.iter_mut().filter(|column| column.is_dense).for_each(|column| column.next = row);
        self.row = row;
    }

    /// By row: the number in its first key slot. Rows without one have 0, or are beyond the end.
    fn key_numbers(&mut self) -> Cow<'c, [u64]> {
        let key_of = |plan: &Option<TemplatePlan>| plan.as_ref()?.key_columns.first().copied();
        let keys: Vec<Option<usize>> = self.plans.iter().map(key_of).collect();
        let Some(first) = keys.iter().flatten().next() else { return Cow::Borrowed(&[]) };
        if let ReadColumn { is_dense: true, numbers: Some((_, numbers)), .. } = self.columns[*first]
            && self.plans.iter().flatten().all(|plan| plan.key_columns.first() == Some(first))
        {
            return Cow::Borrowed(numbers);
        }
        let mut numbers = vec![0; self.templates.of_rows().len()];
        for (row, template) in self.templates.of_rows().iter().enumerate() {
            if let Some(key) = keys[usize::from(*template)] {
                self.seek(row);
                numbers[row] = self.columns[key].next_number().unwrap_or(0);
            }
        }
        self.row = 0;
        self.columns.iter_mut().for_each(|column| column.next = 0);
        Cow::Owned(numbers)
    }

    fn key(&self, plan: &TemplatePlan, parts: &KeyParts) -> FormKey {
        let key_of = |column: &usize| {
            let column = &self.columns[*column];
            column.values.key(column.next)
        };
        parts.key(plan.key_columns.iter().map(key_of))
    }

    /// Assembles the line of the current row. Slots that no plan reads get placeholders, because they cannot
    /// change the outcome. The `marked` column gets [`MARKER`].
    fn line(&self, template: usize, marked: Option<usize>) -> Vec<u8> {
        let mut line = Vec::new();
        let mut slots = self.templates.slots(template);
        for piece in self.templates.pieces(template) {
            line.extend_from_slice(piece);
            let Some((kind, column)) = slots.next() else { break };
            match self.columns.iter().find(|read| read.column == column) {
                Some(_) if marked == Some(column) => line.extend_from_slice(MARKER.as_bytes()),
                Some(read) => read.values.append(read.next, &mut line),
                None => line.extend_from_slice(if kind == SlotKind::Hex { b"1a1a1a1a" } else { b"1" }),
            }
        }
        line
    }
}

/// One pass over the rows of a page.
struct PageScan<'t, 'a> {
    chunk: &'t ChunkReader<'a>,
    forms: &'t FormReader,
    page: TemplatePage<'t>,
    metadata: RowsMetadata<'t>,
    /// By template: its table of small numbers in the cache, for the class of the current stream.
    tables: Vec<Option<usize>>,
    /// Scratch buffer.
    text: Vec<u8>,
}

/// The current row of a scan.
#[derive(Clone, Copy)]
struct ScannedRow {
    /// Index in `ChunkRows::streams`.
    stream: usize,
    /// The class of the stream in the cache.
    class: u32,
    /// Index in the list of rows to read.
    index: usize,
    template: usize,
    time: i64,
    steps: Option<(u32, u32)>,
}

impl PageScan<'_, '_> {
    /// Returns the rows that must be evaluated one by one.
    fn run(
        &mut self,
        spans: &[RowSpan],
        rows: &[u32],
        out: &mut RangeAccumulator,
    ) -> Result<Vec<u32>, EvalError> {
        let mut remaining = Vec::new();
        let templates = self.page.templates.of_rows();
        let only_counts =
            !self.chunk.plan.accumulation.keeps_samples() && self.chunk.uses == MetadataUse::default();
        let numbers = if only_counts { Some(self.page.key_numbers()) } else { None };
        let (times, mut last_class) = (self.chunk.times, None);
        for SpanRows { span, indexes, rows } in split_by_span(spans, rows) {
            let stream = &self.chunk.rows.streams[span.stream].stream;
            let class = out.forms.class(self.forms, stream);
            if last_class.replace(class) != Some(class) {
                self.find_tables(class, &mut out.forms);
            }
            // Then the value comes from the stream's labels, not from the line.
            if self.forms.value_label().is_some_and(|label| stream.labels().get(label).is_some()) {
                remaining.extend(rows);
                continue;
            }
            let mut end = 0;
            while end < rows.len() {
                // The rows from `at` to `end` are in the windows of the same steps.
                let (mut at, range) = (end, self.chunk.plan.windows.steps_at(times[rows[end] as usize]));
                end += 1 + rows[at + 1..].partition_point(|row| times[*row as usize] <= range.to);
                let Some(steps) = range.steps else { continue };
                out.set_steps(steps);
                loop {
                    if let Some(numbers) = numbers.as_deref() {
                        let tables = self.tables.as_slice();
                        let key_of = |row: usize| {
                            (tables[usize::from(templates[row])], numbers.get(row).copied().unwrap_or(0))
                        };
                        at += out.forms.count_known(&rows[at..end], key_of);
                    }
                    if at == end {
                        break;
                    }
                    let (row, index) = (rows[at] as usize, indexes.start + at);
                    let (template, time) = (usize::from(templates[row]), times[row]);
                    self.page.seek(row);
                    let scanned =
                        ScannedRow { stream: span.stream, class, index, template, time, steps: range.steps };
                    if !self.read_row(scanned, out)? {
                        remaining.push(rows[at]);
                    }
                    at += 1;
                }
            }
        }
        Ok(remaining)
    }

    fn find_tables(&mut self, class: u32, cache: &mut FormCache) {
        self.tables.clear();
        let keeps_samples = self.chunk.plan.accumulation.keeps_samples();
        for plan in &self.page.plans {
            let group = plan.as_ref().and_then(|plan| {
                let has_small_key = match plan.key_columns[..] {
                    [] => true,
                    [key] => self.page.columns[key].numbers.is_some(),
                    _ => false,
                };
                // Tables store no values, so the value is computed for each row.
                (has_small_key && (!keeps_samples || plan.value.is_some())).then_some(plan.group)
            });
            self.tables.push(group.and_then(|group| cache.table(group, class)));
        }
    }

    /// Returns false if the row must be evaluated individually.
    fn read_row(&mut self, row: ScannedRow, out: &mut RangeAccumulator) -> Result<bool, EvalError> {
        let Some(plan) = &self.page.plans[row.template] else { return Ok(false) };
        let own_value = match &plan.value {
            None => None,
            Some(value) => match value.sample(self.forms, &self.page.columns, &mut self.text) {
                None => return Ok(false),
                sample => sample,
            },
        };
        let (metadata, level) = (self.metadata.pairs(row.index), self.metadata.level(row.index));
        let has_extras = !metadata.is_empty() || level.is_some();
        let table = if has_extras { None } else { self.tables[row.template] };
        let slot = plan.key_columns.first().map_or(Some(0), |key| self.page.columns[*key].next_number());
        let small_key = table.zip(slot);
        let outcome = match small_key.and_then(|(table, slot)| out.forms.small_outcome(table, slot)) {
            Some(outcome) => outcome,
            None => {
                let extras = has_extras.then(|| RowKey::new(row.class, metadata, level).number());
                let parts = KeyParts { group: plan.group, class: row.class, extras };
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
        Ok(self.add_outcome(outcome, own_value, row, out))
    }

    /// Returns false if the row must be evaluated individually.
    fn add_outcome(
        &self,
        outcome: FormOutcome,
        own_value: Option<f64>,
        row: ScannedRow,
        out: &mut RangeAccumulator,
    ) -> bool {
        let accumulation = self.chunk.plan.accumulation;
        match outcome {
            FormOutcome::Dropped => true,
            FormOutcome::PerRow => false,
            FormOutcome::Sample { series, value } if accumulation.keeps_samples() => {
                let stream = self.chunk.rows.streams[row.stream].stream.place;
                let value = own_value.unwrap_or(value);
                let sample = UniqueSample {
                    time: row.time,
                    value,
                    stream,
                    place: self.chunk.rows.place(self.page.row as u32),
                };
                out.add_sample(accumulation, series, row.steps, sample);
                true
            }
            FormOutcome::Sample { series, .. } => {
                out.add_row(series, row.steps);
                true
            }
        }
    }

    /// Finds the series of the current row without the pipeline, if its only key slot goes into the labels unchanged.
    /// Queries that group by a user or a port have a new series in most rows.
    fn fill_in(
        &self,
        row: ScannedRow,
        plan: &TemplatePlan,
        table: usize,
        out: &mut RangeAccumulator,
    ) -> Option<u32> {
        let column = &self.page.columns[*plan.key_columns.first().filter(|_| plan.is_verbatim)?];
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
    fn find_pattern(&self, row: ScannedRow, column: usize) -> Option<LabelSet> {
        let line = self.page.line(row.template, Some(column));
        let stream = &self.chunk.rows.streams[row.stream].stream;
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
        row: ScannedRow,
        key: FormKey,
        out: &mut RangeAccumulator,
    ) -> Result<FormOutcome, EvalError> {
        let line = self.page.line(row.template, None);
        let stream = &self.chunk.rows.streams[row.stream].stream;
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
