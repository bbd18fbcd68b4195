//! Parses label filters: `status >= 500 and (method="GET" or size > 1KB)`.
//!
//! `and` binds tighter than `or`. A comma, or nothing between two filters, means `and` but binds weakest:
//! `a="1", b="2" or c="3"` is `a and (b or c)`.

use larch_template::InvalidFloat;
use larch_types::Matcher;

use super::Parser;
use crate::ast::{CompareOp, LabelFilter, MAX_DEPTH};
use crate::error::{ParseError, SemanticError};
use crate::float;
use crate::lex::{Keyword, Symbol, TokenKind};

/// An operator between two filters, or an open parenthesis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Glue {
    Open,
    Or,
    And,
    /// A comma, or nothing.
    Comma,
}

/// Filters and operators that wait for the next token. They are in a list, not on the call stack, because a
/// query can contain thousands of commas, which nest.
#[derive(Default)]
struct FilterStack {
    /// Each with the depth of its tree.
    filters: Vec<(LabelFilter, usize)>,
    glue: Vec<Glue>,
    /// The number of open parentheses in `glue`.
    open: usize,
}

impl Parser<'_> {
    pub(super) fn label_filter(&mut self) -> Result<LabelFilter, ParseError> {
        let mut waiting = FilterStack::default();
        loop {
            while self.take_symbol(Symbol::OpenParen) {
                waiting.glue.push(Glue::Open);
                waiting.open += 1;
            }
            let name = self.expect_name("IDENTIFIER or (")?;
            let condition = self.condition(name)?;
            waiting.filters.push((condition, 1));
            while waiting.open > 0 && self.take_symbol(Symbol::CloseParen) {
                self.close(&mut waiting)?;
            }
            let Some(glue) = self.glue() else { break };
            // Without an operator, this token begins the next filter.
            if !matches!(self.token.kind, TokenKind::Identifier(_) | TokenKind::Symbol(Symbol::OpenParen)) {
                self.advance();
            }
            while let Some(top) = waiting.glue.pop_if(|top| yields_to(*top, glue)) {
                self.join(&mut waiting, top)?;
            }
            waiting.glue.push(glue);
        }
        if waiting.open > 0 {
            return Err(self.unexpected(""));
        }
        self.close(&mut waiting)?;
        match waiting.filters.pop() {
            Some((filter, _)) => Ok(filter),
            None => Err(self.unexpected("")),
        }
    }

    /// The operator between the last filter and the next one. `None` if there is no next one.
    fn glue(&self) -> Option<Glue> {
        match self.token.kind {
            TokenKind::Keyword(Keyword::Or) => Some(Glue::Or),
            TokenKind::Keyword(Keyword::And) => Some(Glue::And),
            TokenKind::Symbol(Symbol::Comma | Symbol::OpenParen) | TokenKind::Identifier(_) => {
                Some(Glue::Comma)
            }
            _ => None,
        }
    }

    /// Joins all filters behind the last open parenthesis, and removes it.
    fn close(&self, waiting: &mut FilterStack) -> Result<(), ParseError> {
        while let Some(glue) = waiting.glue.pop() {
            if glue == Glue::Open {
                waiting.open -= 1;
                break;
            }
            self.join(waiting, glue)?;
        }
        Ok(())
    }

    fn join(&self, waiting: &mut FilterStack, glue: Glue) -> Result<(), ParseError> {
        let (Some((right, right_depth)), Some((left, left_depth))) =
            (waiting.filters.pop(), waiting.filters.pop())
        else {
            return Err(self.unexpected(""));
        };
        let depth = 1 + left_depth.max(right_depth);
        if depth > MAX_DEPTH {
            return Err(self.error_here(format!("label filter is more than {MAX_DEPTH} conditions deep")));
        }
        let left = Box::new(left);
        let right = Box::new(right);
        let joined = match glue {
            Glue::Or => LabelFilter::Or(left, right),
            Glue::Open | Glue::And | Glue::Comma => LabelFilter::And(left, right),
        };
        waiting.filters.push((joined, depth));
        Ok(())
    }

    /// Parses the operator and the value of a condition: `>= 500`.
    fn condition(&mut self, name: String) -> Result<LabelFilter, ParseError> {
        let (text_op, op) = match (self.match_op(), self.compare_op()) {
            (text_op, Some(op)) => (text_op, op),
            (Some(regex_op), None) => return self.matcher(name, regex_op).map(LabelFilter::Text),
            (None, None) => return Err(self.unexpected("")),
        };
        self.advance();
        match (&self.token.kind, text_op) {
            (TokenKind::String(_), Some(op)) => {
                let value = self.expect_string("STRING")?;
                return Ok(LabelFilter::Text(Matcher { name, op, value }));
            }
            (TokenKind::Ip, Some(_)) => {
                let pattern = self.ip_pattern()?;
                return Ok(LabelFilter::Ip { name, negated: op == CompareOp::NotEqual, pattern });
            }
            _ => {}
        }
        match self.token.kind {
            TokenKind::Duration(value) => {
                self.advance();
                Ok(LabelFilter::Duration { name, op, value })
            }
            TokenKind::Bytes(value) => {
                self.advance();
                Ok(LabelFilter::Bytes { name, op, value })
            }
            _ => {
                let value = self.signed_number("")?.map_err(SemanticError::Literal)?;
                Ok(LabelFilter::Number { name, op, value })
            }
        }
    }

    fn compare_op(&self) -> Option<CompareOp> {
        match self.token.kind {
            TokenKind::Symbol(Symbol::Equal | Symbol::DoubleEqual) => Some(CompareOp::Equal),
            TokenKind::Symbol(Symbol::NotEqual) => Some(CompareOp::NotEqual),
            TokenKind::Symbol(Symbol::Less) => Some(CompareOp::Less),
            TokenKind::Symbol(Symbol::LessOrEqual) => Some(CompareOp::LessOrEqual),
            TokenKind::Symbol(Symbol::Greater) => Some(CompareOp::Greater),
            TokenKind::Symbol(Symbol::GreaterOrEqual) => Some(CompareOp::GreaterOrEqual),
            _ => None,
        }
    }

    /// Parses `5`, `+5` or `-5`. The inner error is for numbers that cannot be represented.
    pub(super) fn signed_number(&mut self, expecting: &str) -> Result<Result<f64, InvalidFloat>, ParseError> {
        let negative = self.is_symbol(Symbol::Minus);
        let signed = negative || self.is_symbol(Symbol::Plus);
        if signed {
            self.advance();
        }
        let TokenKind::Number(text) = self.token.kind else {
            return Err(self.unexpected(if signed { "NUMBER" } else { expecting }));
        };
        self.advance();
        Ok(float::parse_number(text).map(|value| if negative { -value } else { value }))
    }
}

/// Whether the left operator is applied first.
fn yields_to(left: Glue, right: Glue) -> bool {
    match (left, right) {
        (Glue::Or, Glue::Or) | (Glue::And, Glue::Or | Glue::And) => true,
        (Glue::Or | Glue::And | Glue::Comma | Glue::Open, _) => false,
    }
}
