//! Random numbers. Code gets the generator as an argument, so that a simulator can repeat a run.

use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// A random number generator that several tasks share. Equal seeds give equal numbers.
#[derive(Debug)]
pub struct Random(Mutex<StdRng>);

impl Random {
    /// Creates a generator with a seed from the operating system.
    #[expect(clippy::disallowed_methods, reason = "the only source of real randomness")]
    pub fn from_system() -> Self {
        Self(Mutex::new(rand::make_rng()))
    }

    pub fn from_seed(seed: u64) -> Self {
        Self(Mutex::new(StdRng::seed_from_u64(seed)))
    }

    pub fn next_u64(&self) -> u64 {
        self.0.lock().random()
    }

    pub fn next_u128(&self) -> u128 {
        self.0.lock().random()
    }

    /// Returns a number below `bound`, or 0 if the bound is 0.
    pub fn below(&self, bound: u64) -> u64 {
        if bound == 0 {
            return 0;
        }
        self.0.lock().random_range(0..bound)
    }

    /// Returns a time between `base` and `base * (1 + share)`, so that periodic work of many processes does not
    /// coincide.
    pub fn jitter(&self, base: Duration, share: f64) -> Duration {
        let factor: f64 = self.0.lock().random();
        base + base.mul_f64(share.clamp(0.0, 1.0) * factor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_gives_the_same_numbers_again() {
        let draw = |random: Random| [random.next_u64(), random.below(10), random.next_u64()];
        assert_eq!(draw(Random::from_seed(7)), draw(Random::from_seed(7)));
        assert_ne!(draw(Random::from_seed(7)), draw(Random::from_seed(8)));
        assert_ne!(draw(Random::from_system()), draw(Random::from_system()));
    }

    #[test]
    fn bounds_hold() {
        let random = Random::from_seed(1);
        assert_eq!(random.below(0), 0);
        for _ in 0..1000 {
            assert!(random.below(3) < 3);
            let jittered = random.jitter(Duration::from_secs(10), 0.1);
            assert!((10.0..=11.0).contains(&jittered.as_secs_f64()));
        }
    }
}
