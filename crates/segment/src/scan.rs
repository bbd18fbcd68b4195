//! Scans text eight bytes at a time. Log lines have a number every dozen bytes, which is too often for `memchr`,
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

/// Sets the high bit of each byte from `low` to `high`, and no other bit. Both must be ASCII, and not 0.
#[inline]
pub(crate) const fn between(bytes: u64, low: u8, high: u8) -> u64 {
    let ascii = bytes & !HIGH_BITS;
    let from_low = ascii + (0x80 - low as u64) * ONES;
    let above_high = ascii + (0x7f - high as u64) * ONES;
    from_low & !above_high & !bytes & HIGH_BITS
}

#[inline]
pub(crate) const fn digits(bytes: u64) -> u64 {
    between(bytes, b'0', b'9')
}

/// Position of the first byte of a class, from `at` on. `class` works like [`between`].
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

/// Position behind the bytes of a class that begin at `at`.
#[inline]
pub(crate) fn skip(text: &[u8], at: usize, class: impl Fn(u64) -> u64) -> usize {
    find(text, at, |bytes| !class(bytes) & HIGH_BITS).unwrap_or(text.len())
}

/// Value of the `len` digits at `at`. There must be 1 to 19 of them.
#[inline]
pub(crate) fn number(text: &[u8], at: usize, len: usize) -> u64 {
    let head = len.min(8);
    let digits = (load(text, at) & (0x0f * ONES)) << (64 - 8 * head);
    // Combines neighbours to numbers of two, four and eight digits.
    let twos = (digits * 10 + (digits >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (twos * 100 + (twos >> 16)) & 0x0000_ffff_0000_ffff;
    let eight = (fours * 10_000 + (fours >> 32)) & 0xffff_ffff;
    text[at + head..at + len].iter().fold(eight, |number, digit| number * 10 + u64::from(digit - b'0'))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn agrees_with_a_loop_over_bytes(
            text in prop::collection::vec(prop_oneof![b'/'..=b':', any::<u8>()], 0..30),
        ) {
            for at in 0..=text.len() {
                let next = (at..text.len()).find(|at| text[*at].is_ascii_digit());
                prop_assert_eq!(find(&text, at, digits), next);
                let run = text[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
                prop_assert_eq!(skip(&text, at, digits), at + run);
            }
        }

        #[test]
        fn parses_numbers(before in ".{0,9}", digits in "[0-9]{1,19}", behind in ".{0,3}") {
            let text = format!("{before}{digits}{behind}");
            prop_assert_eq!(Ok(number(text.as_bytes(), before.len(), digits.len())), digits.parse());
        }
    }
}
