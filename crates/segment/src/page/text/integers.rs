//! Decimal integers in canonical form, which print back to the same text.
//!
//! `codec · 0 · minimum signed varint · width u8 · bit-packed distances to it`, or `codec · 1 · page of
//! times` if they ascend.

use crate::error::{Corrupt, Section};
use crate::pack::{pack, packed_len, unpack, width_of};
use crate::page::text::{Texts, TextsBuilder};
use crate::page::{codec, times};
use crate::wire::{Cursor, put_signed};

const PACKED: u8 = 0;
const ASCENDING: u8 = 1;

const MAX_U64_DIGITS: usize = 20;

pub(super) fn encode(values: &[&str]) -> Option<Vec<u8>> {
    let numbers: Vec<i64> = values.iter().map(|value| parse(value)).collect::<Option<_>>()?;
    let mut out = vec![codec::TEXT_INTEGERS];
    put_numbers(&mut out, &numbers);
    Some(out)
}

pub(super) fn decode(body: &[u8], count: usize, section: Section) -> Result<Texts, Corrupt> {
    let mut builder = TextsBuilder::with_capacity(count, 0);
    for number in read_numbers(&mut Cursor::new(body, section), count)? {
        if number < 0 {
            builder.entries.push('-');
        }
        print_digits(&mut builder.entries, number.unsigned_abs(), 1);
        builder.end();
    }
    Ok(builder.finish(None))
}

/// Appends the number with leading zeros up to `min_digits`, which is at most 20: 7 and 3 give `007`.
pub(super) fn print_digits(out: &mut String, mut number: u64, min_digits: usize) {
    let mut digits = [b'0'; MAX_U64_DIGITS];
    let mut start = MAX_U64_DIGITS;
    while number > 0 {
        start -= 1;
        digits[start] += (number % 10) as u8;
        number /= 10;
    }
    out.extend(digits[start.min(MAX_U64_DIGITS - min_digits)..].iter().map(|digit| char::from(*digit)));
}

/// Parses the integer if printing it gives the same text. `007` and `-0` do not.
fn parse(text: &str) -> Option<i64> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let is_canonical = match digits.as_bytes() {
        [b'0'] => digits.len() == text.len(),
        [b'1'..=b'9', ..] => true,
        _ => false,
    };
    if is_canonical { text.parse().ok() } else { None }
}

/// Appends the numbers, which must be the end of the page.
pub(super) fn put_numbers(out: &mut Vec<u8>, numbers: &[i64]) {
    if numbers.is_sorted() {
        out.push(ASCENDING);
        out.extend_from_slice(&times::encode(numbers));
        return;
    }
    let least = numbers.iter().copied().min().unwrap_or(0);
    let above = |number: &i64| number.wrapping_sub(least) as u64;
    let width = numbers.iter().map(|number| width_of(above(number))).max().unwrap_or(0);
    out.push(PACKED);
    put_signed(out, least);
    out.push(width as u8);
    pack(numbers.iter().map(above), width, out);
}

pub(super) fn read_numbers(cursor: &mut Cursor<'_>, count: usize) -> Result<Vec<i64>, Corrupt> {
    match cursor.u8()? {
        ASCENDING => {
            times::decode(cursor.rest(), count).map_err(|_| cursor.corrupt("ascending numbers do not decode"))
        }
        PACKED => {
            let least = cursor.signed()?;
            let width = u32::from(cursor.u8()?);
            if width > 64 {
                return Err(cursor.corrupt("bit width out of range"));
            }
            let packed = cursor.take(packed_len(count, width))?;
            cursor.finish()?;
            let mut numbers = Vec::with_capacity(count);
            unpack(packed, width, count, |above| numbers.push(least.wrapping_add(above as i64)));
            Ok(numbers)
        }
        _ => Err(cursor.corrupt("unknown encoding of numbers")),
    }
}
