//! Public view of templates and columns, for queries that need parts of lines only.
//!
//! A template is a line without its numbers and ids: `took 12 ms` has one slot, with the value `12`. A *column*
//! here holds the values of slots within one page.

use std::borrow::Cow;

use xxhash_rust::xxh3::xxh3_128;

use crate::page::templates::block_buffer::BlockBuffer;
use crate::page::templates::column::{Column, PLAIN, PREFIXED};
use crate::page::templates::decode::TemplateLines;

/// The values of the slots in the [`PageTemplates`](crate::PageTemplates), column by column.
#[derive(Debug, Clone, Copy)]
pub struct SlotColumns<'a>(pub(crate) &'a TemplateLines);

impl<'a> SlotColumns<'a> {
    /// Number of columns.
    pub fn columns(&self) -> usize {
        self.0.columns.len()
    }

    /// Column of each slot. Panics if the template does not exist.
    pub fn columns_of(&self, template: usize) -> impl Iterator<Item = usize> + use<'a> {
        self.0.templates[template].slots.iter().map(|slot| slot.column)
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

    /// `None` if the values are not numbers.
    pub fn number_format(&self) -> Option<NumberFormat> {
        let (Column::Numbers { format, .. } | Column::Entries { format, .. }) = self.0 else { return None };
        Some(match *format {
            PLAIN => NumberFormat::Plain,
            PREFIXED => NumberFormat::AfterLeadingOne,
            fixed => NumberFormat::Fixed(fixed),
        })
    }

    /// The n-th value, if the values are numbers.
    #[inline]
    pub fn number(&self, n: usize) -> Option<u64> {
        match self.0 {
            Column::Numbers { values, .. } => Some(values[n]),
            Column::Entries { known, codes, .. } => Some(known[usize::from(codes[n])]),
            Column::Hex { .. } | Column::Text(_) => None,
        }
    }

    /// All values. Empty if they are not numbers.
    pub fn numbers(&self) -> Cow<'a, [u64]> {
        match self.0 {
            Column::Numbers { values, .. } => values.into(),
            _ => (0..self.count()).map_while(|n| self.number(n)).collect(),
        }
    }

    /// For a column with few distinct values: their count, and for each value a dictionary code in `0..count`.
    pub fn codes(&self) -> Option<(usize, &'a [u8])> {
        let Column::Entries { known, codes, .. } = self.0 else { return None };
        Some((known.len(), codes))
    }

    /// Identifies the meaning of [`SlotValues::key`]: columns with the same format have equal keys for equal
    /// values.
    pub fn key_format(&self) -> u32 {
        match self.0 {
            Column::Numbers { format, .. } | Column::Entries { format, .. } => u32::from(*format),
            Column::Text(_) => 1 << 8,
            // Bits 0 to 7 are the number format, bit 8 marks text and bit 9 hex. The cast is safe: a page has far
            // fewer than 2^31 bytes of lines.
            Column::Hex { digits, .. } => 1 << 9 | (*digits as u32) << 10,
        }
    }

    /// Identifies the n-th value among columns of the same format: the value itself, or a 128-bit hash of it.
    pub fn key(&self, n: usize) -> u128 {
        match self.0 {
            Column::Numbers { values, .. } => u128::from(values[n]),
            Column::Entries { known, codes, .. } => u128::from(known[usize::from(codes[n])]),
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
        let mut buffer = BlockBuffer::new(self.0.max_value_bytes(n));
        self.0.put_value(n, &mut buffer);
        out.extend_from_slice(&buffer.finish());
    }
}
