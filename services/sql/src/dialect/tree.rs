//! Builds and inspects nodes of the syntax tree.

use std::ops::ControlFlow;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::helpers::attached_token::AttachedToken;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, CaseWhen, CastKind, DataType, Expr, Function, FunctionArg, FunctionArgExpr,
    FunctionArgumentList, FunctionArguments, Ident, ObjectName, Query, UnaryOperator, Value, Visit, Visitor,
};
use datafusion::sql::sqlparser::tokenizer::Span;

use crate::error::mistake;

/// Each operator of a chain such as `a OR b OR c` is a level. Planning takes time that grows with the square of it.
const MAX_DEPTH: usize = 500;

struct Depth(usize);

impl Visitor for Depth {
    type Break = ();

    fn pre_visit_expr(&mut self, _: &Expr) -> ControlFlow<()> {
        self.0 += 1;
        if self.0 > MAX_DEPTH { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn post_visit_expr(&mut self, _: &Expr) -> ControlFlow<()> {
        self.0 -= 1;
        ControlFlow::Continue(())
    }
}

pub(super) fn check_depth(query: &Query) -> Result<()> {
    if query.visit(&mut Depth(0)).is_break() {
        return Err(mistake(
            Span::empty(),
            format!("an expression is nested more than {MAX_DEPTH} levels deep; use IN for lists"),
        ));
    }
    Ok(())
}

pub(super) fn take(expr: &mut Expr) -> Expr {
    std::mem::replace(expr, Expr::value(Value::Null))
}

pub(super) fn text(text: impl Into<String>) -> Expr {
    Expr::value(Value::SingleQuotedString(text.into()))
}

pub(super) fn quoted(name: impl Into<String>, span: Span) -> Ident {
    Ident::with_quote_and_span('"', span, name)
}

pub(super) fn binary(left: Expr, op: BinaryOperator, right: Expr) -> Expr {
    Expr::BinaryOp { left: Box::new(left), op, right: Box::new(right) }
}

pub(super) fn negate_if(is_negated: bool, expr: Expr) -> Expr {
    if is_negated { Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(expr) } } else { expr }
}

pub(super) fn call(name: &str, arguments: impl IntoIterator<Item = Expr>) -> Expr {
    let args = arguments.into_iter().map(|one| FunctionArg::Unnamed(FunctionArgExpr::Expr(one))).collect();
    Expr::Function(Function {
        name: ObjectName::from(vec![Ident::new(name)]),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(FunctionArgumentList {
            duplicate_treatment: None,
            args,
            clauses: Vec::new(),
        }),
        within_group: Vec::new(),
        filter: None,
        null_treatment: None,
        over: None,
    })
}

/// Converts the value to a number if it turns out to be a text.
pub(super) fn to_number(expr: &mut Expr) {
    if !is_number(expr) {
        *expr = call("number", [take(expr)]);
    }
}

/// Like [`to_number`], and converts the difference of two times to seconds.
pub(super) fn to_plain_number(expr: &mut Expr) {
    if !is_number(expr) {
        *expr = call("number", [call("seconds", [take(expr)])]);
    }
}

/// Converts the value to a number, or to NULL if its comparison with 0 fails.
pub(super) fn null_unless(expr: &mut Expr, op: BinaryOperator) {
    to_plain_number(expr);
    let condition = binary(expr.clone(), op, Expr::value(Value::Number("0".to_owned(), false)));
    let (case_token, end_token) = (AttachedToken::empty(), AttachedToken::empty());
    let conditions = vec![CaseWhen { condition, result: take(expr) }];
    *expr = Expr::Case { case_token, end_token, operand: None, conditions, else_result: None };
}

/// Lets a field stand for the condition that it is `true`.
pub(super) fn to_condition(expr: &mut Expr) {
    match expr {
        Expr::Nested(inner) => to_condition(inner),
        Expr::Identifier(_) | Expr::CompoundIdentifier(_) => {
            *expr = binary(take(expr), BinaryOperator::Eq, Expr::value(Value::Boolean(true)));
        }
        _ => {}
    }
}

pub(super) fn is_number(expr: &Expr) -> bool {
    match expr {
        Expr::Value(value) => matches!(value.value, Value::Number(..)),
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } | Expr::Nested(expr) => is_number(expr),
        _ => false,
    }
}

pub(super) fn is_boolean(expr: &Expr) -> bool {
    matches!(expr, Expr::Value(value) if matches!(value.value, Value::Boolean(_)))
}

pub(super) fn as_text(expr: &Expr) -> Option<&str> {
    let Expr::Value(value) = expr else { return None };
    if let Value::SingleQuotedString(text) = &value.value { Some(text) } else { None }
}

/// Alternatives need one type. A number among them makes all of them numbers, unless there is a literal text too.
/// A boolean makes them booleans.
pub(super) fn unify_types(alternatives: &mut [&mut Expr]) {
    if alternatives.iter().any(|one| is_boolean(one)) {
        for one in alternatives.iter_mut().filter(|one| !matches!(one, Expr::Value(_))) {
            let (kind, expr) = (CastKind::TryCast, Box::new(take(one)));
            **one = Expr::Cast { kind, expr, data_type: DataType::Boolean, format: None };
        }
    }
    if alternatives.iter().any(|one| is_number(one)) && alternatives.iter().all(|one| as_text(one).is_none())
    {
        alternatives
            .iter_mut()
            .filter(|one| !matches!(one, Expr::Value(_)))
            .for_each(|one| to_plain_number(one));
    }
}
