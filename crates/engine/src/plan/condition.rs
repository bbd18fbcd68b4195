//! The conditions of label filters, in the order in which they run.

use larch_logql::{EvalError, LabelFilter, RequiredNeedles, build_label_filter, required_needles, stage};
use larch_types::MatchOp;

#[derive(Debug)]
pub(crate) enum Condition {
    Test(LabelTest),
    And(Vec<Condition>),
    Or(Vec<Condition>),
}

/// One comparison.
#[derive(Debug)]
pub(crate) struct LabelTest {
    pub(crate) label: usize,
    pub(crate) kind: TestKind,
    pub(crate) filter: stage::LabelFilter,
    /// A value without these literals fails the test, or passes it if the test is negated.
    pub(crate) required: RequiredNeedles,
    pub(crate) is_negated: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TestKind {
    /// A missing label has the empty value.
    Text,
    /// Compares the error of the row as text.
    Error,
    /// A value that is no number, duration or size sets an error and passes.
    Quantity,
    /// A row with an error passes.
    Ip,
}

/// Adds conditions that a row must all meet.
pub(crate) fn add_conditions(
    all: &mut Vec<Condition>,
    filter: &LabelFilter,
    labels: &[String],
) -> Result<(), EvalError> {
    match Condition::new(filter, labels)? {
        Condition::And(parts) => all.extend(parts),
        other => all.push(other),
    }
    Ok(())
}

/// Moves cheap conditions to the front, so that later ones decode fewer values.
pub(crate) fn order_conditions(all: &mut [Condition]) {
    // The sort is stable, so conditions that set or read errors keep their order.
    all.sort_by_cached_key(|condition| {
        if condition.uses_errors() {
            Rank::WithErrors
        } else if condition.any(&|test| !test.filter.is_comparison()) {
            Rank::Regex
        } else {
            Rank::Comparison
        }
    });
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Comparison,
    WithErrors,
    Regex,
}

impl Condition {
    fn new(filter: &LabelFilter, labels: &[String]) -> Result<Self, EvalError> {
        let is_and = matches!(filter, LabelFilter::And(..));
        if !is_and && !matches!(filter, LabelFilter::Or(..)) {
            return Ok(Self::Test(LabelTest::new(filter, labels)?));
        }
        // Without recursion, because a chain of one operator is as deep as it is long.
        let mut waiting = vec![filter];
        let mut parts = Vec::new();
        while let Some(next) = waiting.pop() {
            match next {
                LabelFilter::And(left, right) if is_and => waiting.extend([&**right, &**left]),
                LabelFilter::Or(left, right) if !is_and => waiting.extend([&**right, &**left]),
                other => parts.push(Self::new(other, labels)?),
            }
        }
        Ok(if is_and { Self::And(parts) } else { Self::Or(parts) })
    }

    pub(crate) fn uses_errors(&self) -> bool {
        self.any(&|test| test.kind != TestKind::Text)
    }

    fn any(&self, is_it: &impl Fn(&LabelTest) -> bool) -> bool {
        match self {
            Self::Test(test) => is_it(test),
            Self::And(parts) | Self::Or(parts) => parts.iter().any(|part| part.any(is_it)),
        }
    }
}

impl LabelTest {
    fn new(written: &LabelFilter, labels: &[String]) -> Result<Self, EvalError> {
        let name = written.name().unwrap_or_default();
        let label = labels.partition_point(|label| label.as_str() < name);
        let filter = build_label_filter(written)?;
        let mut test = Self {
            label,
            kind: TestKind::Quantity,
            filter,
            required: RequiredNeedles::default(),
            is_negated: false,
        };
        match written {
            LabelFilter::Text(_) if name == "__error__" => test.kind = TestKind::Error,
            LabelFilter::Text(matcher) => {
                test.kind = TestKind::Text;
                test.is_negated = matches!(matcher.op, MatchOp::NotEqual | MatchOp::NotRegex);
                test.required = match matcher.op {
                    MatchOp::Equal | MatchOp::NotEqual => {
                        RequiredNeedles::any_of(&[matcher.value.as_bytes()])
                    }
                    MatchOp::Regex | MatchOp::NotRegex => {
                        required_needles(&matcher.value).unwrap_or_default()
                    }
                };
            }
            LabelFilter::Ip { .. } => test.kind = TestKind::Ip,
            _ => {}
        }
        Ok(test)
    }
}
