//! The values of the rows that a scan has selected so far.

use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::{EvalError, InputRow, Memory, QueryBudget, Regex};
use larch_proto::sql::{EntryKind, Source, SourceKind, TableColumn, TextColumn};
use larch_types::Labels;
use serde_json::{Map, Value};

use super::line::{Field, find_field};
use crate::scan::chunk_rows::LooseRow;

/// Rows whose values can be read, source by source.
pub(super) trait RowValues {
    type Error: From<EvalError>;

    /// By row.
    fn times(&self) -> &[i64];

    /// Returns the values that a source has for some ascending rows.
    fn read(&mut self, source: &Source, rows: &[u32]) -> Result<TextColumn, Self::Error>;
}

/// Ascending rows, and the columns that were read for them.
pub(super) struct Selected {
    pub(super) rows: Vec<u32>,
    /// Columns that were not read have no codes.
    columns: Vec<TextColumn>,
    memory: Memory,
}

/// Rows outside of chunks.
pub(super) struct LooseValues<'r> {
    rows: &'r [LooseRow<'r>],
    times: Vec<i64>,
}

impl Selected {
    pub(super) fn new(rows: Vec<u32>, columns: usize, budget: &Arc<QueryBudget>) -> Self {
        Self { rows, columns: vec![TextColumn::default(); columns], memory: Memory::of(budget) }
    }

    pub(super) fn column(&self, index: u32) -> &TextColumn {
        &self.columns[index as usize]
    }

    /// Reads a column, unless it was read before. Each source is read only for the rows that have no value yet.
    pub(super) fn read<V: RowValues>(
        &mut self,
        index: u32,
        of: &TableColumn,
        extract: Option<&Regex>,
        values: &mut V,
    ) -> Result<(), V::Error> {
        let column = &mut self.columns[index as usize];
        if column.codes.len() == self.rows.len() {
            return Ok(());
        }
        for source in &of.sources {
            self.memory.budget().check().map_err(EvalError::from)?;
            if column.ends.is_empty() {
                *column = values.read(source, &self.rows)?;
                continue;
            }
            if !column.codes.contains(&0) {
                break;
            }
            let open = self.rows.iter().zip(&column.codes).filter(|(_, code)| **code == 0);
            fill_nulls(column, &values.read(source, &open.map(|(row, _)| *row).collect::<Vec<_>>())?);
        }
        column.codes.resize(self.rows.len(), 0);
        if let Some(regex) = extract {
            *column = extract_all(column, regex, self.memory.budget())?;
        }
        Ok(self.memory.take(column_bytes(column)).map_err(EvalError::from)?)
    }

    pub(super) fn forget(&mut self, index: u32) {
        self.columns[index as usize] = TextColumn::default();
    }

    /// `is_kept` has an entry for each selected row, or none if all stay.
    pub(super) fn retain(&mut self, is_kept: &[bool]) {
        if !is_kept.contains(&false) {
            return;
        }
        let mut kept = vec![0; is_kept.len()];
        let mut count = 0;
        for (index, is_kept) in (0_u32..).zip(is_kept) {
            kept[count] = index;
            count += usize::from(*is_kept);
        }
        let lists = self.columns.iter_mut().map(|column| &mut column.codes).chain([&mut self.rows]);
        for list in lists.filter(|list| !list.is_empty()) {
            *list = kept[..count].iter().map(|index| list[*index as usize]).collect();
        }
    }
}

pub(super) fn column_bytes(column: &TextColumn) -> usize {
    column.entries.len() + (column.ends.len() + column.codes.len() + column.kinds.len()) * size_of::<u32>()
}

/// Many values have the same match, and then share its entry.
fn extract_all(column: &TextColumn, regex: &Regex, budget: &QueryBudget) -> Result<TextColumn, EvalError> {
    let mut extracted = TextColumn::default();
    let mut known = HashMap::<&str, u32>::default();
    let mut codes = vec![0];
    for code in 1..=column.ends.len() as u32 {
        // A regex can take long for a single value.
        budget.check()?;
        let found = column.entry(code).and_then(|value| regex.extract(value));
        codes
            .push(found.map_or(0, |found| *known.entry(found).or_insert_with(|| extracted.add_entry(found))));
    }
    extracted.codes = column.codes.iter().map(|code| codes[*code as usize]).collect();
    Ok(extracted)
}

/// `more` has a row for each NULL of the column.
fn fill_nulls(column: &mut TextColumn, more: &TextColumn) {
    let entries = column.ends.len() as u32;
    let bytes = column.entries.len() as u32;
    column.entries.push_str(&more.entries);
    column.kinds.resize(column.ends.len(), EntryKind::Unspecified.into());
    column.kinds.extend(&more.kinds);
    column.ends.extend(more.ends.iter().map(|end| bytes + end));
    for (code, found) in column.codes.iter_mut().filter(|code| **code == 0).zip(&more.codes) {
        *code = if *found == 0 { 0 } else { entries + found };
    }
}

/// Adds an entry for a field, and returns its code.
pub(super) fn add_field(column: &mut TextColumn, field: Option<Field<'_>>) -> u32 {
    let Some(Field { text, kind }) = field else { return 0 };
    let code = add_value(column, Some(&text));
    column.set_last_kind(kind);
    code
}

/// Adds a row with a field, as [`push_value`] does.
fn push_field(column: &mut TextColumn, field: Option<Field<'_>>) {
    let is_same = |last: &u32| {
        let Some(Field { text, kind }) = &field else { return false };
        column.kind(*last) == *kind && column.entry(*last).map(str::as_bytes) == Some(text)
    };
    let last = column.codes.last().copied().filter(is_same);
    let code = last.unwrap_or_else(|| add_field(column, field));
    column.codes.push(code);
}

/// Adds an entry for a value, and returns its code. Bytes that are not UTF-8 become U+FFFD.
fn add_value(column: &mut TextColumn, value: Option<&[u8]>) -> u32 {
    value.map_or(0, |value| match str::from_utf8(value) {
        Ok(text) => column.add_entry(text),
        Err(_) => column.add_entry(&String::from_utf8_lossy(value)),
    })
}

/// Adds a row. It shares the entry of the row before it, if their values are equal.
pub(super) fn push_value(column: &mut TextColumn, value: Option<&[u8]>) {
    let last = column.codes.last().copied().filter(|last| column.entry(*last).map(str::as_bytes) == value);
    let code = last.unwrap_or_else(|| add_value(column, value));
    column.codes.push(code);
}

/// The last value of a name wins.
pub(super) fn to_object<'p>(pairs: impl Iterator<Item = (&'p str, &'p str)>) -> String {
    let members: Map<String, Value> = pairs.map(|(name, value)| (name.to_owned(), value.into())).collect();
    Value::Object(members).to_string()
}

pub(super) fn labels_object(labels: &Labels) -> String {
    to_object(labels.iter().map(|label| (&*label.name, &*label.value)))
}

impl<'r> LooseValues<'r> {
    pub(super) fn new(rows: &'r [LooseRow<'r>]) -> Self {
        Self { rows, times: rows.iter().map(|one| one.row.timestamp().nanos()).collect() }
    }
}

impl RowValues for LooseValues<'_> {
    type Error = EvalError;

    fn times(&self) -> &[i64] {
        &self.times
    }

    fn read(&mut self, source: &Source, rows: &[u32]) -> Result<TextColumn, EvalError> {
        let mut column = TextColumn::default();
        let name = source.name.as_str();
        // Labels can be a thousand times as large as a row.
        let mut of_streams = HashMap::<u32, u32>::default();
        for row in rows {
            let LooseRow { stream, row: InputRow { labels, line, metadata, level, .. }, .. } =
                self.rows[*row as usize];
            if let Some(code) = of_streams.get(&stream) {
                column.codes.push(*code);
                continue;
            }
            let mut push = |value: Option<&str>| push_value(&mut column, value.map(str::as_bytes));
            match source.kind() {
                SourceKind::Label => push(labels.get(name)),
                SourceKind::Metadata => push(metadata.iter().rfind(|pair| pair.0 == name).map(|pair| pair.1)),
                SourceKind::Level => push(level),
                SourceKind::AllLabels => push(Some(&labels_object(labels))),
                SourceKind::AllMetadata => push(Some(&to_object(metadata.iter().copied()))),
                SourceKind::Unspecified => push(None),
                SourceKind::Field => push_field(&mut column, find_field(line, name)),
                SourceKind::Line => push_value(&mut column, Some(line)),
            }
            if matches!(source.kind(), SourceKind::Label | SourceKind::AllLabels) {
                of_streams.extend(column.codes.last().map(|code| (stream, *code)));
            }
        }
        Ok(column)
    }
}
