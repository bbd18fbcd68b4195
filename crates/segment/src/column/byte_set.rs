//! The bytes that the values of a column can contain. Searches skip a column that lacks a byte of their needle.

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ByteSet(pub(super) [u8; 32]);

impl ByteSet {
    pub const fn has(&self, byte: u8) -> bool {
        self.0[byte as usize / 8] >> (byte % 8) & 1 != 0
    }

    pub(super) fn of(text: &[u8]) -> Self {
        // Setting bits directly would make each byte wait for the one before.
        let mut seen = [0_u8; 256];
        text.iter().for_each(|byte| seen[usize::from(*byte)] = 1);
        let mut set = Self::default();
        for (bits, seen) in set.0.iter_mut().zip(seen.as_chunks::<8>().0) {
            // Gathers the low bits of eight bytes in the highest one.
            *bits = (u64::from_le_bytes(*seen).wrapping_mul(0x0102_0408_1020_4080) >> 56) as u8;
        }
        set
    }

    pub(super) fn union(mut self, other: Self) -> Self {
        self.0.iter_mut().zip(other.0).for_each(|(own, other)| *own |= other);
        self
    }

    pub(super) const fn without(mut self, byte: u8) -> Self {
        self.0[byte as usize / 8] &= !(1 << (byte % 8));
        self
    }

    /// Adds the lower case of each upper-case ASCII letter.
    pub(super) fn with_lower_case(mut self) -> Self {
        // The letters are 1 to 26 of the 32 bytes that start at `@`, and of the next 32.
        for (place, letters) in [0xfe, 0xff, 0xff, 0x07].into_iter().enumerate() {
            self.0[12 + place] |= self.0[8 + place] & letters;
        }
        self
    }

    /// Length of the longest prefix whose bytes are all in the set.
    pub(super) fn run(&self, text: &[u8]) -> usize {
        text.iter().take_while(|byte| self.has(**byte)).count()
    }
}
