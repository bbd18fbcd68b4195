//! Decimal fractions with a fixed number of digits after the point: `codec · digits u8 · numbers`. The point
//! is dropped and the rest is encoded like integers: `1.25 0.50` becomes 2 digits and `125 50`.

use crate::error::{Corrupt, Section};
use crate::page::codec;
use crate::page::text::integers::{print_digits, put_numbers, read_numbers};
use crate::page::text::{Texts, TextsBuilder};
use crate::wire::Cursor;

/// With more digits, hardly any number fits 64 bits.
const MAX_DIGITS: usize = 15;

pub(super) fn encode(values: &[&str]) -> Option<Vec<u8>> {
    let (_, fraction) = values.first()?.split_once('.')?;
    let digits = fraction.len();
    if digits == 0 || digits > MAX_DIGITS {
        return None;
    }
    let mut numbers = Vec::with_capacity(values.len());
    let mut text = String::new();
    for value in values {
        let number = parse(value, digits)?;
        text.clear();
        print(&mut text, number, digits);
        if text != *value {
            return None;
        }
        numbers.push(number);
    }
    let mut out = vec![codec::TEXT_DECIMALS, digits as u8];
    put_numbers(&mut out, &numbers);
    Some(out)
}

pub(super) fn decode(body: &[u8], count: usize, section: Section) -> Result<Texts, Corrupt> {
    let mut cursor = Cursor::new(body, section);
    let digits = usize::from(cursor.u8()?);
    if digits == 0 || digits > MAX_DIGITS {
        return Err(cursor.corrupt("number of digits out of range"));
    }
    let mut builder = TextsBuilder::with_capacity(count, 0);
    for number in read_numbers(&mut cursor, count)? {
        print(&mut builder.entries, number, digits);
        builder.end();
    }
    Ok(builder.finish(None))
}

fn parse(text: &str, digits: usize) -> Option<i64> {
    let (whole, fraction) = text.split_once('.')?;
    if fraction.len() != digits {
        return None;
    }
    let unsigned = whole.strip_prefix('-');
    let whole: u64 = unsigned.unwrap_or(whole).parse().ok()?;
    let fraction: u64 = fraction.parse().ok()?;
    let magnitude = whole.checked_mul(10_u64.pow(digits as u32))?.checked_add(fraction)?;
    if unsigned.is_some() { 0_i64.checked_sub_unsigned(magnitude) } else { i64::try_from(magnitude).ok() }
}

fn print(out: &mut String, number: i64, digits: usize) {
    if number < 0 {
        out.push('-');
    }
    let scale = 10_u64.pow(digits as u32);
    let magnitude = number.unsigned_abs();
    print_digits(out, magnitude / scale, 1);
    out.push('.');
    print_digits(out, magnitude % scale, digits);
}
