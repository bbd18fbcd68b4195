//! Tests the values of one column.

use foldhash::HashSet;
use larch_logql::stage::LineFilter as RegexTest;
use larch_logql::{EvalError, LineFilter, LineOp, LineOperand, QueryBudget, build_line_filter};
use larch_proto::sql::{Condition, NumberRange, TableColumn, parse_number};

use super::selection::line_filter;
use super::values::Selected;

/// A compiled [`Condition`].
#[derive(Debug)]
pub(super) struct Test {
    pub(super) column: u32,
    /// Whether the line filters of a chunk have run it already.
    pub(super) is_line_filter: bool,
    texts: HashSet<String>,
    regexes: Option<RegexTest>,
    ranges: Vec<NumberRange>,
    is_negated: bool,
    passes_null: bool,
}

impl Test {
    pub(super) fn new(condition: &Condition, column: &TableColumn) -> Result<Self, EvalError> {
        let operands =
            condition.regexes.iter().map(|regex| LineOperand::Text(regex.as_str().into())).collect();
        let regexes = LineFilter { op: LineOp::Regex, operands };
        Ok(Self {
            column: condition.column,
            is_line_filter: line_filter(condition, column).is_some(),
            texts: condition.texts.iter().cloned().collect(),
            regexes: if condition.regexes.is_empty() { None } else { Some(build_line_filter(&regexes)?) },
            ranges: condition.ranges.clone(),
            is_negated: condition.is_negated,
            passes_null: condition.passes_null,
        })
    }

    /// A sort key. Lists of texts mostly leave the fewest rows, and regexes take longest.
    pub(super) fn cost(&self) -> (bool, bool) {
        (self.regexes.is_some(), self.texts.is_empty() || self.is_negated)
    }

    /// Removes the rows that fail. The column must have been read.
    pub(super) fn run(&self, selected: &mut Selected, budget: &QueryBudget) -> Result<(), EvalError> {
        let column = selected.column(self.column);
        let mut passes = vec![self.passes_null];
        for code in 1..=column.ends.len() as u32 {
            // A regex can take long for a single value.
            budget.check()?;
            passes.push(self.matches(column.entry(code).unwrap_or_default()) != self.is_negated);
        }
        let is_kept: Vec<bool> = column.codes.iter().map(|code| passes[*code as usize]).collect();
        selected.retain(&is_kept);
        Ok(())
    }

    fn matches(&self, value: &str) -> bool {
        let is_in_range =
            |number: f64| self.ranges.iter().any(|range| range.min <= number && number <= range.max);
        self.texts.contains(value)
            || (!self.ranges.is_empty() && parse_number(value).is_some_and(is_in_range))
            || self.regexes.as_ref().is_some_and(|regexes| regexes.keeps(value.as_bytes()))
    }
}
