//! Warns where the same words mean something else in another dialect.

use datafusion::sql::sqlparser::ast::{AccessExpr, BinaryOperator as Op, Expr, Subscript, Value};

use super::tree::{as_text, is_number};

const SUBSTRING: &str = "substring counts from 1 as in standard SQL, and not from 0 as in Seq; \
    add 1 to a start from Seq, and write substr() to confirm it";

const INDEX: &str =
    "a[1] is the first element as in standard SQL, and not a[0] as in Seq; write a->0 to count from 0";

const EQUALS_NULL: &str =
    "a comparison with NULL is never true in standard SQL; write IS NULL or IS NOT NULL";

const BACKSLASH: &str =
    r"LIKE takes a backslash literally; add ESCAPE '\' to make it an escape, or ESCAPE '' to confirm it";

/// `is_seq` tells whether the statement reads the table `stream`.
pub(super) fn warning(expr: &Expr, is_seq: bool) -> Option<&'static str> {
    let is_null = |side: &Expr| matches!(side, Expr::Value(value) if value.value == Value::Null);
    match expr {
        Expr::Substring { substring_from: Some(start), special, shorthand, .. } => {
            let is_zero = is_number(start) && start.to_string() == "0";
            (is_zero || (is_seq && *special && !*shorthand)).then_some(SUBSTRING)
        }
        Expr::CompoundFieldAccess { access_chain, .. } => {
            let is_doubtful = |access: &AccessExpr| matches!(access, AccessExpr::Subscript(Subscript::Index { index }) if is_number(index) && (is_seq || index.to_string() == "0"));
            access_chain.iter().any(is_doubtful).then_some(INDEX)
        }
        Expr::BinaryOp { left, op: Op::Eq | Op::NotEq, right } if is_null(left) || is_null(right) => {
            Some(EQUALS_NULL)
        }
        Expr::Like { pattern, escape_char: None, .. } | Expr::ILike { pattern, escape_char: None, .. } => {
            let pattern = as_text(pattern)?;
            [r"\%", r"\_", r"\\"].iter().any(|escape| pattern.contains(escape)).then_some(BACKSLASH)
        }
        _ => None,
    }
}
