//! Sorts the values of one label into classes. The pipeline cannot tell the values of a class apart.
//!
//! ```text
//! status >= 500   entries   200 404 500 503
//!                 classes     2   2   3   3
//! ```

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use larch_logql::{BudgetError, EvalError, Memory, NeededLabel, QueryBudget, Verdict};
use larch_segment::{Decoder, Fields, OptionalTexts, Values};

use crate::columns::selected::SelectedRows;
use crate::error::ReadFailure;
use crate::outcome_key::RowKey;

/// The classes of rows without a value, and of those whose value causes an error.
const ABSENT: u32 = 0;
const FAILING: u32 = 1;

/// A column has few distinct verdicts. Beyond this many, equal ones may get several classes.
const MAX_VERDICTS: usize = 16;

/// The values of a label from one origin: a name of metadata, the level, or a field.
pub(super) struct Source<'c> {
    /// Tells the source from the others of the query.
    key: RowKey,
    /// `None` if each value is its own class.
    label: Option<&'c NeededLabel>,
    /// The class of each row. That of a row that is not selected has no meaning.
    pub(super) codes: Cow<'c, [u32]>,
    classes: Vec<Class>,
    /// The examples of the classes.
    texts: Vec<u8>,
    memory: Memory,
}

#[derive(Clone)]
enum Class {
    Absent,
    Failing,
    Text(Range<u32>),
    /// With an example.
    Verdict(u64, Range<u32>),
}

/// A column of fields, and the skeletons in which it is the source.
#[derive(Clone, Copy)]
pub(super) struct FieldColumn<'f> {
    pub(super) fields: Fields<'f>,
    pub(super) column: u32,
    pub(super) skeletons: &'f [usize],
}

/// The classes and samples of the entries of one column.
#[derive(Default)]
struct Entries {
    classes: Vec<u32>,
    /// Only if the label is unwrapped. NaN stands for no sample.
    samples: Vec<f64>,
    verdicts: Vec<(u64, u32)>,
}

impl<'c> Source<'c> {
    /// For fields. All rows lack a value at first.
    pub(super) fn new(
        key: RowKey,
        label: Option<&'c NeededLabel>,
        rows: usize,
        budget: &Arc<QueryBudget>,
    ) -> Self {
        Self {
            key,
            label,
            codes: vec![ABSENT; rows].into(),
            classes: vec![Class::Absent, Class::Failing],
            texts: Vec::new(),
            memory: Memory::of(budget),
        }
    }

    /// `samples` is by row, and is filled if the label is unwrapped.
    pub(super) fn of_metadata(
        key: RowKey,
        label: Option<&'c NeededLabel>,
        column: &'c OptionalTexts,
        selected: SelectedRows<'_>,
        samples: &mut Vec<f64>,
        budget: &Arc<QueryBudget>,
    ) -> Result<Self, EvalError> {
        let mut source = Self::new(key, label, 0, budget);
        let texts = (0..column.code_count()).map(|code| column.text_of(code).map(str::as_bytes));
        if label.is_none() {
            source.classes = texts
                .map(|text| text.map_or(Class::Absent, |text| Class::Text(keep(&mut source.texts, text))))
                .collect();
            source.codes = column.codes().into();
            return Ok(source);
        }
        let skips = source.skips_values(selected, column.codes().len());
        let is_used = skips.then(|| selected.used_codes(column.codes(), column.code_count()));
        let entries = source.classify(texts, is_used.as_deref(), |_| true)?;
        source.codes = column.codes().iter().map(|code| entries.classes[*code as usize]).collect();
        if !entries.samples.is_empty() {
            *samples = column.codes().iter().map(|code| entries.samples[*code as usize]).collect();
        }
        Ok(source)
    }

    /// Takes the values of a column for the rows of some skeletons. Values with one of the `hazards` are no examples for others.
    pub(super) fn add_column(
        &mut self,
        FieldColumn { fields, column, skeletons }: FieldColumn<'_>,
        selected: SelectedRows<'_>,
        hazards: &[u8],
        samples: &mut Vec<f64>,
        decoder: &mut Decoder,
    ) -> Result<(), ReadFailure> {
        // By skeleton: whether it has the column, and whether the column is this source there.
        let mut uses: Vec<(bool, bool)> =
            fields.users(column).into_iter().map(|is_user| (is_user, false)).collect();
        skeletons.iter().for_each(|skeleton| uses[*skeleton].1 = true);
        let of_numbers = self.label.filter(|label| label.verdict_of_number(0.0).is_some());
        let floats = if of_numbers.is_some() { fields.floats(column, decoder)? } else { None };
        let (entries, codes) = match of_numbers.zip(floats) {
            Some((label, floats)) => (self.classify_numbers(label, floats), None),
            None => {
                let values = fields.values(column, decoder)?;
                // Parsers resolve escapes, and replace what is not UTF-8.
                let is_as_stored = |text: &[u8]| {
                    text.iter().all(|byte| byte.is_ascii() && *byte != b'\\' && !hazards.contains(byte))
                };
                let skips = self.skips_values(selected, fields.of_rows().len());
                let is_used = skips.then(|| used_entries(selected, &values, fields.of_rows(), &uses));
                let entries =
                    self.classify(values.entries.iter().map(Some), is_used.as_deref(), is_as_stored);
                (entries.map_err(EvalError::from)?, values.codes)
            }
        };
        spread(&entries.classes, codes.as_deref(), fields.of_rows(), &uses, self.codes.to_mut());
        if !entries.samples.is_empty() {
            samples.resize(self.codes.len(), f64::NAN);
            spread(&entries.samples, codes.as_deref(), fields.of_rows(), &uses, samples);
        }
        let bytes = size_of_val(&*self.codes) + size_of_val(&*self.classes) + self.texts.len();
        Ok(self.memory.take(bytes - self.memory.used() as usize).map_err(EvalError::from)?)
    }

    /// The number of classes.
    pub(super) fn count(&self) -> usize {
        self.classes.len()
    }

    /// A value of the row's class.
    pub(super) fn example(&self, row: usize) -> Option<&[u8]> {
        match &self.classes[self.codes[row] as usize] {
            Class::Absent | Class::Failing => None,
            Class::Text(range) | Class::Verdict(_, range) => {
                Some(&self.texts[range.start as usize..range.end as usize])
            }
        }
    }

    /// A hash of the row's class that is the same in all chunks. `None` if the value causes an error.
    pub(super) fn key(&self, row: usize) -> Option<u128> {
        match &self.classes[self.codes[row] as usize] {
            Class::Absent => Some(0),
            Class::Failing => None,
            Class::Text(_) => self.example(row).map(|text| self.key.with(text).0),
            Class::Verdict(bits, _) => Some(RowKey(!self.key.0).with(&bits.to_le_bytes()).0),
        }
    }

    /// Whether the values that no selected row has must stay untested. Finding them takes a pass over the rows, which plain
    /// comparisons are spared.
    fn skips_values(&self, selected: SelectedRows<'_>, rows: usize) -> bool {
        self.label.is_some_and(NeededLabel::runs_functions) && !selected.are_all(rows)
    }

    /// `is_used` is by text. The others count as absent.
    fn classify<'t>(
        &mut self,
        texts: impl Iterator<Item = Option<&'t [u8]>>,
        is_used: Option<&[bool]>,
        is_as_stored: impl Fn(&[u8]) -> bool,
    ) -> Result<Entries, BudgetError> {
        let mut entries = Entries::default();
        let is_unwrapped = self.label.is_some_and(NeededLabel::is_unwrapped);
        for (index, text) in texts.enumerate() {
            let text = text.filter(|_| is_used.is_none_or(|is_used| is_used[index]));
            // A regex can take long for a single value.
            self.memory.budget().check()?;
            let verdict = text
                .filter(|text| self.label.is_some() && is_as_stored(text))
                .and_then(|text| Some(self.label?.verdict(text)));
            let class = match (text, verdict) {
                (None, _) => ABSENT,
                (Some(text), None) => {
                    let range = keep(&mut self.texts, text);
                    self.add_class(Class::Text(range))
                }
                (Some(text), Some(Some(verdict))) if !verdict.sample.is_some_and(f64::is_nan) => {
                    self.class_of(verdict, &mut entries.verdicts, || text.to_vec())
                }
                (Some(_), Some(_)) => FAILING,
            };
            entries.classes.push(class);
            if is_unwrapped {
                entries
                    .samples
                    .push(verdict.flatten().and_then(|verdict| verdict.sample).unwrap_or(f64::NAN));
            }
        }
        Ok(entries)
    }

    fn classify_numbers(&mut self, label: &NeededLabel, floats: Vec<f64>) -> Entries {
        let mut verdicts = Vec::new();
        let class_of = |float: &f64| match label.verdict_of_number(*float) {
            Some(verdict) => self.class_of(verdict, &mut verdicts, || float.to_string().into_bytes()),
            None => FAILING,
        };
        let classes = floats.iter().map(class_of).collect();
        Entries { classes, samples: if label.is_unwrapped() { floats } else { Vec::new() }, verdicts }
    }

    /// Classes are not shared between columns, because an example must fit into the slots of its column.
    #[inline]
    fn class_of(
        &mut self,
        verdict: Verdict,
        known: &mut Vec<(u64, u32)>,
        example: impl FnOnce() -> Vec<u8>,
    ) -> u32 {
        if let Some((_, class)) = known.iter().find(|(bits, _)| *bits == verdict.bits) {
            return *class;
        }
        let range = keep(&mut self.texts, &example());
        let class = self.add_class(Class::Verdict(verdict.bits, range));
        known.extend((known.len() < MAX_VERDICTS).then_some((verdict.bits, class)));
        class
    }

    fn add_class(&mut self, class: Class) -> u32 {
        self.classes.push(class);
        self.classes.len() as u32 - 1
    }
}

fn keep(texts: &mut Vec<u8>, text: &[u8]) -> Range<u32> {
    texts.extend_from_slice(text);
    (texts.len() - text.len()) as u32..texts.len() as u32
}

/// By entry: whether a selected row has it in this source. One more follows for the rows without a value.
fn used_entries(
    rows: SelectedRows<'_>,
    values: &Values<'_>,
    skeletons: &[u32],
    uses: &[(bool, bool)],
) -> Vec<bool> {
    let count = values.entries.len();
    let entries: Vec<u32> = (0..count as u32).collect();
    let mut of_rows = vec![count as u32; skeletons.len()];
    spread(&entries, values.codes.as_deref(), skeletons, uses, &mut of_rows);
    rows.used_codes(&of_rows, count + 1)
}

/// Gives rows what the entries of their values have. It has no branch that depends on the skeleton.
fn spread<T: Copy>(
    of_entries: &[T],
    codes: Option<&[u32]>,
    skeletons: &[u32],
    uses: &[(bool, bool)],
    out: &mut [T],
) {
    let Some(last) = codes.map_or(of_entries.len(), <[u32]>::len).checked_sub(1) else { return };
    let mut next = 0;
    for (out, skeleton) in out.iter_mut().zip(skeletons) {
        let (has_column, is_wanted) = uses[*skeleton as usize];
        let value = last.min(next);
        let entry = codes.map_or(value, |codes| codes[value] as usize);
        *out = std::hint::select_unpredictable(is_wanted, of_entries[entry], *out);
        next += usize::from(has_column);
    }
}
