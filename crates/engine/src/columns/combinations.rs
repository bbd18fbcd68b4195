//! Numbers the combinations of classes in a chunk, and makes an example row for each.
//!
//! ```text
//! route   0 1 0 1    2 classes
//! level   2 0 2 1    3 classes
//!         2 3 2 4    route × 3 + level
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::{EvalError, FieldPlan, QueryBudget};
use larch_segment::{ByteSet, Chunk, Decoder, Fields, OptionalTexts, SkeletonKind, Substring};

use crate::columns::reading::{Field, MAX_COLUMNS, Reading, Readings};
use crate::columns::selected::SelectedRows;
use crate::columns::source::{FieldColumn, Source};
use crate::error::ReadFailure;
use crate::metadata::ChunkMetadata;
use crate::outcome_key::RowKey;

/// Each combination needs an entry in a table. With more entries than this for each row, only those that occur are numbered.
const MAX_PER_ROW: usize = 4;

/// The columns of a chunk that a query reads.
#[derive(Clone, Copy)]
pub(crate) struct ChunkColumns<'c> {
    pub(crate) plan: &'c FieldPlan,
    pub(crate) chunk: &'c Chunk,
    pub(crate) metadata: &'c ChunkMetadata<'c>,
    pub(crate) budget: &'c Arc<QueryBudget>,
}

/// Selected rows with the same code have the same outcome, if their streams agree in the needed labels.
pub(crate) struct Combinations<'c> {
    /// By row. `None` if all rows have code 0.
    pub(crate) codes: Option<Vec<u32>>,
    /// All codes are below it.
    pub(crate) count: usize,
    /// By row: the value of the unwrapped label. NaN, or an empty list, if the outcome has it.
    pub(crate) samples: Vec<f64>,
    /// The level has no name.
    metadata: Vec<(Option<&'c str>, Source<'c>)>,
    lines: Option<LineSources<'c>>,
}

struct LineSources<'c> {
    fields: Fields<'c>,
    /// By skeleton.
    readings: Vec<Option<Arc<Reading>>>,
    sources: BTreeMap<SourceId, Source<'c>>,
    /// Those of all readings.
    hazards: Vec<u8>,
    /// By row: the number of its signature, or 0 if its line must be parsed.
    signatures: Vec<u32>,
    /// By column, if there is a skeleton of text.
    bytes: Vec<ByteSet>,
}

/// Fields of different skeletons share a source if they agree in all this.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SourceId {
    /// Index in [`Reading::fields`].
    place: usize,
    label: usize,
    is_exact: bool,
}

/// A row that has the outcome of its combination.
#[derive(Default)]
pub(crate) struct Example<'e> {
    pub(crate) line: Vec<u8>,
    pub(crate) metadata: Vec<(&'e str, &'e str)>,
    pub(crate) level: Option<&'e str>,
}

impl<'c> Combinations<'c> {
    /// `None` if all rows must take the row path.
    pub(crate) fn new(
        columns: ChunkColumns<'c>,
        selected: SelectedRows<'_>,
        readings: &mut Readings,
        decoder: &mut Decoder,
    ) -> Result<Option<Self>, ReadFailure> {
        let Some(named) = named_columns(columns.metadata) else { return Ok(None) };
        let plan = columns.plan;
        let mut all = Self { codes: None, count: 1, samples: Vec::new(), metadata: Vec::new(), lines: None };
        // With several origins of the unwrapped label, only the pipeline knows which one counts.
        let mut origins = vec![usize::from(!plan.parsers.is_empty()); plan.labels.len()];
        let label_of = |name: Option<&str>| plan.position(name.unwrap_or("detected_level"));
        named.iter().filter_map(|(name, _)| label_of(*name)).for_each(|label| origins[label] += 1);
        let is_exact: Vec<bool> = plan
            .labels
            .iter()
            .zip(origins)
            .map(|(label, origins)| label.is_shown || (label.is_unwrapped() && origins > 1))
            .collect();
        for (place, (name, column)) in named.iter().enumerate() {
            // A row can have a name several times, and the last value wins.
            let earlier = named[..place].iter().filter(|(other, _)| other == name).count();
            let key = name.map_or(RowKey(1), |name| RowKey(2 + earlier as u128).with(name.as_bytes()));
            let label = label_of(*name).filter(|label| !is_exact[*label]).map(|label| &plan.labels[label]);
            let source = Source::of_metadata(key, label, column, selected, &mut all.samples, columns.budget)?;
            all.combine(&source.codes, source.count());
            all.metadata.push((*name, source));
        }
        if plan.parsers.is_empty() {
            return Ok(Some(all));
        }
        let Some(fields) = columns.chunk.fields(decoder)? else { return Ok(None) };
        let readings = readings.of_chunk(plan, fields, selected, columns.budget);
        let mut hazards: Vec<u8> =
            readings.iter().flatten().flat_map(|reading| &reading.hazards).copied().collect();
        hazards.sort_unstable();
        hazards.dedup();
        let mut lines = LineSources {
            hazards,
            fields,
            readings,
            sources: BTreeMap::new(),
            signatures: Vec::new(),
            bytes: Vec::new(),
        };
        if lines.readings.iter().all(Option::is_none)
            || !lines.read_sources(columns, selected, &is_exact, &mut all.samples, decoder)?
        {
            return Ok(None);
        }
        let count = lines.number_signatures(columns.chunk, decoder)?;
        all.combine(&lines.signatures, count);
        lines.sources.values().for_each(|source| all.combine(&source.codes, source.count()));
        Ok(Some(Self { lines: Some(lines), ..all }))
    }

    fn combine(&mut self, classes: &[u32], count: usize) {
        if count <= 1 {
            return;
        }
        match &mut self.codes {
            Some(codes) => self.count = combine_codes(codes, self.count, classes, count),
            None => {
                self.codes = Some(classes.to_vec());
                self.count = count;
            }
        }
    }

    /// A hash of the row's combination that is the same in all chunks. `None` if the row must take the row path.
    pub(crate) fn key(&self, stream_class: u128, row: usize) -> Option<RowKey> {
        let mut key = stream_class;
        for (_, source) in &self.metadata {
            key = key.wrapping_add(source.key(row)?);
        }
        if let Some(lines) = &self.lines {
            key = key.wrapping_add(lines.reading(row)?.signature);
            for source in lines.sources.values() {
                key = key.wrapping_add(source.key(row)?);
            }
        }
        Some(RowKey(key))
    }

    /// The row must have a key.
    pub(crate) fn example(&self, row: usize) -> Example<'_> {
        let mut example = Example::default();
        for (name, source) in &self.metadata {
            let value = source.example(row).and_then(|value| str::from_utf8(value).ok());
            match name {
                Some(name) => example.metadata.extend(value.map(|value| (*name, value))),
                None => example.level = value,
            }
        }
        example.line = self.lines.as_ref().and_then(|lines| lines.example(row)).unwrap_or_default();
        example
    }
}

/// Replaces each code by one for its pair with the row's class. Takes and returns the number of codes.
pub(crate) fn combine_codes(codes: &mut [u32], count: usize, classes: &[u32], class_count: usize) -> usize {
    let product = count.saturating_mul(class_count);
    if product <= MAX_PER_ROW * codes.len() {
        codes.iter_mut().zip(classes).for_each(|(code, class)| *code = *code * class_count as u32 + class);
        return product;
    }
    let mut numbers: HashMap<(u32, u32), u32> = HashMap::default();
    for (code, class) in codes.iter_mut().zip(classes) {
        let next = numbers.len() as u32;
        *code = *numbers.entry((*code, *class)).or_insert(next);
    }
    numbers.len()
}

/// `None` if the columns do not tell the order of metadata where it matters.
fn named_columns<'c>(metadata: &'c ChunkMetadata<'c>) -> Option<Vec<(Option<&'c str>, &'c OptionalTexts)>> {
    let mut named: Vec<_> = metadata.levels.map(|levels| (None, levels)).into_iter().collect();
    if let Some(columns) = &metadata.columns {
        // If the stream has `a`, then the later one of `a` and `a_extracted` wins.
        let all = columns.columns().filter(|_| !columns.names().any(|name| name.ends_with("_extracted")))?;
        named.extend(all.map(|(name, column)| (Some(name), column)));
    }
    Some(named)
}

impl SourceId {
    const fn new(place: usize, field: &Field) -> Self {
        Self { place, label: field.label, is_exact: field.is_exact }
    }
}

impl<'c> LineSources<'c> {
    /// Returns false if there are too many columns. `is_exact` is by label.
    fn read_sources(
        &mut self,
        columns: ChunkColumns<'c>,
        selected: SelectedRows<'_>,
        is_exact: &[bool],
        samples: &mut Vec<f64>,
        decoder: &mut Decoder,
    ) -> Result<bool, ReadFailure> {
        // The skeletons of each source and column.
        let mut users: BTreeMap<(SourceId, u32), Vec<usize>> = BTreeMap::new();
        for (number, (skeleton, reading)) in self.fields.skeletons().zip(&self.readings).enumerate() {
            for (place, field) in reading.iter().flat_map(|reading| &reading.fields).enumerate() {
                users
                    .entry((SourceId::new(place, field), skeleton.column(field.slot)))
                    .or_default()
                    .push(number);
            }
            if users.len() > MAX_COLUMNS {
                return Ok(false);
            }
        }
        for ((id, column), skeletons) in users {
            columns.budget.check().map_err(EvalError::from)?;
            let source = self.sources.entry(id).or_insert_with(|| {
                let tested = (!id.is_exact && !is_exact[id.label]).then(|| &columns.plan.labels[id.label]);
                Source::new(
                    RowKey(0).with(&id.place.to_le_bytes()),
                    tested,
                    columns.chunk.rows(),
                    columns.budget,
                )
            });
            let column = FieldColumn { fields: self.fields, column, skeletons: &skeletons };
            source.add_column(column, selected, &self.hazards, samples, decoder)?;
        }
        Ok(true)
    }

    /// Returns how many numbers there are.
    fn number_signatures(&mut self, chunk: &Chunk, decoder: &mut Decoder) -> Result<usize, ReadFailure> {
        let mut numbers = HashMap::<u128, u32>::default();
        let hazards = self.hazards.clone();
        let mut of_skeletons = vec![0; self.readings.len()];
        for (number, reading) in of_skeletons.iter_mut().zip(&self.readings) {
            let (Some(reading), next) = (reading, numbers.len() as u32 + 1) else { continue };
            *number = *numbers.entry(reading.signature).or_insert(next);
        }
        self.signatures =
            self.fields.of_rows().iter().map(|skeleton| of_skeletons[*skeleton as usize]).collect();
        if !hazards.is_empty()
            || self.fields.skeletons().any(|skeleton| skeleton.kind() == SkeletonKind::Text)
        {
            self.bytes = self.fields.bytes();
        }
        for hazard in hazards.into_iter().filter(|hazard| self.bytes.iter().any(|bytes| bytes.has(*hazard))) {
            for row in chunk.rows_with(&Substring::new(&[hazard]), decoder)? {
                let reading = &self.readings[self.fields.of_rows()[row as usize] as usize];
                if reading.as_ref().is_some_and(|reading| reading.hazards.contains(&hazard)) {
                    self.signatures[row as usize] = 0;
                }
            }
        }
        Ok(numbers.len() + 1)
    }

    fn reading(&self, row: usize) -> Option<&Reading> {
        self.readings[self.fields.of_rows()[row] as usize].as_deref().filter(|_| self.signatures[row] > 0)
    }

    /// The row's skeleton, with examples for the needed fields and a single byte in the other slots.
    fn example(&self, row: usize) -> Option<Vec<u8>> {
        let skeleton = self.fields.skeleton(self.fields.of_rows()[row] as usize);
        let reading = self.reading(row)?;
        let mut values: Vec<Option<&[u8]>> = vec![None; skeleton.columns().len()];
        for (place, field) in reading.fields.iter().enumerate() {
            values[field.slot] = self.sources.get(&SourceId::new(place, field))?.example(row);
        }
        let mut line = Vec::with_capacity(2 * skeleton.text().len());
        for (slot, value) in values.into_iter().enumerate() {
            line.extend_from_slice(skeleton.piece(slot));
            match value {
                Some(value) => line.extend_from_slice(value),
                None if skeleton.kind() != SkeletonKind::Text => line.push(b'0'),
                // The reading holds only for bytes that the column has.
                None => {
                    let bytes = &self.bytes[skeleton.column(slot) as usize];
                    line.extend(
                        (b'0'..=u8::MAX).find(|byte| {
                            bytes.has(*byte) && (byte.is_ascii_alphanumeric() || !byte.is_ascii())
                        }),
                    );
                }
            }
        }
        line.extend_from_slice(skeleton.piece(skeleton.columns().len()));
        Some(line)
    }
}
