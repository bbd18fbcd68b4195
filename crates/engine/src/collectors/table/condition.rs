//! Tests the values of one column.

use std::cmp::Ordering;

use larch_logql::stage::LineFilter as RegexTest;
use larch_logql::{EvalError, LineFilter, LineOp, LineOperand, QueryBudget, build_line_filter};
use larch_proto::sql::{Bound, Condition, TableColumn, TextColumn};
use larch_values::{Value, ValueSet, compare};

use super::selection::line_filter;

/// A compiled [`Condition`].
#[derive(Debug)]
pub(super) struct Test {
    pub(super) column: u32,
    /// Whether the line filters of a chunk have run it already.
    pub(super) is_line_filter: bool,
    /// Whether no later step reads its column.
    pub(super) is_last_use: bool,
    has_texts: bool,
    listed: ValueSet,
    regexes: Option<RegexTest>,
    bounds: Vec<Bound>,
    is_negated: bool,
    passes_null: bool,
}

impl Test {
    pub(super) fn new(condition: &Condition, column: &TableColumn) -> Result<Self, EvalError> {
        let operands =
            condition.regexes.iter().map(|regex| LineOperand::Text(regex.as_str().into())).collect();
        let regexes = LineFilter { op: LineOp::Regex, operands };
        let mut listed = ValueSet::default();
        let texts = condition.texts.iter().map(|text| Value::Text(text));
        for value in texts.chain(condition.values.iter().filter_map(|bytes| Value::decode(bytes))) {
            listed.insert(value);
        }
        Ok(Self {
            column: condition.column,
            is_line_filter: line_filter(condition, column).is_some(),
            is_last_use: false,
            has_texts: !condition.texts.is_empty(),
            listed,
            regexes: if condition.regexes.is_empty() { None } else { Some(build_line_filter(&regexes)?) },
            bounds: condition.bounds.clone(),
            is_negated: condition.is_negated,
            passes_null: condition.passes_null,
        })
    }

    /// A sort key. Lists of texts mostly leave the fewest rows, and regexes take longest.
    pub(super) fn cost(&self) -> (bool, bool) {
        (self.regexes.is_some(), !self.has_texts || self.is_negated)
    }

    /// By row: whether it passes. Empty if all do.
    pub(super) fn run(&self, column: &TextColumn, budget: &QueryBudget) -> Result<Vec<bool>, EvalError> {
        let mut passes = vec![self.passes_null];
        for code in 1..=column.ends.len() as u32 {
            // A regex can take long for a single value.
            budget.check()?;
            passes.push(column.value(code).and_then(|value| self.matches(value)) == Some(!self.is_negated));
        }
        // Mostly so for a label, by which the streams were selected.
        if !passes[1..].contains(&false) && (self.passes_null || !column.codes.contains(&0)) {
            return Ok(Vec::new());
        }
        Ok(column.codes.iter().map(|code| passes[*code as usize]).collect())
    }

    /// `None` if the value can be compared with nothing in the condition.
    fn matches(&self, value: Value<'_>) -> Option<bool> {
        if self.listed.is_empty() && self.bounds.is_empty() && self.regexes.is_none() {
            return Some(false);
        }
        // Options are ordered as wanted here: None, then false, then true.
        let mut matches = self.listed.contains(value);
        for bound in &self.bounds {
            matches = matches.max(meets(value, bound));
        }
        if matches != Some(true)
            && let Some(regexes) = &self.regexes
        {
            return Some(regexes.keeps(value.to_text().as_bytes()));
        }
        matches
    }
}

fn meets(value: Value<'_>, bound: &Bound) -> Option<bool> {
    Some(match compare(value, Value::decode(&bound.value)?)? {
        Ordering::Less => bound.less,
        Ordering::Equal => bound.equal,
        Ordering::Greater => bound.greater,
    })
}
