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

    pub(crate) fn merge(&mut self, other: &Self) {
        for (step, values) in &other.steps {
            self.values_at(*step).extend_from_slice(values);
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

    pub(crate) fn reader(self) -> ValueReader {
        ValueReader(self.steps.into_iter().peekable())
    }
}

/// Returns the values step by step.
#[derive(Debug)]
pub(crate) struct ValueReader(std::iter::Peekable<std::vec::IntoIter<(u32, Vec<f64>)>>);

impl ValueReader {
    /// Each call must pass a later step than the one before.
    pub(crate) fn at(&mut self, step: u32) -> Vec<f64> {
        while self.0.next_if(|(known, _)| *known < step).is_some() {}
        self.0.next_if(|(known, _)| *known == step).map(|(_, values)| values).unwrap_or_default()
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
        one.merge(&other);
        let mut reader = one.reader();
        assert_eq!(reader.at(3), [1.0, 2.0, 5.0]);
        assert_eq!(reader.at(5), [4.0, 7.0]);
        assert!(reader.at(6).is_empty());
        assert_eq!(reader.at(7), [3.0]);
        assert!(reader.at(8).is_empty());
    }
}
