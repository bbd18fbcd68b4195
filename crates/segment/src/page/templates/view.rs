//! Public view of templates and columns, for queries that need parts of lines only.

use xxhash_rust::xxh3::xxh3_128;

use crate::page::templates::block_buffer::BlockBuffer;
use crate::page::templates::column::{Column, PLAIN, PREFIXED};
use crate::page::templates::decode::TemplateLines;
use crate::page::templates::{Slot, SlotKind};

/// Lines of a chunk as templates and columns.
#[derive(Debug, Clone, Copy)]
pub struct Templates<'a>(pub(crate) &'a TemplateLines);

impl<'a> Templates<'a> {
    pub fn count(&self) -> usize {
        self.0.templates.len()
    }

    pub fn columns(&self) -> usize {
        self.0.columns.len()
    }

    /// Template of each row.
    pub fn of_rows(&self) -> &'a [u16] {
        &self.0.rows
    }

    /// Number of rows of each template.
    pub fn uses(&self) -> &'a [usize] {
        &self.0.uses
    }

    /// Literal text before, between and after the slots. Panics if the template does not exist.
    pub fn pieces(&self, template: usize) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        self.0.templates[template].pieces()
    }

    /// Hash of the template's text, which identifies it across pages. Panics if the template does not exist.
    pub fn key(&self, template: usize) -> u128 {
        xxh3_128(&self.0.templates[template].text)
    }

    /// Kind and column of each slot. Panics if the template does not exist.
    pub fn slots(&self, template: usize) -> impl ExactSizeIterator<Item = (SlotKind, usize)> + use<'a> {
        self.0.templates[template].slots.iter().map(|Slot { kind, column, .. }| (*kind, *column))
    }

    /// Column of a slot. Panics if the slot does not exist.
    pub fn column(&self, template: usize, slot: usize) -> usize {
        self.0.templates[template].slots[slot].column
    }

    /// Values of a column, in the order of the rows whose templates use it. Decoded on first use. Panics if
    /// the column does not exist.
    pub fn values(&self, column: usize) -> SlotValues<'a> {
        SlotValues(self.0.columns[column].get())
    }
}

/// Values of a column. Methods panic if a value does not exist.
#[derive(Debug, Clone, Copy)]
pub struct SlotValues<'a>(&'a Column);

/// Text format of the numbers in a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NumberFormat {
    /// Without leading zeros.
    Plain,
    /// With leading zeros up to this many digits.
    Fixed(u8),
    /// The digits after the first one, which is always 1. `1007` stands for `007`.
    AfterLeadingOne,
}

impl<'a> SlotValues<'a> {
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// All values, if they are numbers.
    pub fn numbers(&self) -> Option<(NumberFormat, &'a [u64])> {
        let Column::Numbers { form, values } = self.0 else { return None };
        let digits = match *form {
            PLAIN => NumberFormat::Plain,
            PREFIXED => NumberFormat::AfterLeadingOne,
            fixed => NumberFormat::Fixed(fixed),
        };
        Some((digits, values))
    }

    /// Identifies the meaning of [`SlotValues::key`]: columns with the same form have equal keys for equal
    /// values.
    pub fn form(&self) -> u32 {
        match self.0 {
            Column::Numbers { form, .. } => u32::from(*form),
            Column::Text(_) => 1 << 8,
            // A page has far fewer than 2^31 bytes of lines.
            Column::Hex { digits, .. } => 1 << 9 | (*digits as u32) << 10,
        }
    }

    /// Identifies the n-th value among columns of the same form: the value itself, or a 128-bit hash of it.
    pub fn key(&self, n: usize) -> u128 {
        match self.0 {
            Column::Numbers { values, .. } => u128::from(values[n]),
            Column::Text(texts) => xxh3_128(texts.view().get(n)),
            Column::Hex { digits, bytes } => {
                let len = digits.div_ceil(2);
                let value = &bytes[n * len..(n + 1) * len];
                let mut key = [0; 16];
                match key.get_mut(..len) {
                    Some(start) => {
                        start.copy_from_slice(value);
                        u128::from_le_bytes(key)
                    }
                    None => xxh3_128(value),
                }
            }
        }
    }

    /// Appends the text of the n-th value.
    pub fn append(&self, n: usize, out: &mut Vec<u8>) {
        let mut joiner = BlockBuffer::new(self.0.max_value_bytes(n));
        self.0.put_value(n, &mut joiner);
        out.extend_from_slice(&joiner.finish());
    }
}
