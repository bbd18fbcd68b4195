//! Decodes the slots and columns of a page, and rebuilds lines on demand.

use std::sync::{Arc, OnceLock};

use crate::compress::{Decoder, MAX_PAGE_BYTES};
use crate::error::{Corrupt, Section};
use crate::page::plain::{PlainLines, PlainLinesBuf, SEPARATOR};
use crate::page::templates::block_buffer::{BLOCK, BlockBuffer};
use crate::page::templates::column::Column;
use crate::page::templates::encoded_column::EncodedColumn;
use crate::page::templates::page_templates::PageTemplates;
use crate::page::templates::{ColumnPlan, MAX_COLUMNS, MAX_VALUES, Slot, Template};
use crate::wire::Cursor;

/// Lines as templates and columns. The lines are rebuilt when they are first read.
#[derive(Debug)]
pub(crate) struct TemplateLines {
    pub(super) page_templates: Arc<PageTemplates>,
    pub(super) templates: Vec<Template>,
    pub(super) columns: Vec<EncodedColumn>,
    /// Total size of the literal text in all rows, including separators.
    text_len: usize,
    joined: OnceLock<PlainLinesBuf>,
}

pub(crate) fn decode(
    page_templates: &Arc<PageTemplates>,
    decoder: &mut Decoder,
) -> Result<TemplateLines, Corrupt> {
    let (body, uses) = (&page_templates.columns, page_templates.uses());
    let mut cursor = Cursor::new(body, Section::Lines);
    let (mut plan, mut templates) = (ColumnPlan::default(), Vec::with_capacity(page_templates.count()));
    for template in 0..page_templates.count() {
        templates.push(plan.template(page_templates.text(template)));
        if plan.kinds.len() > MAX_COLUMNS {
            return Err(cursor.corrupt("too many columns"));
        }
    }
    let columns = plan.kinds.len();
    let mut counts = vec![0_usize; columns];
    for (template, uses) in templates.iter().zip(uses) {
        for slot in &template.slots {
            counts[slot.column] += uses;
        }
    }
    if counts.iter().sum::<usize>() > MAX_VALUES {
        return Err(cursor.corrupt("too many slot values"));
    }
    let mut decoded = Vec::with_capacity(columns);
    for count in &counts {
        decoded.push(EncodedColumn::read(&mut cursor, body, *count, decoder)?);
    }
    cursor.finish()?;
    let mut text_len = page_templates.of_rows().len();
    for (template, uses) in templates.iter().zip(uses) {
        text_len = text_len.saturating_add(template.text_len().saturating_mul(*uses));
    }
    let sum =
        |len: fn(&EncodedColumn) -> usize| decoded.iter().map(len).fold(text_len, usize::saturating_add);
    // The estimate without decoding values is enough for nearly all pages.
    if sum(EncodedColumn::size_estimate) > MAX_PAGE_BYTES
        && sum(|column| column.get().max_total_bytes()) > MAX_PAGE_BYTES
    {
        return Err(cursor.corrupt("lines exceed the maximum page size"));
    }
    Ok(TemplateLines {
        page_templates: Arc::clone(page_templates),
        templates,
        columns: decoded,
        text_len,
        joined: OnceLock::new(),
    })
}

impl TemplateLines {
    pub(crate) fn len(&self) -> usize {
        self.page_templates.of_rows().len()
    }

    pub(crate) fn into_joined(self) -> Option<PlainLinesBuf> {
        self.joined.into_inner()
    }

    pub(crate) fn is_joined(&self) -> bool {
        self.joined.get().is_some()
    }

    /// All lines, rebuilt on first use.
    pub(crate) fn plain(&self) -> PlainLines<'_> {
        self.joined.get_or_init(|| self.join()).view()
    }

    fn join(&self) -> PlainLinesBuf {
        let columns: Vec<&Column> = self.columns.iter().map(EncodedColumn::get).collect();
        let mut out = BlockBuffer::new(
            self.text_len + columns.iter().map(|column| column.max_total_bytes()).sum::<usize>(),
        );
        let pieces: Vec<PaddedPieces> = self.templates.iter().map(PaddedPieces::of).collect();
        let mut starts = Vec::with_capacity(self.page_templates.of_rows().len() + 1);
        starts.push(0);
        let mut next = vec![0_usize; columns.len()];
        for template in self.page_templates.of_rows() {
            let slots = &self.templates[usize::from(*template)].slots;
            pieces[usize::from(*template)].put_line(&mut out, slots, |slot, out| {
                columns[slot.column].put_value(next[slot.column], out);
                next[slot.column] += 1;
            });
            starts.push(out.len() as u32);
        }
        PlainLinesBuf::joined(out.finish(), starts)
    }

    /// Rebuilds the lines of some rows, which must ascend.
    pub(crate) fn pick(&self, rows: &[u32]) -> PlainLinesBuf {
        let mut pieces: Vec<Option<PaddedPieces>> = self.templates.iter().map(|_| None).collect();
        let mut out = BlockBuffer::new(0);
        let mut starts = Vec::with_capacity(rows.len() + 1);
        starts.push(0);
        let mut next = vec![0_usize; self.columns.len()];
        let mut rows = rows.iter().peekable();
        for (row, template) in self.page_templates.of_rows().iter().enumerate() {
            let Some(pick) = rows.peek() else { break };
            let template = usize::from(*template);
            let slots = &self.templates[template].slots;
            if **pick as usize != row {
                slots.iter().for_each(|slot| next[slot.column] += 1);
                continue;
            }
            let most = |slot: &Slot| self.columns[slot.column].get().max_value_bytes(next[slot.column]);
            out.reserve(self.templates[template].text_len() + 1 + slots.iter().map(most).sum::<usize>());
            let pieces = pieces[template].get_or_insert_with(|| PaddedPieces::of(&self.templates[template]));
            pieces.put_line(&mut out, slots, |slot, out| {
                self.columns[slot.column].get().put_value(next[slot.column], out);
                next[slot.column] += 1;
            });
            starts.push(out.len() as u32);
            rows.next();
        }
        PlainLinesBuf::joined(out.finish(), starts)
    }
}

/// Literal pieces of a template, each padded to a multiple of [`BLOCK`] bytes for fast copies.
struct PaddedPieces {
    bytes: Vec<u8>,
    /// Start and length of each piece. The last piece ends with the separator.
    places: Vec<(usize, usize)>,
}

impl PaddedPieces {
    fn of(template: &Template) -> Self {
        let mut padded = Self { bytes: Vec::new(), places: Vec::with_capacity(template.slots.len() + 1) };
        for (number, piece) in template.pieces().enumerate() {
            let start = padded.bytes.len();
            padded.bytes.extend_from_slice(piece);
            if number == template.slots.len() {
                padded.bytes.push(SEPARATOR);
            }
            padded.places.push((start, padded.bytes.len() - start));
            padded.bytes.resize(padded.bytes.len().next_multiple_of(BLOCK), 0);
        }
        padded
    }

    #[inline]
    fn put_line(&self, out: &mut BlockBuffer, slots: &[Slot], mut put: impl FnMut(&Slot, &mut BlockBuffer)) {
        for (place, slot) in self.places.iter().zip(slots) {
            out.put_padded_block(&self.bytes, place.0, place.1);
            put(slot, out);
        }
        let (start, len) = self.places[slots.len()];
        out.put_padded_block(&self.bytes, start, len);
    }
}
