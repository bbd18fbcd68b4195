//! Parses `sum by (app) (...)`, `rate(...)`, `label_replace(...)` and `vector(1)`.

use super::Parser;
use larch_types::{MatchOp, Matcher};

use crate::ast::{
    Grouping, LabelFilter, LabelReplace, LogRange, MetricExpr, RangeAggregation, RangeOp, Stage,
    VectorAggregation, VectorOp,
};
use crate::compile;
use crate::error::{ParseError, SemanticError};
use crate::float;
use crate::lex::{Keyword, Symbol, TokenKind};

pub(super) const COUNT_DISTINCT: &str = "approx_count_distinct";

impl Parser<'_> {
    pub(super) fn range_aggregation(&mut self, op: RangeOp) -> Result<MetricExpr, ParseError> {
        let start = self.advance().start;
        self.expect_symbol(Symbol::OpenParen, "(")?;
        let mut parameter = None;
        if let TokenKind::Number(text) = self.token.kind {
            self.advance();
            self.expect_symbol(Symbol::Comma, ",")?;
            parameter = Some(text);
        }
        let expecting = if parameter.is_some() { "{ or (" } else { "NUMBER or { or (" };
        let range = self.log_range(expecting)?;
        self.expect_symbol(Symbol::CloseParen, ")")?;
        let grouping = self.grouping()?;
        match check_range(op, parameter, &range, grouping.as_ref()) {
            Ok(quantile) => {
                Ok(MetricExpr::Range(Box::new(RangeAggregation { op, quantile, range, grouping })))
            }
            Err(reason) => {
                self.defer(start, reason);
                Ok(MEANINGLESS)
            }
        }
    }

    /// Parses `approx_count_distinct(user, {a="b"} | json [1h]) by (app)`. The exact count is a valid approximate one, so it
    /// becomes `count by (app) (sum by (app, user) (count_over_time({a="b"} | json | user!="" [1h])))`.
    pub(super) fn count_distinct(&mut self) -> Result<MetricExpr, ParseError> {
        let start = self.advance().start;
        self.expect_symbol(Symbol::OpenParen, "(")?;
        let name = self.expect_name("IDENTIFIER")?;
        self.expect_symbol(Symbol::Comma, ",")?;
        let mut range = self.log_range("{ or (")?;
        self.expect_symbol(Symbol::CloseParen, ")")?;
        let grouping = self.grouping()?;
        if range.unwrap.is_some()
            || grouping.as_ref().is_some_and(|by| by.without || by.labels.contains(&name))
        {
            self.defer(start, SemanticError::CountDistinct);
            return Ok(MEANINGLESS);
        }
        let has_value = Matcher { name: name.clone(), op: MatchOp::NotEqual, value: String::new() };
        range.log.pipeline.push(Stage::LabelFilter(LabelFilter::Text(has_value)));
        let op = RangeOp::CountOverTime;
        let rows =
            MetricExpr::Range(Box::new(RangeAggregation { op, quantile: None, range, grouping: None }));
        let aggregate = |op, grouping, expr| {
            MetricExpr::Vector(Box::new(VectorAggregation { op, count: None, grouping, expr }))
        };
        let Some(by) = grouping else {
            // Series that differ only in an empty label are one.
            let series = aggregate(VectorOp::Sum, Grouping { without: true, labels: Vec::new() }, rows);
            return Ok(aggregate(VectorOp::Count, Grouping { without: true, labels: vec![name] }, series));
        };
        let mut with_name = by.clone();
        with_name.labels.push(name);
        Ok(aggregate(VectorOp::Count, by, aggregate(VectorOp::Sum, with_name, rows)))
    }

    pub(super) fn vector_aggregation(&mut self, op: VectorOp) -> Result<MetricExpr, ParseError> {
        let start = self.advance().start;
        let mut grouping = self.grouping()?;
        self.expect_symbol(Symbol::OpenParen, "(")?;
        let (parameter, expr) = self.nested(Self::vector_arguments)?;
        self.expect_symbol(Symbol::CloseParen, "")?;
        if grouping.is_none() {
            grouping = self.grouping()?;
        }
        match check_vector(op, parameter.as_deref(), grouping.as_ref()) {
            Ok(count) => {
                let grouping = grouping.unwrap_or_default();
                Ok(MetricExpr::Vector(Box::new(VectorAggregation { op, count, grouping, expr })))
            }
            Err(reason) => {
                self.defer(start, reason);
                Ok(MEANINGLESS)
            }
        }
    }

    /// Parses `3, rate(...)` or `rate(...)`. Returns the number and the expression. In `(3 * rate(...))` the
    /// number belongs to the expression.
    fn vector_arguments(&mut self) -> Result<(Option<String>, MetricExpr), ParseError> {
        let TokenKind::Number(text) = self.token.kind else {
            return Ok((None, self.metric_after(None)?));
        };
        let start = self.advance().start;
        if self.take_symbol(Symbol::Comma) {
            return Ok((Some(text.to_owned()), self.metric_after(None)?));
        }
        let first = self.literal(start, float::parse_number(text));
        Ok((None, self.metric_after(Some(first))?))
    }

    pub(super) fn label_replace(&mut self) -> Result<MetricExpr, ParseError> {
        let start = self.advance().start;
        self.expect_symbol(Symbol::OpenParen, "(")?;
        let expr = self.nested(|parser| parser.metric_after(None))?;
        self.expect_symbol(Symbol::Comma, "")?;
        let target = self.expect_string("STRING")?;
        self.expect_symbol(Symbol::Comma, ",")?;
        let replacement = self.expect_string("STRING")?;
        self.expect_symbol(Symbol::Comma, ",")?;
        let source = self.expect_string("STRING")?;
        self.expect_symbol(Symbol::Comma, ",")?;
        let regex = self.expect_string("STRING")?;
        self.expect_symbol(Symbol::CloseParen, ")")?;
        if let Err(error) = compile::check_regex(&regex) {
            self.defer(start, SemanticError::LabelReplaceRegex(error));
        }
        Ok(MetricExpr::LabelReplace(Box::new(LabelReplace { expr, target, replacement, source, regex })))
    }

    /// Parses `vector(1)`.
    pub(super) fn vector_of(&mut self) -> Result<MetricExpr, ParseError> {
        let start = self.advance().start;
        self.expect_symbol(Symbol::OpenParen, "(")?;
        let TokenKind::Number(text) = self.token.kind else {
            return Err(self.unexpected("NUMBER"));
        };
        self.advance();
        self.expect_symbol(Symbol::CloseParen, ")")?;
        match float::parse_number(text) {
            Ok(value) => Ok(MetricExpr::VectorOf(value)),
            Err(error) => {
                self.defer(start, SemanticError::Vector(error));
                Ok(MEANINGLESS)
            }
        }
    }

    fn grouping(&mut self) -> Result<Option<Grouping>, ParseError> {
        let without = self.is_keyword(Keyword::Without);
        if !without && !self.is_keyword(Keyword::By) {
            return Ok(None);
        }
        self.advance();
        let labels = self.name_list()?;
        Ok(Some(Grouping { without, labels }))
    }
}

/// Placeholder for an expression with a deferred error. It is not a literal, because some operators refuse
/// literals, and their error would hide the first one.
pub(super) const MEANINGLESS: MetricExpr = MetricExpr::VectorOf(0.0);

/// Checks a range aggregation. Returns the quantile of `quantile_over_time`.
fn check_range(
    op: RangeOp,
    parameter: Option<&str>,
    range: &LogRange,
    grouping: Option<&Grouping>,
) -> Result<Option<f64>, SemanticError> {
    let quantile = match (parameter, op == RangeOp::QuantileOverTime) {
        (Some(text), true) => {
            Some(float::parse_number(text).map_err(|error| SemanticError::BadRangeParameter { op, error })?)
        }
        (Some(text), false) => {
            return Err(SemanticError::RangeParameter { op, parameter: text.to_owned() });
        }
        (None, true) => return Err(SemanticError::ParameterRequired(op.as_str())),
        (None, false) => None,
    };
    if grouping.is_some() && !op.takes_grouping() {
        return Err(SemanticError::Grouping(op.as_str()));
    }
    if range.unwrap.is_some() && !op.takes_unwrap() {
        return Err(SemanticError::WithUnwrap(op));
    }
    if range.unwrap.is_none() && !op.takes_lines() {
        return Err(SemanticError::WithoutUnwrap(op));
    }
    Ok(quantile)
}

/// Checks a vector aggregation. Returns the count of `topk` and the like.
fn check_vector(
    op: VectorOp,
    parameter: Option<&str>,
    grouping: Option<&Grouping>,
) -> Result<Option<usize>, SemanticError> {
    let count = match (parameter, op.takes_count()) {
        (Some(text), true) => {
            let parameter = text.to_owned();
            match text.parse::<i64>() {
                Err(_) => return Err(SemanticError::CountNotInteger { op, parameter }),
                Ok(count) if count <= 0 => return Err(SemanticError::CountNotPositive { op, parameter }),
                Ok(count) => Some(usize::try_from(count).unwrap_or(usize::MAX)),
            }
        }
        (Some(text), false) => {
            return Err(SemanticError::VectorParameter { op, parameter: text.to_owned() });
        }
        (None, true) => return Err(SemanticError::ParameterRequired(op.as_str())),
        (None, false) => None,
    };
    if op == VectorOp::ApproxTopk && grouping.is_some() {
        return Err(SemanticError::Grouping(op.as_str()));
    }
    let has_labels = grouping.is_some_and(|grouping| !grouping.labels.is_empty());
    if matches!(op, VectorOp::Sort | VectorOp::SortDesc) && has_labels {
        return Err(SemanticError::SortGrouping);
    }
    Ok(count)
}
