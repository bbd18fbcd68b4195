//! Scans text eight bytes at a time. Log lines have a quote every dozen bytes, which is too often for `memchr`,
//! and a loop over single bytes mispredicts the end of each one.

const ONES: u64 = 0x0101_0101_0101_0101;
const HIGH_BITS: u64 = 0x80 * ONES;

/// Eight bytes from `at` on, the first in the lowest bits. Bytes past the end are 0.
#[inline]
pub(crate) fn load(text: &[u8], at: usize) -> u64 {
    let rest = text.get(at..).unwrap_or_default();
    match (rest.first_chunk(), text.last_chunk()) {
        (Some(bytes), _) => u64::from_le_bytes(*bytes),
        (None, Some(last)) => u64::from_le_bytes(*last).unbounded_shr(64 - 8 * rest.len() as u32),
        (None, None) => rest.iter().rev().fold(0, |bytes, byte| bytes << 8 | u64::from(*byte)),
    }
}

/// Sets the high bit of each byte below `limit`, and no other bit. The limit must be ASCII.
#[inline]
pub(crate) const fn below(bytes: u64, limit: u8) -> u64 {
    !((bytes & !HIGH_BITS) + (0x80 - limit as u64) * ONES) & !bytes & HIGH_BITS
}

/// Like [`below`], for the bytes that equal `byte`.
#[inline]
pub(crate) const fn equal(bytes: u64, byte: u8) -> u64 {
    below(bytes ^ (byte as u64 * ONES), 1)
}

/// Position of the first byte of a class, from `at` on. `class` works like [`below`]. If it has 0, it finds the end too.
#[inline]
pub(crate) fn find(text: &[u8], mut at: usize, class: impl Fn(u64) -> u64) -> Option<usize> {
    while at < text.len() {
        let found = class(load(text, at));
        if found != 0 {
            return Some(at + found.trailing_zeros() as usize / 8);
        }
        at += 8;
    }
    None
}
