//! Masks: lines in which the digit `0` replaces everything that is sure to vary.
//!
//! | line | mask |
//! |---|---|
//! | `order 17 took 3ms` | `order 0 took 0` |
//! | `level=info msg="order 17" user=ann` | `level=0 msg="order 0" user=0` |
//! | `{"msg":"order 17","id":1}` | `0⏎order 0⏎0` |
//! | `{"status":200,"user":"ann"}` | `{"status":0,"user":0}` |
//! | `failed⏎  at Shop.pay` | `failed⏎0` |
//!
//! The placeholder is a digit so that a skeleton with placeholders in its slots is a valid line, with the mask of its rows.
//! A line feed (`⏎`) only separates a placeholder from its neighbour, and is not part of the pattern.

use std::ops::Range;

use super::pairs::{find_message, is_json, split_pairs};

pub(super) const PLACEHOLDER: &[u8] = b"0";

/// The placeholder of patterns. LogQL's pattern filters use the same one.
pub(super) const WILDCARD: &[u8] = b"<_>";

/// A placeholder replaces the rest of a longer mask. Grafana shows about half as much.
const MAX_MASK_BYTES: usize = 512;

/// Longer words are data. The names of Java classes are shorter.
const MAX_WORD_BYTES: usize = 160;

/// Replaces `mask` by that of the line. `fields` are the names of fields with a message, the most important first.
pub(super) fn mask_line(line: &[u8], fields: &[String], mask: &mut Vec<u8>) {
    mask.clear();
    let is_whole = match split_pairs(line) {
        None => mask_words(line, mask),
        Some(pairs) => match find_message(line, &pairs, fields) {
            Some(message) if is_json(line) => {
                mask.extend_from_slice(PLACEHOLDER);
                mask.push(b'\n');
                mask_words(&line[message], mask);
                false
            }
            message => {
                // A pattern filter would match the closing brace inside such a value, and miss the line.
                let is_open =
                    |value: &[u8]| is_json(line) && (value.starts_with(b"[") || value.contains(&b'}'));
                let ends_open = pairs.last().is_some_and(|pair| is_open(&line[pair.value.clone()]));
                let mut text = Vec::with_capacity(line.len());
                let mut copied = 0;
                for value in pairs.into_iter().map(|pair| pair.value) {
                    if !value.is_empty() && !message.as_ref().is_some_and(|kept| value.contains(&kept.start))
                    {
                        text.extend_from_slice(&line[copied..value.start]);
                        text.extend_from_slice(PLACEHOLDER);
                        copied = value.end;
                    }
                }
                text.extend_from_slice(if ends_open { &[] } else { &line[copied..] });
                mask_words(&text, mask)
            }
        },
    };
    if !is_whole {
        mask.push(b'\n');
        mask.extend_from_slice(PLACEHOLDER);
    }
}

/// Appends the first line of the text. Returns whether that was all of it.
fn mask_words(text: &[u8], mask: &mut Vec<u8>) -> bool {
    let mut at = 0;
    while at < text.len() {
        if mask.len() >= MAX_MASK_BYTES || matches!(&text[at..], [b'\n', ..] | [b'\\', b'n', ..]) {
            return false;
        }
        let word = &text[at..word_end(text, at)];
        if word.is_empty() {
            mask.push(text[at]);
            at += 1;
            continue;
        }
        // A pattern filter would refuse `<init>` as a named capture.
        let varies =
            word.len() > MAX_WORD_BYTES || word.iter().any(u8::is_ascii_digit) || mask.last() == Some(&b'<');
        mask.extend_from_slice(if varies { PLACEHOLDER } else { word });
        at += word.len();
    }
    true
}

/// Returns `start` if no word begins there. Names, addresses, paths and times are single words.
fn word_end(text: &[u8], start: usize) -> usize {
    if text[start] == b':' {
        return start;
    }
    let is_in_word = |byte: &&u8| matches!(**byte, b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' | b'-' | b'.' | b':' | b'/' | 0x80..);
    start + text[start..].iter().take_while(is_in_word).count()
}

/// The words of a mask, including placeholders.
pub(super) fn find_words(mask: &[u8]) -> Vec<Range<usize>> {
    let mut words = Vec::new();
    let mut at = 0;
    while at < mask.len() {
        let end = word_end(mask, at);
        if at < end {
            words.push(at..end);
        }
        at = end.max(at + 1);
    }
    words
}

/// Writes a mask as a pattern. Placeholders with only white space between them become one wildcard.
pub(super) fn render(mask: &[u8]) -> Vec<u8> {
    let mut pattern: Vec<u8> = Vec::with_capacity(mask.len());
    for byte in mask.iter().filter(|byte| **byte != b'\n') {
        if [*byte] != *PLACEHOLDER {
            pattern.push(*byte);
        } else if pattern.trim_ascii_end().ends_with(WILDCARD) {
            pattern.truncate(pattern.trim_ascii_end().len());
        } else {
            pattern.extend_from_slice(WILDCARD);
        }
    }
    pattern
}
