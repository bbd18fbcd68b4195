//! How much a test does: little in `cargo test`, and much in `cargo xtask soak`.
//!
//! | variable | effect |
//! |---|---|
//! | `LARCH_SOAK=1` | tests use their long sizes and seeds |
//! | `LARCH_SEEDS=17` or `LARCH_SEEDS=100..200` | tests use these seeds instead of their own |
//!
//! ```
//! use larch_testkit::soak;
//!
//! for seed in soak::seeds(10, 1000) {
//!     // A panic in this loop prints `LARCH_SEEDS=3`, which repeats it.
//!     assert!(seed < u64::MAX);
//! }
//! ```

use std::ops::Range;

use parking_lot::Mutex;

const SOAK: &str = "LARCH_SOAK";
const SEEDS: &str = "LARCH_SEEDS";

/// Whether this is a long run.
pub fn is_on() -> bool {
    variable(SOAK).is_some()
}

/// Returns `long` in a soak, and otherwise `quick`.
pub fn size<T>(quick: T, long: T) -> T {
    if is_on() { long } else { quick }
}

/// The first `quick` seeds, or the first `long` ones in a soak.
pub fn seeds(quick: u64, long: u64) -> Seeds {
    Seeds { remaining: chosen_seeds().unwrap_or(0..size(quick, long)), current: None }
}

/// The seed that the environment names, if it names only one. A test may show its log then, and must not expect that
/// every kind of fault happens.
pub fn replayed_seed() -> Option<u64> {
    chosen_seeds().filter(|seeds| seeds.end == seeds.start + 1).map(|seeds| seeds.start)
}

/// An iterator that prints its current seed if the loop panics.
#[derive(Debug)]
pub struct Seeds {
    remaining: Range<u64>,
    current: Option<RunningSeed>,
}

impl Seeds {
    /// Calls `check` for each seed, on all cores. Returns the number of seeds.
    pub fn check_in_parallel(self, check: impl Fn(u64) + Sync) -> u64 {
        let count = self.remaining.end - self.remaining.start;
        let remaining = Mutex::new(self.remaining);
        let next = || remaining.lock().next().map(RunningSeed);
        std::thread::scope(|scope| {
            for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
                scope.spawn(|| {
                    while let Some(seed) = next() {
                        check(seed.0);
                    }
                });
            }
        });
        count
    }
}

impl Iterator for Seeds {
    type Item = u64;

    fn next(&mut self) -> Option<u64> {
        let seed = self.remaining.next();
        self.current = seed.map(RunningSeed);
        seed
    }
}

#[derive(Debug)]
struct RunningSeed(u64);

impl Drop for RunningSeed {
    #[expect(clippy::print_stdout, reason = "the test harness shows it with the failure")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("repeat this failure with {SEEDS}={}", self.0);
        }
    }
}

fn chosen_seeds() -> Option<Range<u64>> {
    let text = variable(SEEDS)?;
    Some(parse_seeds(&text).unwrap_or_else(|| panic!("{SEEDS}={text} is neither like 17 nor like 100..200")))
}

/// Refuses an empty range, with which every test would pass.
fn parse_seeds(text: &str) -> Option<Range<u64>> {
    let Some((first, end)) = text.split_once("..") else {
        let seed: u64 = text.parse().ok()?;
        return Some(seed..seed.checked_add(1)?);
    };
    let seeds = first.parse().ok()?..end.parse().ok()?;
    (!seeds.is_empty()).then_some(seeds)
}

#[expect(clippy::disallowed_methods, reason = "the size of a test is not a setting of Larch")]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_a_number_or_a_range() {
        for (text, wanted) in [("17", Some(17..18)), ("3..9", Some(3..9)), ("3..3", None), ("many", None)] {
            assert_eq!(parse_seeds(text), wanted, "{text}");
        }
    }

    #[test]
    fn a_parallel_check_sees_each_seed_once_and_fails_with_any() {
        let seeds = || Seeds { remaining: 5..50, current: None };
        let seen = Mutex::new(Vec::new());
        assert_eq!(seeds().check_in_parallel(|seed| seen.lock().push(seed)), 45);
        seen.lock().sort_unstable();
        assert_eq!(seen.into_inner(), Vec::from_iter(5..50));
        assert!(std::panic::catch_unwind(|| seeds().check_in_parallel(|seed| assert_ne!(seed, 49))).is_err());
    }
}
