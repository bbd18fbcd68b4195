//! Bit packing: integers of one width, stored without gaps, lowest bits first.
//!
//! With width 3, the values 1, 2, 3 become the bits `011 010 001`, read from right to left.

use crate::scan;

/// Number of bits needed to represent the value.
pub(crate) const fn width_of(value: u64) -> u32 {
    64 - value.leading_zeros()
}

/// Number of bytes that `count` packed values of `width` bits take.
pub(crate) const fn packed_len(count: usize, width: u32) -> usize {
    (count * width as usize).div_ceil(8)
}

/// Appends the packed values. Each must fit into `width` bits; `width` is at most 64.
pub(crate) fn pack(values: impl IntoIterator<Item = u64>, width: u32, out: &mut Vec<u8>) {
    let mut pending = 0_u64;
    let mut bits = 0;
    for value in values {
        debug_assert!(width_of(value) <= width);
        pending |= value << bits;
        bits += width;
        if bits >= 64 {
            out.extend_from_slice(&pending.to_le_bytes());
            bits -= 64;
            pending = value.unbounded_shr(width - bits);
        }
    }
    let left = (bits as usize).div_ceil(8);
    out.extend_from_slice(&pending.to_le_bytes()[..left]);
}

/// Calls `each` with every value. `bytes` must hold `packed_len(count, width)` bytes.
#[inline]
pub(crate) fn unpack(bytes: &[u8], width: u32, count: usize, mut each: impl FnMut(u64)) {
    if width == 0 {
        for _ in 0..count {
            each(0);
        }
        return;
    }
    let mask = u64::MAX >> (64 - width);
    for index in 0..count {
        each(read_at(bytes, index * width as usize, width) & mask);
    }
}

/// Like [`unpack`], but faster for many values.
pub(crate) fn unpack_into(bytes: &[u8], width: u32, values: &mut [u64]) {
    let mask = u64::MAX.unbounded_shr(64 - width);
    let step = width as usize;
    let done = UNPACKERS.get(step).map_or(0, |unpack| 8 * unpack(bytes, values.as_chunks_mut().0));
    for (index, value) in values.iter_mut().enumerate().skip(done) {
        *value = if width == 0 { 0 } else { read_at(bytes, index * step, width) & mask };
    }
}

type Unpacker = fn(&[u8], &mut [[u64; 8]]) -> usize;

macro_rules! unpackers {
    ($($width:literal)*) => { &[$(unpack_groups::<$width>),*] };
}

/// By width. Constant shifts make them twice as fast. Differences of 48 bits are three days in nanoseconds.
const UNPACKERS: &[Unpacker] = unpackers!(
    0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24
    25 26 27 28 29 30 31 32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48
);

/// Eight values end at a byte boundary, so all groups have the same offsets and shifts. Returns the number of groups
/// that it has unpacked: it leaves those near the end of the bytes.
fn unpack_groups<const WIDTH: usize>(bytes: &[u8], groups: &mut [[u64; 8]]) -> usize {
    for (number, group) in groups.iter_mut().enumerate() {
        let Some(window) = bytes.get(number * WIDTH..).and_then(<[u8]>::first_chunk::<56>) else {
            return number;
        };
        for (place, value) in group.iter_mut().enumerate() {
            let bit = place * WIDTH;
            *value = scan::load(window, bit / 8) >> (bit % 8) & ((1 << WIDTH) - 1);
        }
    }
    groups.len()
}

/// Reads at least `width` bits from bit offset `bit` on. Bits past the end are zero.
#[inline]
fn read_at(bytes: &[u8], bit: usize, width: u32) -> u64 {
    let at = bit / 8;
    let shift = (bit % 8) as u32;
    if shift + width <= 64
        && let Some(window) = bytes.get(at..).and_then(|rest| rest.first_chunk::<8>())
    {
        return u64::from_le_bytes(*window) >> shift;
    }
    let mut window = [0_u8; 16];
    for (to, from) in window.iter_mut().zip(bytes.get(at..).unwrap_or_default()) {
        *to = *from;
    }
    (u128::from_le_bytes(window) >> shift) as u64
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn values_round_trip(values in prop::collection::vec(any::<u64>(), 0..300), width in 0_u32..=64) {
            let mask = if width == 0 { 0 } else { u64::MAX >> (64 - width) };
            let values: Vec<u64> = values.iter().map(|value| value & mask).collect();
            let mut bytes = Vec::new();
            pack(values.iter().copied(), width, &mut bytes);
            prop_assert_eq!(bytes.len(), packed_len(values.len(), width));
            let mut back = Vec::new();
            unpack(&bytes, width, values.len(), |value| back.push(value));
            prop_assert_eq!(back, values);
        }
    }
}
