//! Encodes lines as a page of templates.

use std::collections::HashMap;
use std::hash::BuildHasherDefault;

use memchr::memchr2;
use xxhash_rust::xxh3::xxh3_64;

use crate::compress::{Encoder, MAX_PAGE_BYTES};
use crate::page::codec;
use crate::page::plain::{PlainLines, SEPARATOR};
use crate::page::templates::block_buffer::BlockBuffer;
use crate::page::templates::column::Values;
use crate::page::templates::split::split;
use crate::page::templates::{
    ColumnPlan, DIGITS_MARK, HEX_MARK, KeyHasher, MAX_COLUMNS, MAX_TEMPLATE_BYTES, MAX_VALUES, SlotSpan,
    Split, Template,
};
use crate::wire::put_bytes;

/// A template takes space once and saves some in each of its rows. With fewer rows on average, plain text is shorter.
const MIN_ROWS_PER_TEMPLATE: usize = 4;

/// The first lines of a page nearly all have new templates. Beyond this many, splitting stops if more than one line in
/// three has one.
const EARLY_TEMPLATES: usize = 192;

/// Returns `None` if the lines do not follow a few templates. `on_split` may have received some lines
/// already.
pub(crate) fn encode(
    lines: PlainLines<'_>,

    encoder: &mut Encoder,
    on_split: &mut dyn FnMut(Split<'_>),
) -> Option<Vec<u8>> {
    if !can_split(lines.buffer()) {
        return None;
    }
    let mut splitter = Splitter::default();
    let mut offset = 0;
    for (row, line) in lines.iter().enumerate() {
        splitter.add(line, offset, on_split)?;
        offset += line.len() as u32 + 1;
        if splitter.joined.len() > MAX_TEMPLATE_BYTES || splitter.columns.len() > MAX_COLUMNS {
            return None;
        }
        if splitter.templates.len() > EARLY_TEMPLATES + row / 3 {
            return None;
        }
    }
    let is_allowed = splitter.max_total_bytes() <= MAX_PAGE_BYTES && splitter.values() <= MAX_VALUES;
    if is_allowed && splitter.templates.len() <= lines.len() / MIN_ROWS_PER_TEMPLATE {
        Some(splitter.page(lines.buffer(), encoder))
    } else {
        None
    }
}

/// Whether no line contains one of the bytes that mark slots.
fn can_split(buffer: &[u8]) -> bool {
    memchr2(DIGITS_MARK, HEX_MARK, buffer).is_none()
}

#[derive(Default)]
struct Splitter {
    plan: ColumnPlan,
    /// Index of each template, by the hash of its text.
    places: HashMap<u64, u16, BuildHasherDefault<KeyHasher>>,
    templates: Vec<Template>,
    /// Encoded templates, and the start of each.
    joined: Vec<u8>,
    starts: Vec<usize>,
    rows: Vec<u16>,
    columns: Vec<Values>,
    text: BlockBuffer,
    slots: Vec<SlotSpan>,
}

impl Splitter {
    /// Adds the line that begins at `offset` in the buffer of all lines.
    ///
    /// Returns `None` on a hash collision between two templates, which only a deliberate attack
    /// produces; the lines are then stored as plain text.
    fn add(&mut self, line: &[u8], offset: u32, on_split: &mut dyn FnMut(Split<'_>)) -> Option<()> {
        split(line, &mut self.text, &mut self.slots);
        let hash = xxh3_64(self.text.as_bytes());
        let place = match self.places.get(&hash) {
            Some(place) if self.is_text_of(*place) => *place,
            Some(_) => return None,
            None => {
                on_split(Split::Template(self.text.as_bytes()));
                self.add_template(hash)
            }
        };
        on_split(Split::Line { line, template: usize::from(place), slots: &self.slots });
        self.rows.push(place);
        let template = &self.templates[usize::from(place)];
        for (slot, span) in template.slots.iter().zip(&self.slots) {
            self.columns[slot.column].push(offset + span.start, span.end - span.start);
        }
        Some(())
    }

    fn is_text_of(&self, place: u16) -> bool {
        let start = self.starts[usize::from(place)];
        self.joined[start..].starts_with(self.text.as_bytes())
            && self.joined[start + self.text.len()] == SEPARATOR
    }

    /// There are at most as many templates as rows in a chunk, so 16 bits are enough.
    fn add_template(&mut self, hash: u64) -> u16 {
        let place = self.templates.len() as u16;
        self.templates.push(self.plan.template(self.text.as_bytes()));
        self.columns.resize_with(self.plan.kinds.len(), Values::default);
        self.starts.push(self.joined.len());
        self.joined.extend_from_slice(self.text.as_bytes());
        self.joined.push(SEPARATOR);
        self.places.insert(hash, place);
        place
    }

    /// Upper bound of the size of all lines, computed as a reader computes it.
    fn max_total_bytes(&self) -> usize {
        let mut bytes = self.rows.len();
        for row in &self.rows {
            bytes += self.templates[usize::from(*row)].text_len();
        }
        bytes + self.columns.iter().map(Values::max_total_bytes).sum::<usize>()
    }

    fn values(&self) -> usize {
        self.columns.iter().map(Values::len).sum()
    }

    fn page(&self, lines: &[u8], encoder: &mut Encoder) -> Vec<u8> {
        let mut out = vec![codec::LINES_TEMPLATES];
        let mut blob = Vec::new();
        encoder.put_blob(&mut blob, &self.joined);
        put_bytes(&mut out, &blob);
        let mut rows = Vec::with_capacity(2 * self.rows.len());
        for row in &self.rows {
            if self.templates.len() <= 256 {
                rows.push(*row as u8);
            } else {
                rows.extend_from_slice(&row.to_le_bytes());
            }
        }
        blob.clear();
        encoder.put_blob(&mut blob, &rows);
        put_bytes(&mut out, &blob);
        for (values, kind) in self.columns.iter().zip(&self.plan.kinds) {
            values.put(*kind, lines, &mut out, encoder);
        }
        out
    }
}
