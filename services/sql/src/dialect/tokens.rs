//! Parses a statement, after it has replaced the tokens that SQL lacks.
//!
//! ```text
//! # note      a comment
//! 5m          INTERVAL '5m'
//! any(x)      bool_or(x)
//! a->>'b'     a."b", so that a cast behind it applies to the value
//! ```

use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{Expr, Ident, Statement};
use datafusion::sql::sqlparser::dialect::{Dialect, Precedence};
use datafusion::sql::sqlparser::keywords::Keyword;
use datafusion::sql::sqlparser::parser::{Parser, ParserError};
use datafusion::sql::sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan, Tokenizer};

use super::seq::{IGNORE_CASE, SEQ_TABLE};
use crate::error::mistake;

const MAX_STATEMENT_BYTES: usize = 64 << 10;

/// Levels of parentheses, functions and subqueries. Some mistakes make the parser try each level twice.
pub(super) const MAX_NESTING: usize = 100;

/// It has none of the special words of other dialects, so that `user` and `match` are names.
#[derive(Debug)]
struct LogsDialect;

impl Dialect for LogsDialect {
    fn is_identifier_start(&self, character: char) -> bool {
        character.is_alphabetic() || character == '_' || character == '@'
    }

    fn is_identifier_part(&self, character: char) -> bool {
        character.is_alphanumeric() || character == '_' || character == '@'
    }

    fn get_next_precedence(&self, parser: &Parser<'_>) -> Option<Result<u8, ParserError>> {
        is_ignore_case(parser).then(|| Ok(self.prec_value(Precedence::Like) - 1))
    }

    fn parse_infix(&self, parser: &mut Parser<'_>, expr: &Expr, _: u8) -> Option<Result<Expr, ParserError>> {
        is_ignore_case(parser).then(|| {
            parser.advance_token();
            if matches!(expr, Expr::Collate { .. }) || is_ignore_case(parser) {
                return parser.expected("only one ci", parser.peek_token());
            }
            Ok(Expr::Collate { expr: Box::new(expr.clone()), collation: Ident::new(IGNORE_CASE).into() })
        })
    }

    fn supports_filter_during_aggregation(&self) -> bool {
        true
    }

    fn supports_order_by_all(&self) -> bool {
        true
    }

    fn supports_group_by_expr(&self) -> bool {
        true
    }

    fn supports_window_function_null_treatment_arg(&self) -> bool {
        true
    }
}

fn is_ignore_case(parser: &Parser<'_>) -> bool {
    matches!(&parser.peek_token_ref().token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(IGNORE_CASE))
}

pub(super) fn parse(text: &str) -> Result<Statement> {
    if text.len() > MAX_STATEMENT_BYTES {
        return Err(mistake(Span::empty(), "the statement is longer than 64 KB"));
    }
    let tokens = Tokenizer::new(&LogsDialect, &blank_hash_comments(text)).tokenize_with_location();
    let tokens = replace_tokens(
        tokens.map_err(|error| mistake(error.location.span_to(error.location), error.message))?,
    )?;
    let end = tokens.last().map_or(Location::of(1, 1), |last| last.span.end);
    let mut parser =
        Parser::new(&LogsDialect).with_recursion_limit(MAX_NESTING).with_tokens_with_locations(tokens);
    let mut statements = parser.parse_statements().map_err(|error| syntax_error(error, end))?;
    match statements.pop() {
        Some(only) if statements.is_empty() => Ok(only),
        Some(_) => Err(mistake(Span::empty(), "a request takes only one statement")),
        None => Err(mistake(Span::empty(), "the statement is empty; pass it in the parameter `query`")),
    }
}

/// Comments may have single quotes, so they must go before the tokenizer runs. All other text keeps its place.
fn blank_hash_comments(text: &str) -> String {
    let mut kept = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let (open, close) = match first {
            '\'' | '"' | '`' => (1, &rest[..1]),
            '#' => (1, "\n"),
            '-' if rest.starts_with("--") => (2, "\n"),
            '/' if rest.starts_with("/*") => (2, "*/"),
            _ => (first.len_utf8(), ""),
        };
        let (part, behind) =
            rest.split_at(rest[open..].find(close).map_or(rest.len(), |end| open + end + close.len()));
        kept.push_str(if first == '#' { "\n" } else { part });
        rest = behind;
    }
    kept
}

fn replace_tokens(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>> {
    let mut replaced: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    for TokenWithSpan { token, span } in tokens {
        let last = replaced.last().map(|last| (&last.token, last.span));
        let (first, second) = match (last, &token) {
            (_, Token::Whitespace(_)) => continue,
            (Some((Token::DoubleColon, _)), Token::Word(word))
                if matches!(word.keyword, Keyword::JSON | Keyword::JSONB) =>
            {
                return Err(mistake(span, "there is no type for JSON; use json_get(text, 'key')"));
            }
            (Some((Token::Eq, before)), Token::Tilde) => {
                return Err(mistake(before, "=~ is LogQL; use ~, which matches any part of the text"));
            }
            (Some((Token::Arrow | Token::LongArrow, _)), Token::SingleQuotedString(key))
                if key.starts_with("$.") =>
            {
                return Err(mistake(span, "JSONPath is not supported; write a->'b'->>'c'"));
            }
            (_, Token::Overlap) => return Err(mistake(span, "&& is not supported; use AND")),
            // The parser would take `SELECT top` for a limit.
            (_, Token::Word(word)) if word.keyword == Keyword::TOP => {
                replaced.push(TokenWithSpan::new(Token::make_word(&word.value, Some('"')), span));
                continue;
            }
            (
                Some((Token::Arrow | Token::LongArrow, _)),
                Token::SingleQuotedString(key) | Token::Number(key, _),
            ) => (Token::Period, Token::make_word(key, Some('"'))),
            (Some((Token::Number(number, _), before)), Token::Word(unit))
                if before.end == span.start && unit.quote_style.is_none() =>
            {
                (
                    Token::make_keyword("INTERVAL"),
                    Token::SingleQuotedString(format!("{number}{}", unit.value)),
                )
            }
            _ => {
                replaced.push(TokenWithSpan { token, span });
                continue;
            }
        };
        let start = replaced.pop().map_or(span, |last| last.span);
        replaced.extend([TokenWithSpan::new(first, start), TokenWithSpan::new(second, start.union(&span))]);
    }
    quote_interval_names(&mut replaced);
    rename_any_and_all(&mut replaced);
    replace_brackets_of_lists(&mut replaced);
    Ok(replaced)
}

/// `interval` is a name, unless it is a type or its length follows.
fn quote_interval_names(tokens: &mut [TokenWithSpan]) {
    let is = |token: &Token, keyword| matches!(token, Token::Word(word) if word.keyword == keyword);
    for place in 1..tokens.len() {
        let before = &tokens[place - 1].token;
        let behind = tokens.get(place + 1).map(|one| &one.token);
        let is_type = *before == Token::DoubleColon || is(before, Keyword::AS);
        let has_length = matches!(
            behind,
            Some(
                Token::SingleQuotedString(_)
                    | Token::Number(..)
                    | Token::Placeholder(_)
                    | Token::Minus
                    | Token::Plus
            )
        );
        if !is_type && !has_length && is(&tokens[place].token, Keyword::INTERVAL) {
            tokens[place].token = Token::make_word(&tokens[place].token.to_string(), Some('"'));
        }
    }
}

/// Unless they follow a comparison or `UNION`, they are the aggregates of Seq.
/// `SELECT ALL (x)` is also standard SQL, so that takes the table `stream`.
fn rename_any_and_all(tokens: &mut [TokenWithSpan]) {
    let is_seq = tokens
        .iter()
        .any(|one| matches!(&one.token, Token::Word(word) if word.value.eq_ignore_ascii_case(SEQ_TABLE)));
    for place in 1..tokens.len().saturating_sub(1) {
        let is_standard = match &tokens[place - 1].token {
            Token::Eq | Token::DoubleEq | Token::Neq | Token::Lt | Token::LtEq | Token::Gt | Token::GtEq => {
                true
            }
            Token::Word(word) => matches!(
                word.keyword,
                Keyword::UNION | Keyword::EXCEPT | Keyword::INTERSECT | Keyword::LIKE | Keyword::ILIKE
            ),
            _ => false,
        };
        let name = match (&tokens[place].token, &tokens[place + 1].token) {
            (Token::Word(word), Token::LParen) if word.keyword == Keyword::ANY && !is_standard => "bool_or",
            (Token::Word(word), Token::LParen) if word.keyword == Keyword::ALL && is_seq && !is_standard => {
                "bool_and"
            }
            _ => continue,
        };
        tokens[place].token = Token::make_word(name, None);
    }
}

/// Seq writes `x in ['a', 'b']`.
fn replace_brackets_of_lists(tokens: &mut [TokenWithSpan]) {
    // For each open bracket: whether it begins such a list.
    let mut open = Vec::new();
    let mut is_behind_in = false;
    for TokenWithSpan { token, .. } in tokens {
        match token {
            Token::LBracket => {
                open.push(is_behind_in);
                if is_behind_in {
                    *token = Token::LParen;
                }
            }
            Token::RBracket if open.pop() == Some(true) => *token = Token::RParen,
            _ => {}
        }
        is_behind_in = matches!(token, Token::Word(word) if word.keyword == Keyword::IN);
    }
}

/// The parser appends the place to its text: `Expected: x, found: y at Line: 1, Column: 8`.
fn syntax_error(error: ParserError, end: Location) -> DataFusionError {
    let (ParserError::ParserError(text) | ParserError::TokenizerError(text)) = error else {
        return mistake(
            Span::empty(),
            format!("the statement is nested more than {MAX_NESTING} levels deep"),
        );
    };
    let placed = text.rsplit_once(" at Line: ").and_then(|(text, place)| {
        let (line, column) = place.split_once(", Column: ")?;
        Some((text, Location::of(line.parse().ok()?, column.parse().ok()?)))
    });
    let (text, at) = placed.unwrap_or((&text, end));
    let text = text.replacen("Expected: ", "expected ", 1).replacen("found: EOF", "found the end", 1);
    mistake(at.span_to(at), text.replacen("found: ", "found ", 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::to_failure;

    #[test]
    fn replaces_tokens() {
        for (written, expected) in [
            ("select a->>'b'::float # it's\n, '#' -- it's #\n", r#"SELECT a."b"::FLOAT, '#'"#),
            ("select a->0->>'b' /* ' # */, \"#\";", r##"SELECT a."0"."b", "#""##),
            ("select now() - 1h30m, 5 m", "SELECT now() - INTERVAL '1h30m', 5 AS m"),
            ("select\n  a from", "line 2, column 9: expected identifier, found the end"),
            ("select 'a", "line 1, column 8: Unterminated string literal"),
            ("select 1; select 2", "a request takes only one statement"),
        ] {
            let parsed =
                parse(written).map_or_else(|error| to_failure(&error).text, |parsed| parsed.to_string());
            assert_eq!(parsed, expected);
        }
    }
}
