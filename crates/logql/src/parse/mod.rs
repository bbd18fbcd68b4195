//! The parser: turns tokens into a syntax tree, by recursive descent with one token of look-ahead.
//!
//! Clients see Loki's error texts with line and column, so errors must come in the same order and at the same
//! place as from Loki's generated parser:
//!
//! 1. A syntax error is at the first token that no valid query has after the same beginning. So a token is
//!    only taken when it fits.
//! 2. Invalid regexes and patterns are reported when they are read.
//! 3. Errors of meaning, such as `sum_over_time({a="b"}[5m])` without `unwrap`, wait until the whole query is
//!    parsed. The outermost one is reported. See `Parser::defer`.

mod aggregation;
mod expression;
mod label_filter;
mod line_filter;
mod pipeline;
mod range;
mod selector;

use larch_types::Matcher;

use crate::ast::{Expr, LogExpr, MAX_NESTING, MetricExpr};
use crate::error::{MAX_QUERY_BYTES, ParseError, SemanticError};
use crate::lex::{Keyword, Lexer, Symbol, Token, TokenKind};
use crate::regexes::check_matcher_regexes;

/// Parses a query.
pub fn parse(query: &str) -> Result<Expr, ParseError> {
    match read(query)? {
        (expr, None) => Ok(expr),
        (_, Some(reason)) => Err(reason.into()),
    }
}

/// Parses a query and returns its error of meaning, if it has one. The tree is then incomplete, unless the
/// error is `SelectsEverything`.
fn read(query: &str) -> Result<(Expr, Option<SemanticError>), ParseError> {
    let mut parser = Parser::new(query)?;
    let operand = parser.expression()?;
    if parser.token.kind != TokenKind::End {
        return Err(parser.unexpected(""));
    }
    Ok((operand.expr, parser.deferred.map(|deferred| deferred.reason)))
}

/// Parses a query that must be a log query.
pub fn parse_log(query: &str) -> Result<LogExpr, ParseError> {
    match parse(query)? {
        Expr::Log(log) => Ok(log),
        Expr::Metric(_) => Err(ParseError::NotALogQuery),
    }
}

/// As `parse_log`, but the selector may select all streams: `{} |= "x"`.
pub fn parse_any_log(query: &str) -> Result<LogExpr, ParseError> {
    match read(query)? {
        (Expr::Log(log), None | Some(SemanticError::SelectsEverything)) => Ok(log),
        (Expr::Log(_), Some(reason)) => Err(reason.into()),
        (Expr::Metric(_), _) => Err(ParseError::NotALogQuery),
    }
}

/// Parses a query that must be a metric query.
pub fn parse_metric(query: &str) -> Result<MetricExpr, ParseError> {
    match parse(query)? {
        Expr::Metric(metric) => Ok(metric),
        Expr::Log(_) => Err(ParseError::NotAMetricQuery),
    }
}

/// Parses a selector without a pipeline: `{app="api"}`.
pub fn parse_selector(query: &str) -> Result<Vec<Matcher>, ParseError> {
    let matchers = selector_alone(parse(query)?)?;
    check_matcher_regexes(&matchers)?;
    Ok(matchers)
}

/// Parses all selectors of a request. The size limit for regexes applies to all of them together.
pub fn parse_selectors(queries: &[String]) -> Result<Vec<Vec<Matcher>>, ParseError> {
    let mut selectors = Vec::with_capacity(queries.len());
    for query in queries {
        selectors.push(selector_alone(parse(query)?)?);
    }
    check_matcher_regexes(selectors.iter().flatten())?;
    Ok(selectors)
}

/// As `parse_selector`, but `{}` is allowed.
pub fn parse_any_selector(query: &str) -> Result<Vec<Matcher>, ParseError> {
    let matchers = match read(query)? {
        (expr, None | Some(SemanticError::SelectsEverything)) => selector_alone(expr)?,
        (_, Some(reason)) => return Err(reason.into()),
    };
    check_matcher_regexes(&matchers)?;
    Ok(matchers)
}

fn selector_alone(expr: Expr) -> Result<Vec<Matcher>, ParseError> {
    match expr {
        Expr::Log(log) if log.pipeline.is_empty() => Ok(log.matchers),
        _ => Err(ParseError::NotASelector),
    }
}

struct Parser<'a> {
    query: &'a str,
    lexer: Lexer<'a>,
    /// The next token.
    token: Token<'a>,
    nesting: usize,
    operators: usize,
    deferred: Option<DeferredError>,
}

/// An error of meaning in a part of the query, between two offsets.
struct DeferredError {
    start: usize,
    end: usize,
    reason: SemanticError,
}

impl<'a> Parser<'a> {
    fn new(query: &'a str) -> Result<Self, ParseError> {
        if query.len() >= MAX_QUERY_BYTES {
            return Err(SemanticError::TooLong(query.len()).into());
        }
        if let Some(nul) = query.find('\0') {
            return Err(ParseError::at(query, nul, true, "invalid character NUL".to_owned()));
        }
        let mut lexer = Lexer::new(query);
        let token = lexer.next_token();
        Ok(Self { query, lexer, token, nesting: 0, operators: 0, deferred: None })
    }

    /// Takes the next token.
    fn advance(&mut self) -> Token<'a> {
        std::mem::replace(&mut self.token, self.lexer.next_token())
    }

    fn is_symbol(&self, symbol: Symbol) -> bool {
        self.token.kind == TokenKind::Symbol(symbol)
    }

    fn is_keyword(&self, keyword: Keyword) -> bool {
        self.token.kind == TokenKind::Keyword(keyword)
    }

    /// Takes the next token if it is this symbol.
    fn take_symbol(&mut self, symbol: Symbol) -> bool {
        let found = self.is_symbol(symbol);
        if found {
            self.advance();
        }
        found
    }

    /// Takes the next token, which must be this symbol. `expecting` is for the error.
    fn expect_symbol(&mut self, symbol: Symbol, expecting: &str) -> Result<Token<'a>, ParseError> {
        if self.is_symbol(symbol) { Ok(self.advance()) } else { Err(self.unexpected(expecting)) }
    }

    fn expect_name(&mut self, expecting: &str) -> Result<String, ParseError> {
        match self.token.kind {
            TokenKind::Identifier(name) => {
                self.advance();
                Ok(name.to_owned())
            }
            _ => Err(self.unexpected(expecting)),
        }
    }

    /// Takes a string, which must be UTF-8.
    fn expect_string(&mut self, expecting: &str) -> Result<String, ParseError> {
        if !matches!(self.token.kind, TokenKind::String(_)) {
            return Err(self.unexpected(expecting));
        }
        let token = self.advance();
        let TokenKind::String(bytes) = token.kind else { return Ok(String::new()) };
        String::from_utf8(bytes.into_owned())
            .map_err(|_| ParseError::at(self.query, token.start, true, "invalid UTF-8 encoding".to_owned()))
    }

    /// Parses `(a, b)` or `()`.
    fn name_list(&mut self) -> Result<Vec<String>, ParseError> {
        self.expect_symbol(Symbol::OpenParen, "(")?;
        let mut names = Vec::new();
        if self.take_symbol(Symbol::CloseParen) {
            return Ok(names);
        }
        names.push(self.expect_name("IDENTIFIER or )")?);
        while self.take_symbol(Symbol::Comma) {
            names.push(self.expect_name("IDENTIFIER")?);
        }
        self.expect_symbol(Symbol::CloseParen, ", or )")?;
        Ok(names)
    }

    /// The error for an unexpected next token. If it is a lexical error, that one.
    fn unexpected(&self, expecting: &str) -> ParseError {
        let mut reason = match &self.token.kind {
            TokenKind::Broken { reason, .. } => reason.clone(),
            TokenKind::End if self.query.is_empty() => return ParseError::Empty,
            kind => format!("syntax error: unexpected {}", kind.display()),
        };
        if !expecting.is_empty() && !matches!(self.token.kind, TokenKind::Broken { .. }) {
            reason.push_str(", expecting ");
            reason.push_str(expecting);
        }
        ParseError::at(self.query, self.token.start, self.token.kind.has_line(), reason)
    }

    /// An error at the next token.
    fn error_here(&self, reason: String) -> ParseError {
        ParseError::at(self.query, self.token.start, true, reason)
    }

    /// Records an error of meaning in the part from `start` to the last token. Loki checks the outermost part
    /// first, then from left to right, and reports the first error. So that one is kept.
    fn defer(&mut self, start: usize, reason: SemanticError) {
        // The part ends before the next token.
        let end = self.token.start;
        let is_first = match &self.deferred {
            Some(known) => start < known.start || (start == known.start && end > known.end),
            None => true,
        };
        if is_first {
            self.deferred = Some(DeferredError { start, end, reason });
        }
    }

    /// Calls a function that may recurse, and limits the depth.
    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T, ParseError>) -> Result<T, ParseError> {
        if self.nesting == MAX_NESTING {
            return Err(self.error_here(format!("query is nested more than {MAX_NESTING} levels deep")));
        }
        self.nesting += 1;
        let parsed = parse(self);
        self.nesting -= 1;
        parsed
    }
}
