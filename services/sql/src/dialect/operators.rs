//! Rewrites operators and casts into the few that `typing` converts, and lets queriers and the engine share one kind of regex.

use std::ops::ControlFlow;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator as Op, CaseWhen, DataType, ExactNumberInfo, Expr, Interval, Spanned, TimezoneInfo,
    UnaryOperator, Value, visit_expressions,
};
use datafusion::sql::sqlparser::tokenizer;
use larch_logql::{Flavor, Regex};
use larch_types::Span;

use super::tree::{
    as_text, binary, call, is_number, negate_if, take, text, to_condition, try_cast, with_types,
    without_types,
};
use crate::error::mistake;
use crate::typing::{NEGATED, TYPED};

/// The scale of a plain `decimal` in DuckDB.
const DEFAULT_SCALE: i64 = 3;

/// Its operands are rewritten already.
pub(super) fn rewrite_operator(expr: &mut Expr) -> Result<()> {
    match expr {
        Expr::BinaryOp { left, op: Op::And | Op::Or, right } => {
            [left, right].into_iter().for_each(|side| to_condition(side))
        }
        Expr::UnaryOp { op: UnaryOperator::Not, expr }
        | Expr::IsTrue(expr)
        | Expr::IsFalse(expr)
        | Expr::IsUnknown(expr)
        | Expr::IsNotUnknown(expr)
        | Expr::IsNotTrue(expr)
        | Expr::IsNotFalse(expr) => to_condition(expr),
        Expr::UnaryOp { op: UnaryOperator::Minus, expr: value } if !is_number(value) => {
            *expr = with_types(take(value), NEGATED);
        }
        Expr::Collate { expr: value, .. } => {
            return Err(mistake(value.span(), "COLLATE is not supported; use lower()"));
        }
        Expr::SimilarTo { expr: value, .. } => {
            return Err(mistake(
                value.span(),
                "SIMILAR TO is not supported; use LIKE, or ~ with a regular expression",
            ));
        }
        Expr::UnaryOp { op: UnaryOperator::Plus, expr: value } => *expr = take(value),
        Expr::Tuple(values) => {
            return Err(mistake(
                values.first().map_or(tokenizer::Span::empty(), Spanned::span),
                "rows such as (a, b) are not supported; compare each value by itself",
            ));
        }
        Expr::BinaryOp {
            op: Op::PGRegexMatch | Op::PGRegexIMatch | Op::PGRegexNotMatch | Op::PGRegexNotIMatch,
            ..
        }
        | Expr::RLike { .. }
        | Expr::Like { .. }
        | Expr::ILike { .. } => rewrite_match(expr)?,
        // Its meaning and its precedence differ between databases.
        Expr::BinaryOp { left, op: Op::BitwiseXor, .. } => {
            return Err(mistake(left.span(), "^ is not supported; use power(x, y)"));
        }
        // They would compare the bytes of values.
        Expr::AnyOp { left, .. } | Expr::AllOp { left, .. } => {
            return Err(mistake(
                left.span(),
                "ANY and ALL are not supported; use IN, or compare with min() or max() of the subquery",
            ));
        }
        Expr::AtTimeZone { timestamp, time_zone } => *expr = at_time_zone(take(timestamp), take(time_zone)),
        Expr::Between { expr: value, negated, low, high } => {
            let lower = binary((**value).clone(), Op::GtEq, take(low));
            let upper = binary(take(value), Op::LtEq, take(high));
            *expr = negate_if(*negated, binary(lower, Op::And, upper));
        }
        Expr::Case { operand, conditions, .. } => rewrite_case(operand.take().as_deref(), conditions),
        Expr::Cast { expr: value, data_type, .. } => *expr = cast(take(value), data_type.clone()),
        Expr::Interval(interval) => rewrite_interval(interval)?,
        _ => {}
    }
    Ok(())
}

fn rewrite_match(expr: &mut Expr) -> Result<()> {
    let (is_negated, value, regex) = match expr {
        Expr::BinaryOp { left, op, right } => {
            let flags = if matches!(op, Op::PGRegexIMatch | Op::PGRegexNotIMatch) { "(?i)" } else { "" };
            (
                matches!(op, Op::PGRegexNotMatch | Op::PGRegexNotIMatch),
                left,
                format!("{flags}{}", check_regex(right)?),
            )
        }
        Expr::RLike { negated, expr: value, pattern, .. } => {
            (*negated, value, check_regex(pattern)?.to_owned())
        }
        Expr::Like { negated, any: false, expr: value, pattern, escape_char }
        | Expr::ILike { negated, any: false, expr: value, pattern, escape_char } => {
            let escape = escape_char.as_deref().and_then(|escape| as_text(escape)?.chars().next());
            let Some(regex) = as_text(pattern).map(|pattern| like_regex(pattern, escape)) else {
                let mut pattern = take(pattern);
                // DataFusion would take a backslash for an escape.
                if escape.is_none() {
                    pattern = with_types(call("replace", [pattern, text(r"\"), text(r"\\")]), TYPED);
                }
                *expr = Expr::ILike {
                    negated: *negated,
                    any: false,
                    expr: Box::new(take(value)),
                    pattern: Box::new(pattern),
                    escape_char: escape_char.take(),
                };
                return Ok(());
            };
            Regex::new(&regex, Flavor::Search)
                .map_err(|_| mistake(pattern.span(), "the pattern of LIKE is too long"))?;
            (*negated, value, regex)
        }
        _ => return Ok(()),
    };
    *expr = negate_if(is_negated, call("regexp_like", [take(value), text(regex)]));
    Ok(())
}

/// Converts a time to the clock of a zone. As in PostgreSQL, a literal without an offset or a converted time is on
/// that clock, and is converted back.
fn at_time_zone(time: Expr, zone: Expr) -> Expr {
    if as_text(&zone).is_some_and(|zone| zone.eq_ignore_ascii_case("UTC")) {
        // In parentheses, it is no literal for a further conversion.
        return Expr::Nested(Box::new(cast(time, DataType::Timestamp(None, TimezoneInfo::None))));
    }
    let is_converted = |inner: &Expr| {
        if matches!(inner, Expr::AtTimeZone { .. }) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    };
    let literal = match without_types(&time) {
        Expr::Cast { expr, .. } => as_text(expr).map(str::to_owned),
        Expr::TypedString(typed) => typed.value.clone().into_string(),
        other => as_text(other).map(str::to_owned),
    };
    let is_local = match literal {
        Some(literal) => !literal.split_once(':').is_some_and(|(_, rest)| rest.contains(['Z', '+', '-'])),
        None => visit_expressions(&time, is_converted).is_break(),
    };
    let time = cast(time, DataType::Timestamp(None, TimezoneInfo::None));
    let zones = if is_local { [zone, text("UTC")] } else { [text("UTC"), zone] };
    let convert = |time, zone| Expr::AtTimeZone { timestamp: Box::new(time), time_zone: Box::new(zone) };
    // In parentheses, `typing` leaves it alone.
    Expr::Nested(Box::new(call("to_local_time", [zones.into_iter().fold(time, convert)])))
}

/// `CASE x WHEN 1` becomes `CASE WHEN x = 1`, whose operands are converted like those of any comparison.
fn rewrite_case(operand: Option<&Expr>, branches: &mut [CaseWhen]) {
    for when in branches {
        match operand {
            Some(operand) => when.condition = binary(operand.clone(), Op::Eq, take(&mut when.condition)),
            None => to_condition(&mut when.condition),
        }
    }
}

pub(super) fn check_regex(regex: &Expr) -> Result<&str> {
    let pattern = as_text(regex)
        .ok_or_else(|| mistake(regex.span(), "a regular expression must be a text in single quotes"))?;
    Regex::new(pattern, Flavor::Search).map(|_| pattern).map_err(|error| mistake(regex.span(), error))
}

/// All integers and all floats have 64 bits.
fn cast(value: Expr, data_type: DataType) -> Expr {
    if let DataType::Decimal(digits) | DataType::Numeric(digits) | DataType::Dec(digits) = data_type {
        let scale = match digits {
            ExactNumberInfo::None => DEFAULT_SCALE,
            ExactNumberInfo::Precision(_) => 0,
            ExactNumberInfo::PrecisionAndScale(_, scale) => scale,
        };
        return with_types(
            call("round", [value, Expr::value(Value::Number(scale.to_string(), false))]),
            TYPED,
        );
    }
    let name = data_type.to_string().to_lowercase();
    let wide = match name.split([' ', '(']).next().unwrap_or_default() {
        "float" | "float4" | "float8" | "real" | "double" => DataType::Double(ExactNumberInfo::None),
        "int" | "int2" | "int4" | "int8" | "integer" | "tinyint" | "smallint" | "bigint" => {
            DataType::BigInt(None)
        }
        "text" | "varchar" | "char" | "character" | "string" => DataType::Text,
        _ => data_type,
    };
    try_cast(value, wide)
}

/// Reads lengths as LogQL writes them. DataFusion reads those with words.
fn rewrite_interval(interval: &mut Interval) -> Result<()> {
    let Some(written) = as_text(&interval.value).filter(|_| interval.leading_field.is_none()) else {
        return Ok(());
    };
    match Span::parse_prometheus(written).or_else(|_| Span::parse_go(written)) {
        Ok(length) => *interval.value = text(format!("{} microseconds", length.nanos() / 1000)),
        Err(_) if written.contains(' ') => {}
        Err(_) => {
            return Err(mistake(
                interval.value.span(),
                format!("{written} is no length of time, such as 90s, 5m, 1h or 7d"),
            ));
        }
    }
    Ok(())
}

/// `%a_b` becomes `(?is)a.b$`. Without `.*` at its ends, a regex is searched faster.
fn like_regex(pattern: &str, escape: Option<char>) -> String {
    let mut parts = vec![String::new()];
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        let literal = match character {
            _ if Some(character) == escape => characters.next().unwrap_or(character),
            '%' => {
                parts.push(String::new());
                continue;
            }
            '_' => {
                parts.last_mut().into_iter().for_each(|part| part.push('.'));
                continue;
            }
            _ => character,
        };
        let backslash = r"\.+*?()|[]{}^$".contains(literal).then_some('\\');
        parts.last_mut().into_iter().for_each(|part| part.extend(backslash.into_iter().chain([literal])));
    }
    let is_open = |part: Option<&String>| parts.len() > 1 && part.is_some_and(String::is_empty);
    let start = if is_open(parts.first()) { "" } else { "^" };
    let end = if is_open(parts.last()) { "" } else { "$" };
    parts.retain(|part| !part.is_empty());
    format!("(?is){start}{}{end}", parts.join(".*"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_like_into_a_regex() {
        for (pattern, expected) in [
            ("%paid%", "paid"),
            ("a%%b_", "^a.*b.$"),
            ("", "^$"),
            ("%", ""),
            (r"10\%.(%", r"^10%\.\("),
            (r"%\", r"\\$"),
        ] {
            assert_eq!(like_regex(pattern, Some('\\')), format!("(?is){expected}"));
        }
    }
}
