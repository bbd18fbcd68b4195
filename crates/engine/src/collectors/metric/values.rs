//! Sample values of one series, grouped by step. Used where the order and times of samples do not matter.

#[derive(Debug, Default)]
pub(crate) struct StepValues {
    /// Sorted by step.
    steps: Vec<(u32, Vec<f64>)>,
    /// Index of the step that was used last. Rows of a stream arrive in order of time.
    last: usize,
}

impl StepValues {
    pub(crate) fn push(&mut self, step: u32, value: f64) {
        self.values_at(step).push(value);
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for (step, mut values) in other.steps {
            self.values_at(step).append(&mut values);
        }
    }

    #[inline]
    fn values_at(&mut self, step: u32) -> &mut Vec<f64> {
        if self.steps.get(self.last).is_none_or(|(known, _)| *known != step) {
            self.last = self.steps.partition_point(|(known, _)| *known < step);
            if self.steps.get(self.last).is_none_or(|(known, _)| *known != step) {
                self.steps.insert(self.last, (step, Vec::new()));
            }
        }
        &mut self.steps[self.last].1
    }

    /// Removes the values of a step.
    pub(crate) fn take(&mut self, step: u32) -> Vec<f64> {
        let found = self.steps.binary_search_by_key(&step, |(known, _)| *known);
        found.map(|at| std::mem::take(&mut self.steps[at].1)).unwrap_or_default()
    }

    /// The first later step with values.
    pub(crate) fn next_step(&self, step: u32) -> Option<u32> {
        self.steps.get(self.steps.partition_point(|(known, _)| *known <= step)).map(|(next, _)| *next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_values_by_step() {
        let mut one = StepValues::default();
        let mut other = StepValues::default();
        for (step, value) in [(3, 1.0), (3, 2.0), (7, 3.0), (5, 4.0), (3, 5.0)] {
            one.push(step, value);
        }
        other.push(4, 6.0);
        other.push(5, 7.0);
        one.merge(other);
        assert_eq!([one.next_step(3), one.next_step(5), one.next_step(7)], [Some(4), Some(7), None]);
        assert_eq!(one.take(3), [1.0, 2.0, 5.0]);
        assert_eq!(one.take(5), [4.0, 7.0]);
        assert!(one.take(6).is_empty());
        assert_eq!(one.take(7), [3.0]);
        assert!(one.take(8).is_empty());
    }
}
