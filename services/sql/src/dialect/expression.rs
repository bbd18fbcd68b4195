//! Walks through an expression from its leaves to its root, and replaces names and parameters.

use std::ops::ControlFlow;

use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{
    AccessExpr, BinaryOperator as Op, Expr, Ident, Query, SetExpr, Spanned, Subscript, Value, ValueWithSpan,
    Values, VisitorMut,
};
use datafusion::sql::sqlparser::tokenizer::Span;
use larch_proto::sql::Parameter;
use larch_values::Number;

use super::calls::{is_aggregate, rewrite_call};
use super::operators::rewrite_operator;
use super::scope::Scopes;
use super::seq;
use super::tokens::MAX_NESTING;
use super::tree::{call, is_number, quoted, take, text, with_types};
use super::warnings::warning;
use crate::error::mistake;
use crate::typing::TYPED;

/// An item of `SELECT`, rewritten.
pub(super) struct Alias {
    pub(super) name: String,
    pub(super) expr: Expr,
}

/// The caller's way to rewrite subqueries.
pub(super) type RewriteQuery<R> = fn(&mut R, &mut Query) -> Result<()>;

pub(super) struct ExprRewriter<'r, R> {
    clauses: &'r mut R,
    rewrite_query: RewriteQuery<R>,
    parameters: &'r [Parameter],
    aliases: &'r [Alias],
    /// The number of aggregates around the current node. Aliases do not count inside them.
    aggregates: usize,
    /// A subquery that is rewritten already, while the walk passes the empty query in its place.
    subquery: Option<Query>,
}

impl<'r, R: AsMut<Scopes>> ExprRewriter<'r, R> {
    pub(super) fn new(
        clauses: &'r mut R,
        rewrite_query: RewriteQuery<R>,
        parameters: &'r [Parameter],
        aliases: &'r [Alias],
    ) -> Self {
        Self { clauses, rewrite_query, parameters, aliases, aggregates: 0, subquery: None }
    }

    fn rewrite(&mut self, expr: &mut Expr) -> Result<()> {
        match expr {
            Expr::Identifier(name) => *expr = self.resolve(std::slice::from_ref(name))?,
            Expr::CompoundIdentifier(path) => *expr = self.resolve(path)?,
            Expr::Value(ValueWithSpan { value, span }) => {
                if let Value::Placeholder(name) = value {
                    *value = Value::SingleQuotedString(self.parameter(name, *span)?.to_owned());
                }
                if let Value::HexStringLiteral(digits) = value {
                    let number = u64::from_str_radix(digits, 16);
                    let number =
                        number.map_err(|_| mistake(*span, "a hexadecimal number has at most 16 digits"))?;
                    *value = Value::Number(number.to_string(), false);
                }
                // DataFusion would round it to a float.
                if let Value::Number(digits, _) = value
                    && digits.parse::<i64>().is_err()
                    && let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""))
                    && fraction.bytes().all(|digit| digit == b'0')
                    && Number::parse(whole).is_some_and(Number::is_large_integer)
                {
                    *expr = call("number", [text(whole)]);
                }
            }
            Expr::Function(_) => rewrite_call(expr, self.clauses.as_mut())?,
            _ => rewrite_operator(expr)?,
        }
        if needs_types(expr) {
            *expr = with_types(take(expr), TYPED);
        }
        Ok(())
    }

    /// A parameter is a text, but `took > $least` means a number if it has one.
    fn read_bounds_as_numbers(&self, expr: &mut Expr) {
        let bounds = match expr {
            Expr::BinaryOp { left, op: Op::Lt | Op::LtEq | Op::Gt | Op::GtEq, right } => [left, right],
            Expr::Between { low, high, .. } => [low, high],
            _ => return,
        };
        for bound in bounds {
            if let Expr::Value(ValueWithSpan { value: Value::Placeholder(name), span }) = &**bound
                && let Ok(value) = self.parameter(name, *span)
                && Number::parse(value).is_some()
            {
                **bound = call("number", [text(value)]);
            }
        }
    }

    fn resolve(&mut self, path: &[Ident]) -> Result<Expr> {
        check_length(path)?;
        let dotted = path.iter().map(|name| name.value.as_str()).collect::<Vec<_>>().join(".");
        match self.aliases.iter().find(|alias| self.aggregates == 0 && alias.name == dotted) {
            // A number would be taken for a position.
            Some(alias) if is_number(&alias.expr) => Ok(Expr::Identifier(quoted(dotted, Span::empty()))),
            Some(alias) => Ok(alias.expr.clone()),
            None => self.clauses.as_mut().resolve(path),
        }
    }

    fn parameter(&self, name: &str, span: Span) -> Result<&str> {
        let found = self.parameters.iter().find(|parameter| name.strip_prefix('$') == Some(&parameter.name));
        let missing =
            || mistake(span, format!("the parameter {name} has no value; pass one with the statement"));
        found.map(|parameter| parameter.value.as_str()).ok_or_else(missing)
    }
}

impl<R: AsMut<Scopes>> VisitorMut for ExprRewriter<'_, R> {
    type Break = DataFusionError;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<DataFusionError> {
        to_flow((self.rewrite_query)(self.clauses, query))?;
        self.subquery = Some(std::mem::replace(query, empty_query()));
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<DataFusionError> {
        *query = self.subquery.take().unwrap_or_else(empty_query);
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<DataFusionError> {
        to_flow(seq::ignore_case(expr))?;
        seq::compare_event_type(expr);
        self.read_bounds_as_numbers(expr);
        let scopes = self.clauses.as_mut();
        scopes.warnings.extend(warning(expr, scopes.is_seq));
        to_flow(flatten_access(expr))?;
        self.aggregates += usize::from(is_aggregate(expr));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<DataFusionError> {
        self.aggregates -= usize::from(is_aggregate(expr));
        to_flow(self.rewrite(expr))
    }
}

/// Whether `typing` converts the operands of this node. It sees binary operators without help.
fn needs_types(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::Function(_)
            | Expr::Case { .. }
            | Expr::InList { .. }
            | Expr::InSubquery { .. }
            | Expr::IsDistinctFrom(..)
            | Expr::IsNotDistinctFrom(..)
            | Expr::ILike { .. }
            | Expr::Ceil { .. }
            | Expr::Floor { .. }
            | Expr::Extract { .. }
            | Expr::Overlay { .. }
            | Expr::Position { .. }
            | Expr::Substring { .. }
            | Expr::Trim { .. }
    )
}

/// Turns `a['b']` into `a.b`, and `f(x).b` into `json_get(f(x), 'b')`.
fn flatten_access(expr: &mut Expr) -> Result<()> {
    let Expr::CompoundFieldAccess { root, access_chain } = expr else { return Ok(()) };
    let mut keys = Vec::new();
    for access in access_chain {
        keys.push(match access {
            AccessExpr::Dot(Expr::Identifier(key)) => key.clone(),
            AccessExpr::Subscript(Subscript::Index { index: Expr::Value(ValueWithSpan { value, span }) })
                if let Some(key) = subscript_key(value) =>
            {
                quoted(key, *span)
            }
            _ => return Err(mistake(root.span(), "expected a name, a text or a number as the key")),
        });
    }
    check_length(&keys)?;
    *expr = match take(root) {
        Expr::Identifier(first) => Expr::CompoundIdentifier([vec![first], keys].concat()),
        Expr::CompoundIdentifier(path) => Expr::CompoundIdentifier([path, keys].concat()),
        value => keys.into_iter().fold(value, |value, key| call("json_get", [value, text(key.value)])),
    };
    Ok(())
}

/// `a[1]` is the first element, as `a->0` is.
fn subscript_key(index: &Value) -> Option<String> {
    match index {
        Value::SingleQuotedString(key) => Some(key.clone()),
        Value::Number(digits, _) => Some(digits.parse::<usize>().ok()?.wrapping_sub(1).to_string()),
        _ => None,
    }
}

/// Each key may become a call around the others.
fn check_length(path: &[Ident]) -> Result<()> {
    match path.get(MAX_NESTING) {
        Some(key) => Err(mistake(key.span, format!("a path has at most {MAX_NESTING} keys"))),
        None => Ok(()),
    }
}

fn to_flow(result: Result<()>) -> ControlFlow<DataFusionError> {
    result.map_or_else(ControlFlow::Break, ControlFlow::Continue)
}

fn empty_query() -> Query {
    Query {
        with: None,
        body: Box::new(SetExpr::Values(Values {
            explicit_row: false,
            value_keyword: false,
            rows: Vec::new(),
        })),
        order_by: None,
        limit_clause: None,
        fetch: None,
        locks: Vec::new(),
        for_clause: None,
        settings: None,
        format_clause: None,
        pipe_operators: Vec::new(),
    }
}
