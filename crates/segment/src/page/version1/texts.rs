//! Pages of metadata values and levels.

use std::borrow::Cow;

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::notation::{Notation, Number};
use crate::pack::{packed_len, unpack};
use crate::page::version1::lines;
use crate::page::version1::templates::put_hex;
use crate::page::{codec, times};
use crate::texts::{Texts, Values};
use crate::wire::Cursor;

pub(crate) fn encode<'a>(values: impl Iterator<Item = &'a [u8]>, encoder: &mut Encoder) -> Vec<u8> {
    [&[codec::TEXT_STRINGS], lines::encode(values, encoder).as_slice()].concat()
}

pub(crate) fn decode(
    page: &[u8],
    count: usize,
    section: Section,
    decoder: &mut Decoder,
) -> Result<Values<'static>, Corrupt> {
    let mut cursor = Cursor::new(page, section);
    let mut entries = Texts::with_capacity(0, 0);
    let mut codes = None;
    match cursor.u8()? {
        codec::TEXT_STRINGS => entries = lines::decode(cursor.rest(), count, section, decoder)?,
        codec::TEXT_CONSTANT => {
            entries.push(cursor.rest());
            codes = Some(vec![0; count]);
        }
        codec::TEXT_DICTIONARY => {
            for _ in 0..cursor.at_most(256)? {
                entries.push(cursor.bytes()?);
            }
            let bytes = decoder.blob(&mut cursor)?;
            if bytes.len() != count || bytes.iter().any(|code| usize::from(*code) >= entries.len()) {
                return Err(cursor.corrupt("codes are missing or out of range"));
            }
            codes = Some(bytes.iter().map(|code| u32::from(*code)).collect());
        }
        codec::TEXT_INTEGERS => read_decimals(&mut cursor, count, 0, &mut entries)?,
        codec::TEXT_DECIMALS => {
            let scale = cursor.at_most(15)? as u16;
            read_decimals(&mut cursor, count, scale, &mut entries)?;
        }
        codec::TEXT_HEX => {
            let is_upper = cursor.at_most(1)? == 1;
            let len = cursor.count()?;
            for _ in 0..count {
                put_hex(&mut entries.bytes, cursor.take(len)?, is_upper);
                entries.end();
            }
        }
        codec::TEXT_UUID => {
            for _ in 0..count {
                for len in [4, 2, 2, 2, 6] {
                    put_hex(&mut entries.bytes, cursor.take(len)?, false);
                    entries.bytes.push(b'-');
                }
                entries.bytes.pop();
                entries.end();
            }
        }
        _ => return Err(cursor.corrupt("unknown codec")),
    }
    cursor.finish()?;
    Ok(Values { entries: Cow::Owned(entries), codes: codes.map(Cow::Owned) })
}

fn read_decimals(cursor: &mut Cursor<'_>, count: usize, scale: u16, out: &mut Texts) -> Result<(), Corrupt> {
    let mut numbers = Vec::new();
    if cursor.at_most(1)? == 1 {
        numbers = times::decode(cursor.rest(), count)
            .map_err(|_| cursor.corrupt("ascending numbers do not decode"))?;
    } else {
        let least = cursor.signed()?;
        let width = cursor.at_most(64)? as u32;
        let packed = cursor.take(packed_len(count, width))?;
        unpack(packed, width, count, |above| numbers.push(least.wrapping_add(above as i64)));
    }
    for number in numbers {
        out.bytes.extend((number < 0).then_some(b'-'));
        Notation::Decimal.print(Number { digits: number.unsigned_abs(), format: scale }, &mut out.bytes);
        out.end();
    }
    Ok(())
}
