//! Converts comparisons and `IN`.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::error::Result;
use datafusion::functions::core::expr_fn::coalesce;
use datafusion::logical_expr::expr::InSubquery;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Operator, binary_expr, lit};

use super::Context;
use super::operand::{Operand, computes_number};
use crate::functions::{Class, Scalar};

pub(super) fn compare(left: Operand, op: Operator, right: Operand) -> Expr {
    if !needs_values(&left, &right) {
        let classes = [left.class, right.class];
        let convert = match classes {
            _ if classes.contains(&Class::Time) => Operand::into_time,
            _ => |operand: Operand| operand.expr,
        };
        return binary_expr(convert(left), op, convert(right));
    }
    let is_order = matches!(op, Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq);
    if op == Operator::Eq
        && (is_correlated(&left.expr, &right.expr) || is_correlated(&right.expr, &left.expr))
    {
        let has_numbers = is_numeric(&left) || is_numeric(&right);
        return subquery_key(left, has_numbers).eq(subquery_key(right, has_numbers));
    }
    if matches!(op, Operator::Eq | Operator::IsNotDistinctFrom) && is_join(&left.expr, &right.expr) {
        let [own, other] = [&left, &right].map(|side| Scalar::Hash.call([side.expr.clone()]));
        return binary_expr(own, op, other).and(equality(left.expr, op, right.expr));
    }
    // Pushdown expects the column on the left.
    if let Some(swapped) = op.swap().filter(|_| !left.expr.any_column_refs() && right.expr.any_column_refs())
    {
        return compare(right, swapped, left);
    }
    if is_order {
        return binary_expr(Scalar::Compare.call([left.expr, right.expr]), op, lit(0_i64));
    }
    equality(left.expr, op, right.expr)
}

/// For `=`, `<>` and `IS DISTINCT FROM`.
fn equality(left: Expr, op: Operator, right: Expr) -> Expr {
    let is_equal = match op {
        Operator::Eq | Operator::NotEq => Scalar::IsIn.call([left, right]),
        _ => coalesce(vec![
            Scalar::IsIn.call([left.clone(), right.clone()]),
            left.is_null().and(right.is_null()),
        ]),
    };
    if matches!(op, Operator::Eq | Operator::IsNotDistinctFrom) { is_equal } else { !is_equal }
}

pub(super) fn is_in(value: Operand, list: Vec<Operand>) -> Expr {
    if list.iter().any(|member| needs_values(&value, member)) {
        return Scalar::IsIn.call([value].into_iter().chain(list).map(|operand| operand.expr));
    }
    let is_time = value.class == Class::Time;
    let list = list.into_iter().map(|member| if is_time { member.into_time() } else { member.expr });
    value.expr.in_list(list.collect(), false)
}

pub(super) fn convert_in_subquery(mut search: InSubquery, context: &Context<'_>) -> Result<Expr> {
    let plan = Arc::clone(&search.subquery.subquery);
    // DataFusion refuses other numbers of columns.
    let Ok([column]) = <[_; 1]>::try_from(plan.schema().columns()) else {
        return Ok(Expr::InSubquery(search));
    };
    let member = Operand::new(Expr::Column(column), plan.schema())?;
    let value = context.operand((*search.expr).clone())?;
    if needs_values(&value, &member) {
        let is_computed = |output: &Expr| computes_number(&output.clone().unalias());
        let has_numbers = is_numeric(&value)
            || is_numeric(&member)
            || matches!(&*plan, LogicalPlan::Projection(outputs) if outputs.expr.iter().any(is_computed));
        let keys =
            LogicalPlanBuilder::from(plan).project([subquery_key(member, has_numbers).alias("#member")])?;
        search.subquery.subquery = Arc::new(keys.build()?);
        *search.expr = subquery_key(value, has_numbers);
    }
    Ok(Expr::InSubquery(search))
}

/// Whether DataFusion would compare them wrongly, or not at all.
fn needs_values(left: &Operand, right: &Operand) -> bool {
    let is_unfit = |own: &Operand, other: &Operand| match (own.class, other.class) {
        (Class::Dynamic, _) => true,
        (Class::Text, Class::Time) => own.literal_text().is_none() || own.is_distant_time(),
        (Class::Text, Class::Integer | Class::Float | Class::Boolean | Class::Duration) => true,
        (Class::Boolean | Class::Duration, other) => other.is_number(),
        _ => false,
    };
    is_unfit(left, right) || is_unfit(right, left)
}

/// Whether they come from different tables. DataFusion then needs an equality of keys for its hash table.
fn is_join(left: &Expr, right: &Expr) -> bool {
    let [own, other] = [left, right]
        .map(|side| BTreeSet::from_iter(side.column_refs().into_iter().map(|column| &column.relation)));
    !own.is_empty() && !other.is_empty() && own.is_disjoint(&other)
}

fn is_correlated(inner: &Expr, outer: &Expr) -> bool {
    inner.any_column_refs() && outer.contains_outer()
}

fn is_numeric(side: &Operand) -> bool {
    side.is_number() || side.class == Class::Boolean
}

/// DataFusion turns a subquery into groups, which allow no further test.
fn subquery_key(side: Operand, has_numbers: bool) -> Expr {
    Scalar::Identity.call([if has_numbers { side.into_number() } else { side.expr }])
}
