//! The data that a template reads.

use crate::budget::{Budget, OverBudget};
use crate::value::Value;

/// Data for one execution.
pub struct Input<'a> {
    /// Returns the value of a field.
    pub get: &'a dyn Fn(&str) -> Option<&'a [u8]>,
    /// Returns all fields. Called only by templates that print or iterate over them.
    pub all: &'a dyn Fn() -> Vec<(&'a str, &'a [u8])>,
    /// Log line, the result of `__line__`.
    pub line: &'a [u8],
    /// Timestamp of the log line in nanoseconds since 1970, the result of `__timestamp__`.
    pub timestamp: i64,
    /// Current time in nanoseconds since 1970, the result of `now`.
    pub now: i64,
    /// Returns whether the execution was cancelled. It is called regularly; if it returns true, the execution fails.
    pub is_stopped: &'a dyn Fn() -> bool,
}

impl<'a> Input<'a> {
    pub(crate) fn sorted_fields(&self) -> Vec<(&'a str, &'a [u8])> {
        let mut fields = (self.all)();
        fields.sort_unstable();
        fields
    }

    /// Collecting the fields takes a step for each.
    pub(crate) fn count_fields(&self, budget: &mut Budget<'_>) -> Result<usize, OverBudget> {
        let count = (self.all)().len();
        budget.steps(count)?;
        Ok(count)
    }

    /// Returns whether `if` considers the value true.
    pub(crate) fn is_true(&self, value: &Value<'_>, budget: &mut Budget<'_>) -> Result<bool, OverBudget> {
        let has_no_fields = matches!(value.inside(), Value::Fields) && self.count_fields(budget)? == 0;
        Ok(value.is_true(has_no_fields))
    }
}
