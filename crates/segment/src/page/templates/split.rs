//! Splits a line into its template and the values of its slots.

use crate::page::templates::block_buffer::BlockBuffer;
use crate::page::templates::{DIGITS_MARK, HEX_MARK};
use crate::scan;

/// Character classes of word bytes.
const DIGIT: u8 = 1;
const HEX_LETTER: u8 = 2;
const OTHER: u8 = 4;

static KINDS: [u8; 256] = kinds();

const fn kinds() -> [u8; 256] {
    let mut kinds = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        kinds[byte] = match byte as u8 {
            b'0'..=b'9' => DIGIT,
            b'a'..=b'f' => HEX_LETTER,
            b'g'..=b'z' | b'A'..=b'Z' | b'_' | 0x80.. => OTHER,
            _ => 0,
        };
        byte += 1;
    }
    kinds
}

/// Shorter hexadecimal words are mostly plain words, or numbers with a unit.
const MIN_HEX: usize = 8;

/// Position of a slot's value in its line.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SlotSpan {
    pub(crate) start: u32,
    pub(crate) end: u32,
    pub(crate) word: SlotWord,
}

/// The word that contains the value of a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SlotWord {
    /// The value is a whole word of digits.
    Number,
    /// The value is a whole hexadecimal word.
    Hex,
    /// The value is a run of digits in a longer word, such as `pod7x`.
    Mixed,
}

/// Stores the template of the line in `template`, and its values in `slots`. The line must not contain marks.
pub(super) fn split(line: &[u8], template: &mut BlockBuffer, slots: &mut Vec<SlotSpan>) {
    slots.clear();
    template.clear();
    template.reserve(line.len());
    let (mut copied, mut checked) = (0, 0);
    while let Some(mut start) = scan::find(line, copied, scan::digits) {
        let mut end = scan::skip(line, start, scan::digits);
        let around = kind_at(line, start.wrapping_sub(1)) | kind_at(line, end);
        let mut word = if around == 0 { SlotWord::Number } else { SlotWord::Mixed };
        if around == HEX_LETTER && start >= checked {
            let first =
                start - line[..start].iter().rev().take_while(|byte| matches!(byte, b'a'..=b'f')).count();
            checked = scan::skip(line, end, |bytes| scan::digits(bytes) | scan::between(bytes, b'a', b'f'));
            if checked - first >= MIN_HEX
                && kind_at(line, first.wrapping_sub(1)) | kind_at(line, checked) == 0
            {
                (start, end, word) = (first, checked, SlotWord::Hex);
            }
        }
        template.put_prefix(&line[copied..], start - copied);
        template.put(&[if word == SlotWord::Hex { HEX_MARK } else { DIGITS_MARK }]);
        slots.push(SlotSpan { start: start as u32, end: end as u32, word });
        copied = end;
    }
    template.put(&line[copied..]);
}

/// Whether the text can only occur in the literal text of templates, never over a slot.
pub(super) fn is_literal(text: &[u8]) -> bool {
    let kind = |byte: &u8| KINDS[usize::from(*byte)];
    let is_hex = |word: &[u8]| !word.is_empty() && word.iter().all(|byte| kind(byte) == HEX_LETTER);
    text.iter().all(|byte| *byte > HEX_MARK && kind(byte) != DIGIT)
        && !text.split(|byte| kind(byte) == 0).any(is_hex)
}

/// 0 for a separator, and outside of the line.
fn kind_at(line: &[u8], at: usize) -> u8 {
    line.get(at).map_or(0, |byte| KINDS[usize::from(*byte)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_numbers_and_whole_hexadecimal_words() {
        for (line, want) in [
            ("", ""),
            ("7", "#"),
            ("took 17.25ms on pod7x", "took #.#ms on pod#x"),
            ("ab34ef78 12cd56ab 12345678 abcdefab", "@ @ # abcdefab"),
            ("ab34ef7 xab34ef78 ab34ef78_ x1ab34ef78 ab34ef78A", "ab#ef# xab#ef# ab#ef#_ x#ab#ef# ab#ef#A"),
        ] {
            let mut template = BlockBuffer::default();
            split(line.as_bytes(), &mut template, &mut Vec::new());
            assert_eq!(
                template.as_bytes(),
                want.replace('#', "\x01").replace('@', "\x02").as_bytes(),
                "{line}"
            );
        }
    }
}
