//! Comparison functions: `eq`, `ne`, `lt`, `le`, `gt`, `ge`. Values of different basic types cannot be
//! compared.

use crate::functions::{Call, Function, FunctionError, Type, fixed, variadic};
use crate::print::sprint;
use crate::value::Value;

pub(super) static FUNCTIONS: &[Function] = &[
    variadic("eq", &[Type::Any], Type::Any, |call| {
        if call.args.len() < 2 {
            return Err(FunctionError::from("missing argument for comparison"));
        }
        equals_any(call).map(Value::Bool)
    }),
    fixed("ne", &[Type::Any, Type::Any], |call| equals_any(call).map(|e| Value::Bool(!e))),
    fixed("lt", &[Type::Any, Type::Any], |call| less(call.any(0), call.any(1)).map(Value::Bool)),
    fixed("le", &[Type::Any, Type::Any], |call| less_or_equal(call).map(Value::Bool)),
    fixed("gt", &[Type::Any, Type::Any], |call| less_or_equal(call).map(|le| Value::Bool(!le))),
    fixed("ge", &[Type::Any, Type::Any], |call| less(call.any(0), call.any(1)).map(|lt| Value::Bool(!lt))),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    None,
    Bool,
    Int,
    Float,
    Text,
}

fn kind(value: &Value<'_>) -> Kind {
    match value {
        Value::Bool(_) => Kind::Bool,
        Value::Int(..) => Kind::Int,
        Value::Float(_) => Kind::Float,
        Value::Text(_) => Kind::Text,
        _ => Kind::None,
    }
}

fn equals_any(call: &Call<'_, '_>) -> Result<bool, FunctionError> {
    for other in call.args[1..].iter().map(Value::inside) {
        if equals(call, call.any(0), other)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn equals(call: &Call<'_, '_>, first: &Value<'_>, other: &Value<'_>) -> Result<bool, FunctionError> {
    match (first, other) {
        (Value::Nil, Value::Nil) => Ok(true),
        (Value::Nil, _) | (_, Value::Nil) => Ok(false),
        (Value::Bool(a), Value::Bool(b)) => Ok(a == b),
        (Value::Int(a, _), Value::Int(b, _)) => Ok(a == b),
        (Value::Float(a), Value::Float(b)) => Ok(a == b),
        (Value::Text(a), Value::Text(b)) => Ok(a == b),
        (Value::Time(a), Value::Time(b)) => Ok(a.instant() == b.instant()),
        _ if kind(first) != kind(other) => Err(incompatible(first, other)),
        _ => {
            let shown = sprint(std::slice::from_ref(other), call.input)?;
            let shown = String::from_utf8_lossy(&shown);
            Err(FunctionError::Invalid(format!("non-comparable type {shown}: {}", other.type_name())))
        }
    }
}

fn less(first: &Value<'_>, other: &Value<'_>) -> Result<bool, FunctionError> {
    if kind(first) == Kind::None || kind(other) == Kind::None {
        return Err(FunctionError::from("invalid type for comparison"));
    }
    match (first, other) {
        (Value::Int(a, _), Value::Int(b, _)) => Ok(a < b),
        (Value::Float(a), Value::Float(b)) => Ok(a < b),
        (Value::Text(a), Value::Text(b)) => Ok(a < b),
        (Value::Bool(_), Value::Bool(_)) => Err(FunctionError::from("invalid type for comparison")),
        _ => Err(incompatible(first, other)),
    }
}

fn less_or_equal(call: &Call<'_, '_>) -> Result<bool, FunctionError> {
    let first = call.any(0);
    let other = call.any(1);
    Ok(less(first, other)? || equals(call, first, other)?)
}

fn incompatible(first: &Value<'_>, other: &Value<'_>) -> FunctionError {
    FunctionError::Invalid(format!(
        "incompatible types for comparison: {} and {}",
        first.type_name(),
        other.type_name()
    ))
}
