//! Counts the values of fields in bounded memory, with the Space-Saving algorithm.
//!
//! A field with too many values drops the rarest ones. Its counts are then lower bounds: no value, listed or not, has more
//! rows than its count plus the field's maximum error.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::{BudgetError, Memory, QueryBudget};

use crate::operators::marked::Readings;

/// As many as `detected_fields` returns by default. Only lines with generated keys have more.
const MAX_FIELDS: usize = 1000;

/// Limit on a name, a path and a value. Nobody filters by a longer text, such as a stack trace.
const MAX_TEXT_BYTES: usize = 1024;

/// Values that a field keeps when it drops the others. Its error is then about a thousandth of its rows.
const MAX_CAPACITY: usize = 1000;

/// Memory for the values of all fields, enough for 20 fields with unique ids. Beyond it, the capacity is halved.
const MAX_VALUE_BYTES: usize = 4 << 20;

/// Values of a field with errors that a result keeps: twice as many as a request can ask for.
const LISTED_VALUES: usize = 200;

/// Memory of a value or a part of a path without its text, and of a field without its texts.
const ENTRY_BYTES: usize = 64;
const FIELD_BYTES: usize = 256;

/// These labels describe failures of stages.
const ERROR_LABELS: [&str; 3] = ["__error__", "__error_details__", "__preserve_error__"];

/// The result of a query.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FieldCounts {
    /// Rows that the query selects.
    pub rows: u64,
    /// Sorted by name.
    pub fields: Vec<CountedField>,
    /// Whether fields were left out, because there were too many or their names were too long.
    pub has_more_fields: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedField {
    pub name: String,
    /// `stream`, `metadata`, `json` or `logfmt`, in this order.
    pub sources: Vec<&'static str>,
    /// Empty unless `json` extracts the field.
    pub json_path: Vec<String>,
    /// Rows with a value that is not empty.
    pub rows: u64,
    /// Values with their rows, most frequent first.
    pub values: Vec<(String, u64)>,
    /// The most rows that the count of any value lacks. Zero if all values are listed, with exact counts.
    pub max_error: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FieldSource {
    Stream,
    Metadata,
    Json,
    Logfmt,
}

/// The partial result of one thread.
#[derive(Debug)]
pub struct FieldCounter {
    /// Empty counts all fields.
    wanted: Arc<BTreeSet<String>>,
    rows: u64,
    has_more_fields: bool,
    fields: Vec<Field>,
    /// Indexes into `fields`.
    numbers: HashMap<String, usize>,
    /// A field drops values when it has twice as many.
    capacity: usize,
    value_bytes: usize,
    field_bytes: usize,
    memory: Memory,
    pub(super) readings: Readings,
}

#[derive(Debug, Default)]
struct Field {
    name: String,
    sources: BTreeSet<FieldSource>,
    json_path: Vec<String>,
    rows: u64,
    values: HashMap<Box<[u8]>, ValueCount>,
    /// The most rows that any dropped value may have had.
    max_dropped: u64,
    /// The most rows of any value that never reached `values`.
    max_skipped: u64,
}

#[derive(Debug, Clone, Copy)]
struct ValueCount {
    rows: u64,
    /// The most rows that the value may have had before it was added.
    max_earlier: u64,
}

impl FieldCounter {
    pub(super) fn new(wanted: Arc<BTreeSet<String>>, budget: &Arc<QueryBudget>) -> Self {
        Self {
            wanted,
            rows: 0,
            has_more_fields: false,
            fields: Vec::new(),
            numbers: HashMap::default(),
            capacity: MAX_CAPACITY,
            value_bytes: 0,
            field_bytes: 0,
            memory: Memory::of(budget),
            readings: Readings::new(1),
        }
    }

    /// Merges the counters of all threads.
    pub fn merge(mut counters: Vec<Self>) -> Result<FieldCounts, BudgetError> {
        let Some(mut all) = counters.pop() else { return Ok(FieldCounts::default()) };
        for counter in counters {
            all.absorb(counter);
            all.charge()?;
        }
        let mut fields: Vec<CountedField> =
            all.fields.into_iter().filter(|field| field.rows > 0).map(Field::finish).collect();
        fields.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        Ok(FieldCounts { rows: all.rows, fields, has_more_fields: all.has_more_fields })
    }

    fn absorb(&mut self, other: Self) {
        self.rows += other.rows;
        self.has_more_fields |= other.has_more_fields;
        for field in other.fields {
            let mut number = None;
            for source in &field.sources {
                number = self.find_field(&field.name, *source, || field.json_path.clone());
            }
            let Some(number) = number else { continue };
            let rows = self.fields[number].rows + field.rows;
            for (value, count) in &field.values {
                self.add(number, value, count.rows);
            }
            self.fields[number].rows = rows;
            self.fields[number].max_skipped += field.max_dropped + field.max_skipped;
        }
    }

    pub(super) fn add_rows(&mut self, rows: usize) {
        self.rows += rows as u64;
    }

    /// Finds or adds a field. Returns its number, or `None` if it is not counted.
    pub(super) fn find_field(
        &mut self,
        name: &str,
        source: FieldSource,
        json_path: impl FnOnce() -> Vec<String>,
    ) -> Option<usize> {
        let number = self.numbers.get(name).copied().or_else(|| self.add_field(name))?;
        if self.fields[number].sources.insert(source) && source == FieldSource::Json {
            let path = json_path();
            let bytes: usize = path.iter().map(|part| ENTRY_BYTES + part.len()).sum();
            if bytes <= MAX_TEXT_BYTES {
                self.field_bytes += bytes;
                self.fields[number].json_path = path;
            }
        }
        Some(number)
    }

    fn add_field(&mut self, name: &str) -> Option<usize> {
        if ERROR_LABELS.contains(&name) || !(self.wanted.is_empty() || self.wanted.contains(name)) {
            return None;
        }
        if self.fields.len() == MAX_FIELDS || name.len() > MAX_TEXT_BYTES {
            self.has_more_fields = true;
            return None;
        }
        self.field_bytes += FIELD_BYTES + 2 * name.len();
        self.numbers.insert(name.to_owned(), self.fields.len());
        self.fields.push(Field { name: name.to_owned(), ..Field::default() });
        Some(self.fields.len() - 1)
    }

    /// Adds the distinct texts of a column with their rows. Of very many, those with a single row are only counted in the
    /// field, so that unique ids are not copied.
    pub(super) fn add_distinct<'t>(
        &mut self,
        number: usize,
        texts: Vec<(&'t [u8], u64)>,
        value_of: impl Fn(&'t [u8]) -> Cow<'t, [u8]>,
    ) {
        let has_many = texts.len() > self.capacity;
        let mut skipped = 0;
        for (text, rows) in texts {
            let value = value_of(text);
            // Texts may become equal when they are cut or unescaped, and an invalid escape makes a value empty.
            let is_single = rows == 1 && (1..=MAX_TEXT_BYTES).contains(&text.len()) && *value == *text;
            if has_many && is_single && self.fields[number].values.len() >= LISTED_VALUES {
                skipped += 1;
            } else {
                self.add(number, &value, rows);
            }
        }
        if skipped > 0 {
            self.fields[number].rows += skipped;
            self.fields[number].max_skipped += 1;
        }
    }

    /// Adds rows with a value. An empty value counts as none, as in label filters.
    pub(super) fn add(&mut self, number: usize, value: &[u8], rows: u64) {
        if value.is_empty() {
            return;
        }
        let field = &mut self.fields[number];
        let value = &value[..value.len().min(MAX_TEXT_BYTES)];
        field.rows += rows;
        if let Some(count) = field.values.get_mut(value) {
            count.rows += rows;
            return;
        }
        if field.values.len() >= 2 * self.capacity {
            self.value_bytes -= field.keep_frequent(self.capacity);
        }
        field.values.insert(value.into(), ValueCount { rows, max_earlier: field.max_dropped });
        self.value_bytes += ENTRY_BYTES + value.len();
        while self.value_bytes > MAX_VALUE_BYTES {
            self.capacity /= 2;
            for field in &mut self.fields {
                self.value_bytes -= field.keep_frequent(self.capacity);
                field.values.shrink_to_fit();
            }
        }
    }

    /// Takes the memory that was added since the last call from the budget.
    pub(super) fn charge(&mut self) -> Result<(), BudgetError> {
        let more = (self.value_bytes + self.field_bytes).saturating_sub(self.memory.used() as usize);
        self.memory.take(more)
    }
}

impl Field {
    /// Keeps at most `capacity` values, and returns the memory of the others.
    fn keep_frequent(&mut self, capacity: usize) -> usize {
        if self.values.len() <= capacity {
            return 0;
        }
        let mut bounds: Vec<u64> = self.values.values().map(|count| count.rows + count.max_earlier).collect();
        let max_dropped = *bounds.select_nth_unstable_by(capacity, |one, other| other.cmp(one)).1;
        self.max_dropped = max_dropped;
        let mut freed = 0;
        self.values.retain(|value, count| {
            let is_kept = count.rows + count.max_earlier > max_dropped;
            freed += if is_kept { 0 } else { ENTRY_BYTES + value.len() };
            is_kept
        });
        freed
    }

    fn finish(self) -> CountedField {
        let mut values = Vec::with_capacity(self.values.len());
        for (value, count) in &self.values {
            values.push((String::from_utf8_lossy(value).into_owned(), count.rows));
        }
        values.sort_unstable_by(|one, other| other.1.cmp(&one.1).then_with(|| one.0.cmp(&other.0)));
        let mut max_error = self.max_dropped + self.max_skipped;
        if max_error > 0 && values.len() > LISTED_VALUES {
            max_error += values[LISTED_VALUES].1;
            values.truncate(LISTED_VALUES);
        }
        let sources = self.sources.into_iter().map(FieldSource::name).collect();
        CountedField {
            name: self.name,
            sources,
            json_path: self.json_path,
            rows: self.rows,
            values,
            max_error,
        }
    }
}

impl FieldSource {
    const fn name(self) -> &'static str {
        match self {
            Self::Stream => "stream",
            Self::Metadata => "metadata",
            Self::Json => "json",
            Self::Logfmt => "logfmt",
        }
    }
}

#[cfg(test)]
mod tests {
    use larch_types::ByteSize;

    use super::*;

    fn new_counter() -> FieldCounter {
        FieldCounter::new(Arc::default(), &QueryBudget::new(ByteSize::mib(8)))
    }

    /// Every tenth row has one of three frequent values.
    fn value_of(row: u64, others: u64) -> String {
        if row.is_multiple_of(10) { format!("top{}", row % 3) } else { format!("id{}", row % others) }
    }

    #[test]
    fn counts_stay_within_their_error() {
        for (others, is_by_column, is_exact) in [
            (700, false, true),
            (700, true, true),
            (7001, false, false),
            (30_000, false, false),
            (30_000, true, false),
        ] {
            let mut counters = vec![new_counter(), new_counter()];
            let mut want = HashMap::<String, u64>::default();
            for chunk in 0..6_u64 {
                let counter = &mut counters[chunk as usize % 2];
                let field = counter.find_field("a", FieldSource::Logfmt, Vec::new).unwrap();
                let mut distinct = HashMap::<String, u64>::default();
                for value in (chunk * 5000..(chunk + 1) * 5000).map(|row| value_of(row, others)) {
                    *want.entry(value.clone()).or_default() += 1;
                    match is_by_column {
                        true => *distinct.entry(value).or_default() += 1,
                        false => counter.add(field, value.as_bytes(), 1),
                    }
                }
                let texts = distinct.iter().map(|(value, rows)| (value.as_bytes(), *rows)).collect();
                counter.add_distinct(field, texts, Cow::Borrowed);
            }
            let field = FieldCounter::merge(counters).unwrap().fields.remove(0);
            assert_eq!((field.rows, field.max_error == 0), (30_000, is_exact), "{others}");
            assert!(
                field.max_error < 100 && field.values[..3].iter().all(|(value, _)| value.starts_with("top"))
            );
            let found: HashMap<String, u64> = field.values.into_iter().collect();
            for (value, rows) in want {
                let counted = found.get(&value).copied().unwrap_or(0);
                assert!((counted..=counted + field.max_error).contains(&rows), "{others}: {value}");
            }
        }
    }

    #[test]
    fn memory_is_bounded() {
        let mut counter = new_counter();
        let padding = "x".repeat(2 * MAX_TEXT_BYTES);
        for row in 0..30 {
            for name in 0..=MAX_FIELDS {
                if let Some(field) = counter.find_field(&name.to_string(), FieldSource::Logfmt, Vec::new) {
                    counter.add(field, format!("{row}{padding}").as_bytes(), 1);
                }
            }
            counter.charge().unwrap();
        }
        let counts = FieldCounter::merge(vec![counter]).unwrap();
        assert_eq!((counts.fields.len(), counts.has_more_fields), (MAX_FIELDS, true));
        assert!(counts.fields.iter().all(|field| field.rows == 30 && field.max_error > 0));
    }
}
