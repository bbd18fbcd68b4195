//! Finds numbers of payment cards by their issuer, length and check digit: `4111111111111111`, `3782 822463 10005`.
//!
//! One of 40 random ids of 16 digits passes these checks too. So the text before a number without groups can rule it out.

use std::ops::{Range, RangeInclusive};

use super::found::{Findings, Shape};
use super::values::{is_name_byte, is_quote};
use super::words::{is_in, split};

/// The lengths of numbers, with their first four digits.
const ISSUERS: [(usize, RangeInclusive<u16>); 21] = [
    // Diners Club.
    (14, 3000..=3059),
    (14, 3095..=3095),
    (14, 3600..=3699),
    (14, 3800..=3999),
    // American Express.
    (15, 3400..=3499),
    (15, 3700..=3799),
    // Mir, Mastercard, JCB and Visa.
    (16, 2200..=2204),
    (16, 2221..=2720),
    (16, 5100..=5599),
    (16, 3528..=3589),
    (16, 4000..=4999),
    // Maestro, Dankort, Verve and Elo.
    (16, 5018..=5020),
    (16, 5038..=5038),
    (16, 5060..=5099),
    (16, 5893..=5893),
    (16, 6304..=6304),
    (16, 6362..=6363),
    (16, 6759..=6763),
    // Discover, RuPay and UnionPay.
    (16, 6011..=6011),
    (16, 6060..=6299),
    (16, 6440..=6599),
];

/// A number after one of these words is an id, a time or a size.
const ID_WORDS: &str = "at bytes channel checksum correlation cursor date event guid hash id ids item job key \
    micros nanos nonce offset order parent post req request run seed seq sequence session size snowflake span task \
    thread time timestamp trace ts tweet tx txn uid us user uuid version";

/// Soon after one of these words, a number is a card unless it is called an id. A JSON number or a part of a path needs one.
const CARD_WORDS: &str = "account acct amex card cardholder cardno cardnum cardnumber cards cc ccn ccno ccnum ccnumber \
    credit creditcard debit mastercard number pan pay payment payments visa";

/// How far these words may be from the number.
const MAX_DISTANCE: usize = 64;

/// Diners Club has the shortest numbers.
const MIN_DIGITS: usize = 14;
const MAX_DIGITS: usize = 19;
/// A longer number is not joined with the next one, as in `/items/4000000000000001 200`.
const MAX_GROUP_DIGITS: usize = 8;

/// The last number without groups. The elements of a list share its verdict, so that the list is read only once.
#[derive(Default)]
struct Previous {
    start: usize,
    is_id: bool,
}

pub(super) fn find_cards(findings: &mut Findings<'_, '_>, rule: usize) {
    let text = findings.text;
    let belongs = |byte: u8| byte.is_ascii_digit() || is_gap(byte);
    let mut previous = Previous::default();
    // One of the bytes that this visits is in each number.
    let mut probe = MIN_DIGITS - 1;
    while probe < text.bytes.len() {
        if belongs(text.bytes[probe]) {
            let run = text.run_start(probe, belongs)..text.run_end(probe, belongs);
            probe = run.end;
            find_in_run(findings, run, rule, &mut previous);
        }
        probe += MIN_DIGITS;
    }
}

fn find_in_run(findings: &mut Findings<'_, '_>, run: Range<usize>, rule: usize, previous: &mut Previous) {
    let text = findings.text;
    let mut start = run.start;
    while start + MIN_DIGITS <= run.end {
        match card_end(findings, start) {
            Some(end) => {
                let has_groups = text.bytes[start..end].iter().copied().any(is_gap);
                if has_groups || !is_id(findings, start, previous) {
                    findings.add(start..end, rule, Shape::Loose);
                }
                start = end;
            }
            None => start = text.run_end(start, |byte| byte.is_ascii_digit()) + 1,
        }
    }
}

/// Returns the end of the longest card number that starts here.
fn card_end(findings: &Findings<'_, '_>, start: usize) -> Option<usize> {
    let text = findings.text;
    if is_joined(text.bytes[..start].iter().rev().copied()) {
        return None;
    }
    let mut digits = [0; MAX_DIGITS];
    let mut count = 0;
    let mut at = start;
    let mut found = None;
    loop {
        let end = text.run_end(at, |byte| byte.is_ascii_digit());
        let group = &text.bytes[at..end];
        // The last group of 19 digits has three, and that of 14 may have two.
        if group.len() < if count < 12 { 4 } else { 2 } || count + group.len() > MAX_DIGITS {
            return found;
        }
        digits[count..count + group.len()].copy_from_slice(group);
        count += group.len();
        let is_likely = || at > start || (count == 16 && follows_card_word(findings, start));
        if is_card(&digits[..count], is_likely) && !is_joined(text.bytes[end..].iter().copied()) {
            found = Some(end);
        }
        if !is_gap(text.byte(end)) || group.len() > MAX_GROUP_DIGITS {
            return found;
        }
        at = end + 1;
    }
}

/// Whether the text before a number shows that it is no card.
fn is_id(findings: &Findings<'_, '_>, start: usize, previous: &mut Previous) -> bool {
    let text = findings.text;
    let is_in_list = |byte: &u8| byte.is_ascii_digit() || is_quote(*byte) || b", ".contains(byte);
    let since = &text.bytes[previous.start..start];
    let list = start - since.iter().rev().take_while(|byte| is_in_list(byte)).count();
    let has_comma = text.bytes[list..start].contains(&b',');
    let is_id = if has_comma && list == previous.start && list > 0 {
        previous.is_id
    } else {
        follows_id_word(findings, if has_comma && text.before(list) == b'[' { list } else { start })
    };
    *previous = Previous { start, is_id };
    is_id
}

fn follows_id_word(findings: &Findings<'_, '_>, start: usize) -> bool {
    let near = &findings.text.bytes[start.saturating_sub(MAX_DISTANCE)..start];
    let gap = near.iter().rev().take_while(|byte| is_quote(**byte) || b" :=>#[(-_".contains(byte)).count();
    let (before, gap) = near.split_at(near.len() - gap);
    // A label or metadata has its name outside of the text.
    let before = if gap.len() == start { findings.name } else { before };
    let before = &before[before.len().saturating_sub(MAX_DISTANCE)..];
    let words = split(before);
    let is_json_number = gap.starts_with(b"\":") && !gap[1..].iter().copied().any(is_quote);
    let last = words.last().filter(|_| before.last().is_some_and(|byte| is_name_byte(*byte)));
    let last = last.map_or(&b""[..], |word| &before[word.clone()]);
    // `traceid`, but not `paid`.
    let stem = last.strip_suffix(b"id").or(last.strip_suffix(b"ID")).unwrap_or(last);
    if is_in("id ids", last) || (stem != last && is_in(ID_WORDS, stem)) {
        return true;
    }
    (is_in(ID_WORDS, last) || is_json_number || before.ends_with(b"/")) && !follows_card_word(findings, start)
}

/// A label or metadata has its name outside of the text.
fn follows_card_word(findings: &Findings<'_, '_>, start: usize) -> bool {
    let has_card_word = |text: &[u8]| {
        let near = &text[text.len().saturating_sub(MAX_DISTANCE)..];
        split(near).into_iter().any(|word| is_in(CARD_WORDS, &near[word]))
    };
    has_card_word(&findings.text.bytes[..start]) || has_card_word(findings.name)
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

/// Any issuer counts if groups or a word make a card likely. Without groups, 19 digits are more likely an id of 64 bits.
fn is_card(digits: &[u8], is_likely: impl FnOnce() -> bool) -> bool {
    let first = digits.iter().take(4).fold(0, |number, digit| number * 10 + u16::from(digit - b'0'));
    let is_issued = ISSUERS.iter().any(|(length, firsts)| *length == digits.len() && firsts.contains(&first));
    let is_possible = matches!(digits.len(), 16 | 19) && (4000..7000).contains(&first);
    (is_issued || is_possible) && luhn_sum(digits).is_multiple_of(10) && (is_issued || is_likely())
}

fn luhn_sum(digits: &[u8]) -> u32 {
    let mut sum = 0;
    for (place, digit) in digits.iter().rev().enumerate() {
        let value = u32::from(digit - b'0') << (place % 2);
        sum += value / 10 + value % 10;
    }
    sum
}
