//! Tests the values of one column.

use foldhash::HashSet;
use larch_logql::stage::LineFilter as RegexTest;
use larch_logql::{EvalError, LineFilter, LineOp, LineOperand, QueryBudget, build_line_filter};
use larch_proto::sql::{Condition, NumberRange, TableColumn, TextColumn, parse_number};

use super::selection::line_filter;

/// A compiled [`Condition`].
#[derive(Debug)]
pub(super) struct Test {
    pub(super) column: u32,
    /// Whether the line filters of a chunk have run it already.
    pub(super) is_line_filter: bool,
    /// Whether no later step reads its column.
    pub(super) is_last_use: bool,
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
            is_last_use: false,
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

    /// By row: whether it passes. Empty if all do.
    pub(super) fn run(&self, column: &TextColumn, budget: &QueryBudget) -> Result<Vec<bool>, EvalError> {
        let mut passes = vec![self.passes_null];
        for code in 1..=column.ends.len() as u32 {
            // A regex can take long for a single value.
            budget.check()?;
            passes.push(self.matches(column.entry(code).unwrap_or_default()) != self.is_negated);
        }
        // Mostly so for a label, by which the streams were selected.
        if !passes[1..].contains(&false) && (self.passes_null || !column.codes.contains(&0)) {
            return Ok(Vec::new());
        }
        Ok(column.codes.iter().map(|code| passes[*code as usize]).collect())
    }

    fn matches(&self, value: &str) -> bool {
        let is_in_range =
            |number: f64| self.ranges.iter().any(|range| range.min <= number && number <= range.max);
        self.texts.contains(value)
            || (!self.ranges.is_empty() && parse_number(value).is_some_and(is_in_range))
            || self.regexes.as_ref().is_some_and(|regexes| regexes.keeps(value.as_bytes()))
    }
}
