//! The templates of a column: literal text with slots. Each slot takes its values from a column below.

use std::ops::Range;
use std::sync::OnceLock;

use xxhash_rust::xxh3::xxh3_128;

use crate::column::blobs::{HeadReader, PageBuffers, Pages};
use crate::column::integers::{self, Integers};
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::once::once;
use crate::split::{MAX_COLUMNS, SkeletonKind, Slot, Split};
use crate::wire::{put_bytes, put_varint};

/// Readers accept this many slots in all templates of a column. Writers stay below it, because they limit the values.
const MAX_SLOTS: usize = 2 << 20;

#[derive(Debug)]
pub(crate) struct Templates {
    entries: Vec<Entry>,
    slots: Vec<Slot>,
    /// The number of values in each column below.
    pub(crate) counts: Vec<usize>,
    codes: Integers,
    decoded: OnceLock<Vec<u32>>,
    users: OnceLock<Users>,
}

/// The templates that use each column.
#[derive(Debug)]
struct Users {
    /// By column: the end of its part of the list.
    ends: Vec<u32>,
    templates: Vec<u32>,
}

/// Ranges are in the head, except that of the slots.
#[derive(Debug)]
struct Entry {
    kind: SkeletonKind,
    values: u32,
    text: Range<u32>,
    slots: Range<u32>,
    /// Kind, text and the positions of the slots.
    identity: Range<u32>,
}

/// A line without its values: `{"status":▯,"user":"▯"}`. It uses each column at most once.
#[derive(Debug, Clone, Copy)]
pub struct Skeleton<'c> {
    entry: &'c Entry,
    head: &'c [u8],
    pub(super) slots: &'c [Slot],
}

pub(super) fn put(split: &Split<'_>, out: &mut PageBuffers<'_>) {
    let mut uses = vec![0; split.templates.len()];
    split.codes.iter().for_each(|code| uses[*code as usize] += 1);
    put_varint(&mut out.head, split.columns.len() as u64);
    put_varint(&mut out.head, split.templates.len() as u64);
    for (template, uses) in split.templates.iter().zip(uses) {
        put_varint(&mut out.head, uses);
        out.head.push(template.kind as u8);
        put_bytes(&mut out.head, &template.text);
        put_varint(&mut out.head, template.slots.len() as u64);
        let mut at = 0;
        for slot in &template.slots {
            put_varint(&mut out.head, u64::from(slot.at - std::mem::replace(&mut at, slot.at)));
        }
        template.slots.iter().for_each(|slot| put_varint(&mut out.head, slot.column.into()));
    }
    integers::put(split.codes.iter().map(|code| i64::from(*code)), out);
}

impl Templates {
    pub(super) fn read(head: &mut HeadReader<'_>, count: usize) -> Result<Self, Corrupt> {
        let mut counts = vec![0; head.cursor.at_most(MAX_COLUMNS.min(head.cursor.remaining()))?];
        let templates = head.cursor.at_most(count.min(head.cursor.remaining()))?;
        let mut entries = Vec::with_capacity(templates);
        let mut slots = Vec::new();
        // By column: the last template that used it.
        let mut users = vec![usize::MAX; counts.len()];
        let mut left = count;
        for number in 0..templates {
            let entry = read_entry(head, left, &mut slots)?;
            left -= entry.values as usize;
            for slot in &mut slots[entry.slots.start as usize..] {
                slot.column = head.cursor.u32()?;
                match users.get_mut(slot.column as usize) {
                    Some(user) if *user != number => *user = number,
                    _ => return Err(head.cursor.corrupt("a column is unknown, or twice in a template")),
                }
                counts[slot.column as usize] += entry.values as usize;
            }
            entries.push(entry);
        }
        if left > 0 {
            return Err(head.cursor.corrupt("templates do not cover all values"));
        }
        Ok(Self {
            entries,
            slots,
            counts,
            codes: Integers::read(head)?,
            decoded: OnceLock::new(),
            users: OnceLock::new(),
        })
    }

    pub(crate) const fn len(&self) -> usize {
        self.entries.len()
    }

    /// Panics if the template does not exist.
    #[inline]
    pub(crate) fn get<'c>(&'c self, number: usize, head: &'c [u8]) -> Skeleton<'c> {
        let entry = &self.entries[number];
        Skeleton { entry, head, slots: &self.slots[entry.slots.start as usize..entry.slots.end as usize] }
    }

    pub(crate) fn iter<'c>(&'c self, head: &'c [u8]) -> impl ExactSizeIterator<Item = Skeleton<'c>> {
        (0..self.len()).map(move |number| self.get(number, head))
    }

    /// The template of each value. Each template occurs as often as the head says.
    pub(crate) fn codes(&self, pages: &Pages, decoder: &mut Decoder) -> Result<&[u32], ReadError> {
        let codes = once(&self.decoded, || {
            let count = self.entries.iter().map(|entry| entry.values as usize).sum();
            let codes = self.codes.decode_codes(count, self.len(), pages, decoder)?;
            if self.len() > 1 {
                // Neighbours often have the same template. With a single counter, each would wait for the one before.
                let mut uses = vec![[0; 4]; self.len()];
                codes.iter().enumerate().for_each(|(at, code)| uses[*code as usize][at % 4] += 1);
                if uses
                    .iter()
                    .zip(&self.entries)
                    .any(|(uses, entry)| uses.iter().sum::<u32>() != entry.values)
                {
                    return Err(pages.corrupt("uses of templates do not match their counts").into());
                }
            }
            Ok::<_, ReadError>(codes)
        });
        codes.map(Vec::as_slice)
    }

    /// By template: whether it uses the column.
    pub(crate) fn users(&self, column: u32) -> Vec<bool> {
        let Users { ends, templates } = self.users.get_or_init(|| self.list_users());
        let start = column.checked_sub(1).map_or(0, |before| ends[before as usize]);
        let mut users = vec![false; self.len()];
        for number in &templates[start as usize..ends[column as usize] as usize] {
            users[*number as usize] = true;
        }
        users
    }

    fn list_users(&self) -> Users {
        let mut next = vec![0; self.counts.len()];
        self.slots.iter().for_each(|slot| next[slot.column as usize] += 1);
        let mut sum = 0;
        for count in &mut next {
            sum += std::mem::replace(count, sum);
        }
        let mut templates = vec![0; self.slots.len()];
        for (number, entry) in (0..).zip(&self.entries) {
            for slot in &self.slots[entry.slots.start as usize..entry.slots.end as usize] {
                templates[next[slot.column as usize] as usize] = number;
                next[slot.column as usize] += 1;
            }
        }
        Users { ends: next, templates }
    }
}

/// Reads a template up to its columns.
fn read_entry(head: &mut HeadReader<'_>, max_values: usize, slots: &mut Vec<Slot>) -> Result<Entry, Corrupt> {
    let values = head.cursor.at_most(max_values)? as u32;
    let start = head.offset() as u32;
    let first_slot = slots.len() as u32;
    let kind = SkeletonKind::ALL[head.cursor.at_most(SkeletonKind::ALL.len() - 1)?];
    let text = head.range()?;
    let mut at = 0;
    for _ in 0..head.cursor.at_most(MAX_SLOTS - slots.len())? {
        at += head.cursor.at_most(text.len() - at)?;
        slots.push(Slot { at: at as u32, column: 0 });
    }
    let text = text.start as u32..text.end as u32;
    let slots = first_slot..slots.len() as u32;
    Ok(Entry { kind, values, text, slots, identity: start..head.offset() as u32 })
}

impl<'c> Skeleton<'c> {
    pub const fn kind(self) -> SkeletonKind {
        self.entry.kind
    }

    /// The number of rows with this skeleton.
    pub const fn rows(self) -> u32 {
        self.entry.values
    }

    /// The literal text before, between and after the slots.
    pub fn pieces(self) -> impl Iterator<Item = &'c [u8]> {
        (0..=self.slots.len()).map(move |number| self.piece(number))
    }

    /// The literal text before a slot. The last piece follows the last slot. Panics if there is no such piece.
    #[inline]
    pub fn piece(self, number: usize) -> &'c [u8] {
        let start = number.checked_sub(1).map_or(0, |before| self.slots[before].at as usize);
        let text = self.text();
        &text[start..self.slots.get(number).map_or(text.len(), |slot| slot.at as usize)]
    }

    /// The column of each slot.
    pub fn columns(self) -> impl ExactSizeIterator<Item = u32> + use<'c> {
        self.slots.iter().map(|slot| slot.column)
    }

    /// Panics if the slot does not exist.
    pub fn column(self, slot: usize) -> u32 {
        self.slots[slot].column
    }

    /// All pieces, joined.
    #[inline]
    pub fn text(self) -> &'c [u8] {
        &self.head[self.entry.text.start as usize..self.entry.text.end as usize]
    }

    /// A hash of the kind and the pieces. It identifies the skeleton across chunks.
    pub fn key(self) -> u128 {
        xxh3_128(&self.head[self.entry.identity.start as usize..self.entry.identity.end as usize])
    }

    /// The head from the first piece on. Copies of a fixed length may read beyond the last piece.
    #[inline]
    pub(super) fn padded_text(self) -> &'c [u8] {
        &self.head[self.entry.text.start as usize..]
    }
}
