//! Builds and inspects nodes of the syntax tree.

use std::ops::ControlFlow;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, CastKind, DataType, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList,
    FunctionArguments, Ident, ObjectName, OrderByExpr, OrderByOptions, Query, UnaryOperator, Value, Visit,
    Visitor,
};
use datafusion::sql::sqlparser::tokenizer::Span;

use crate::error::mistake;
use crate::typing::TYPED;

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

pub(super) fn ascending(expr: Expr) -> OrderByExpr {
    OrderByExpr { expr, options: OrderByOptions::default(), with_fill: None }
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

/// Hands a node to `typing`, when DataFusion knows the types of its operands. `op` is one of the operators of that module.
pub(super) fn with_types(expr: Expr, op: &str) -> Expr {
    // DataFusion takes a bare operator only in some places.
    Expr::Nested(Box::new(binary(expr, BinaryOperator::Custom(op.to_owned()), Expr::value(Value::Null))))
}

/// The reverse of [`with_types`]. Other nodes stay as they are.
pub(super) fn without_types(expr: &Expr) -> &Expr {
    if let Expr::Nested(inner) = expr
        && let Expr::BinaryOp { left, op: BinaryOperator::Custom(_), .. } = &**inner
    {
        return left;
    }
    expr
}

/// It gives NULL for a value that does not convert.
pub(super) fn try_cast(value: Expr, data_type: DataType) -> Expr {
    with_types(Expr::Cast { kind: CastKind::TryCast, expr: Box::new(value), data_type, format: None }, TYPED)
}

/// Lets any value stand for the condition that it is true.
pub(super) fn to_condition(expr: &mut Expr) {
    // Long chains of them would only get deeper.
    if !matches!(expr, Expr::BinaryOp { op: BinaryOperator::And | BinaryOperator::Or, .. }) {
        *expr = try_cast(take(expr), DataType::Boolean);
    }
}

pub(super) fn is_number(expr: &Expr) -> bool {
    match expr {
        Expr::Value(value) => matches!(value.value, Value::Number(..)),
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } | Expr::Nested(expr) => is_number(expr),
        _ => false,
    }
}

pub(super) fn as_text(expr: &Expr) -> Option<&str> {
    let Expr::Value(value) = expr else { return None };
    if let Value::SingleQuotedString(text) = &value.value { Some(text) } else { None }
}
