//! Template functions and the types of their parameters.

mod alert;
mod builtin;
mod compare;
mod decimal;
mod digest;
mod encode;
mod escape;
mod json;
mod math;
mod methods;
mod regex;
mod strings;
mod times;

use std::borrow::Cow;

use crate::alert::AlertInput;
use crate::budget::{Budget, OverBudget};
use crate::input::Input;
use crate::value::{IntType, Text, Value};

pub use digest::Digests;
pub use regex::{RegexCompiler, expand};

pub(crate) use methods::find_method;
pub(crate) use regex::{NAMES as REGEX_FUNCTIONS, Regexes};

/// Type of a parameter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Type {
    Any,
    Text,
    Int,
    Float,
    Time,
}

impl Type {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Any => "interface {}",
            Self::Text => "string",
            Self::Int => "int",
            Self::Float => "float64",
            Self::Time => "time.Time",
        }
    }

    pub(crate) fn accepts(self, value: &Value<'_>) -> bool {
        match self {
            Self::Any => true,
            Self::Text => matches!(value, Value::Text(_)),
            Self::Int => matches!(value, Value::Int(_, IntType::Int)),
            Self::Float => matches!(value, Value::Float(_)),
            Self::Time => matches!(value, Value::Time(_)),
        }
    }
}

/// Error of a function. Its text is part of the template's error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FunctionError {
    Invalid(String),
    Limit(String),
}

impl From<OverBudget> for FunctionError {
    fn from(over: OverBudget) -> Self {
        Self::Limit(over.message())
    }
}

impl<T: ToString> From<T> for FunctionError {
    fn from(error: T) -> Self {
        Self::Invalid(error.to_string())
    }
}

pub(crate) type CallResult<'a> = Result<Value<'a>, FunctionError>;

pub(crate) struct Function {
    pub(crate) name: &'static str,
    pub(crate) params: &'static [Type],
    /// Type of additional arguments. `None`: there must be none.
    pub(crate) rest: Option<Type>,
    pub(crate) run: for<'a> fn(&mut Call<'_, 'a>) -> CallResult<'a>,
}

impl std::fmt::Debug for Function {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

const fn fixed(
    name: &'static str,
    params: &'static [Type],
    run: for<'a> fn(&mut Call<'_, 'a>) -> CallResult<'a>,
) -> Function {
    Function { name, params, rest: None, run }
}

const fn variadic(
    name: &'static str,
    params: &'static [Type],
    rest: Type,
    run: for<'a> fn(&mut Call<'_, 'a>) -> CallResult<'a>,
) -> Function {
    Function { name, params, rest: Some(rest), run }
}

/// A function call with checked arguments.
pub(crate) struct Call<'c, 'a> {
    pub(crate) args: &'c [Value<'a>],
    pub(crate) input: &'c Input<'a>,
    /// Only for templates of alerts.
    pub(crate) alert: Option<&'c AlertInput<'a>>,
    /// Only for templates of a collector.
    pub(crate) digests: Option<&'c Digests>,
    pub(crate) regexes: &'c Regexes,
    pub(crate) budget: &'c mut Budget<'a>,
}

impl<'a> Call<'_, 'a> {
    // The executor has checked the types, so the fallback values in these functions are never used.
    fn text(&self, index: usize) -> Text<'a> {
        match self.args.get(index).map(Value::inside) {
            Some(Value::Text(text)) => text.clone(),
            _ => Cow::Borrowed(b""),
        }
    }

    fn int(&self, index: usize) -> i64 {
        match self.args.get(index).map(Value::inside) {
            Some(Value::Int(value, _)) => *value,
            _ => 0,
        }
    }

    fn float(&self, index: usize) -> f64 {
        match self.args.get(index).map(Value::inside) {
            Some(Value::Float(value)) => *value,
            _ => 0.0,
        }
    }

    fn any(&self, index: usize) -> &Value<'a> {
        self.args.get(index).map_or(&Value::Nil, Value::inside)
    }
}

static TABLES: [&[Function]; 8] = [
    builtin::FUNCTIONS,
    compare::FUNCTIONS,
    encode::FUNCTIONS,
    escape::FUNCTIONS,
    math::FUNCTIONS,
    regex::FUNCTIONS,
    strings::FUNCTIONS,
    times::FUNCTIONS,
];

/// The set of functions that a template can call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    LogQl,
    /// The functions of Prometheus' alerting rules. Some share their name with one of LogQL.
    Alert,
    /// The functions of LogQL, and hashes.
    Collector,
}

/// Functions of every Go template.
const GO_BUILTINS: [&str; 19] = [
    "and", "call", "eq", "ge", "gt", "html", "index", "js", "le", "len", "lt", "ne", "not", "or", "print",
    "printf", "println", "slice", "urlquery",
];

pub(crate) fn find(dialect: Dialect, name: &str) -> Option<&'static Function> {
    if dialect == Dialect::Alert && !GO_BUILTINS.contains(&name) {
        return alert::FUNCTIONS.iter().find(|function| function.name == name);
    }
    let extra = if dialect == Dialect::Collector { digest::FUNCTIONS } else { &[] };
    TABLES.iter().flat_map(|table| table.iter()).chain(extra).find(|function| function.name == name)
}

/// Returns a part of a text without copying it if it is borrowed.
fn part<'a>(text: &Text<'a>, range: std::ops::Range<usize>) -> Value<'a> {
    Value::Text(match text {
        Cow::Borrowed(bytes) => Cow::Borrowed(&bytes[range]),
        Cow::Owned(bytes) => Cow::Owned(bytes[range].to_vec()),
    })
}
