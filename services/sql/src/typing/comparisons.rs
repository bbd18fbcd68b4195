//! Converts comparisons and `IN`.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::coalesce;
use datafusion::logical_expr::expr::InSubquery;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, Operator, binary_expr, lit};

use super::Context;
use super::operand::Operand;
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
    if !is_order && is_join(&left.expr, &right.expr) {
        let classes = [left.class, right.class];
        return binary_expr(join_key(left, classes), op, join_key(right, classes));
    }
    // Pushdown expects the column on the left.
    if let Some(swapped) = op.swap().filter(|_| !left.expr.any_column_refs() && right.expr.any_column_refs())
    {
        return compare(right, swapped, left);
    }
    if is_order {
        return binary_expr(Scalar::Compare.call([left.expr, right.expr]), op, lit(0_i64));
    }
    let mut is_equal = Scalar::IsIn.call([left.expr.clone(), right.expr.clone()]);
    if matches!(op, Operator::IsDistinctFrom | Operator::IsNotDistinctFrom) {
        is_equal = coalesce(vec![is_equal, left.expr.is_null().and(right.expr.is_null())]);
    }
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
        let classes = [value.class, member.class];
        let keys = LogicalPlanBuilder::from(plan).project([join_key(member, classes).alias("#member")])?;
        search.subquery.subquery = Arc::new(keys.build()?);
        *search.expr = join_key(value, classes);
    }
    Ok(Expr::InSubquery(search))
}

/// Whether DataFusion would compare them wrongly, or not at all.
fn needs_values(left: &Operand, right: &Operand) -> bool {
    let is_unfit = |own: &Operand, other: &Operand| match (own.class, other.class) {
        (Class::Dynamic, _) => true,
        (Class::Text, Class::Time) => own.literal_text().is_none(),
        (Class::Text, Class::Integer | Class::Float | Class::Boolean | Class::Duration) => true,
        (Class::Boolean | Class::Duration, other) => other.is_number(),
        _ => false,
    };
    is_unfit(left, right) || is_unfit(right, left)
}

/// Only an equality of keys can use a hash table.
fn is_join(left: &Expr, right: &Expr) -> bool {
    let [own, other] = [left, right]
        .map(|side| BTreeSet::from_iter(side.column_refs().into_iter().map(|column| &column.relation)));
    let is_correlated = |inner: &BTreeSet<_>, outer: &Expr| !inner.is_empty() && outer.contains_outer();
    (!own.is_empty() && !other.is_empty() && own.is_disjoint(&other))
        || is_correlated(&own, right)
        || is_correlated(&other, left)
}

/// `classes` are those of both sides.
fn join_key(side: Operand, classes: [Class; 2]) -> Expr {
    let has_numbers = classes.iter().any(|class| class.is_number() || *class == Class::Boolean);
    let is_converted = has_numbers && side.data_type != DataType::Int64;
    Scalar::Identity.call([if is_converted { side.into_number() } else { side.expr }])
}
