//! Label filters: compare the value of a label as text, number, duration, size or IP address.

use larch_template::{parse_float, parse_size};
use larch_types::{MatchOp, Span};

use crate::ast::CompareOp;
use crate::regex::{Flavor, Regex};
use crate::stage::{ErrorName, IpPattern, Row, StageError};

/// The type of the operand decides how the label's value is parsed.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Quantity {
    Number(f64),
    Duration(Span),
    Bytes(u64),
}

#[derive(Debug, Clone)]
pub struct LabelFilter(Condition);

#[derive(Debug, Clone)]
enum Condition {
    Text { name: Box<str>, test: TextTest },
    Quantity { name: Box<str>, comparison: CompareOp, with: Quantity },
    Ip { name: Box<str>, pattern: IpPattern, negated: bool },
    And(Vec<LabelFilter>),
    Or(Vec<LabelFilter>),
}

#[derive(Debug, Clone)]
enum TextTest {
    Equal(Box<[u8]>),
    NotEqual(Box<[u8]>),
    Regex {
        regex: Box<Regex>,
        negated: bool,
    },
    /// `=~ ""` and `=~ ".*"` match every row, and `!~` with the same regexes matches none.
    Constant(bool),
}

impl LabelFilter {
    /// `name op "value"`. A regex must match the whole value.
    pub fn text(name: &str, op: MatchOp, value: &str) -> Result<Self, StageError> {
        let test = match op {
            MatchOp::Equal => TextTest::Equal(value.as_bytes().into()),
            MatchOp::NotEqual => TextTest::NotEqual(value.as_bytes().into()),
            MatchOp::Regex | MatchOp::NotRegex => {
                let negated = op == MatchOp::NotRegex;
                let regex = Regex::new(value, Flavor::Whole)?;
                if regex.is_trivial() {
                    TextTest::Constant(!negated)
                } else {
                    TextTest::Regex { regex: Box::new(regex), negated }
                }
            }
        };
        Ok(Self(Condition::Text { name: name.into(), test }))
    }

    pub fn quantity(name: &str, comparison: CompareOp, with: Quantity) -> Self {
        Self(Condition::Quantity { name: name.into(), comparison, with })
    }

    /// `name = ip("…")`, or `!=` if negated.
    pub fn ip(name: &str, negated: bool, pattern: &str) -> Result<Self, StageError> {
        Ok(Self(Condition::Ip { name: name.into(), pattern: IpPattern::parse(pattern)?, negated }))
    }

    /// Matches if all filters match. A chain of operators is a flat list, so that a long chain needs no deep
    /// recursion.
    pub fn and(filters: Vec<Self>) -> Self {
        Self(Condition::And(filters))
    }

    pub fn or(filters: Vec<Self>) -> Self {
        Self(Condition::Or(filters))
    }

    /// Returns whether the row stays. A value that cannot be parsed sets an error and keeps the row.
    pub fn run(&self, row: &mut Row<'_>) -> bool {
        match &self.0 {
            Condition::Text { name, test } => test.holds(row.labels.get_with_errors(name).unwrap_or(b"")),
            Condition::Quantity { name, comparison, with } => quantity(row, name, *comparison, *with),
            Condition::Ip { name, pattern, negated } => {
                if row.labels.error().is_some() {
                    return true;
                }
                row.labels.get(name).is_some_and(|value| pattern.is_in(value) != *negated)
            }
            Condition::And(filters) => {
                let mut all = true;
                for filter in filters {
                    if row.is_stopped() {
                        return true;
                    }
                    // The other filters still run, because they may set an error.
                    all &= filter.run(row);
                }
                all
            }
            Condition::Or(filters) => filters.iter().any(|filter| filter.run(row) || row.is_stopped()),
        }
    }

    /// The result of a single comparison for a value. `None` if the value cannot be parsed.
    pub fn test(&self, value: &[u8]) -> Option<bool> {
        match &self.0 {
            Condition::Text { test, .. } => Some(test.holds(value)),
            Condition::Quantity { comparison, with, .. } => compare(value, *comparison, *with).ok(),
            Condition::Ip { pattern, negated, .. } => Some(pattern.is_in(value) != *negated),
            Condition::And(_) | Condition::Or(_) => None,
        }
    }

    /// Whether `test` only compares the whole value with texts or a number.
    pub fn is_comparison(&self) -> bool {
        match &self.0 {
            Condition::Text { test: TextTest::Regex { regex, .. }, .. } => regex.is_comparison(),
            Condition::Text { .. } | Condition::Quantity { with: Quantity::Number(_), .. } => true,
            Condition::Quantity { .. } | Condition::Ip { .. } | Condition::And(_) | Condition::Or(_) => false,
        }
    }

    /// Like `test`, for a decimal number. `None` if its text is needed.
    #[inline]
    pub fn test_number(&self, value: f64) -> Option<bool> {
        match &self.0 {
            Condition::Quantity { comparison, with: Quantity::Number(with), .. } => {
                Some(comparison.holds(&value, with))
            }
            Condition::Text { test: TextTest::NotEqual(other), .. } if other.is_empty() => Some(true),
            _ => None,
        }
    }
}

impl TextTest {
    fn holds(&self, value: &[u8]) -> bool {
        match self {
            Self::Equal(want) => value == &**want,
            Self::NotEqual(other) => value != &**other,
            Self::Regex { regex, negated } => regex.is_match(value) != *negated,
            Self::Constant(holds) => *holds,
        }
    }
}

fn quantity(row: &mut Row<'_>, name: &str, comparison: CompareOp, with: Quantity) -> bool {
    let Some(value) = row.labels.get(name) else {
        return false;
    };
    match compare(value, comparison, with) {
        Ok(holds) => holds,
        Err(details) => {
            if row.labels.error().is_none() {
                row.labels.set_error(ErrorName::LabelFilter, Some(&details));
            }
            true
        }
    }
}

/// The error is the text for `__error_details__`.
fn compare(value: &[u8], comparison: CompareOp, with: Quantity) -> Result<bool, String> {
    match with {
        Quantity::Number(with) => match parse_float(value) {
            Ok(number) => Ok(comparison.holds(&number, &with)),
            Err(error) => Err(error.to_string()),
        },
        Quantity::Duration(with) => match Span::parse_go(&String::from_utf8_lossy(value)) {
            Ok(span) => Ok(comparison.holds(&span, &with)),
            Err(error) => Err(error.to_string()),
        },
        Quantity::Bytes(with) => match parse_size(value) {
            Ok(bytes) => Ok(comparison.holds(&bytes, &with)),
            Err(error) => Err(error.to_string()),
        },
    }
}

impl CompareOp {
    fn holds<T: PartialOrd>(self, value: &T, with: &T) -> bool {
        match self {
            Self::Equal => value == with,
            Self::NotEqual => value != with,
            Self::Greater => value > with,
            Self::GreaterOrEqual => value >= with,
            Self::Less => value < with,
            Self::LessOrEqual => value <= with,
        }
    }
}
