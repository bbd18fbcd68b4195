//! Lets the nodes that sort, group and join use the order and the equality of values, instead of their bytes.
//!
//! ```text
//! GROUP BY status    GROUP BY identity(status), and min(status) shows one spelling of each group
//! ```
//!
//! Each node keeps the names and types of its columns.

use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, JoinConstraint, plan_err};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::functions_aggregate::expr_fn::min;
use datafusion::logical_expr::utils::{conjunction, grouping_set_to_exprlist, split_conjunction_owned};
use datafusion::logical_expr::{
    Aggregate, BinaryExpr, Distinct, DistinctOn, Expr, ExprSchemable, Filter, GroupingSet, Join, LogicalPlan,
    LogicalPlanBuilder, Operator, Projection, Union, cast, lit, when,
};
use datafusion::optimizer::OptimizerRule;
use datafusion::optimizer::push_down_filter::PushDownFilter;

use super::chain::{column, name_like};
use crate::connection::Connection;
use crate::functions::{Class, Scalar};
use crate::typing::{group_key, sort_key};

pub(super) fn compare_values(
    mut plan: LogicalPlan,
    state: &SessionState,
    connection: &Arc<Connection>,
) -> Result<LogicalPlan> {
    // Afterwards, a key is an aggregate, and a filter on it could no longer move into the scan.
    if plan.exists(is_filter_of_groups)? {
        plan = plan.transform_up(unite_sides)?.data;
        plan = plan.transform_down(|node| PushDownFilter::new().rewrite(node, state))?.data;
    }
    Ok(plan.transform_up_with_subqueries(|node| rewrite_node(node, connection))?.data)
}

fn is_filter_of_groups(plan: &LogicalPlan) -> Result<bool> {
    let is_grouping =
        |node: &LogicalPlan| Ok(matches!(node, LogicalPlan::Aggregate(_) | LogicalPlan::Distinct(_)));
    Ok(matches!(plan, LogicalPlan::Filter(_)) && plan.exists(is_grouping)?)
}

/// A filter must not move into a side whose columns have other types.
fn unite_sides(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    match plan {
        LogicalPlan::Union(union) => Ok(Transformed::yes(LogicalPlan::Union(unite(union)?))),
        other => Ok(Transformed::no(other)),
    }
}

/// Its inputs are rewritten already.
fn rewrite_node(plan: LogicalPlan, connection: &Arc<Connection>) -> Result<Transformed<LogicalPlan>> {
    Ok(Transformed::yes(match plan {
        LogicalPlan::Sort(mut sort) => {
            for key in &mut sort.expr {
                key.expr = sort_key(std::mem::take(&mut key.expr), sort.input.schema(), connection)?;
            }
            LogicalPlan::Sort(sort)
        }
        LogicalPlan::Distinct(Distinct::On(mut distinct)) => {
            split_distinct_keys(&mut distinct, connection)?;
            LogicalPlan::Distinct(Distinct::On(distinct))
        }
        LogicalPlan::Distinct(Distinct::All(input)) => {
            let keys = columns(input.schema());
            group(Aggregate::try_new(input, keys, Vec::new())?)?
        }
        LogicalPlan::Aggregate(aggregate) => group(aggregate)?,
        LogicalPlan::Join(join) => LogicalPlan::Join(join_by_value(join)?),
        LogicalPlan::Union(union) => LogicalPlan::Union(unite(union)?),
        LogicalPlan::Filter(filter) if filter.predicate.contains_outer() => project_correlated_keys(filter)?,
        other => return Ok(Transformed::no(other)),
    }))
}

/// The order of `DISTINCT ON` must begin with its keys, so both get the sort key and the identity of each.
fn split_distinct_keys(distinct: &mut DistinctOn, connection: &Arc<Connection>) -> Result<()> {
    let schema = distinct.input.schema();
    let both = |key: &Expr| -> Result<Vec<Expr>> {
        let mut keys = vec![sort_key(key.clone(), schema, connection)?, group_key(key.clone(), schema)?];
        keys.dedup();
        Ok(keys)
    };
    if let Some(order) = &mut distinct.sort_expr {
        for key in std::mem::take(order) {
            let count = if distinct.on_expr.contains(&key.expr) { 2 } else { 1 };
            order.extend(both(&key.expr)?.into_iter().take(count).map(|expr| key.with_expr(expr)));
        }
    }
    distinct.on_expr = distinct.on_expr.iter().map(both).collect::<Result<Vec<_>>>()?.concat();
    Ok(())
}

fn group(aggregate: Aggregate) -> Result<LogicalPlan> {
    let input = aggregate.input.schema();
    let mut keys = aggregate.group_expr.clone();
    let mut aggregates = aggregate.aggr_expr.clone();
    let written = grouping_set_to_exprlist(&aggregate.group_expr)?;
    // The places of the keys that are values.
    let mut places = Vec::new();
    for (place, key) in written.into_iter().enumerate() {
        if Class::of(&key.get_type(input)?) == Class::Dynamic {
            places.push(place);
            aggregates.push(min(key.clone().unalias()).alias(format!("#shown {place}")));
        }
    }
    if places.is_empty() {
        return Ok(LogicalPlan::Aggregate(aggregate));
    }
    let has_totals = matches!(keys.as_slice(), [Expr::GroupingSet(_)]);
    for key in keys.iter_mut().flat_map(members) {
        *key = group_key(std::mem::take(key), input)?;
    }
    let grouped = Aggregate::try_new(Arc::clone(&aggregate.input), keys, aggregates)?;
    let mut outputs = columns(&grouped.schema);
    let shown = outputs.split_off(aggregate.schema.fields().len());
    for (place, shown) in places.into_iter().zip(shown) {
        // A row of totals has no value for the keys that it adds up.
        outputs[place] =
            if has_totals { when(outputs[place].clone().is_not_null(), shown).end()? } else { shown };
    }
    project(name_like(outputs, &aggregate.schema), LogicalPlan::Aggregate(grouped))
}

/// The expressions in a key of `GROUP BY`.
fn members(key: &mut Expr) -> Vec<&mut Expr> {
    match key {
        Expr::GroupingSet(GroupingSet::Rollup(all) | GroupingSet::Cube(all)) => all.iter_mut().collect(),
        Expr::GroupingSet(GroupingSet::GroupingSets(sets)) => sets.iter_mut().flatten().collect(),
        other => vec![other],
    }
}

/// For `USING`, `EXCEPT` and `INTERSECT`. The condition of `ON` is an expression, which `typing` has converted.
fn join_by_value(mut join: Join) -> Result<Join> {
    let is_using = join.join_constraint == JoinConstraint::Using;
    let mut tests = Vec::from_iter(join.filter.take());
    for (left, right) in &mut join.on {
        let types = [left.get_type(join.left.schema())?, right.get_type(join.right.schema())?];
        if !types.iter().any(|one| Class::of(one) == Class::Dynamic) {
            continue;
        }
        tests.extend(is_using.then(|| Scalar::IsIn.call([left.clone(), right.clone()])));
        let function = if is_using { Scalar::Hash } else { Scalar::Identity };
        for key in [left, right] {
            *key = function.call([std::mem::take(key)]);
        }
        join.join_constraint = JoinConstraint::On;
    }
    join.filter = conjunction(tests);
    Ok(join)
}

/// The nodes above were planned for the types of the first side, so the others get these.
fn unite(mut union: Union) -> Result<Union> {
    let Some((first, others)) = union.inputs.split_first_mut() else { return Ok(union) };
    for input in others {
        let mut outputs = columns(input.schema());
        for (output, wanted) in outputs.iter_mut().zip(first.schema().fields()) {
            *output =
                convert_member(output.get_type(input.schema())?, std::mem::take(output), wanted.data_type())?;
        }
        let outputs = name_like(outputs, input.schema());
        *input = Arc::new(project(outputs, LogicalPlan::clone(input))?);
    }
    Ok(union)
}

fn convert_member(own: DataType, member: Expr, wanted: &DataType) -> Result<Expr> {
    Ok(match (Class::of(&own), Class::of(wanted)) {
        _ if own == *wanted => member,
        (Class::Dynamic, Class::Dynamic) => cast(member, wanted.clone()),
        (_, Class::Dynamic) => cast(Scalar::Dynamic.call([member]), wanted.clone()),
        (Class::Dynamic, Class::Text) => Scalar::Text.call([member]),
        (Class::Dynamic, Class::Float) => Scalar::Float.call([member]),
        (Class::Dynamic, _) => {
            return plan_err!("the sides of UNION have columns of different types; cast them to one type");
        }
        _ => member,
    })
}

/// DataFusion can turn a subquery with an aggregate into a join only if it compares the outer row with a plain column.
fn project_correlated_keys(filter: Filter) -> Result<LogicalPlan> {
    let outputs = columns(filter.input.schema());
    let mut with_keys = outputs.clone();
    let mut predicates = split_conjunction_owned(filter.predicate);
    for predicate in predicates.iter_mut().filter(|predicate| predicate.contains_outer()) {
        let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) = predicate else { continue };
        for side in [left, right] {
            if !side.contains_outer() && Scalar::Identity.arguments(side).is_some() {
                let name = format!("#correlated {}", with_keys.len());
                with_keys.push(std::mem::replace(&mut **side, column(&name)).alias(name));
            }
        }
    }
    let input = project(with_keys, Arc::unwrap_or_clone(filter.input))?;
    let filtered = LogicalPlanBuilder::from(input).filter(conjunction(predicates).unwrap_or(lit(true)))?;
    project(outputs, filtered.build()?)
}

fn columns(schema: &DFSchema) -> Vec<Expr> {
    schema.columns().into_iter().map(Expr::Column).collect()
}

fn project(outputs: Vec<Expr>, input: LogicalPlan) -> Result<LogicalPlan> {
    Projection::try_new(outputs, Arc::new(input)).map(LogicalPlan::Projection)
}
