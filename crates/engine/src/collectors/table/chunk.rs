//! Reads the values of a scan from the columns of a chunk. Lines are rebuilt only if their skeleton does not show a field.

use std::collections::BTreeSet;
use std::hint::select_unpredictable;

use foldhash::HashMap;
use larch_logql::{EvalError, QueryBudget};
use larch_proto::sql::{Source, SourceKind, TextColumn};
use larch_segment::{
    ByteSet, Chunk, Decoder, Fields, OptionalTexts, Skeleton, SkeletonKind, Substring, Values,
};

use super::line::{Field, Place, Places, Quoting, find_field};
use super::values::{RowValues, add_field, labels_object, push_value, to_object};
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::error::ReadFailure;
use crate::scan::streams::KnownStream;

/// The code of an entry that no selected row has used yet.
const UNUSED: u32 = u32::MAX;

/// Adding an entry takes about as long as looking at this many rows.
const ROWS_PER_ENTRY: usize = 8;

pub(super) struct ChunkValues<'a> {
    pub(super) rows: &'a ChunkRows,
    pub(super) chunk: &'a Chunk,
    pub(super) times: &'a [i64],
    pub(super) decoder: &'a mut Decoder,
    pub(super) places: &'a mut Places,
    pub(super) budget: &'a QueryBudget,
}

/// How the rows of a skeleton get a field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Method {
    Skip,
    Column(u32, Quoting),
    /// Parses the lines that contain the name and `=`.
    Search,
    Parse,
}

impl RowValues for ChunkValues<'_> {
    type Error = ReadFailure;

    fn times(&self) -> &[i64] {
        self.times
    }

    fn read(&mut self, source: &Source, rows: &[u32]) -> Result<TextColumn, ReadFailure> {
        let name = source.name.as_str();
        match source.kind() {
            SourceKind::Label => {
                Ok(self.read_streams(rows, |stream| stream.labels().get(name).map(str::to_owned)))
            }
            SourceKind::AllLabels => {
                Ok(self.read_streams(rows, |stream| Some(labels_object(stream.labels()))))
            }
            SourceKind::Metadata => self.read_metadata(name, rows),
            SourceKind::AllMetadata => self.read_all_metadata(rows),
            SourceKind::Level => Ok(pick_texts(self.chunk.levels(self.decoder)?, rows)),
            SourceKind::Field => self.read_field(name, rows),
            SourceKind::Line => {
                let lines = self.chunk.pick_lines(rows, self.decoder)?;
                let mut column = TextColumn::default();
                (0..rows.len()).for_each(|index| push_value(&mut column, Some(lines.get(index))));
                Ok(column)
            }
            SourceKind::Unspecified => Ok(nulls(rows)),
        }
    }
}

impl ChunkValues<'_> {
    fn read_streams(&self, rows: &[u32], value_of: impl Fn(&KnownStream) -> Option<String>) -> TextColumn {
        let mut column = TextColumn::default();
        let mut codes = HashMap::<String, u32>::default();
        let mut last: Option<(&KnownStream, u32)> = None;
        column.codes.reserve(rows.len());
        for one in &self.rows.streams {
            let start = column.codes.len();
            let end = one.first_row.saturating_add(one.rows);
            let count = rows[start..].partition_point(|row| *row < end);
            if count == 0 {
                continue;
            }
            let code = match last.filter(|(stream, _)| stream.shares_labels(&one.stream)) {
                Some((_, code)) => code,
                None => value_of(&one.stream).map_or(0, |value| {
                    *codes.entry(value).or_insert_with_key(|value| column.add_entry(value))
                }),
            };
            last = Some((&one.stream, code));
            column.codes.resize(start + count, code);
        }
        column
    }

    fn read_metadata(&mut self, name: &str, rows: &[u32]) -> Result<TextColumn, ReadFailure> {
        if !self.chunk.metadata_names(self.decoder)?.iter().any(|known| **known == *name) {
            return Ok(nulls(rows));
        }
        let metadata = self.chunk.metadata(|known| known == name, Some(rows), self.decoder)?;
        if let Some([(_, only)]) = metadata.columns().map(Iterator::collect::<Vec<_>>).as_deref() {
            return Ok(pick_texts(only, rows));
        }
        let mut column = TextColumn::default();
        let mut pairs = Vec::new();
        for row in rows {
            pairs.clear();
            metadata.add_pairs(*row as usize, &mut pairs);
            push_value(&mut column, pairs.last().map(|(_, value)| value.as_bytes()));
        }
        Ok(column)
    }

    fn read_all_metadata(&mut self, rows: &[u32]) -> Result<TextColumn, ReadFailure> {
        let metadata = self.chunk.metadata(|_| true, Some(rows), self.decoder)?;
        let mut column = TextColumn::default();
        let mut pairs = Vec::new();
        for row in rows {
            metadata.add_pairs(*row as usize, &mut pairs);
            push_value(&mut column, Some(to_object(pairs.drain(..)).as_bytes()));
        }
        Ok(column)
    }

    fn read_field(&mut self, name: &str, rows: &[u32]) -> Result<TextColumn, ReadFailure> {
        let mut column = nulls(rows);
        let Some(fields) = self.chunk.fields(self.decoder)? else {
            self.parse_lines(name, rows, &(0..rows.len()).collect::<Vec<_>>(), &mut column)?;
            return Ok(column);
        };
        let methods = self.choose_methods(fields, name, rows)?;
        for method in methods.iter().copied().collect::<BTreeSet<_>>() {
            self.budget.check().map_err(EvalError::from)?;
            let is_wanted: Vec<bool> = methods.iter().map(|other| *other == method).collect();
            let wanted =
                (0..rows.len()).filter(|index| is_wanted[fields.of_rows()[rows[*index] as usize] as usize]);
            match method {
                Method::Skip => {}
                Method::Column(number, quoting) => {
                    let values = fields.values(number, self.decoder)?;
                    let entries = entries_of_rows(fields, number, &values).ok_or(ReadFailure::Plan)?;
                    let used = wanted.map(|index| entries[rows[index] as usize]);
                    let codes = add_entries(values.entries.len(), used, rows, self.chunk.rows(), |entry| {
                        add_field(&mut column, Some(Field::new(values.entries.get(entry), quoting)))
                    });
                    for (code, row) in column.codes.iter_mut().zip(rows) {
                        let row = *row as usize;
                        let skeleton = fields.of_rows()[row] as usize;
                        *code =
                            select_unpredictable(is_wanted[skeleton], codes[entries[row] as usize], *code);
                    }
                }
                Method::Search => {
                    let hits =
                        self.chunk.rows_with(&Substring::new(format!("{name}=").as_bytes()), self.decoder)?;
                    let wanted: Vec<usize> =
                        wanted.filter(|index| hits.binary_search(&rows[*index]).is_ok()).collect();
                    self.parse_lines(name, rows, &wanted, &mut column)?;
                }
                Method::Parse => self.parse_lines(name, rows, &wanted.collect::<Vec<_>>(), &mut column)?,
            }
        }
        Ok(column)
    }

    /// By skeleton. Those without selected rows are skipped.
    fn choose_methods(
        &mut self,
        fields: Fields<'_>,
        name: &str,
        rows: &[u32],
    ) -> Result<Vec<Method>, ReadFailure> {
        let mut is_used = vec![false; fields.skeletons().len()];
        rows.iter().for_each(|row| is_used[fields.of_rows()[*row as usize] as usize] = true);
        let mut methods = Vec::new();
        let mut bytes = Vec::new();
        for (skeleton, is_used) in fields.skeletons().zip(is_used) {
            methods.push(match skeleton.kind() {
                _ if !is_used => Method::Skip,
                SkeletonKind::Text => {
                    if bytes.is_empty() {
                        bytes = fields.text_bytes(self.decoder)?;
                    }
                    text_method(skeleton, &bytes)
                }
                SkeletonKind::Json | SkeletonKind::Logfmt => match self.places.find(skeleton, name) {
                    Place::Nowhere => Method::Skip,
                    Place::Slot(slot, quoting) => Method::Column(skeleton.column(slot), quoting),
                    Place::Unknown => Method::Parse,
                },
            });
        }
        Ok(methods)
    }

    /// `indexes` are those of `rows` and of the column.
    fn parse_lines(
        &mut self,
        name: &str,
        rows: &[u32],
        indexes: &[usize],
        column: &mut TextColumn,
    ) -> Result<(), ReadFailure> {
        if indexes.is_empty() {
            return Ok(());
        }
        let wanted: Vec<u32> = indexes.iter().map(|index| rows[*index]).collect();
        let lines = self.chunk.pick_lines(&wanted, self.decoder)?;
        for (number, index) in indexes.iter().enumerate() {
            column.codes[*index] = add_field(column, find_field(lines.get(number), name));
        }
        Ok(())
    }
}

/// `bytes` are by column.
fn text_method(skeleton: Skeleton<'_>, bytes: &[ByteSet]) -> Method {
    let has =
        |byte| skeleton.text().contains(&byte) || skeleton.columns().any(|one| bytes[one as usize].has(byte));
    let may_be_json =
        skeleton.piece(0).trim_ascii_start().first().map_or_else(|| has(b'{'), |first| *first == b'{');
    if may_be_json {
        Method::Parse
    } else if has(b'=') {
        Method::Search
    } else {
        Method::Skip
    }
}

/// By row: the entry of its value in the column, or any entry if it has none. `None` if the column is damaged.
fn entries_of_rows(fields: Fields<'_>, column: u32, values: &Values<'_>) -> Option<Vec<u32>> {
    let users = fields.users(column);
    let last = values.len().checked_sub(1)?;
    let mut next = 0;
    let entry_of = |skeleton: &u32| {
        let position = last.min(next);
        next += usize::from(users[*skeleton as usize]);
        values.codes.as_ref().map_or(position as u32, |codes| codes[position])
    };
    let entries: Vec<u32> = fields.of_rows().iter().map(entry_of).collect();
    (next == values.len() && entries.iter().max() < Some(&(values.entries.len() as u32))).then_some(entries)
}

/// Returns the codes that `add` has given to the entries of a dictionary. Adding all of a small one is faster than finding out
/// which ones are used. That needs all rows of the chunk: regexes run on each added entry, and other rows may be hidden.
fn add_entries(
    count: usize,
    used: impl Iterator<Item = u32>,
    rows: &[u32],
    rows_of_chunk: usize,
    mut add: impl FnMut(usize) -> u32,
) -> Vec<u32> {
    if rows.len() == rows_of_chunk && count * ROWS_PER_ENTRY <= rows_of_chunk {
        return (0..count).map(add).collect();
    }
    let mut codes = vec![UNUSED; count];
    let mut unused = count;
    for entry in used.map(|entry| entry as usize) {
        if codes[entry] == UNUSED {
            codes[entry] = add(entry);
            unused -= 1;
            if unused == 0 {
                break;
            }
        }
    }
    codes
}

fn pick_texts(texts: &OptionalTexts, rows: &[u32]) -> TextColumn {
    let mut column = TextColumn::default();
    let entries = rows.iter().map(|row| texts.codes()[*row as usize]);
    let add = |entry| texts.text_of(entry).map_or(0, |text| column.add_entry(text));
    let codes = add_entries(texts.code_count(), entries.clone(), rows, texts.codes().len(), add);
    TextColumn { codes: entries.map(|entry| codes[entry as usize]).collect(), ..column }
}

fn nulls(rows: &[u32]) -> TextColumn {
    TextColumn { codes: vec![0; rows.len()], ..TextColumn::default() }
}
