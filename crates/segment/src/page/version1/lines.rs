//! Pages of lines: separated by NUL, with their lengths, or as templates.

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::page::codec;
use crate::page::version1::templates;
use crate::texts::Texts;
use crate::wire::{Cursor, put_bytes, put_varint};

pub(crate) fn encode<'a>(lines: impl Iterator<Item = &'a [u8]>, encoder: &mut Encoder) -> Vec<u8> {
    let mut lengths = Vec::new();
    let mut joined = Vec::new();
    for line in lines {
        put_varint(&mut lengths, line.len() as u64);
        joined.extend_from_slice(line);
    }
    let mut part = Vec::new();
    let mut out = vec![codec::LINES_SIZED];
    encoder.put_blob(&mut part, &lengths);
    put_bytes(&mut out, &part);
    encoder.put_blob(&mut out, &joined);
    out
}

pub(crate) fn decode(
    page: &[u8],
    rows: usize,
    section: Section,
    decoder: &mut Decoder,
) -> Result<Texts, Corrupt> {
    let mut cursor = Cursor::new(page, section);
    match cursor.u8()? {
        codec::LINES_SEPARATED => Texts::separated(decoder.blob(&mut cursor)?.into_owned(), rows, section),
        codec::LINES_SIZED => {
            let lengths = decoder.blob(&mut Cursor::new(cursor.bytes()?, section))?;
            let joined = decoder.blob(&mut cursor)?;
            let mut lengths = Cursor::new(&lengths, section);
            let mut joined = Cursor::new(&joined, section);
            let mut lines = Texts::with_capacity(rows, joined.remaining() + rows);
            for _ in 0..rows {
                lines.push(joined.take(lengths.u32()? as usize)?);
            }
            lengths.finish()?;
            joined.finish().map(|()| lines)
        }
        codec::LINES_TEMPLATES if section == Section::Lines => templates::decode(&mut cursor, rows, decoder),
        _ => Err(cursor.corrupt("unknown codec")),
    }
}
