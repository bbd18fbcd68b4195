//! The habits of Seq's users that go beyond names.

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator as Op, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, SelectItem, Spanned, Value,
    ValueWithSpan,
};

use super::calls::{is_aggregate, name_of};
use super::tree::{call, is_number, take, text};
use crate::error::mistake;

pub(super) const SEQ_TABLE: &str = "stream";

/// `x = 'a' ci` is parsed as `(x = 'a') COLLATE ci`.
pub(super) const IGNORE_CASE: &str = "ci";

const SEARCHES: [&str; 4] = ["contains", "ends_with", "starts_with", "strpos"];

/// Replaces `ci` by calls of `lower`.
pub(super) fn ignore_case(expr: &mut Expr) -> Result<()> {
    let Expr::Collate { expr: inner, collation } = expr else { return Ok(()) };
    if collation.to_string() != IGNORE_CASE {
        return Ok(());
    }
    let mut inner = take(inner);
    if matches!(&inner, Expr::Function(function) if name_of(function) == "replace") {
        return Err(mistake(inner.span(), "replace takes no ci; use regexp_replace(text, 'a', 'b', 'gi')"));
    }
    match compared_texts(&mut inner) {
        Some(texts) => {
            for text in texts {
                *text = call("lower", [take(text)]);
            }
            *expr = inner;
        }
        None => *expr = call("lower", [inner]),
    }
    Ok(())
}

/// Clients send the type of an event as a number or as hexadecimal text, and `@EventType = 0xA1B2C3D4` finds both.
pub(super) fn compare_event_type(expr: &mut Expr) {
    if let Expr::BinaryOp { left, op: op @ (Op::Eq | Op::NotEq), right } = expr
        && matches!(&**left, Expr::Identifier(name) if ["@EventType", "@i"].contains(&name.value.as_str()))
        && let Expr::Value(ValueWithSpan { value: Value::HexStringLiteral(digits), .. }) = &**right
    {
        let list = vec![text(digits.to_lowercase()), text(digits.to_uppercase()), take(right)];
        *expr = Expr::InList { expr: Box::new(take(left)), list, negated: *op == Op::NotEq };
    }
}

/// In `SELECT count(*) ci`, it is an alias.
pub(super) fn restore_alias(item: &mut SelectItem, is_seq: bool) {
    if let SelectItem::UnnamedExpr(Expr::Collate { expr, collation }) = item
        && collation.to_string() == IGNORE_CASE
        && compared_texts(expr).is_none()
        && (!is_seq || is_aggregate(expr))
    {
        *item = SelectItem::ExprWithAlias { expr: take(expr), alias: IGNORE_CASE.into() };
    }
}

/// Whether a key of `GROUP BY` could only come from Seq.
pub(super) fn is_seq_key(key: &Expr) -> bool {
    match key {
        Expr::Identifier(name) => name.quote_style.is_none() && name.value.starts_with('@'),
        Expr::CompoundIdentifier(path) => path.first().is_some_and(|first| first.value.starts_with('@')),
        Expr::Collate { .. } => true,
        other => is_time_slice(other),
    }
}

pub(super) fn is_time_slice(key: &Expr) -> bool {
    matches!(key, Expr::Function(function) if name_of(function) == "time")
}

/// `None` if the expression compares nothing.
fn compared_texts(expr: &mut Expr) -> Option<Vec<&mut Expr>> {
    match expr {
        Expr::Nested(inner) => compared_texts(inner),
        Expr::BinaryOp { left, op: Op::Eq | Op::NotEq | Op::Lt | Op::LtEq | Op::Gt | Op::GtEq, right } => {
            // `strpos(text, 'a') > 0 ci`
            if is_number(right) { compared_texts(left) } else { Some(vec![left, right]) }
        }
        Expr::InList { expr, list, .. } => Some(list.iter_mut().chain([&mut **expr]).collect()),
        Expr::Between { expr, low, high, .. } => Some(vec![expr, low, high]),
        // They ignore case anyway.
        Expr::Like { .. } | Expr::ILike { .. } => Some(Vec::new()),
        Expr::Function(function) if SEARCHES.contains(&name_of(function).as_str()) => {
            let FunctionArguments::List(list) = &mut function.args else { return None };
            let mut texts = Vec::new();
            for argument in &mut list.args {
                if let FunctionArg::Unnamed(FunctionArgExpr::Expr(text)) = argument {
                    texts.push(text);
                }
            }
            Some(texts)
        }
        _ => None,
    }
}
