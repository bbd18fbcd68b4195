//! Gives one type to values of which a function or `CASE` chooses one.

use datafusion::error::Result;
use datafusion::logical_expr::{Case, Expr, cast};
use larch_values::{Value, equals};

use super::Context;
use super::operand::Operand;
use crate::columns::COMPUTED;
use crate::functions::{Class, Scalar};

pub(super) fn convert_case(mut case: Case, context: &Context<'_>) -> Result<Expr> {
    let results = case.when_then_expr.iter_mut().map(|(_, result)| result).chain(&mut case.else_expr);
    let mut results: Vec<&mut Box<Expr>> = results.collect();
    let taken = results.iter_mut().map(|result| std::mem::take(&mut ***result)).collect();
    for (result, converted) in results.into_iter().zip(unify(context.operands(taken)?)) {
        **result = converted;
    }
    Ok(Expr::Case(case))
}

/// A number, boolean or time among them converts the others, unless a literal text would be lost.
pub(super) fn unify(alternatives: Vec<Operand>) -> Vec<Expr> {
    let has = |class| alternatives.iter().any(|one| one.class == class);
    let are_literals = |converts: fn(Value<'_>) -> bool| {
        alternatives.iter().filter_map(Operand::literal_text).all(|text| converts(Value::Text(text)))
    };
    let has_numbers = has(Class::Integer) || has(Class::Float);
    let is_computed = alternatives.iter().any(|one| one.data_type == COMPUTED);
    let convert: fn(Operand) -> Expr = if !has(Class::Dynamic) && !has(Class::Text) {
        if has_numbers && (has(Class::Duration) || has(Class::Float)) {
            Operand::into_float
        } else {
            |one| one.expr
        }
    } else if has(Class::Time) && !has_numbers && are_literals(|text| text.to_time().is_some()) {
        Operand::into_time
    } else if (has_numbers || has(Class::Duration)) && are_literals(|text| text.to_number().is_some()) {
        Operand::into_number
    } else if has(Class::Boolean) && are_literals(|text| equals(text, Value::Boolean(true)).is_some()) {
        Operand::into_boolean
    } else if is_computed {
        |one| cast(into_dynamic(one), COMPUTED)
    } else if has(Class::Dynamic) {
        into_dynamic
    } else {
        Operand::into_text
    };
    alternatives.into_iter().map(convert).collect()
}

fn into_dynamic(one: Operand) -> Expr {
    if one.class == Class::Dynamic { one.expr } else { Scalar::Dynamic.call([one.expr]) }
}
