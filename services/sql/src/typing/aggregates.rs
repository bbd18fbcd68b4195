//! Converts the arguments, orders and partitions of aggregates and of window functions.

use std::sync::Arc;

use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::logical_expr::expr::{AggregateFunction, WindowFunction};
use datafusion::logical_expr::{
    AggregateUDF, Expr, SortExpr, WindowFrameBound, WindowFrameUnits, WindowFunctionDefinition,
};
use larch_values::Extreme;

use super::alternatives::unify;
use super::operand::Operand;
use super::{Context, group_key};
use crate::functions::{Class, Scalar, exact_sum};

pub(super) fn convert_aggregate(mut call: AggregateFunction, context: &Context<'_>) -> Result<Expr> {
    let params = &mut call.params;
    convert_order(&mut params.order_by, context)?;
    let is_ranked = convert_arguments(&mut call.func, &mut params.args, params.distinct, context)?;
    Ok(unrank_if(is_ranked, Expr::AggregateFunction(call)))
}

pub(super) fn convert_window(mut call: WindowFunction, context: &Context<'_>) -> Result<Expr> {
    let params = &mut call.params;
    convert_order(&mut params.order_by, context)?;
    let frame = &params.window_frame;
    let has_offset = [&frame.start_bound, &frame.end_bound]
        .iter()
        .any(|bound| !bound.is_unbounded() && **bound != WindowFrameBound::CurrentRow);
    let is_dynamic = params.order_by.iter().any(|key| Scalar::SortKey.arguments(&key.expr).is_some());
    if frame.units == WindowFrameUnits::Range && has_offset && is_dynamic {
        return plan_err!(
            "RANGE with an offset needs an order of one type; cast its key with ::float or ::timestamp"
        );
    }
    for key in &mut params.partition_by {
        *key = group_key(std::mem::take(key), context.schema)?;
    }
    let mut is_ranked = false;
    match &mut call.fun {
        WindowFunctionDefinition::AggregateUDF(function) => {
            is_ranked = convert_arguments(function, &mut params.args, params.distinct, context)?;
        }
        WindowFunctionDefinition::WindowUDF(_) => {
            // The default of `lag` and `lead`.
            if let [value, _, default] = params.args.as_mut_slice() {
                let both = context.operands(vec![value.clone(), default.clone()])?;
                for (argument, converted) in [value, default].into_iter().zip(unify(both)) {
                    *argument = converted;
                }
            }
        }
    }
    Ok(unrank_if(is_ranked, Expr::WindowFunction(Box::new(call))))
}

fn convert_order(order: &mut [SortExpr], context: &Context<'_>) -> Result<()> {
    for key in order {
        key.expr = context.sort_key(std::mem::take(&mut key.expr))?;
    }
    Ok(())
}

/// May also replace the function. Returns whether its result is a rank.
fn convert_arguments(
    function: &mut Arc<AggregateUDF>,
    arguments: &mut [Expr],
    is_distinct: bool,
    context: &Context<'_>,
) -> Result<bool> {
    let Some((first, others)) = arguments.split_first_mut() else { return Ok(false) };
    if !others.is_empty() && !matches!(function.name(), "count" | "percentile" | "string_agg") {
        return plan_err!("{} takes one argument", function.name());
    }
    let value = context.operand(std::mem::take(first))?;
    let is_ranked = matches!(function.name(), "min" | "max") && value.class == Class::Dynamic;
    let watched = |scalar: Scalar, value: Operand| scalar.call_with_warnings(value.expr, context.connection);
    *first = match (function.name(), value.class) {
        ("min", _) if is_ranked => watched(Scalar::Rank(Extreme::Min), value),
        ("max", _) if is_ranked => watched(Scalar::Rank(Extreme::Max), value),
        ("min" | "max" | "first_value" | "last_value", _) => value.expr,
        ("count", _) if !is_distinct => value.expr,
        // DataFusion would count -0 and 0 as two.
        ("count", Class::Float) => Scalar::Identity.call([value.expr]),
        ("count" | "approx_distinct", _) => group_key(value.expr, context.schema)?,
        ("bool_and" | "bool_or", _) => value.into_boolean(),
        ("string_agg", _) => value.into_text(),
        (name, Class::Time) => return plan_err!("{name} takes numbers; convert a time with to_unixtime()"),
        // The result can still be compared with an interval.
        ("sum" | "avg", Class::Duration) => value.expr,
        (_, Class::Float) => value.into_float(),
        ("sum", _) if is_distinct => watched(Scalar::ExactFloat, value),
        ("sum", _) => {
            *function = exact_sum();
            watched(Scalar::Number, value)
        }
        _ => watched(Scalar::Float, value),
    };
    for other in others {
        let operand = context.operand(std::mem::take(other))?;
        *other = match function.name() {
            "percentile" => operand.into_float(),
            _ => group_key(operand.expr, context.schema)?,
        };
    }
    Ok(is_ranked)
}

fn unrank_if(is_ranked: bool, call: Expr) -> Expr {
    if is_ranked { Scalar::Unrank.call([call]) } else { call }
}
