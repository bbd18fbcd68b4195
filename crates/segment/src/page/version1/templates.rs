//! Pages of lines whose digits and hexadecimal words are in columns.

use foldhash::HashMap;

use crate::compress::{Decoder, MAX_PAGE_BYTES};
use crate::error::{Corrupt, Section};
use crate::notation::{Notation, Number};
use crate::pack::{packed_len, unpack, width_of};
use crate::texts::{SEPARATOR, Texts};
use crate::wire::Cursor;

const MAX_TEMPLATE_BYTES: usize = 1 << 20;
const MAX_COLUMNS: usize = 4096;
const MAX_VALUES: usize = 2 << 20;

/// The format of numbers that are stored with an additional leading 1.
const PREFIXED: u8 = 255;

/// The literal text before each slot with the slot's column, and the text behind the last one.
struct Template<'t> {
    slots: Vec<(&'t [u8], usize)>,
    end: &'t [u8],
}

pub(super) fn decode(cursor: &mut Cursor<'_>, rows: usize, decoder: &mut Decoder) -> Result<Texts, Corrupt> {
    let text = decoder.blob(&mut Cursor::new(cursor.bytes()?, Section::Lines))?;
    let text = text.strip_suffix(&[SEPARATOR]).filter(|text| text.len() < MAX_TEMPLATE_BYTES);
    let (templates, columns) =
        read_templates(text.ok_or(cursor.corrupt("templates are too long or unterminated"))?);
    let codes = decoder.blob(&mut Cursor::new(cursor.bytes()?, Section::Lines))?;
    let codes = codes.chunks(if templates.len() <= 256 { 1 } else { 2 });
    let used =
        codes.map(|code| templates.get(code.iter().rev().fold(0, |all, byte| all << 8 | usize::from(*byte))));
    let used = used.take(rows + 1).collect::<Option<Vec<_>>>().filter(|used| used.len() == rows);
    let used = used.ok_or(cursor.corrupt("templates of rows are missing or out of range"))?;
    if columns > MAX_COLUMNS || used.iter().map(|template| template.slots.len()).sum::<usize>() > MAX_VALUES {
        return Err(cursor.corrupt("too many columns or values"));
    }
    let mut counts = vec![0; columns];
    used.iter().flat_map(|template| &template.slots).for_each(|(_, column)| counts[*column] += 1);
    let mut columns = Vec::with_capacity(columns);
    let mut bytes = 0;
    for count in counts {
        let values = read_column(cursor, count, decoder)?;
        bytes += values.bytes.len();
        if bytes > MAX_PAGE_BYTES + MAX_VALUES {
            return Err(cursor.corrupt("lines are too large"));
        }
        columns.push((values, 0));
    }
    cursor.finish()?;
    let mut lines = Texts::with_capacity(rows, 0);
    for template in used {
        for (piece, column) in &template.slots {
            let (values, next) = &mut columns[*column];
            lines.bytes.extend_from_slice(piece);
            lines.bytes.extend_from_slice(values.get(*next));
            *next += 1;
        }
        lines.push(template.end);
        if lines.bytes.len() > MAX_PAGE_BYTES {
            return Err(cursor.corrupt("lines are too large"));
        }
    }
    Ok(lines)
}

/// Also returns the number of columns. Slots share one if they have the same mark, index and eight bytes before them.
fn read_templates(text: &[u8]) -> (Vec<Template<'_>>, usize) {
    let mut templates = Vec::new();
    let mut columns = HashMap::default();
    for mut rest in text.split(|byte| *byte == SEPARATOR) {
        let mut slots = Vec::new();
        while let Some(at) = memchr::memchr2(1, 2, rest) {
            let next = columns.len();
            slots.push((
                &rest[..at],
                *columns.entry((slots.len(), &rest[at.saturating_sub(8)..=at])).or_insert(next),
            ));
            rest = &rest[at + 1..];
        }
        templates.push(Template { slots, end: rest });
    }
    (templates, columns.len())
}

fn read_column(cursor: &mut Cursor<'_>, count: usize, decoder: &mut Decoder) -> Result<Texts, Corrupt> {
    let mut values = Texts::with_capacity(count, 0);
    match cursor.u8()? {
        3 => {
            let digits = cursor.at_most(2 * cursor.remaining())?.max(1);
            for _ in 0..count {
                let end = values.bytes.len() + digits;
                put_hex(&mut values.bytes, cursor.take(digits.div_ceil(2))?, false);
                values.bytes.truncate(end);
                values.end();
            }
        }
        4 => {
            let joined = decoder.blob(&mut Cursor::new(cursor.bytes()?, Section::Lines))?;
            values = Texts::separated(joined.into_owned(), count, Section::Lines)?;
        }
        encoding => {
            let format = cursor.u8()?;
            for digits in read_numbers(encoding, cursor, count)? {
                let start = values.bytes.len();
                let width = if format == PREFIXED { 0 } else { u16::from(format) };
                Notation::Decimal.print(Number { digits, format: width << 8 }, &mut values.bytes);
                if format == PREFIXED {
                    values.bytes.remove(start);
                }
                values.end();
            }
        }
    }
    Ok(values)
}

fn read_numbers(encoding: u8, cursor: &mut Cursor<'_>, count: usize) -> Result<Vec<u64>, Corrupt> {
    let mut numbers = Vec::with_capacity(count);
    match encoding {
        0 => {
            let least = cursor.varint()?;
            let width = cursor.at_most(64)? as u32;
            unpack(cursor.take(packed_len(count, width))?, width, count, |above| {
                numbers.push(least.wrapping_add(above))
            });
        }
        1 => {
            let entries = (0..cursor.at_most(16)?).map(|_| cursor.varint()).collect::<Result<Vec<_>, _>>()?;
            let width = width_of(entries.len().saturating_sub(1) as u64);
            unpack(cursor.take(packed_len(count, width))?, width, count, |code| {
                numbers.extend(entries.get(code as usize))
            });
        }
        2 => {
            let mut number = 0_u64;
            for _ in 0..cursor.count()? {
                number = number.wrapping_add(cursor.signed()? as u64);
                numbers.resize(numbers.len() + cursor.at_most(count - numbers.len())?, number);
            }
        }
        _ => return Err(cursor.corrupt("unknown kind of column")),
    }
    if numbers.len() == count { Ok(numbers) } else { Err(cursor.corrupt("numbers do not cover all rows")) }
}

/// Appends two digits for each byte.
pub(super) fn put_hex(out: &mut Vec<u8>, bytes: &[u8], is_upper: bool) {
    let digits = if is_upper { b"0123456789ABCDEF" } else { b"0123456789abcdef" };
    out.extend(
        bytes.iter().flat_map(|byte| [digits[usize::from(byte >> 4)], digits[usize::from(byte & 15)]]),
    );
}
