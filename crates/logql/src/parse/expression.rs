//! Parses binary operators and their operands: `rate(...) / 2 > 1`.
//!
//! The grammar also accepts a log query as an operand. A later check reports that it has no value.
//!
//! Operators that wait for their right operand are in a list, not on the call stack, because a query can
//! contain 60,000 parentheses. In `1 + 2 * 3`, `1 +` waits while `2 * 3` is read.

use larch_template::InvalidFloat;

use super::Parser;
use super::aggregation::MEANINGLESS;
use super::pipeline::Place;
use crate::ast::{BinaryExpr, BinaryOp, Expr, Group, LogExpr, MAX_DEPTH, MetricExpr, Side, VectorMatching};
use crate::error::{ParseError, SemanticError};
use crate::lex::{Keyword, Symbol, TokenKind};
use crate::parse::aggregation::COUNT_DISTINCT;

pub(super) struct Operand {
    pub(super) expr: Expr,
    /// The offset of its first token.
    pub(super) start: usize,
}

/// Operators that wait for their right operand, and open parentheses.
#[derive(Default)]
struct OperatorStack {
    entries: Vec<Entry>,
    /// The number of parentheses in `entries`.
    open: usize,
}

enum Entry {
    /// An open parenthesis, with its offset.
    Open(usize),
    Operator(Box<(Operand, Operator)>),
}

/// `> bool on (a) group_left (b)`.
struct Operator {
    op: BinaryOp,
    return_bool: bool,
    matching: Option<VectorMatching>,
}

const NO_HISTOGRAMS: &str = "syntax error: unexpected IDENTIFIER; LogQL has no histogram_quantile: use \
                             quantile_over_time(0.95, {…} | unwrap LABEL [5m]) by (…)";

impl Parser<'_> {
    pub(super) fn expression(&mut self) -> Result<Operand, ParseError> {
        self.expression_after(None)
    }

    /// Parses an expression that must have a value. The caller may have read its first operand.
    pub(super) fn metric_after(&mut self, first: Option<Operand>) -> Result<MetricExpr, ParseError> {
        match self.expression_after(first)?.expr {
            Expr::Metric(metric) => Ok(metric),
            Expr::Log(_) => Err(self.unexpected("")),
        }
    }

    fn expression_after(&mut self, first: Option<Operand>) -> Result<Operand, ParseError> {
        let mut waiting = OperatorStack::default();
        let mut last = match first {
            Some(first) => first,
            None => self.operand(&mut waiting)?,
        };
        loop {
            if let Some(op) = self.binary_op() {
                while let Some((left, operator)) = waiting.pop_done_before(op) {
                    last = self.combine(left, operator, last)?;
                }
                let operator = self.operator(op)?;
                waiting.entries.push(Entry::Operator(Box::new((last, operator))));
                last = self.operand(&mut waiting)?;
            } else if waiting.open > 0 && self.take_symbol(Symbol::CloseParen) {
                last = self.combine_to_parenthesis(&mut waiting, last)?;
            } else if waiting.open > 0 {
                return Err(self.unexpected(""));
            } else {
                return self.combine_to_parenthesis(&mut waiting, last);
            }
        }
    }

    /// Parses an operand and the open parentheses before it.
    fn operand(&mut self, waiting: &mut OperatorStack) -> Result<Operand, ParseError> {
        while self.is_symbol(Symbol::OpenParen) {
            waiting.entries.push(Entry::Open(self.advance().start));
            waiting.open += 1;
        }
        let start = self.token.start;
        let metric = match self.token.kind {
            TokenKind::Symbol(Symbol::OpenBrace) => {
                let matchers = self.selector()?;
                let (pipeline, _) = self.pipeline(Place::LogQuery)?;
                return Ok(Operand { expr: Expr::Log(LogExpr { matchers, pipeline }), start });
            }
            TokenKind::Number(_) | TokenKind::Symbol(Symbol::Plus | Symbol::Minus) => {
                let number = self.signed_number("")?;
                return Ok(self.literal(start, number));
            }
            TokenKind::RangeOp(op) => self.range_aggregation(op)?,
            TokenKind::VectorOp(op) => self.vector_aggregation(op)?,
            TokenKind::LabelReplace => self.label_replace()?,
            TokenKind::Vector => self.vector_of()?,
            TokenKind::Identifier(name) if name.eq_ignore_ascii_case(COUNT_DISTINCT) => {
                self.count_distinct()?
            }
            TokenKind::Identifier("histogram_quantile") => {
                return Err(self.error_here(NO_HISTOGRAMS.to_owned()));
            }
            _ => return Err(self.unexpected("")),
        };
        Ok(Operand { expr: Expr::Metric(metric), start })
    }

    pub(super) fn literal(&mut self, start: usize, number: Result<f64, InvalidFloat>) -> Operand {
        let value = number.unwrap_or_else(|error| {
            self.defer(start, SemanticError::Literal(error));
            0.0
        });
        Operand { expr: Expr::Metric(MetricExpr::Literal(value)), start }
    }

    /// Parses an operator with its modifiers.
    fn operator(&mut self, op: BinaryOp) -> Result<Operator, ParseError> {
        self.advance();
        let return_bool = self.is_keyword(Keyword::Bool);
        if return_bool {
            self.advance();
        }
        let on = self.is_keyword(Keyword::On);
        if !on && !self.is_keyword(Keyword::Ignoring) {
            return Ok(Operator { op, return_bool, matching: None });
        }
        self.advance();
        let labels = self.name_list()?;
        let group = self.group()?;
        Ok(Operator { op, return_bool, matching: Some(VectorMatching { on, labels, group }) })
    }

    fn group(&mut self) -> Result<Option<Group>, ParseError> {
        let many = match self.token.kind {
            TokenKind::Keyword(Keyword::GroupLeft) => Side::Left,
            TokenKind::Keyword(Keyword::GroupRight) => Side::Right,
            _ => return Ok(None),
        };
        self.advance();
        // A parenthesis here belongs to the modifier, not to the right operand.
        let include = if self.is_symbol(Symbol::OpenParen) { self.name_list()? } else { Vec::new() };
        Ok(Some(Group { many, include }))
    }

    /// Applies all waiting operators behind the last open parenthesis, and removes it.
    fn combine_to_parenthesis(
        &mut self,
        waiting: &mut OperatorStack,
        operand: Operand,
    ) -> Result<Operand, ParseError> {
        let mut last = operand;
        while let Some(entry) = waiting.entries.pop() {
            match entry {
                Entry::Open(start) => {
                    waiting.open -= 1;
                    return Ok(Operand { start, ..last });
                }
                Entry::Operator(left) => last = self.combine(left.0, left.1, last)?,
            }
        }
        Ok(last)
    }

    fn combine(&mut self, left: Operand, operator: Operator, right: Operand) -> Result<Operand, ParseError> {
        let Operator { op, return_bool, matching } = operator;
        let start = left.start;
        let expr = match value_operands(op, left.expr, right.expr) {
            Ok((MetricExpr::Literal(left), MetricExpr::Literal(right))) => {
                MetricExpr::Literal(fold(op, left, right))
            }
            Ok((left, right)) => {
                self.operators += 1;
                if self.operators > MAX_DEPTH {
                    return Err(self.error_here(format!("query has more than {MAX_DEPTH} binary operators")));
                }
                MetricExpr::Binary(Box::new(BinaryExpr { op, return_bool, matching, left, right }))
            }
            Err(reason) => {
                self.defer(start, reason);
                MEANINGLESS
            }
        };
        Ok(Operand { expr: Expr::Metric(expr), start })
    }

    fn binary_op(&self) -> Option<BinaryOp> {
        Some(match self.token.kind {
            TokenKind::Keyword(Keyword::Or) => BinaryOp::Or,
            TokenKind::Keyword(Keyword::And) => BinaryOp::And,
            TokenKind::Keyword(Keyword::Unless) => BinaryOp::Unless,
            TokenKind::Symbol(Symbol::DoubleEqual) => BinaryOp::Equal,
            TokenKind::Symbol(Symbol::NotEqual) => BinaryOp::NotEqual,
            TokenKind::Symbol(Symbol::Less) => BinaryOp::Less,
            TokenKind::Symbol(Symbol::LessOrEqual) => BinaryOp::LessOrEqual,
            TokenKind::Symbol(Symbol::Greater) => BinaryOp::Greater,
            TokenKind::Symbol(Symbol::GreaterOrEqual) => BinaryOp::GreaterOrEqual,
            TokenKind::Symbol(Symbol::Plus) => BinaryOp::Add,
            TokenKind::Symbol(Symbol::Minus) => BinaryOp::Subtract,
            TokenKind::Symbol(Symbol::Star) => BinaryOp::Multiply,
            TokenKind::Symbol(Symbol::Slash) => BinaryOp::Divide,
            TokenKind::Symbol(Symbol::Percent) => BinaryOp::Modulo,
            TokenKind::Symbol(Symbol::Caret) => BinaryOp::Power,
            _ => return None,
        })
    }
}

impl OperatorStack {
    /// Takes the last operator if it binds tighter than the next one.
    fn pop_done_before(&mut self, next: BinaryOp) -> Option<(Operand, Operator)> {
        match self.entries.pop()? {
            Entry::Operator(left) if yields_to(left.1.op, next) => Some(*left),
            entry => {
                self.entries.push(entry);
                None
            }
        }
    }
}

/// Whether the left operator is applied first, as in `1 * 2 + 3`.
fn yields_to(left: BinaryOp, right: BinaryOp) -> bool {
    left.precedence() > right.precedence()
        || (left.precedence() == right.precedence() && !left.is_right_associative())
}

/// Checks that an operator can work on both operands.
fn value_operands(op: BinaryOp, left: Expr, right: Expr) -> Result<(MetricExpr, MetricExpr), SemanticError> {
    let left = value_operand(op, Side::Left, left)?;
    let right = value_operand(op, Side::Right, right)?;
    if op.is_set() {
        for (side, operand) in [(Side::Left, &left), (Side::Right, &right)] {
            if let MetricExpr::Literal(value) = operand {
                return Err(SemanticError::LiteralOperand { op, side, value: *value });
            }
        }
    }
    Ok((left, right))
}

fn value_operand(op: BinaryOp, side: Side, operand: Expr) -> Result<MetricExpr, SemanticError> {
    match operand {
        Expr::Metric(metric) => Ok(metric),
        Expr::Log(log) => Err(SemanticError::LogOperand { op, side, has_pipeline: !log.pipeline.is_empty() }),
    }
}

/// Computes an operator on two literals. Comparisons give 1 or 0, and dividing by zero gives NaN.
fn fold(op: BinaryOp, left: f64, right: f64) -> f64 {
    match op.apply(left, right) {
        Some(_) if op.is_comparison() => 1.0,
        result => result.unwrap_or(0.0),
    }
}
