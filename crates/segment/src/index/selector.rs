//! Condition on one label of a stream.

/// Selects streams by one label. Callers compile regexes themselves: they pass a predicate.
#[derive(Clone, Copy)]
pub struct Selector<'a> {
    pub name: &'a str,
    pub test: LabelTest<'a>,
}

/// Test for a label value. Streams without the label have the empty value, as in LogQL.
#[derive(Clone, Copy)]
pub enum LabelTest<'a> {
    Is(&'a str),
    IsNot(&'a str),
    /// Called once for each value of the label in the segment, and once for the empty value.
    Passes(&'a dyn Fn(&str) -> bool),
}

impl Selector<'_> {
    /// `value` is the value of the label in a stream, or empty if the stream does not have it.
    pub(crate) fn passes(&self, value: &str) -> bool {
        match self.test {
            LabelTest::Is(wanted) => value == wanted,
            LabelTest::IsNot(unwanted) => value != unwanted,
            LabelTest::Passes(predicate) => predicate(value),
        }
    }
}
