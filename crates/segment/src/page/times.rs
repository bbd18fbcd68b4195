//! Timestamps: delta-encoded, divided by their common divisor, and bit-packed in blocks of 128.
//!
//! ```text
//! times    12:00:00 12:00:01 12:00:03   in nanoseconds
//! first    12:00:00, scale 1,000,000,000
//! values   0 1 3    =>    deltas 0 1 2, in 2 bits each
//! ```
//!
//! Deltas that are much wider than the others of their block store their high bits as exceptions.
//!
//! `codec · first i64 · scale varint · block*`, with
//! `block := width u8 · exceptions u8 · packed low bits · (position u8 · high bits varint)*`.

use crate::error::{Corrupt, Section};
use crate::pack::{pack, packed_len, unpack_into, width_of};
use crate::page::codec;
use crate::wire::{Cursor, put_varint, varint_len};

/// Deltas per block. Each block has its own width; with 128 deltas the two header bytes hardly count.
pub(super) const BLOCK: usize = 128;

/// Encodes times in row order. They ascend within a stream but not across streams, so deltas wrap around.
pub(crate) fn encode(times: &[i64]) -> Vec<u8> {
    let first = times.iter().copied().min().unwrap_or(0);
    let offsets: Vec<u64> = times.iter().map(|time| time.wrapping_sub(first) as u64).collect();
    let scale = common_divisor(&offsets);
    let mut out = vec![codec::TIMES];
    out.extend_from_slice(&first.to_le_bytes());
    put_varint(&mut out, scale);
    let mut previous = 0_u64;
    let mut block = Vec::with_capacity(BLOCK);
    for offsets in offsets.chunks(BLOCK) {
        block.clear();
        for offset in offsets {
            let value = if scale == 1 { *offset } else { offset / scale };
            block.push(value.wrapping_sub(previous));
            previous = value;
        }
        put_block(&mut out, &block);
    }
    out
}

pub(crate) fn decode(page: &[u8], rows: usize) -> Result<Vec<i64>, Corrupt> {
    let mut cursor = Cursor::new(page, Section::Times);
    if cursor.u8()? != codec::TIMES {
        return Err(cursor.corrupt("unknown codec"));
    }
    let first = i64::from_le_bytes(cursor.array()?);
    let scale = cursor.varint()?;
    let mut times = Vec::with_capacity(rows);
    let mut block = [0; BLOCK];
    let mut time = first;
    while times.len() < rows {
        let block = &mut block[..BLOCK.min(rows - times.len())];
        read_block(page, &mut cursor, block)?;
        times.extend(block.iter().map(|delta| {
            time = time.wrapping_add(delta.wrapping_mul(scale) as i64);
            time
        }));
    }
    cursor.finish()?;
    Ok(times)
}

/// Greatest common divisor of all values; 1 if they are all zero.
fn common_divisor(values: &[u64]) -> u64 {
    let mut divisor = 0;
    for value in values {
        let mut a = divisor;
        let mut b = *value;
        while b != 0 {
            (a, b) = (b, a % b);
        }
        divisor = a;
        if divisor == 1 {
            break;
        }
    }
    divisor.max(1)
}

pub(super) fn put_block(out: &mut Vec<u8>, block: &[u64]) {
    let width = best_width(block);
    let low = low_mask(width);
    let exceptions = block.iter().filter(|value| **value > low).count();
    out.push(width as u8);
    out.push(exceptions as u8);
    pack(block.iter().map(|value| value & low), width, out);
    for (place, value) in block.iter().enumerate() {
        if *value > low {
            out.push(place as u8);
            put_varint(out, value >> width);
        }
    }
}

pub(super) fn read_block(page: &[u8], cursor: &mut Cursor<'_>, block: &mut [u64]) -> Result<(), Corrupt> {
    let count = block.len();
    let width = u32::from(cursor.u8()?);
    let exceptions = usize::from(cursor.u8()?);
    if width > 64 || exceptions > count {
        return Err(cursor.corrupt("block header out of range"));
    }
    // With the bytes behind the block, its last values take the fast way too.
    unpack_into(&page[page.len() - cursor.remaining()..], width, block);
    cursor.take(packed_len(count, width))?;
    for _ in 0..exceptions {
        let place = usize::from(cursor.u8()?);
        let high = cursor.varint()?;
        match block.get_mut(place) {
            Some(value) if width < 64 => *value |= high << width,
            _ => return Err(cursor.corrupt("exception out of range")),
        }
    }
    Ok(())
}

const fn low_mask(width: u32) -> u64 {
    if width == 0 { 0 } else { u64::MAX >> (64 - width) }
}

/// Width that needs the fewest bytes, including exceptions.
fn best_width(block: &[u64]) -> u32 {
    let mut counts = [0_usize; 65];
    for value in block {
        counts[width_of(*value) as usize] += 1;
    }
    let widest = counts.iter().rposition(|count| *count > 0).unwrap_or(0) as u32;
    let mut best = (usize::MAX, widest);
    for width in 0..=widest {
        let mut bytes = packed_len(block.len(), width);
        for wider in width + 1..=widest {
            bytes += counts[wider as usize] * (1 + varint_len(1 << (wider - width - 1)));
        }
        if bytes < best.0 {
            best = (bytes, width);
        }
    }
    best.1
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn check(times: &[i64]) -> usize {
        let page = encode(times);
        assert_eq!(decode(&page, times.len()).unwrap(), times);
        page.len()
    }

    #[test]
    fn regular_times_are_small() {
        let seconds: Vec<i64> = (0..1000).map(|i| 1_790_812_800_000_000_000 + i * 1_000_000_000).collect();
        assert!(check(&seconds) < 180);
        assert!(check(&[i64::MIN, i64::MAX, 0, -1, 0, 5]) < 100);
        check(&[]);
        check(&[7; 300]);
    }

    proptest! {
        #[test]
        fn times_round_trip(times in prop::collection::vec(any::<i64>(), 0..400), shift in 0_u32..63) {
            let times: Vec<i64> = times.iter().map(|time| time >> shift).collect();
            check(&times);
        }
    }
}
