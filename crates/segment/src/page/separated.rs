//! Page of lines without NUL bytes: `codec · blob((line · NUL)*)`. The separators take next to no space, as
//! zstd encodes them together with the repeated start of the next line.

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::page::codec;
use crate::page::plain::PlainLinesBuf;
use crate::wire::Cursor;

pub(crate) fn encode(joined: &[u8], encoder: &mut Encoder) -> Vec<u8> {
    let mut out = vec![codec::LINES_SEPARATED];
    encoder.put_blob(&mut out, joined);
    out
}

pub(crate) fn decode(
    body: &[u8],
    rows: usize,
    section: Section,
    decoder: &mut Decoder,
) -> Result<PlainLinesBuf, Corrupt> {
    let mut cursor = Cursor::new(body, section);
    let bytes = decoder.blob(&mut cursor)?.into_owned();
    PlainLinesBuf::separated(bytes, rows, section)
}
