//! Helpers of the tests.

use std::cell::Cell;

use crate::memory::{HeldMemory, InflightLimitReached};

/// The bytes that a push may still reserve.
pub(crate) struct Room(Cell<usize>);

impl Room {
    pub(crate) fn of(bytes: usize) -> Self {
        Self(Cell::new(bytes))
    }
}

impl HeldMemory for Room {
    fn grow(&self, bytes: usize) -> Result<(), InflightLimitReached> {
        self.0.set(self.0.get().checked_sub(bytes).ok_or(InflightLimitReached)?);
        Ok(())
    }

    fn shrink(&self, bytes: usize) {
        self.0.set(self.0.get() + bytes);
    }
}

/// Runs a fuzz function over a corpus and mutations of it.
pub(crate) fn mutations(corpus: &[Vec<u8>], fuzz: fn(&[u8])) {
    larch_testkit::fuzz::mutations(&Vec::from_iter(corpus.iter().map(Vec::as_slice)), fuzz);
}

pub(crate) fn snappy_block(bytes: &[u8]) -> Vec<u8> {
    snap::raw::Encoder::new().compress_vec(bytes).unwrap()
}
