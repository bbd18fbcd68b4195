//! Caches what line forms mean to a range, and the outcomes of rows with equal forms and slots.
//!
//! `larch_logql::LineForm` explains forms. For `sum by (status) (rate(... | logfmt [5m]))`, rows of the form
//! `status=▯ took=▯ms` with equal first slots have the same outcome, so the pipeline runs once for all of
//! them. Outcomes are found by group (forms that give the same labels), class (streams that give the same
//! labels) and slots.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::sync::Arc;

use larch_logql::{FormReader, FormReading, LabelSet, LineForm, SlotBytes};
use larch_segment::{PageTemplates, SlotKind};
use xxhash_rust::xxh3::xxh3_128;

use crate::outcome_cache::PrehashedHasher;
use crate::streams::KnownStream;

/// A full cache is cleared. A form takes about 1 kB.
const MAX_FORMS: usize = 1 << 12;

/// A full cache is cleared. It then takes about 8 MB.
const MAX_OUTCOMES: usize = 1 << 17;

/// A form is analyzed once it had this many rows, because that costs as much as evaluating several rows.
const MIN_ROWS: usize = 4;

/// This many forms are analyzed at first sight. Evaluating even one row of a page decodes all its columns.
const FIRST_FORMS: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct FormCache {
    /// By the hash of the form. `None` if rows of the form must be evaluated one by one.
    readings: HashMap<FormKey, Option<Arc<FormReading>>, BuildHasherDefault<PrehashedHasher>>,
    /// Lets equal readings share an address.
    distinct: HashSet<Arc<FormReading>>,
    /// Rows of the forms that are not analyzed yet.
    rare: HashMap<FormKey, usize, BuildHasherDefault<PrehashedHasher>>,
    /// Scratch buffer.
    text: Vec<u8>,
    groups: Interner,
    classes: Interner,
    /// By `KnownStream::place`.
    class_of: Vec<Option<u32>>,
    outcomes: HashMap<FormKey, FormOutcome, BuildHasherDefault<PrehashedHasher>>,
    /// A faster lookup for forms with a single slot that is a small number, such as an HTTP status.
    tables: Vec<SmallTable>,
    /// Indexes into `tables` by group and class.
    table_of: HashMap<u64, usize, BuildHasherDefault<PrehashedHasher>>,
    /// Rows that [`FormCache::count_known`] has counted, by encoded outcome.
    counts: Vec<u64>,
    /// The encoded outcomes with a count above 0.
    counted: Vec<u32>,
}

/// Outcomes by the number in the slot. An outcome is encoded as `UNKNOWN`, `DROPPED`, `PER_ROW`, or
/// `FIRST_SERIES` plus the series number.
#[derive(Debug, Default)]
struct SmallTable {
    outcomes: Vec<u32>,
    /// The labels of the table's series, with a marker for the slot. The inner `None` means that there are no such labels.
    pattern: Option<Option<Arc<LabelSet>>>,
}

/// Tables hold numbers below this.
pub(crate) const MAX_SMALL: u64 = 1 << 16;
/// All tables together take at most 8 MB.
const MAX_TABLES: usize = 32;

const UNKNOWN: u32 = 0;
const PER_ROW: u32 = 1;
const DROPPED: u32 = 2;
const FIRST_SERIES: u32 = 3;

/// The outcome of all rows with a [`FormKey`].
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum FormOutcome {
    Dropped,
    /// Each row must be evaluated individually.
    PerRow,
    Sample {
        series: u32,
        value: f64,
    },
}

/// A 128-bit hash of everything that decides the outcome. Collisions are too rare to matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FormKey(pub(crate) u128);

impl Hash for FormKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let high = (self.0 >> 64) as u64;
        state.write_u64(self.0 as u64 ^ high.rotate_left(23).wrapping_mul(0xff51_afd7_ed55_8ccd));
    }
}

/// Assigns numbers to texts.
#[derive(Debug, Default)]
struct Interner {
    /// By the hash of the text.
    numbers: HashMap<FormKey, u32, BuildHasherDefault<PrehashedHasher>>,
    next: u32,
}

impl Interner {
    fn number_of(&mut self, text: &[u8]) -> u32 {
        let key = FormKey(xxh3_128(text));
        if let Some(number) = self.numbers.get(&key) {
            return *number;
        }
        if self.numbers.len() >= MAX_FORMS {
            // `next` is not reset, because cached outcomes still refer to the old numbers.
            self.numbers.clear();
        }
        self.next += 1;
        self.numbers.insert(key, self.next);
        self.next
    }
}

impl FormCache {
    /// Analyzes a form. Returns `None` if its rows must be evaluated one by one.
    pub(crate) fn reading(
        &mut self,
        reader: &FormReader,
        outline: &PageTemplates,
        template: usize,
    ) -> Option<Arc<FormReading>> {
        let key = FormKey(outline.key(template));
        if let Some(known) = self.readings.get(&key) {
            return known.clone();
        }
        if self.readings.len() >= FIRST_FORMS && self.count_rare(key, outline.uses()[template]) < MIN_ROWS {
            return None;
        }
        let pieces: Vec<&[u8]> = outline.pieces(template).collect();
        let bytes = |kind| match kind {
            SlotKind::Digits => SlotBytes::Digits,
            SlotKind::Hex => SlotBytes::Hex,
        };
        let slots: Vec<SlotBytes> = outline.slots(template).map(bytes).collect();
        if self.readings.len() >= MAX_FORMS {
            self.readings.clear();
            self.distinct.clear();
        }
        let reading = reader.read(LineForm { pieces: &pieces, slots: &slots });
        let reading = reading.map(|new| self.distinct.get(&new).cloned().unwrap_or_else(|| Arc::new(new)));
        self.distinct.extend(reading.clone());
        self.readings.insert(key, reading.clone());
        reading
    }

    /// Returns how many rows the form has had so far.
    fn count_rare(&mut self, key: FormKey, rows: usize) -> usize {
        if self.rare.len() >= MAX_FORMS {
            self.rare.clear();
        }
        *self.rare.entry(key).and_modify(|before| *before += rows).or_insert(rows)
    }

    /// The group of forms with this signature. `columns` are the formats of the columns that hold its slots.
    pub(crate) fn group(&mut self, signature: &[u8], columns: impl Iterator<Item = u32>) -> u32 {
        self.text.clear();
        self.text.extend_from_slice(signature);
        columns.for_each(|form| self.text.extend_from_slice(&form.to_le_bytes()));
        self.groups.number_of(&self.text)
    }

    /// The class of a stream. Streams of one class give the same series, except for rows with an error.
    pub(crate) fn class(&mut self, reader: &FormReader, stream: &KnownStream) -> u32 {
        let place = stream.place as usize;
        if self.class_of.len() <= place {
            self.class_of.resize(place + 1, None);
        }
        if let Some(known) = self.class_of[place] {
            return known;
        }
        let class = self.classes.number_of(&encode_labels(reader, stream));
        self.class_of[place] = Some(class);
        class
    }

    pub(crate) fn outcome(&self, key: FormKey) -> Option<FormOutcome> {
        self.outcomes.get(&key).copied()
    }

    pub(crate) fn insert_outcome(&mut self, key: FormKey, outcome: FormOutcome) {
        if self.outcomes.len() >= MAX_OUTCOMES {
            self.outcomes.clear();
        }
        self.outcomes.insert(key, outcome);
    }
}

impl FormCache {
    /// The index of the table for a group and class. `None` if there are too many tables.
    pub(crate) fn table(&mut self, group: u32, class: u32) -> Option<usize> {
        let key = u64::from(group) << 32 | u64::from(class);
        if let Some(known) = self.table_of.get(&key) {
            return Some(*known);
        }
        if self.tables.len() >= MAX_TABLES {
            return None;
        }
        self.tables.push(SmallTable::default());
        self.table_of.insert(key, self.tables.len() - 1);
        Some(self.tables.len() - 1)
    }

    /// Tables do not store sample values: the value of the result is always 0.
    pub(crate) fn small_outcome(&self, table: usize, number: u64) -> Option<FormOutcome> {
        match self.tables[table].outcomes.get(usize::try_from(number).ok()?)? {
            &UNKNOWN => None,
            &DROPPED => Some(FormOutcome::Dropped),
            &PER_ROW => Some(FormOutcome::PerRow),
            series => Some(FormOutcome::Sample { series: series - FIRST_SERIES, value: 0.0 }),
        }
    }

    pub(crate) fn insert_small_outcome(&mut self, table: usize, number: u64, outcome: FormOutcome) {
        if number >= MAX_SMALL {
            return;
        }
        let outcomes = &mut self.tables[table].outcomes;
        let place = number as usize;
        if outcomes.len() <= place {
            outcomes.resize((place + 1).next_power_of_two(), UNKNOWN);
        }
        outcomes[place] = match outcome {
            FormOutcome::Dropped => DROPPED,
            FormOutcome::PerRow => PER_ROW,
            // Memory runs out long before 2^32 series.
            FormOutcome::Sample { series, .. } => series + FIRST_SERIES,
        };
        let len = self.counts.len().max(outcomes[place] as usize + 1);
        self.counts.resize(len, 0);
    }

    /// Counts rows up to the first one whose outcome is not in its table, and returns their number. `key_of` returns the
    /// table of a row and the number in its slot.
    #[inline]
    pub(crate) fn count_known(
        &mut self,
        rows: &[u32],
        key_of: impl Fn(usize) -> (Option<usize>, u64),
    ) -> usize {
        let (tables, counts) = (self.tables.as_slice(), self.counts.as_mut_slice());
        for (done, row) in rows.iter().enumerate() {
            let (table, number) = key_of(*row as usize);
            let outcome = table.and_then(|table| tables[table].outcomes.get(usize::try_from(number).ok()?));
            // Dropped rows are counted too, because a branch for them would be mispredicted.
            let Some(&outcome @ DROPPED..) = outcome else { return done };
            let count = &mut counts[outcome as usize];
            if *count == 0 {
                self.counted.push(outcome);
            }
            *count += 1;
        }
        rows.len()
    }

    /// Sum of the counts that were not taken yet.
    pub(crate) fn counted_samples(&self) -> u64 {
        self.counts.iter().skip(FIRST_SERIES as usize).sum()
    }

    /// Takes the next series that [`FormCache::count_known`] has counted, with its number of rows.
    pub(crate) fn take_count(&mut self) -> Option<(u32, u64)> {
        loop {
            let outcome = self.counted.pop()?;
            let rows = std::mem::take(&mut self.counts[outcome as usize]);
            if outcome != DROPPED {
                return Some((outcome - FIRST_SERIES, rows));
            }
        }
    }

    /// The labels of a table's series with a marker for the slot. `find` runs once for each table.
    pub(crate) fn pattern(
        &mut self,
        table: usize,
        find: impl FnOnce() -> Option<LabelSet>,
    ) -> Option<Arc<LabelSet>> {
        self.tables[table].pattern.get_or_insert_with(|| find().map(Arc::new)).clone()
    }
}

/// Encodes the labels that the range uses.
fn encode_labels(reader: &FormReader, stream: &KnownStream) -> Vec<u8> {
    let mut text = Vec::new();
    stream.for_each_label(|name, value| {
        for part in [name, &value].into_iter().filter(|_| reader.names().contains(name)) {
            text.extend_from_slice(&(part.len() as u64).to_le_bytes());
            text.extend_from_slice(part.as_bytes());
        }
    });
    text
}

/// Everything besides the slots that decides the outcome of a row.
pub(crate) struct KeyParts {
    pub(crate) group: u32,
    pub(crate) class: u32,
    /// Hash of the metadata and level, if the range uses them and the row has any.
    pub(crate) extras: Option<u128>,
}

impl KeyParts {
    pub(crate) fn key(&self, mut slots: impl ExactSizeIterator<Item = u128>) -> FormKey {
        let shape = u128::from(self.group) << 32 | u128::from(self.class);
        let few = if slots.len() < 2 { Some(slots.next().unwrap_or(0)) } else { None };
        match (few, self.extras) {
            (Some(slot), None) if slot >> 64 == 0 => FormKey(shape << 64 | slot),
            (few, extras) => {
                // Nearly all keys fit into the buffer. Longer ones are hashed in blocks, each with the hash
                // of the one before.
                let mut text = [0; 16 * 12];
                let mut len = 0;
                for part in [shape, extras.unwrap_or(0)].into_iter().chain(few).chain(slots) {
                    if len == text.len() {
                        let previous = xxh3_128(&text).to_le_bytes();
                        text[..16].copy_from_slice(&previous);
                        len = 16;
                    }
                    text[len..len + 16].copy_from_slice(&part.to_le_bytes());
                    len += 16;
                }
                FormKey(xxh3_128(&text[..len]))
            }
        }
    }
}
