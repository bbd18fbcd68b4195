//! Lines as templates. Numbers and hexadecimal ids are taken out of each line and stored in columns; the rest
//! is the line's *template*, which many lines share.
//!
//! ```text
//! GET /cart took 17ms trace=4bf92f3577b34da6       template 0: GET /cart took #ms trace=@
//! GET /cart took 9ms trace=00f067aa0ba902b7        template 0
//! retry 3                                          template 1: retry #
//!
//! column 0 (took #)    17 9
//! column 1 (trace=@)   4bf92f3577b34da6 00f067aa0ba902b7
//! column 2 (retry #)   3
//! ```
//!
//! Request logs shrink to half of what zstd makes of them, and a search reads only the templates and the
//! columns that can contain the needle.
//!
//! `codec · length · blob((template · NUL)*) · length · blob(template of each row: u8, or u16 if there are
//! more than 256) · column*`. In a template, byte 1 marks a run of digits (`#` above) and byte 2 a
//! hexadecimal word (`@`).
//!
//! Columns are not listed. A reader derives them from the templates: two slots share a column if they have
//! the same kind, the same position among the slots of their template, and the same 8 bytes in front.

mod block_buffer;
mod column;
mod decode;
mod encode;
mod encoded_column;
mod page_templates;
mod search;
mod split;
mod view;

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::ops::Range;

use crate::scan;

pub(crate) use decode::{TemplateLines, decode};
pub(crate) use encode::encode;
pub use page_templates::PageTemplates;
pub(crate) use split::{SlotSpan, SlotWord};
pub use view::{NumberFormat, SlotColumns, SlotValues};

/// Bytes that mark slots in a template. Lines that contain them are stored as plain text.
const DIGITS_MARK: u8 = 1;
const HEX_MARK: u8 = 2;

/// Event of splitting lines. Each template is reported once, before its first line.
#[derive(Clone, Copy)]
pub(crate) enum Split<'a> {
    Template(&'a [u8]),
    Line { line: &'a [u8], template: usize, slots: &'a [SlotSpan] },
}

#[inline]
pub(crate) const fn is_mark(byte: u8) -> bool {
    matches!(byte, DIGITS_MARK | HEX_MARK)
}

/// Kind of values that a slot holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SlotKind {
    /// Maximal run of decimal digits.
    Digits,
    /// Whole word of at least eight characters from `0-9a-f`, with both digits and letters.
    Hex,
}

impl SlotKind {
    const fn of_mark(mark: u8) -> Self {
        if mark == HEX_MARK { Self::Hex } else { Self::Digits }
    }

    const fn holds(self, byte: u8) -> bool {
        byte.is_ascii_digit() || (matches!(self, Self::Hex) && matches!(byte, b'a'..=b'f'))
    }

    /// Length of the prefix that can belong to such a slot. The byte after a slot never can.
    fn run(self, text: &[u8]) -> usize {
        text.iter().take_while(|byte| self.holds(**byte)).count()
    }
}

/// Text with slots. There is one piece of text more than there are slots.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Template {
    /// Text with a mark byte for each slot.
    text: Vec<u8>,
    slots: Vec<Slot>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Slot {
    kind: SlotKind,
    column: usize,
    /// Offset of the mark in the text.
    at: u32,
}

/// Number of bytes before a slot that decide which column it uses.
const CONTEXT: usize = 8;

/// Limits for a page: size of all templates, number of columns, and number of values. Useful pages stay far
/// below, and malicious ones cannot make a reader allocate gigabytes.
const MAX_TEMPLATE_BYTES: usize = 1 << 20;
const MAX_COLUMNS: usize = 4096;
const MAX_VALUES: usize = 2 << 20;

/// Assigns a column to each slot of each template.
#[derive(Default)]
struct ColumnPlan {
    columns: HashMap<ColumnKey, usize, BuildHasherDefault<KeyHasher>>,
    kinds: Vec<SlotKind>,
    /// By position of the slot: the last key and its column. Templates of a page are similar, so this saves most lookups.
    recent: Vec<(ColumnKey, usize)>,
}

/// Kind and position of a slot, and the bytes before it with their length.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ColumnKey(u128);

impl ColumnKey {
    /// `piece` is the literal text before the slot. A template has far fewer than 2^32 slots.
    fn new(kind: SlotKind, number: usize, text: &[u8], piece: Range<usize>) -> Self {
        let len = piece.len().min(CONTEXT);
        let context = scan::load(text, piece.end - len) & u64::MAX.unbounded_shr(64 - 8 * len as u32);
        let rest = (number as u64) << 8 | (len as u64) << 1 | u64::from(kind == SlotKind::Hex);
        Self(u128::from(rest) << 64 | u128::from(context))
    }
}

impl Hash for ColumnKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0 as u64);
        state.write_u64((self.0 >> 64) as u64);
    }
}

/// Fast hasher for keys of columns and templates. An attacker who provokes collisions only
/// slows down pages of the own tenant.
#[derive(Default)]
struct KeyHasher(u64);

impl Hasher for KeyHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64((*byte).into()));
    }

    fn write_u64(&mut self, number: u64) {
        // The odd number nearest to 2^64 divided by the golden ratio.
        self.0 = (self.0.rotate_left(26) ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
}

impl ColumnPlan {
    fn template(&mut self, text: &[u8]) -> Template {
        let slots = Vec::with_capacity(self.recent.len().min(text.len() / 2));
        let mut template = Template { text: text.to_vec(), slots };
        let mut piece_start = 0;
        while let Some(at) =
            scan::find(text, piece_start, |bytes| scan::between(bytes, DIGITS_MARK, HEX_MARK))
        {
            let kind = SlotKind::of_mark(text[at]);
            let number = template.slots.len();
            let key = ColumnKey::new(kind, number, text, piece_start..at);
            let column = match self.recent.get(number) {
                Some((known, column)) if *known == key => *column,
                _ => self.column(kind, number, key),
            };
            // All templates together have at most 1 MiB.
            template.slots.push(Slot { kind, column, at: at as u32 });
            piece_start = at + 1;
        }
        template
    }

    fn column(&mut self, kind: SlotKind, number: usize, key: ColumnKey) -> usize {
        let next = self.kinds.len();
        let column = *self.columns.entry(key).or_insert(next);
        if column == next {
            self.kinds.push(kind);
        }
        match self.recent.get_mut(number) {
            Some(recent) => *recent = (key, column),
            None => self.recent.push((key, column)),
        }
        column
    }
}

impl Template {
    /// Size of the literal text.
    fn text_len(&self) -> usize {
        self.text.len() - self.slots.len()
    }

    /// Literal text before slot `number`; the last piece follows the last slot.
    fn piece(&self, number: usize) -> &[u8] {
        let start = number.checked_sub(1).map_or(0, |before| self.slots[before].at as usize + 1);
        let end = self.slots.get(number).map_or(self.text.len(), |slot| slot.at as usize);
        &self.text[start..end]
    }

    fn pieces(&self) -> impl Iterator<Item = &[u8]> {
        (0..=self.slots.len()).map(|number| self.piece(number))
    }
}

#[cfg(test)]
mod tests;
