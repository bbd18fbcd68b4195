//! Lengths of the lines, so that volumes need not decode them.
//!
//! `codec · least varint · block*`. The blocks are those of [`times`], and hold each length minus the least one.

use crate::error::{Corrupt, Section};
use crate::page::codec;
use crate::page::times::{self, BLOCK};
use crate::wire::{Cursor, put_varint};

pub(crate) fn encode(lengths: &[u32]) -> Vec<u8> {
    let least = lengths.iter().copied().min().unwrap_or(0);
    let mut out = vec![codec::LENGTHS];
    put_varint(&mut out, u64::from(least));
    let mut block = Vec::with_capacity(BLOCK);
    for lengths in lengths.chunks(BLOCK) {
        block.clear();
        block.extend(lengths.iter().map(|length| u64::from(length - least)));
        times::put_block(&mut out, &block);
    }
    out
}

pub(crate) fn decode(page: &[u8], rows: usize) -> Result<Vec<u32>, Corrupt> {
    let mut cursor = Cursor::new(page, Section::Lengths);
    if cursor.u8()? != codec::LENGTHS {
        return Err(cursor.corrupt("unknown codec"));
    }
    let least = cursor.u32()?;
    let mut lengths = Vec::with_capacity(rows);
    let mut block = [0; BLOCK];
    while lengths.len() < rows {
        let block = &mut block[..BLOCK.min(rows - lengths.len())];
        times::read_block(page, &mut cursor, block)?;
        lengths.extend(block.iter().map(|above| least.wrapping_add(*above as u32)));
    }
    cursor.finish()?;
    Ok(lengths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_round_trip() {
        let mostly_short: Vec<u32> =
            (0..1000).map(|row| if row % 97 == 0 { 16 << 20 } else { 80 + row % 13 }).collect();
        for lengths in [&[0][..], &[7; 300], &mostly_short] {
            let page = encode(lengths);
            assert_eq!(decode(&page, lengths.len()).unwrap(), lengths);
            assert!(decode(&page, lengths.len() + BLOCK).is_err());
            assert!(page.len() < 8 + lengths.len(), "{} bytes", page.len());
        }
    }
}
