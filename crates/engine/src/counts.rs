//! Counts of rows or bytes of one series, by step.
//!
//! A row usually counts for several adjacent steps. Instead of the total of each step, this stores how totals
//! change from one step to the next: adding 3 to the steps 2 to 5 stores +3 at step 2 and −3 at step 6. The
//! total of a step is the sum of all changes up to it.

/// Steps and the changes at them, sorted by step.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct StepCounts(Vec<(u32, i64)>);

/// Memory of one change.
pub(crate) const CHANGE_BYTES: usize = size_of::<(u32, i64)>();

impl StepCounts {
    /// Adds the amount to all steps from `first` to `last`. Returns the number of new changes.
    pub(crate) fn add(&mut self, (first, last): (u32, u32), amount: u64) -> usize {
        // Rows and bytes of a query are far below 2^63.
        let amount = amount as i64;
        usize::from(self.change(first, amount)) + usize::from(self.change(last + 1, -amount))
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (step, amount) in &other.0 {
            self.change(*step, *amount);
        }
    }

    /// Returns whether the step is new. Searches the last few steps first, because rows mostly arrive in
    /// order of time.
    fn change(&mut self, step: u32, amount: i64) -> bool {
        // Once all steps have a change, each is at its distance from the first.
        let distance = self.0.first().map_or(0, |(first, _)| step.wrapping_sub(*first));
        if let Some((known, sum)) = self.0.get_mut(distance as usize)
            && *known == step
        {
            *sum += amount;
            return false;
        }
        let mut at = self.0.len();
        let later = self.0.iter().rev().take(4).take_while(|(known, _)| *known > step).count();
        at -= later;
        if later == 4 {
            at = self.0.partition_point(|(known, _)| *known <= step);
        }
        match at.checked_sub(1).and_then(|last| self.0.get_mut(last)) {
            Some((known, sum)) if *known == step => {
                *sum += amount;
                false
            }
            _ => {
                self.0.insert(at, (step, amount));
                true
            }
        }
    }

    /// The steps with a total above 0, and their totals.
    pub(crate) fn totals(&self) -> Vec<(u32, u64)> {
        let mut totals = Vec::new();
        let mut sum = 0;
        for pair in self.0.windows(2) {
            sum += pair[0].1;
            if sum > 0 {
                totals.extend((pair[0].0..pair[1].0).map(|step| (step, sum.unsigned_abs())));
            }
        }
        totals
    }

    pub(crate) fn reader(self) -> CountReader {
        CountReader { counts: self.0, next: 0, sum: 0 }
    }
}

/// Returns the totals step by step.
#[derive(Debug)]
pub(crate) struct CountReader {
    counts: Vec<(u32, i64)>,
    next: usize,
    sum: i64,
}

impl CountReader {
    /// Steps must not decrease from call to call.
    pub(crate) fn at(&mut self, step: u32) -> u64 {
        while let Some((known, amount)) = self.counts.get(self.next)
            && *known <= step
        {
            self.sum += amount;
            self.next += 1;
        }
        self.sum.unsigned_abs()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn sums_changes(
            runs in prop::collection::vec((0_u32..30, 0_u32..5, 0_u64..9), 0..60), split in 0_usize..60,
        ) {
            let mut want = [0_u64; 40];
            let mut one = StepCounts::default();
            let mut other = StepCounts::default();
            for (number, (first, more, amount)) in runs.iter().enumerate() {
                let steps = (*first, first + more);
                (steps.0..=steps.1).for_each(|step| want[step as usize] += amount);
                if number < split { one.add(steps, *amount) } else { other.add(steps, *amount) };
            }
            one.merge(&other);
            let mut reader = one.reader();
            let found: Vec<u64> = (0..40).map(|step| reader.at(step)).collect();
            prop_assert_eq!(found, want);
        }
    }
}
