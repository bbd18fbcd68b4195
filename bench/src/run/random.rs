//! Random values from a seed. The algorithm is fixed here, so that no update of a dependency changes the workloads.

use std::cell::Cell;
use std::f64::consts::TAU;

/// The generator SplitMix64. It draws through a shared reference, so that calls can be nested.
pub(crate) struct Random(Cell<u64>);

impl Random {
    /// Each batch has its own sequence, so that batches can be made in any order.
    pub(crate) fn new(seed: u64, batch: usize) -> Self {
        Self(Cell::new(mix(mix(seed) ^ batch as u64)))
    }

    fn bits(&self) -> u64 {
        self.0.set(self.0.get().wrapping_add(0x9e37_79b9_7f4a_7c15));
        mix(self.0.get())
    }

    /// Uniform above 0 and below 1.
    fn fraction(&self) -> f64 {
        ((self.bits() >> 12) as f64 + 0.5) / (1_u64 << 52) as f64
    }

    pub(crate) fn below(&self, bound: usize) -> usize {
        ((u128::from(self.bits()) * bound as u128) >> 64) as usize
    }

    /// Below `bound`, with the same chance for each order of magnitude.
    pub(crate) fn skewed(&self, bound: usize) -> usize {
        (((bound + 1) as f64).powf(self.fraction()) as usize).clamp(1, bound) - 1
    }

    pub(crate) fn pick<T: Copy>(&self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    /// Prefers the first items.
    pub(crate) fn pick_skewed<T: Copy>(&self, items: &[T]) -> T {
        items[self.skewed(items.len())]
    }

    pub(crate) fn text(&self, alphabet: &[u8], len: usize) -> String {
        (0..len).map(|_| char::from(self.pick(alphabet))).collect()
    }

    pub(crate) fn hex(&self, len: usize) -> String {
        self.text(b"0123456789abcdef", len)
    }

    /// A log-normal latency.
    pub(crate) fn latency(&self, median: f64) -> f64 {
        let normal = (-2.0 * self.fraction().ln()).sqrt() * (TAU * self.fraction()).cos();
        median * normal.exp()
    }
}

fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
