//! Declares the functions of single values. Each reads arguments of any type.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use datafusion::arrow::array::ArrayRef;
use datafusion::arrow::datatypes::{DataType, IntervalUnit, TimeUnit};
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use larch_values::Extreme;

use super::arithmetic::{Arithmetic, absolute, calculate, elapsed, scale_interval};
use super::values::{Values, encode_numbers, encode_values};
use super::{compare, convert, text};
use crate::columns::{COMPUTED, FIELD, TIME};
use crate::connection::Connection;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Scalar {
    // Conversions. A value that does not convert gives NULL.
    Text,
    Number,
    Float,
    /// Fails for an integer that would lose digits.
    ExactFloat,
    Integer,
    /// An integer that must not be negative.
    Position,
    Time,
    /// Leaves the value as it is.
    Dynamic,

    /// Whether the first argument equals one of the others.
    IsIn,
    /// -1, 0 or 1.
    Compare,
    /// The key of a group.
    Identity,
    /// A number that equal values share.
    Hash,
    /// Bytes that sort as the value does.
    SortKey,
    /// The input of `min` or `max`, from which [`Scalar::Unrank`] gets the value back.
    Rank(Extreme),
    Unrank,
    Greatest,
    Least,

    /// Exact for integers.
    Arithmetic(Arithmetic),
    Abs,
    /// The difference of two times.
    Elapsed,
    /// An interval times a number.
    Scale,

    /// Of a text, or of an array.
    Length,
    JsonGet,
    RegexpLike,
    RegexpExtract,
    /// Only queriers can run it.
    Logql,
}

#[derive(Debug)]
struct Function {
    kind: Scalar,
    signature: Signature,
    /// If set, it warns about values that its caller probably does not expect.
    connection: Option<Arc<Connection>>,
}

impl Scalar {
    /// Those that a statement can call.
    pub(crate) const PUBLIC: [Self; 5] =
        [Self::Number, Self::JsonGet, Self::RegexpLike, Self::RegexpExtract, Self::Logql];

    pub(crate) fn function(self, connection: Option<Arc<Connection>>) -> ScalarUDF {
        let signature = match self {
            Self::Number => Signature::any(1, Volatility::Immutable),
            Self::JsonGet | Self::RegexpLike | Self::RegexpExtract => {
                Signature::any(2, Volatility::Immutable)
            }
            _ => Signature::variadic_any(Volatility::Immutable),
        };
        Function { kind: self, signature, connection }.into()
    }

    pub(crate) fn call(self, arguments: impl IntoIterator<Item = Expr>) -> Expr {
        self.function(None).call(arguments.into_iter().collect())
    }

    /// For the input of an order or of an aggregate.
    pub(crate) fn call_with_warnings(self, argument: Expr, connection: &Arc<Connection>) -> Expr {
        self.function(Some(Arc::clone(connection))).call(vec![argument])
    }

    /// The arguments of an expression, if it calls this function.
    pub(crate) fn arguments(self, expr: &Expr) -> Option<&[Expr]> {
        let Expr::ScalarFunction(call) = expr else { return None };
        (call.name() == self.name()).then_some(&call.args)
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Number => "number",
            Self::Float => "float",
            Self::ExactFloat => "exact_float",
            Self::Integer => "integer",
            Self::Position => "checked_position",
            Self::Time => "to_time",
            Self::Dynamic => "dynamic",
            Self::IsIn => "is_in",
            Self::Compare => "compare",
            Self::Identity => "identity",
            Self::SortKey => "sort_key",
            Self::Rank(Extreme::Min) => "ranked_for_min",
            Self::Rank(Extreme::Max) => "ranked_for_max",
            Self::Hash => "hash",
            Self::Abs => "abs_value",
            Self::Unrank => "unranked",
            Self::Greatest => "greatest_value",
            Self::Least => "least_value",
            Self::Arithmetic(Arithmetic::Add) => "add",
            Self::Arithmetic(Arithmetic::Subtract) => "subtract",
            Self::Arithmetic(Arithmetic::Multiply) => "multiply",
            Self::Arithmetic(Arithmetic::Remainder) => "remainder",
            Self::Elapsed => "elapsed",
            Self::Scale => "scale",
            Self::Length => "length_of_value",
            Self::JsonGet => "json_get",
            Self::RegexpLike => "regexp_like",
            Self::RegexpExtract => "regexp_extract",
            Self::Logql => "logql",
        }
    }
}

impl ScalarUDFImpl for Function {
    fn name(&self) -> &str {
        self.kind.name()
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, inputs: &[DataType]) -> Result<DataType> {
        Ok(match self.kind {
            Scalar::Text | Scalar::Identity => DataType::Utf8,
            Scalar::Float | Scalar::ExactFloat => DataType::Float64,
            Scalar::Integer | Scalar::Position | Scalar::Length | Scalar::Compare => DataType::Int64,
            Scalar::Arithmetic(_) if inputs.iter().all(DataType::is_integer) => DataType::Int64,
            Scalar::Number
            | Scalar::Abs
            | Scalar::Unrank
            | Scalar::Greatest
            | Scalar::Least
            | Scalar::Arithmetic(_) => COMPUTED,
            Scalar::Dynamic | Scalar::JsonGet | Scalar::RegexpExtract => FIELD,
            Scalar::Time => TIME,
            Scalar::Hash => DataType::UInt64,
            Scalar::SortKey | Scalar::Rank(_) => DataType::BinaryView,
            Scalar::Elapsed => DataType::Duration(TimeUnit::Nanosecond),
            Scalar::Scale => DataType::Interval(IntervalUnit::MonthDayNano),
            Scalar::IsIn | Scalar::RegexpLike | Scalar::Logql => DataType::Boolean,
        })
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let rows = call.number_rows;
        let read = |arguments: &[ColumnarValue]| -> Result<Vec<Values>> {
            arguments.iter().map(|argument| Values::of_argument(argument, rows)).collect()
        };
        let result = match (self.kind, call.args.as_slice()) {
            (Scalar::Unrank, [ranks]) => compare::unrank(&ranks.to_array(rows)?),
            (Scalar::Scale, [lengths, factors]) => {
                scale_interval(&lengths.to_array(rows)?, &Values::of_argument(factors, rows)?)?
            }
            (_, arguments) => self.invoke(&read(arguments)?, call.return_type())?,
        };
        Ok(ColumnarValue::Array(result))
    }
}

impl Function {
    fn invoke(&self, arguments: &[Values], result_type: &DataType) -> Result<ArrayRef> {
        if let (Some(connection), [values]) = (&self.connection, arguments) {
            let is_order = matches!(self.kind, Scalar::SortKey | Scalar::Rank(_));
            let warning =
                if is_order { compare::order_warning(values) } else { convert::number_warning(values) };
            warning.map_or(Ok(()), |text| connection.warn(text))?;
        }
        Ok(match (self.kind, arguments) {
            (Scalar::Text, [values]) => convert::to_texts(values),
            (Scalar::Number, [values]) => encode_numbers(values.iter().map(|value| value?.to_number())),
            (Scalar::Float, [values]) => convert::to_floats(values),
            (Scalar::ExactFloat, [values]) => convert::to_exact_floats(values)?,
            (Scalar::Integer, [values]) => convert::to_integers(values),
            (Scalar::Position, [values]) => convert::to_positions(values)?,
            (Scalar::Time, [values]) => convert::to_times(values)?,
            (Scalar::Dynamic, [values]) => encode_values::<i32>(values.iter()),
            (Scalar::IsIn, [values, list @ ..]) => compare::is_in(values, list),
            (Scalar::Compare, [left, right]) => compare::compare_all(left, right),
            (Scalar::Identity, [values]) => compare::identities(values),
            (Scalar::SortKey, [values]) => compare::sort_keys(values),
            (Scalar::Rank(extreme), [values]) => compare::rank(values, extreme),
            (Scalar::Hash, [values]) => compare::hashes(values),
            (Scalar::Abs, [values]) => {
                encode_numbers(values.iter().map(|value| Some(absolute(value?.to_number()?))))
            }
            (Scalar::Greatest, [first, others @ ..]) => compare::choose(first, others, Extreme::Max),
            (Scalar::Least, [first, others @ ..]) => compare::choose(first, others, Extreme::Min),
            (Scalar::Arithmetic(op), [left, right]) => calculate(op, left, right, result_type)?,
            (Scalar::Elapsed, [end, start]) => elapsed(end, start)?,
            (Scalar::Length, [values]) => text::lengths(values),
            (Scalar::JsonGet, [texts, keys]) => text::json_get(texts, keys),
            (Scalar::RegexpLike, [texts, regex]) => text::regexp_like(texts, regex)?,
            (Scalar::RegexpExtract, [texts, regex]) => text::regexp_extract(texts, regex)?,
            (Scalar::Logql, _) => {
                return exec_err!("logql() must be a condition on the table logs, joined to others by AND");
            }
            _ => return exec_err!("{} has the wrong number of arguments", self.name()),
        })
    }
}

/// Warnings do not change the result.
impl PartialEq for Function {
    fn eq(&self, other: &Self) -> bool {
        self.kind == other.kind
    }
}

impl Eq for Function {}

impl Hash for Function {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.kind.hash(state);
    }
}
