//! Dictionary of at most 256 texts: `codec · entries varint · (length · text)* · blob(code u8*)`. Codes are
//! whole bytes instead of packed bits, because zstd then finds their repetitions.

use foldhash::HashMap;

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::page::codec;
use crate::page::text::{Texts, TextsBuilder};
use crate::wire::{Cursor, put_bytes, put_varint};

const MAX_ENTRIES: usize = 256;

/// Comparing with this many entries is faster than hashing.
const FEW_ENTRIES: usize = 8;

/// Returns `None` unless each entry occurs at least twice on average.
pub(super) fn encode(values: &[&str], encoder: &mut Encoder) -> Option<Vec<u8>> {
    let mut places: HashMap<&str, u8> = HashMap::default();
    let mut entries = Vec::new();
    let mut codes = Vec::with_capacity(values.len());
    for value in values {
        let known = match entries.len() {
            ..=FEW_ENTRIES => entries.iter().position(|entry| entry == value).map(|code| code as u8),
            _ => places.get(value).copied(),
        };
        let code = match known {
            Some(code) => code,
            None => {
                let code = u8::try_from(entries.len()).ok()?;
                places.insert(value, code);
                entries.push(*value);
                code
            }
        };
        codes.push(code);
    }
    if entries.len() > values.len() / 2 {
        return None;
    }
    let mut out = vec![codec::TEXT_DICTIONARY];
    put_varint(&mut out, entries.len() as u64);
    for entry in entries {
        put_bytes(&mut out, entry.as_bytes());
    }
    encoder.put_blob(&mut out, &codes);
    Some(out)
}

pub(super) fn decode(
    body: &[u8],
    count: usize,
    section: Section,
    decoder: &mut Decoder,
) -> Result<Texts, Corrupt> {
    let mut cursor = Cursor::new(body, section);
    let entries = cursor.at_most(MAX_ENTRIES)?;
    let mut builder = TextsBuilder::with_capacity(entries, 0);
    for _ in 0..entries {
        builder.push(cursor.text()?);
    }
    let codes = decoder.blob(&mut cursor)?;
    if codes.len() != count
        || count > 0 && usize::from(codes.iter().fold(0, |most, code| *code.max(&most))) >= entries
    {
        return Err(cursor.corrupt("codes are missing or out of range"));
    }
    Ok(builder.finish(Some(codes.iter().map(|code| u32::from(*code)).collect())))
}
