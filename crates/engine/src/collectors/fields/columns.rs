//! Counts the fields of a chunk column by column.
//!
//! Rows have the same *layout* if they have the same skeleton, and the same names of labels and metadata. The parser reads
//! one row of each layout, with markers as values. That decides duplicate keys, nested names and `_extracted`:
//!
//! ```text
//! {app="shop"}  {"app":"-000","user":{"id":-001}}    app_extracted is slot 0, user_id is slot 1
//! ```

use std::borrow::Cow;

use foldhash::HashMap;
use larch_logql::EvalError;
use larch_logql::stage::Category;
use larch_segment::{Decoder, Fields, Skeleton, SkeletonKind, Values};
use larch_types::Timestamp;

use super::counter::{FieldCounter, FieldSource};
use super::parsers::{Parsers, Syntax};
use crate::scan::error::ReadFailure;
use crate::scan::stored_rows::StoredRows;
use crate::scan::streams::{KnownStream, input_row};

/// Start of a marker, in front of its index. Both parsers accept it with and without quotes.
const MARKER: &str = "-00";

struct Layout {
    /// The field of each pair of metadata, and then of the level.
    pair_fields: Vec<Option<usize>>,
    /// `None` if the skeleton does not show the fields, so that the lines must be parsed.
    slots: Option<Vec<FieldSlot>>,
}

/// A slot of a skeleton that has the value of a field.
struct FieldSlot {
    column: u32,
    field: usize,
    syntax: Syntax,
    /// Indexes of the selected rows among the values of the column.
    selected: Vec<u32>,
}

/// The selected rows of a chunk, grouped by layout.
struct Layouts<'c> {
    fields: Option<Fields<'c>>,
    /// Numbers the lists of names: those of the labels, an empty one, and those of the pairs.
    names: HashMap<Vec<&'c str>, usize>,
    /// Indexes into `all`, by number of names and skeleton.
    indexes: HashMap<(usize, Option<u32>), usize>,
    all: Vec<Layout>,
    /// `None` for rows that are not selected.
    of_rows: Vec<Option<usize>>,
}

/// Counts the labels, metadata and levels of the selected rows, and the fields in their columns. Returns the rows whose lines
/// still need a parser.
pub(super) fn count_columns(
    stored: &StoredRows<'_>,
    selected: &[u32],
    parsers: &Parsers,
    decoder: &mut Decoder,
    counter: &mut FieldCounter,
) -> Result<Vec<u32>, ReadFailure> {
    let mut layouts = Layouts {
        fields: stored.chunk.fields(decoder)?,
        names: HashMap::default(),
        indexes: HashMap::default(),
        all: Vec::new(),
        of_rows: vec![None; stored.chunk.rows()],
    };
    let mut pair_counts = Vec::<HashMap<&[u8], u64>>::new();
    let mut unparsed = Vec::new();
    let mut pairs = Vec::new();
    let mut pair_names = Vec::<&str>::new();
    for (of_stream, rows) in stored.split_by_stream(selected) {
        let stream = &of_stream.stream;
        for label in stream.labels().iter() {
            if let Some(field) = counter.find_field(&label.name, FieldSource::Stream, Vec::new) {
                counter.add(field, label.value.as_bytes(), rows.len() as u64);
            }
        }
        let mut names = layouts.number_names(stream, &pair_names);
        for row in rows {
            pairs.clear();
            stored.metadata.add_pairs(*row as usize, &mut pairs);
            pairs.extend(stored.levels.get(*row as usize).map(|level| ("detected_level", level)));
            if !pairs.iter().map(|(name, _)| name).eq(&pair_names) {
                pair_names = pairs.iter().map(|(name, _)| *name).collect();
                names = layouts.number_names(stream, &pair_names);
            }
            let read = |skeleton| read_layout(stream, &pair_names, skeleton, parsers, counter);
            let layout = layouts.add_row(*row as usize, names, read)?;
            for (field, (_, value)) in layout.pair_fields.iter().zip(&pairs) {
                let Some(field) = *field else { continue };
                pair_counts.resize_with(pair_counts.len().max(field + 1), HashMap::default);
                *pair_counts[field].entry(value.as_bytes()).or_default() += 1;
            }
            unparsed.extend(layout.slots.is_none().then_some(*row));
        }
    }
    for (field, counts) in pair_counts.into_iter().enumerate() {
        counter.add_distinct(field, counts.into_iter().collect(), Cow::Borrowed);
    }
    layouts.count_slots(parsers, decoder, counter)?;
    Ok(unparsed)
}

impl<'c> Layouts<'c> {
    fn number_names(&mut self, stream: &'c KnownStream, pair_names: &[&'c str]) -> usize {
        let labels = stream.labels().iter().map(|label| &*label.name);
        let names = labels.chain([""]).chain(pair_names.iter().copied()).collect();
        let next = self.names.len();
        *self.names.entry(names).or_insert(next)
    }

    /// Returns the layout of a row. Calls `read` if it is new.
    fn add_row(
        &mut self,
        row: usize,
        names: usize,
        read: impl FnOnce(Option<Skeleton<'c>>) -> Result<Layout, EvalError>,
    ) -> Result<&Layout, EvalError> {
        let skeleton = self.fields.map(|fields| fields.of_rows()[row]);
        let index = *self.indexes.entry((names, skeleton)).or_insert(self.all.len());
        if index == self.all.len() {
            self.all
                .push(read(self.fields.zip(skeleton).map(|(fields, one)| fields.skeleton(one as usize)))?);
        }
        self.of_rows[row] = Some(index);
        Ok(&self.all[index])
    }

    /// Counts the values that the selected rows have in their slots. Decodes each needed column once.
    fn count_slots(
        mut self,
        parsers: &Parsers,
        decoder: &mut Decoder,
        counter: &mut FieldCounter,
    ) -> Result<(), ReadFailure> {
        let Some(fields) = self.fields else { return Ok(()) };
        let columns: Vec<Vec<u32>> =
            fields.skeletons().map(|skeleton| skeleton.columns().collect()).collect();
        let mut next_values =
            vec![0_u32; columns.iter().flatten().max().map_or(0, |last| *last as usize + 1)];
        for (skeleton, layout) in fields.of_rows().iter().zip(&self.of_rows) {
            if let Some(layout) = layout {
                for slot in self.all[*layout].slots.iter_mut().flatten() {
                    slot.selected.push(next_values[slot.column as usize]);
                }
            }
            for column in &columns[*skeleton as usize] {
                next_values[*column as usize] += 1;
            }
        }
        let mut slots: Vec<FieldSlot> =
            self.all.into_iter().filter_map(|layout| layout.slots).flatten().collect();
        slots.sort_unstable_by_key(|slot| (slot.column, slot.field, slot.syntax));
        for of_column in slots.chunk_by(|one, next| one.column == next.column) {
            let values = fields.values(of_column[0].column, decoder)?;
            for same in of_column.chunk_by(|one, next| (one.field, one.syntax) == (next.field, next.syntax)) {
                let counts = count_values(&values, same).ok_or(ReadFailure::Plan)?;
                counter.add_distinct(same[0].field, counts, |text| parsers.unescape(text, same[0].syntax));
            }
        }
        Ok(())
    }
}

/// Parses a row whose values are markers.
fn read_layout(
    stream: &KnownStream,
    pair_names: &[&str],
    skeleton: Option<Skeleton<'_>>,
    parsers: &Parsers,
    counter: &mut FieldCounter,
) -> Result<Layout, EvalError> {
    let mut text = Vec::new();
    let mut columns = Vec::new();
    let parser = skeleton.and_then(|skeleton| match skeleton.kind() {
        SkeletonKind::Json => Some(FieldSource::Json),
        SkeletonKind::Logfmt => Some(FieldSource::Logfmt),
        SkeletonKind::Text => None,
    });
    if let Some((skeleton, parser)) = skeleton.zip(parser) {
        let mut of_slots = skeleton.columns();
        for piece in skeleton.pieces() {
            text.extend_from_slice(piece);
            let Some(column) = of_slots.next() else { break };
            text.extend_from_slice(format!("{MARKER}{}", columns.len()).as_bytes());
            let logfmt = if piece.ends_with(b"\"") { Syntax::QuotedLogfmt } else { Syntax::BareLogfmt };
            columns.push((column, if parser == FieldSource::Json { Syntax::Json } else { logfmt }));
        }
    }
    let markers: Vec<String> = (0..pair_names.len()).map(|index| format!("{MARKER}{index}")).collect();
    let pairs: Vec<(&str, &str)> =
        pair_names.iter().copied().zip(markers.iter().map(String::as_str)).collect();
    let row = input_row(stream, Timestamp::EPOCH, &text, &pairs, None);
    let mut work = parsers.new_row();
    let mut line = parsers.parse(&row, &mut work)?;
    let slots = (parser == Some(line.parser)).then(Vec::new);
    let mut layout = Layout { pair_fields: vec![None; pairs.len()], slots };
    for label in work.labels().sorted().iter().filter(|label| !label.value.is_empty()) {
        let digits = str::from_utf8(label.value).ok().and_then(|value| value.strip_prefix(MARKER));
        let index = digits.and_then(|digits| digits.parse().ok()).unwrap_or(usize::MAX);
        match (label.category, layout.pair_fields.get_mut(index), columns.get(index)) {
            (Category::Metadata, Some(field), _) => *field = line.find_field(label, counter),
            (Category::Parsed, _, Some(&(column, syntax))) => {
                let Some(slots) = &mut layout.slots else { continue };
                let field = line.find_field(label, counter);
                slots.extend(field.map(|field| FieldSlot { column, field, syntax, selected: Vec::new() }));
            }
            // The value is not a whole slot.
            (Category::Parsed, _, None) => layout.slots = None,
            _ => {}
        }
    }
    Ok(layout)
}

/// Returns each value of the slots with the number of its rows, or `None` if the column is too short.
fn count_values<'v>(values: &'v Values, slots: &[FieldSlot]) -> Option<Vec<(&'v [u8], u64)>> {
    let entries = &values.entries;
    let selected = slots.iter().flat_map(|slot| &slot.selected);
    if let Some(codes) = &values.codes {
        let mut counts = vec![0_u64; entries.len()];
        for index in selected {
            *counts.get_mut(*codes.get(*index as usize)? as usize)? += 1;
        }
        let used = counts.into_iter().enumerate().filter(|(_, rows)| *rows > 0);
        return Some(used.map(|(code, rows)| (entries.get(code), rows)).collect());
    }
    let mut counts: HashMap<&[u8], u64> = HashMap::default();
    counts.reserve(slots.iter().map(|slot| slot.selected.len()).sum());
    for index in selected {
        let index = Some(*index as usize).filter(|index| *index < entries.len())?;
        *counts.entry(entries.get(index)).or_default() += 1;
    }
    Some(counts.into_iter().collect())
}
