//! Open-addressing hash table from hashes to item numbers, used for rows, streams and label texts.
//!
//! It stores 32 bits of each hash and the number, 12 bytes per item on average, but not the items:
//! [`HashIndex::find`] asks its caller whether a candidate is equal.

/// Maps hashes to item numbers. The items live in columns of the caller.
#[derive(Debug, Clone, Default)]
pub(crate) struct HashIndex {
    /// Low 32 bits of the hash, called the tag, and the item number plus one. A second value of 0 marks an
    /// empty slot.
    slots: Vec<(u32, u32)>,
    filled: usize,
}

/// Initial number of slots.
const MIN_SLOTS: usize = 64;

impl HashIndex {
    pub(crate) fn memory_bytes(&self) -> usize {
        self.slots.capacity() * size_of::<(u32, u32)>()
    }

    /// Whether the next insertion makes the table grow.
    fn is_full(&self) -> bool {
        // At most three quarters full, which keeps probe sequences short.
        (self.filled + 1) * 4 > self.slots.len() * 3
    }

    /// Loads the slots of these hashes into the CPU cache. The CPU overlaps the cache misses of this loop, which it
    /// cannot do between lookups.
    pub(crate) fn prefetch(&self, hashes: impl Iterator<Item = u64>) {
        if !self.slots.is_empty() {
            // The XOR has no meaning. With `black_box`, it keeps the compiler from removing the loads.
            std::hint::black_box(
                hashes.fold(0, |tags, hash| tags ^ self.slots[self.home_slot(hash as u32)].0),
            );
        }
    }

    /// Returns the first number whose stored hash matches and for which `is_same` holds.
    pub(crate) fn find(&self, hash: u64, mut is_same: impl FnMut(u32) -> bool) -> Option<u32> {
        if self.slots.is_empty() {
            return None;
        }
        let tag = hash as u32;
        let mut slot = self.home_slot(tag);
        loop {
            let (stored_tag, number) = self.slots[slot];
            // An empty slot ends the search. The table always has one.
            let number = number.checked_sub(1)?;
            if stored_tag == tag && is_same(number) {
                return Some(number);
            }
            slot = (slot + 1) & (self.slots.len() - 1);
        }
    }

    /// Inserts a number below `u32::MAX`.
    pub(crate) fn insert(&mut self, hash: u64, number: u32) {
        if self.is_full() {
            self.grow();
        }
        self.put(hash as u32, number + 1);
        self.filled += 1;
    }

    fn grow(&mut self) {
        let slots = (self.slots.len() * 2).max(MIN_SLOTS);
        let before = std::mem::replace(&mut self.slots, vec![(0, 0); slots]);
        self.put_all(&before);
    }

    fn put_all(&mut self, slots: &[(u32, u32)]) {
        for (tag, number) in slots {
            if *number != 0 {
                self.put(*tag, *number);
            }
        }
    }

    fn put(&mut self, tag: u32, number: u32) {
        let mut slot = self.home_slot(tag);
        while self.slots[slot].1 != 0 {
            slot = (slot + 1) & (self.slots.len() - 1);
        }
        self.slots[slot] = (tag, number);
    }

    /// Preferred slot of a hash. The number of slots is a power of two.
    fn home_slot(&self, tag: u32) -> usize {
        tag as usize & (self.slots.len() - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inserted_numbers_are_found() {
        let mut table = HashIndex::default();
        let hash = |number: u32| u64::from(number % 50) << 32 | u64::from(number / 3);
        for number in 0..1000 {
            table.insert(hash(number), number);
        }
        for number in 0..1000 {
            assert_eq!(table.find(hash(number), |found| found == number), Some(number));
        }
        assert_eq!(table.find(u64::MAX, |_| true), None);
        assert!(table.memory_bytes() <= 1000 * 22);
    }
}
