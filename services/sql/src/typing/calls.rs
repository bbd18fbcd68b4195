//! Converts the arguments of casts and of scalar functions.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::coalesce;
use datafusion::functions::math::expr_fn::{abs, floor};
use datafusion::functions::string::expr_fn::replace;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{Case, Expr, ExprSchemable, Operator, binary_expr, cast, lit, try_cast};

use super::alternatives::unify;
use super::operand::Operand;
use super::{Context, comparisons};
use crate::columns::COMPUTED;
use crate::functions::{Class, Scalar};

/// Times have 64 bits of nanoseconds. `to_timestamp` would give the last of them for all larger numbers.
const MAX_SECONDS: f64 = i64::MAX as f64 / 1e9;

pub(super) fn convert_cast(value: Operand, to: &DataType) -> Result<Expr> {
    Ok(match (Class::of(to), value.class) {
        (Class::Dynamic, _) => return plan_err!("there is no type for bytes; use text"),
        (Class::Integer | Class::Float, Class::Time) => {
            return plan_err!("a time is no number; convert it with to_unixtime()");
        }
        (Class::Integer, _) => match value.expr {
            // Other databases read the literal as a decimal, whose half goes away from zero.
            Expr::Literal(ScalarValue::Float64(Some(float)), _) => Scalar::Integer.call([lit(float.round())]),
            _ => value.into_integer(),
        },
        (Class::Float, _) => value.into_float(),
        (Class::Text, _) => value.into_text(),
        (Class::Boolean, _) => value.into_boolean(),
        (Class::Time, _) if value.is_loose() => cast(value.into_time(), to.clone()),
        // A literal that does not convert is a mistake.
        _ if matches!(value.expr, Expr::Literal(..)) => cast(value.expr, to.clone()),
        (_, Class::Dynamic) if matches!(to, DataType::Time64(_)) => coalesce(vec![
            try_cast(value.clone().into_text(), to.clone()),
            cast(value.into_time(), to.clone()),
        ]),
        (_, Class::Dynamic) => try_cast(value.into_text(), to.clone()),
        _ => try_cast(value.expr, to.clone()),
    })
}

pub(super) fn convert_call(call: ScalarFunction, context: &Context<'_>) -> Result<Expr> {
    let ScalarFunction { func, args } = call;
    let arguments = context.operands(args)?;
    let name = func.name();
    Ok(match (name, arguments.as_slice()) {
        ("number" | "json_get" | "regexp_like" | "regexp_extract" | "logql", _) => {
            func.call(arguments.into_iter().map(|argument| argument.expr).collect())
        }
        ("coalesce", _) => func.call(unify(arguments)),
        ("greatest" | "least", [_, ..]) => {
            let alternatives = unify(arguments);
            match Class::of(&alternatives[0].get_type(context.schema)?) {
                Class::Dynamic if name == "greatest" => Scalar::Greatest.call(alternatives),
                Class::Dynamic => Scalar::Least.call(alternatives),
                _ => func.call(alternatives),
            }
        }
        ("nullif", [value, other]) => {
            let is_equal = comparisons::compare(value.clone(), Operator::Eq, other.clone());
            only_if(is_equal.is_not_true(), value.expr.clone())
        }
        // DataFusion fails outside of their domains.
        ("sqrt" | "ln" | "log10" | "log2", [value]) => {
            let value = value.clone().into_float();
            let op = if name == "sqrt" { Operator::GtEq } else { Operator::Gt };
            func.call(vec![only_if(binary_expr(value.clone(), op, lit(0.0)), value)])
        }
        ("to_timestamp", [value]) if value.class == Class::Dynamic => {
            let seconds = value.clone().into_float();
            let in_range = only_if(abs(seconds.clone()).lt(lit(MAX_SECONDS)), seconds);
            coalesce(vec![func.call(vec![in_range]), Scalar::Time.call([value.clone().into_text()])])
        }
        // DataFusion would give all minutes of the difference, and other databases those beyond its hours.
        ("date_part", [part, value]) if value.class == Class::Duration && !is_epoch(part) => {
            return plan_err!(
                "only epoch can be extracted from a difference of times; divide it by a length such as 1m"
            );
        }
        ("character_length", [value]) if value.class == Class::Dynamic => {
            Scalar::Length.call([value.expr.clone()])
        }
        // DataFusion would take `$1` for a group, as well as `\1`.
        ("regexp_replace", [_, _, _, ..]) => {
            let mut texts: Vec<Expr> = arguments.into_iter().map(Operand::into_text).collect();
            texts[2] = replace(std::mem::take(&mut texts[2]), lit("$"), lit("$$"));
            func.call(texts)
        }
        // The difference of two fields is in seconds already.
        ("date_part", [part, value]) if value.data_type == COMPUTED && is_epoch(part) => coalesce(vec![
            value.clone().into_float(),
            func.call(vec![part.expr.clone(), value.clone().into_time()]),
        ]),
        ("abs", [value]) if value.is_loose() => Scalar::Abs.call([value.expr.clone()]),
        _ => {
            let arguments = arguments.into_iter().enumerate();
            func.call(arguments.map(|(index, argument)| convert_argument(name, index, argument)).collect())
        }
    })
}

fn convert_argument(function: &str, index: usize, argument: Operand) -> Expr {
    match (function, index) {
        ("substr", 1..) => Scalar::Position.call([argument.expr]),
        ("left" | "right" | "round" | "trunc", 1) | ("split_part" | "overlay", 2..) => {
            argument.into_integer()
        }
        ("abs", 0) if argument.class == Class::Integer => argument.expr,
        ("abs" | "round" | "trunc", 0) if argument.class != Class::Float => {
            Scalar::ExactFloat.call([argument.expr])
        }
        ("abs" | "round" | "trunc" | "ceil" | "floor" | "exp" | "power", _) => argument.into_float(),
        ("from_unixtime", 0) if argument.class != Class::Integer => {
            Scalar::Integer.call([floor(argument.into_float())])
        }
        ("date_bin" | "date_part" | "date_trunc", 1..) | ("to_char" | "to_unixtime", 0) => {
            argument.into_time()
        }
        ("date_bin" | "from_unixtime" | "to_timestamp", _) if argument.class != Class::Dynamic => {
            argument.expr
        }
        _ => argument.into_text(),
    }
}

fn is_epoch(part: &Operand) -> bool {
    part.literal_text().is_some_and(|part| part.eq_ignore_ascii_case("epoch"))
}

fn only_if(condition: Expr, value: Expr) -> Expr {
    Expr::Case(Case::new(None, vec![(Box::new(condition), Box::new(value))], None))
}
