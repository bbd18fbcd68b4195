//! Finds numbers of payment cards by their issuer, length and check digit: `4111111111111111`, `3782 822463 10005`.

use std::ops::Range;

use super::found::{Findings, Shape};
use crate::unescape::Unescaped;

/// Diners Club has the shortest numbers.
const MIN_DIGITS: usize = 14;
const MAX_DIGITS: usize = 19;

pub(super) fn find_cards(findings: &mut Findings<'_, '_>, rule: usize) {
    let text = findings.text;
    let belongs = |byte: u8| byte.is_ascii_digit() || is_gap(byte);
    // One of the bytes that this visits is in each number.
    let mut probe = MIN_DIGITS - 1;
    while probe < text.bytes.len() {
        if belongs(text.bytes[probe]) {
            let run = text.run_start(probe, belongs)..text.run_end(probe, belongs);
            probe = run.end;
            find_in_run(findings, run, rule);
        }
        probe += MIN_DIGITS;
    }
}

fn find_in_run(findings: &mut Findings<'_, '_>, run: Range<usize>, rule: usize) {
    let (text, mut start) = (findings.text, run.start);
    while start + MIN_DIGITS <= run.end {
        match card_end(text, start) {
            Some(end) => {
                findings.add(start..end, rule, Shape::Loose);
                start = end;
            }
            None => start = text.run_end(start, |byte| byte.is_ascii_digit()) + 1,
        }
    }
}

/// Returns the end of the longest card number that starts here.
fn card_end(text: &Unescaped<'_>, start: usize) -> Option<usize> {
    if is_joined(text.bytes[..start].iter().rev().copied()) {
        return None;
    }
    let (mut digits, mut count) = ([0; MAX_DIGITS], 0);
    let (mut at, mut found) = (start, None);
    loop {
        let end = text.run_end(at, |byte| byte.is_ascii_digit());
        let group = &text.bytes[at..end];
        // The last group of 19 digits has three, and that of 14 may have two.
        if group.len() < if count < 12 { 4 } else { 2 } || count + group.len() > MAX_DIGITS {
            return found;
        }
        digits[count..count + group.len()].copy_from_slice(group);
        count += group.len();
        if is_card(&digits[..count], at > start) && !is_joined(text.bytes[end..].iter().copied()) {
            found = Some(end);
        }
        if !is_gap(text.byte(end)) {
            return found;
        }
        at = end + 1;
    }
}

/// A form sends a blank as a plus sign.
fn is_gap(byte: u8) -> bool {
    matches!(byte, b' ' | b'-' | b'+')
}

/// Whether a number with these neighbours on one side, from the nearest on, is part of an id or a fraction.
fn is_joined(mut neighbours: impl Iterator<Item = u8>) -> bool {
    let next = neighbours.next();
    let mut word = neighbours.take_while(u8::is_ascii_alphanumeric).peekable();
    match next {
        Some(b'.') => word.peek().is_some_and(u8::is_ascii_digit),
        Some(b'-') => word.peek().is_some() && word.all(|byte| byte.is_ascii_hexdigit()),
        _ => next.is_some_and(|byte| byte.is_ascii_alphanumeric()),
    }
}

/// Without groups, 19 digits are more likely an id of 64 bits.
fn is_card(digits: &[u8], has_groups: bool) -> bool {
    let is_issued = match (digits.len(), digits) {
        (14, [b'3', b'0' | b'6' | b'8' | b'9', ..]) | (15, [b'3', b'4' | b'7', ..]) => true,
        (16, [b'4'..=b'6', ..] | [b'2', b'2'..=b'7', ..] | [b'3', b'5', ..]) => true,
        (19, [b'4' | b'6', ..]) => has_groups,
        _ => false,
    };
    is_issued && luhn_sum(digits).is_multiple_of(10)
}

fn luhn_sum(digits: &[u8]) -> u32 {
    let mut sum = 0;
    for (place, digit) in digits.iter().rev().enumerate() {
        let value = u32::from(digit - b'0') << (place % 2);
        sum += value / 10 + value % 10;
    }
    sum
}
