//! Counts of rows or bytes of one series, by step.
//!
//! A row usually counts for several adjacent steps. Instead of the total of each step, this stores how totals
//! change from one step to the next: adding 3 to the steps 2 to 5 stores +3 at step 2 and −3 at step 6. The
//! total of a step is the sum of all changes up to it.

/// Most series of a query with many have rows in a single run of steps, and need no allocation.
#[derive(Debug, Default)]
pub(crate) enum StepCounts {
    #[default]
    Empty,
    One {
        first: u32,
        last: u32,
        amount: u64,
    },
    Many(Box<Changes>),
}

#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// Steps and the changes at them, sorted by step.
    all: Vec<(u32, i64)>,
    /// While totals are read: the number of changes so far, and their sum.
    read: usize,
    sum: i64,
}

/// Memory of one change.
const CHANGE_BYTES: usize = size_of::<(u32, i64)>();

impl StepCounts {
    /// Adds the amount to all steps from `first` to `last`. Returns the memory that this has allocated.
    #[inline]
    pub(crate) fn add(&mut self, (first, last): (u32, u32), amount: u64) -> usize {
        match self {
            Self::Empty => *self = Self::One { first, last, amount },
            Self::One { first: own_first, last: own_last, amount: sum }
                if (*own_first, *own_last) == (first, last) =>
            {
                *sum += amount;
            }
            Self::Many(changes) => return changes.add(first, last, amount),
            Self::One { .. } => {
                let mut changes = std::mem::take(self).into_changes();
                changes.add(first, last, amount);
                let bytes = size_of::<Changes>() + changes.all.len() * CHANGE_BYTES;
                *self = Self::Many(Box::new(changes));
                return bytes;
            }
        }
        0
    }

    pub(crate) fn merge(&mut self, other: Self) {
        match other {
            _ if matches!(self, Self::Empty) => *self = other,
            Self::Empty => {}
            Self::One { first, last, amount } => _ = self.add((first, last), amount),
            Self::Many(other) => {
                let mut changes = std::mem::take(self).into_changes();
                other.all.iter().for_each(|(step, amount)| _ = changes.change(*step, *amount));
                *self = Self::Many(Box::new(changes));
            }
        }
    }

    /// The total of a step. Steps must not decrease from call to call, and nothing may be added afterwards.
    #[inline]
    pub(crate) fn at(&mut self, step: u32) -> u64 {
        match self {
            Self::One { first, last, amount } if (*first..=*last).contains(&step) => *amount,
            Self::Empty | Self::One { .. } => 0,
            Self::Many(changes) => {
                while let Some((_, amount)) =
                    changes.all.get(changes.read).filter(|(known, _)| *known <= step)
                {
                    changes.sum += amount;
                    changes.read += 1;
                }
                changes.sum.unsigned_abs()
            }
        }
    }

    /// The first later step that can have a total. `step` must be that of the last call of [`StepCounts::at`].
    #[inline]
    pub(crate) fn next_step(&self, step: u32) -> Option<u32> {
        match self {
            Self::Empty => None,
            Self::One { first, last, .. } => (step < *last).then(|| (step + 1).max(*first)),
            Self::Many(changes) if changes.sum > 0 => Some(step + 1),
            Self::Many(changes) => changes.all.get(changes.read).map(|(next, _)| *next),
        }
    }

    /// The steps with a total above 0, and their totals.
    pub(crate) fn totals(mut self) -> Vec<(u32, u64)> {
        let mut totals = Vec::new();
        let mut next = Some(0);
        while let Some(step) = next {
            totals.extend(Some((step, self.at(step))).filter(|(_, total)| *total > 0));
            next = self.next_step(step);
        }
        totals
    }

    fn into_changes(self) -> Changes {
        let mut changes = Changes::default();
        match self {
            Self::Empty => {}
            Self::One { first, last, amount } => _ = changes.add(first, last, amount),
            Self::Many(all) => changes = *all,
        }
        changes
    }
}

impl Changes {
    fn add(&mut self, first: u32, last: u32, amount: u64) -> usize {
        // Rows and bytes of a query are far below 2^63.
        let amount = amount as i64;
        (usize::from(self.change(first, amount)) + usize::from(self.change(last + 1, -amount))) * CHANGE_BYTES
    }

    /// Returns whether the step is new. Searches the last few steps first, because rows mostly arrive in
    /// order of time.
    fn change(&mut self, step: u32, amount: i64) -> bool {
        // Once all steps have a change, each is at its distance from the first.
        let distance = self.all.first().map_or(0, |(first, _)| step.wrapping_sub(*first));
        if let Some((known, sum)) = self.all.get_mut(distance as usize)
            && *known == step
        {
            *sum += amount;
            return false;
        }
        let mut at = self.all.len();
        let later = self.all.iter().rev().take(4).take_while(|(known, _)| *known > step).count();
        at -= later;
        if later == 4 {
            at = self.all.partition_point(|(known, _)| *known <= step);
        }
        match at.checked_sub(1).and_then(|last| self.all.get_mut(last)) {
            Some((known, sum)) if *known == step => {
                *sum += amount;
                false
            }
            _ => {
                self.all.insert(at, (step, amount));
                true
            }
        }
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
            one.merge(other);
            let want: Vec<(u32, u64)> = (0..).zip(want).filter(|(_, total)| *total > 0).collect();
            prop_assert_eq!(one.totals(), want);
        }
    }
}
