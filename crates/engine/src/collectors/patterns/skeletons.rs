//! Masks the rows of a chunk without rebuilding their lines: rows with the same skeleton and message have the same mask.

use std::collections::{BTreeMap, BTreeSet};

use larch_segment::{Decoder, Fields, ReadError, Skeleton, SkeletonKind, Values};

use super::mask::{PLACEHOLDER, find_words, mask_line};
use super::pairs::{find_message, split_pairs};

/// A template with fewer constant words, such as `▯ [▯] ▯ ▯`, fits unrelated statements. Only its lines tell them apart.
const MIN_TEMPLATE_WORDS: usize = 3;

/// Rows of one chunk with equal keys have equal masks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct MaskKey {
    skeleton: u32,
    /// Entry in the column of the message, or 0.
    message: u32,
}

pub(super) struct SkeletonMasks<'a> {
    message_fields: &'a [String],
    /// By skeleton.
    examples: Vec<Example>,
    skeleton_of_rows: &'a [u32],
    message_of_rows: Vec<u32>,
    /// By column.
    messages: BTreeMap<u32, Values<'a>>,
}

/// A skeleton with placeholders in its slots.
struct Example {
    line: Vec<u8>,
    message: Option<MessageSlot>,
    needs_lines: bool,
}

#[derive(Clone, Copy)]
struct MessageSlot {
    /// Position of the placeholder in the example.
    offset: usize,
    column: u32,
}

impl<'a> SkeletonMasks<'a> {
    /// Decodes only the columns of messages.
    pub(super) fn read(
        fields: Fields<'a>,
        message_fields: &'a [String],
        decoder: &mut Decoder,
    ) -> Result<Self, ReadError> {
        let examples: Vec<Example> =
            fields.skeletons().map(|skeleton| Example::of(skeleton, message_fields)).collect();
        let columns: BTreeSet<u32> = examples.iter().filter_map(|one| Some(one.message?.column)).collect();
        let skeleton_of_rows = fields.of_rows();
        let mut message_of_rows = vec![0; skeleton_of_rows.len()];
        let mut messages = BTreeMap::new();
        for column in columns {
            let values = fields.values(column, decoder)?;
            let has_column = fields.users(column);
            let rows = (0..skeleton_of_rows.len()).filter(|row| has_column[skeleton_of_rows[*row] as usize]);
            for (value, row) in rows.enumerate() {
                if examples[skeleton_of_rows[row] as usize].message.is_some_and(|slot| slot.column == column)
                {
                    message_of_rows[row] = values.codes.as_ref().map_or(value as u32, |codes| codes[value]);
                }
            }
            messages.insert(column, values);
        }
        Ok(Self { message_fields, examples, skeleton_of_rows, message_of_rows, messages })
    }

    /// `None` if the mask needs the line.
    pub(super) fn key(&self, row: usize) -> Option<MaskKey> {
        let key = MaskKey { skeleton: self.skeleton_of_rows[row], message: self.message_of_rows[row] };
        (!self.examples[key.skeleton as usize].needs_lines).then_some(key)
    }

    /// Replaces `mask` by that of the rows with this key.
    pub(super) fn write_mask(&self, key: MaskKey, mask: &mut Vec<u8>) {
        let Example { line, message, .. } = &self.examples[key.skeleton as usize];
        let Some(MessageSlot { offset, column }) = *message else {
            return mask_line(line, self.message_fields, mask);
        };
        let message = self.messages[&column].entries.get(key.message as usize);
        let line = [&line[..offset], message, &line[offset + PLACEHOLDER.len()..]].concat();
        mask_line(&line, self.message_fields, mask);
    }
}

impl Example {
    fn of(skeleton: Skeleton<'_>, message_fields: &[String]) -> Self {
        let mut line = Vec::new();
        let mut slots = Vec::new();
        let mut columns = skeleton.columns();
        for piece in skeleton.pieces() {
            line.extend_from_slice(piece);
            if let Some(column) = columns.next() {
                slots.push(MessageSlot { offset: line.len(), column });
                line.extend_from_slice(PLACEHOLDER);
            }
        }
        let text = split_pairs(&line).and_then(|pairs| find_message(&line, &pairs, message_fields));
        let is_message = |slot: &MessageSlot| text == Some(slot.offset..slot.offset + PLACEHOLDER.len());
        let message = slots.iter().copied().find(is_message);
        let needs_lines = matches!(skeleton.kind(), SkeletonKind::Text)
            && !slots.is_empty()
            && count_constant_words(&line, message_fields) < MIN_TEMPLATE_WORDS;
        Self { line, message, needs_lines }
    }
}

fn count_constant_words(line: &[u8], message_fields: &[String]) -> usize {
    let mut mask = Vec::new();
    mask_line(line, message_fields, &mut mask);
    let is_letter = |byte: &u8| byte.is_ascii_alphabetic() || !byte.is_ascii();
    find_words(&mask).into_iter().filter(|word| mask[word.clone()].iter().any(is_letter)).count()
}
