//! Converts values where their types meet, while DataFusion plans an expression from its leaves to its root.
//!
//! ```text
//! status >= 500       compare(status, 500) >= 0
//! max(route)          unranked(max(ranked(route)))
//! lower(route)        lower(text(route))
//! ```
//!
//! DataFusion offers such a hook only for binary operators. So the dialect makes every other node that has operands the left
//! side of the operator [`TYPED`].

mod aggregates;
mod alternatives;
mod calls;
mod comparisons;
mod operand;
mod operators;

use std::sync::Arc;

use datafusion::common::{DFSchema, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::logical_expr::{BinaryExpr, Expr, Like, Operator, lit};
use datafusion::sql::sqlparser::ast::BinaryOperator as Op;

use crate::connection::Connection;
use crate::functions::{Class, Scalar};
use operand::Operand;

pub(crate) use operand::literal_text;

pub(crate) const TYPED: &str = "typed";

/// The operator for a minus in front, which DataFusion would refuse for a field.
pub(crate) const NEGATED: &str = "negated";

/// The operator for a column of one side of `UNION`, `EXCEPT` or `INTERSECT`. The first side decides the type of the result, so
/// it needs one that holds the numbers of the others.
pub(crate) const SET_MEMBER: &str = "set member";

#[derive(Debug)]
pub(crate) struct Typing(pub(crate) Arc<Connection>);

/// The columns that an expression can see, and the way to warn about it.
struct Context<'a> {
    schema: &'a DFSchema,
    connection: &'a Arc<Connection>,
}

impl ExprPlanner for Typing {
    fn plan_binary_op(&self, raw: RawBinaryExpr, schema: &DFSchema) -> Result<PlannerResult<RawBinaryExpr>> {
        let context = Context { schema, connection: &self.0 };
        let op = match &raw.op {
            Op::Custom(name) if name == TYPED => {
                return convert_node(raw.left, &context).map(PlannerResult::Planned);
            }
            Op::Custom(name) if name == SET_MEMBER => {
                let member = context.operand(raw.left)?;
                let expr = if member.class.is_number() { member.into_number() } else { member.into_typed() };
                return Ok(PlannerResult::Planned(expr));
            }
            Op::Custom(name) if name == NEGATED => {
                return Ok(PlannerResult::Planned(operators::negate(context.operand(raw.left)?)));
            }
            Op::And | Op::Or => return Ok(PlannerResult::Original(raw)),
            Op::Eq => Operator::Eq,
            Op::NotEq => Operator::NotEq,
            Op::Lt => Operator::Lt,
            Op::LtEq => Operator::LtEq,
            Op::Gt => Operator::Gt,
            Op::GtEq => Operator::GtEq,
            Op::Spaceship => Operator::IsNotDistinctFrom,
            Op::Plus => Operator::Plus,
            Op::Minus => Operator::Minus,
            Op::Multiply => Operator::Multiply,
            Op::Divide => Operator::Divide,
            Op::Modulo => Operator::Modulo,
            Op::StringConcat => Operator::StringConcat,
            Op::BitwiseAnd => Operator::BitwiseAnd,
            Op::BitwiseOr => Operator::BitwiseOr,
            other => return plan_err!("the operator {other} is not supported"),
        };
        operators::convert(context.operand(raw.left)?, op, context.operand(raw.right)?)
            .map(PlannerResult::Planned)
    }
}

impl Context<'_> {
    fn operand(&self, expr: Expr) -> Result<Operand> {
        Operand::new(expr, self.schema)
    }

    fn operands(&self, exprs: Vec<Expr>) -> Result<Vec<Operand>> {
        exprs.into_iter().map(|expr| self.operand(expr)).collect()
    }

    fn sort_key(&self, expr: Expr) -> Result<Expr> {
        sort_key(expr, self.schema, self.connection)
    }
}

/// Lets DataFusion sort values in their order.
pub(crate) fn sort_key(expr: Expr, schema: &DFSchema, connection: &Arc<Connection>) -> Result<Expr> {
    let key = Operand::new(expr, schema)?;
    Ok(match key.class {
        Class::Dynamic => Scalar::SortKey.call_with_warnings(key.expr, connection),
        // The sum turns -0 into 0, which DataFusion would sort behind it.
        Class::Float => key.expr + lit(0.0),
        _ => key.expr,
    })
}

/// Lets DataFusion group values by their equality.
pub(crate) fn group_key(expr: Expr, schema: &DFSchema) -> Result<Expr> {
    let key = Operand::new(expr, schema)?;
    Ok(if key.class == Class::Dynamic { Scalar::Identity.call([key.expr]) } else { key.expr })
}

/// Its operands are converted already.
fn convert_node(expr: Expr, context: &Context<'_>) -> Result<Expr> {
    // A function that is called by a second name has that as its alias.
    Ok(match expr.unalias() {
        Expr::ScalarFunction(call) => calls::convert_call(call, context)?,
        Expr::AggregateFunction(call) => aggregates::convert_aggregate(call, context)?,
        Expr::WindowFunction(call) => aggregates::convert_window(*call, context)?,
        Expr::TryCast(cast) => calls::convert_cast(context.operand(*cast.expr)?, cast.field.data_type())?,
        Expr::Case(case) => alternatives::convert_case(case, context)?,
        Expr::InList(list) => {
            let is_in = comparisons::is_in(context.operand(*list.expr)?, context.operands(list.list)?);
            if list.negated { !is_in } else { is_in }
        }
        Expr::InSubquery(search) => comparisons::convert_in_subquery(search, context)?,
        Expr::BinaryExpr(BinaryExpr {
            left,
            op: op @ (Operator::IsDistinctFrom | Operator::IsNotDistinctFrom),
            right,
        }) => operators::convert(context.operand(*left)?, op, context.operand(*right)?)?,
        Expr::Like(like) => {
            let expr = Box::new(context.operand(*like.expr)?.into_text());
            let pattern = Box::new(context.operand(*like.pattern)?.into_text());
            Expr::Like(Like { expr, pattern, ..like })
        }
        other => other,
    })
}
