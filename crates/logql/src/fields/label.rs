//! What a query does with the value of one label.

use crate::stage::{LabelFilter, Unwrap};

#[derive(Debug)]
pub struct NeededLabel {
    pub name: String,
    /// Whether more than the verdict of a value can change the outcome.
    pub is_shown: bool,
    /// The comparisons in all label filters. At most 63, unless the label is shown.
    pub(super) tests: Vec<LabelFilter>,
    pub(super) unwrap: Option<Unwrap>,
}

/// The results of all tests of a value.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Verdict {
    /// A bit for each test, and one for whether the value gives a sample.
    pub bits: u64,
    /// Only if the label is unwrapped.
    pub sample: Option<f64>,
}

/// One bit of a verdict is for the sample.
pub(super) const MAX_TESTS: usize = 63;

impl NeededLabel {
    pub const fn is_unwrapped(&self) -> bool {
        self.unwrap.is_some()
    }

    /// Whether a verdict runs a regex, or a function such as `ip` or `duration`.
    pub fn runs_functions(&self) -> bool {
        !self.tests.iter().all(LabelFilter::is_comparison)
            || self.unwrap.as_ref().is_some_and(|unwrap| !unwrap.is_of_numbers())
    }

    /// `None` if the value causes an error.
    #[inline]
    pub fn verdict(&self, value: &[u8]) -> Option<Verdict> {
        let sample = self.unwrap.as_ref().map_or(Some(None), |unwrap| unwrap.convert(value).ok())?;
        self.with_tests(sample, |test| test.test(value))
    }

    /// The verdict of a decimal number. `None` if it depends on the text of the number.
    #[inline]
    pub fn verdict_of_number(&self, value: f64) -> Option<Verdict> {
        let sample = self
            .unwrap
            .as_ref()
            .map_or(Some(None), |unwrap| unwrap.is_of_numbers().then_some(Some(value)))?;
        self.with_tests(sample, |test| test.test_number(value))
    }

    #[inline]
    fn with_tests(
        &self,
        sample: Option<f64>,
        passes: impl Fn(&LabelFilter) -> Option<bool>,
    ) -> Option<Verdict> {
        let mut bits = u64::from(sample.is_some());
        for test in &self.tests {
            bits = bits << 1 | u64::from(passes(test)?);
        }
        Some(Verdict { bits, sample })
    }
}
