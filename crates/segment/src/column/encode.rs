//! Chooses the codec of each column, and writes it.

use crate::column::blobs::PageBuffers;
use crate::column::dictionary::{FEW_ENTRIES, find_distinct};
use crate::column::stored::{DICTIONARY, HEX_IDS, NUMBERS, TEMPLATES, TEXT};
use crate::column::{hex, number, templates, text};
use crate::split::{self, SlotColumn, Value};
use crate::wire::put_varint;

/// Texts up to these sizes are in the head. Small columns compress better together, and a query that groups by a
/// field then needs no wide page. But every query decompresses the whole head.
const MAX_INLINE_TEXT: usize = 256;
const MAX_INLINE_ENTRIES: usize = 4 << 10;

/// Fewer values stay text: no other codec saves what its description costs.
const MIN_VALUES: usize = 8;

/// Templates need more, because each of their columns has a description that every query must read.
const MIN_VALUES_FOR_TEMPLATES: usize = 64;

/// Numbers of fewer bits gain nothing from a large dictionary.
const MIN_BITS_FOR_DICTIONARY: usize = 18;

/// The codecs that a column may use.
#[derive(Debug, Clone, Copy)]
struct Choices {
    dictionary: bool,
    templates: bool,
    /// Predictions from the times of rows. The entries of a dictionary belong to no row.
    times: bool,
}

const ALL: Choices = Choices { dictionary: true, templates: true, times: true };

/// Writes a column of metadata or levels. There must be at least one value.
pub(crate) fn put_column(values: &[Value<'_>], out: &mut PageBuffers<'_>) {
    put(values, ALL, out);
}

/// Writes a column of the skeletons. `on_text` receives the values of a field, but not always its repeats.
pub(super) fn put_below_skeletons(
    column: &SlotColumn<'_>,
    out: &mut PageBuffers<'_>,
    on_text: &mut dyn FnMut(&[u8]),
) {
    let is_field = column.path.is_some();
    let entries = put(&column.values, Choices { templates: is_field, ..ALL }, out);
    if is_field {
        entries.as_ref().unwrap_or(&column.values).iter().for_each(|value| on_text(value.text));
    }
}

/// Returns the distinct values if it has used a dictionary.
fn put<'a>(values: &[Value<'a>], choices: Choices, out: &mut PageBuffers<'_>) -> Option<Vec<Value<'a>>> {
    let is_many = values.len() >= MIN_VALUES;
    let numbers = if is_many { number::parse(values, choices.times) } else { None };
    let max_entries = match &numbers {
        None => values.len() * 3 / 4,
        Some(numbers) if numbers.bits >= MIN_BITS_FOR_DICTIONARY => values.len() * 3 / 4,
        // A prediction has found something that a dictionary would lose.
        Some(numbers) if numbers.is_predicted() => 1,
        Some(_) => (values.len() / 8).min(FEW_ENTRIES),
    };
    if let Some(distinct) = choices.dictionary.then(|| find_distinct(values, max_entries)).flatten() {
        out.head.push(DICTIONARY);
        put_varint(&mut out.head, distinct.entries.len() as u64);
        let entries = distinct.entries.clone();
        let bytes: usize = entries.iter().map(|entry| entry.text.len() + 1).sum();
        if numbers.is_none() && entries.len() <= FEW_ENTRIES && bytes <= MAX_INLINE_ENTRIES {
            out.head.push(TEXT);
            text::put(&entries, MAX_INLINE_ENTRIES, out);
        } else {
            put(&entries, Choices { dictionary: false, times: false, ..choices }, out);
        }
        distinct.put_codes(out);
        return Some(entries);
    }
    if let Some(numbers) = numbers {
        out.head.push(NUMBERS);
        numbers.put(values, out);
    } else if let Some(ids) = is_many.then(|| hex::pack(values)).flatten() {
        out.head.push(HEX_IDS);
        ids.put(out);
    } else if let Some(split) = (values.len() >= MIN_VALUES_FOR_TEMPLATES && choices.templates)
        .then(|| split::values(values))
        .flatten()
        && split.columns.len() <= out.columns_left
    {
        out.columns_left -= split.columns.len();
        out.head.push(TEMPLATES);
        templates::put(&split, out);
        for column in &split.columns {
            put(&column.values, Choices { dictionary: true, templates: false, ..choices }, out);
        }
    } else {
        out.head.push(TEXT);
        text::put(values, MAX_INLINE_TEXT, out);
    }
    None
}
