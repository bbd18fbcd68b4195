//! Frequent values and percentiles in bounded memory. Both are exact until they reach their bound.

use std::cmp::Reverse;
use std::collections::HashMap;

/// With [`MAX_VALUE_BYTES`], a counter stays below 30 MB.
const MAX_VALUES: usize = 100_000;
const MAX_VALUE_BYTES: usize = 200;

/// About 10 MB. Enough for all durations up to 40 s in tenths of a millisecond.
const MAX_NUMBERS: usize = 400_000;

/// Bits of the fraction of an `f64`.
const FRACTION_BITS: u32 = 52;

/// Counts values with the algorithm of Misra and Gries, which never loses a frequent one.
#[derive(Default)]
pub(super) struct Counter {
    counts: HashMap<String, u64>,
    /// The most that any count lacks.
    pub(super) max_error: u64,
}

/// Counts each distinct number. If they are too many, it drops their last bits.
#[derive(Default)]
pub(super) struct Distribution {
    /// By the bits of the number.
    counts: HashMap<u64, u64>,
    dropped_bits: u32,
    pub(super) count: u64,
    pub(super) sum: f64,
    pub(super) min: f64,
    pub(super) max: f64,
}

impl Counter {
    pub(super) fn add(&mut self, value: &str) {
        let end = (0..=MAX_VALUE_BYTES).rfind(|end| value.is_char_boundary(*end));
        let value = &value[..end.unwrap_or(0)];
        if let Some(count) = self.counts.get_mut(value) {
            *count += 1;
        } else if self.counts.len() < MAX_VALUES {
            self.counts.insert(value.to_owned(), 1);
        } else {
            self.max_error += 1;
            self.counts.retain(|_, count| {
                *count -= 1;
                *count > 0
            });
        }
    }

    /// The most frequent values. Those with equal counts are sorted by their text.
    pub(super) fn top(&self, limit: usize) -> Vec<(&str, u64)> {
        let mut values = Vec::from_iter(self.counts.iter().map(|(value, count)| (value.as_str(), *count)));
        values.sort_unstable_by_key(|(value, count)| (Reverse(*count), *value));
        values.truncate(limit);
        values
    }
}

impl Distribution {
    pub(super) fn add(&mut self, number: f64) {
        if self.count == 0 {
            self.min = number;
            self.max = number;
        }
        self.min = self.min.min(number);
        self.max = self.max.max(number);
        self.count += 1;
        self.sum += number;
        *self.counts.entry(number.to_bits() & (u64::MAX << self.dropped_bits)).or_default() += 1;
        while self.counts.len() > MAX_NUMBERS {
            // The first step keeps 16 bits, which are almost five digits.
            self.dropped_bits = (self.dropped_bits + 1).max(FRACTION_BITS - 16);
            for (bits, count) in std::mem::take(&mut self.counts) {
                *self.counts.entry(bits & (u64::MAX << self.dropped_bits)).or_default() += count;
            }
        }
    }

    /// The sorted number at index ⌊count · percent / 100⌋, from 0.
    pub(super) fn percentile(&self, percent: u64) -> f64 {
        let mut numbers =
            Vec::from_iter(self.counts.iter().map(|(bits, count)| (f64::from_bits(*bits), *count)));
        numbers.sort_unstable_by(|a, b| a.0.total_cmp(&b.0));
        let index = self.count * percent / 100;
        let mut passed = 0;
        for (number, count) in numbers {
            passed += count;
            if passed > index {
                return number.clamp(self.min, self.max);
            }
        }
        self.max
    }

    /// The share by which a percentile may be wrong. `None` while percentiles are exact.
    pub(super) fn relative_error(&self) -> Option<f64> {
        (self.dropped_bits > 0).then(|| 0.5_f64.powf(f64::from(FRACTION_BITS - self.dropped_bits)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_counter_keeps_frequent_values_and_knows_its_error() {
        let mut counter = Counter::default();
        for number in 0..250_000 {
            counter.add(&number.to_string());
            if number % 1000 == 0 {
                counter.add(&"ü".repeat(300));
            }
        }
        assert!(counter.counts.len() <= MAX_VALUES);
        assert_eq!(counter.max_error, 2);
        assert_eq!(counter.top(1), [("ü".repeat(100).as_str(), 248)]);
    }

    #[test]
    fn percentiles_are_exact_until_the_bound_and_close_after_it() {
        let mut numbers = Distribution::default();
        (0..200).rev().for_each(|number| numbers.add(f64::from(number) - 0.5));
        assert_eq!((numbers.percentile(95), numbers.percentile(99)), (189.5, 197.5));
        assert_eq!((numbers.min, numbers.relative_error()), (-0.5, None));

        (200..500_000).for_each(|number| numbers.add(f64::from(number) - 0.5));
        assert!(numbers.counts.len() <= MAX_NUMBERS);
        let error = numbers.relative_error().unwrap();
        assert!(error < 0.0001 && (numbers.percentile(95) / 474_999.5 - 1.0).abs() <= error);
    }
}
