//! Functions of single values.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, AsArray, BinaryArray, BooleanArray, Float64Array, StringArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Float64Type, Int64Type, TimeUnit};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use larch_logql::{Flavor, Regex};
use larch_proto::sql::parse_number;
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Scalar {
    /// Converts texts and booleans, and leaves other types as they are.
    Number,
    /// Converts the difference of two times, and leaves other types as they are.
    Seconds,
    /// Sorts the numbers among texts by value and first. It leaves other types as they are.
    SortKey,
    JsonGet,
    RegexpLike,
    RegexpExtract,
    /// Only queriers can run it.
    Logql,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Function {
    kind: Scalar,
    signature: Signature,
}

impl Scalar {
    pub(crate) const ALL: [Self; 7] = [
        Self::Number,
        Self::Seconds,
        Self::SortKey,
        Self::JsonGet,
        Self::RegexpLike,
        Self::RegexpExtract,
        Self::Logql,
    ];

    pub(crate) fn function(self) -> ScalarUDF {
        let arguments = if matches!(self, Self::Number | Self::Seconds | Self::SortKey) { 1 } else { 2 };
        Function { kind: self, signature: Signature::any(arguments, Volatility::Immutable) }.into()
    }

    /// The arguments of an expression, if it calls this function.
    pub(crate) fn arguments(self, expr: &Expr) -> Option<&[Expr]> {
        let Expr::ScalarFunction(call) = expr else { return None };
        (call.name() == self.name()).then_some(&call.args)
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Number => "number",
            Self::Seconds => "seconds",
            Self::SortKey => "sort_key",
            Self::JsonGet => "json_get",
            Self::RegexpLike => "regexp_like",
            Self::RegexpExtract => "regexp_extract",
            Self::Logql => "logql",
        }
    }

    /// Whether it returns a value of this type unchanged.
    fn keeps(self, input: &DataType) -> bool {
        match self {
            Self::Number => !is_text(input) && !matches!(input, DataType::Boolean | DataType::Null),
            Self::Seconds => !matches!(input, DataType::Duration(_)),
            Self::SortKey => !is_text(input),
            _ => false,
        }
    }
}

pub(crate) const fn is_text(data_type: &DataType) -> bool {
    matches!(data_type, DataType::Utf8 | DataType::Utf8View | DataType::LargeUtf8)
}

impl ScalarUDFImpl for Function {
    fn name(&self) -> &str {
        self.kind.name()
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, inputs: &[DataType]) -> Result<DataType> {
        Ok(match (self.kind, inputs) {
            (kind, [input]) if kind.keeps(input) => input.clone(),
            (Scalar::Number | Scalar::Seconds, _) => DataType::Float64,
            (Scalar::SortKey, _) => DataType::Binary,
            (Scalar::JsonGet | Scalar::RegexpExtract, _) => DataType::Utf8,
            (Scalar::RegexpLike | Scalar::Logql, _) => DataType::Boolean,
        })
    }

    fn simplify(&self, mut arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        Ok(match arguments.as_slice() {
            [only] if self.kind.keeps(&context.get_data_type(only)?) => {
                ExprSimplifyResult::Simplified(arguments.remove(0))
            }
            _ => ExprSimplifyResult::Original(arguments),
        })
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let first = call.args[0].to_array(call.number_rows)?;
        if self.kind.keeps(first.data_type()) {
            return Ok(ColumnarValue::Array(first));
        }
        if self.kind == Scalar::Seconds {
            return Ok(ColumnarValue::Array(to_seconds(&first)?));
        }
        if self.kind == Scalar::Number && !is_text(first.data_type()) {
            return Ok(ColumnarValue::Array(cast(&first, &DataType::Float64)?));
        }
        let texts = cast(&first, &DataType::Utf8)?;
        let texts = texts.as_string::<i32>().iter();
        let result: ArrayRef = match self.kind {
            Scalar::Number | Scalar::Seconds => {
                Arc::new(texts.map(|text| parse_number(text?)).collect::<Float64Array>())
            }
            Scalar::SortKey => Arc::new(texts.map(|text| text.map(sort_key)).collect::<BinaryArray>()),
            Scalar::JsonGet => {
                let keys = cast(&call.args[1].to_array(call.number_rows)?, &DataType::Utf8)?;
                let members = texts.zip(keys.as_string::<i32>()).map(|(text, key)| json_member(text?, key?));
                Arc::new(members.collect::<StringArray>())
            }
            Scalar::RegexpLike => {
                let regex = Regex::new(constant_text(&call.args[1])?, Flavor::Search).map_err(to_error)?;
                Arc::new(texts.map(|text| Some(regex.is_match(text?.as_bytes()))).collect::<BooleanArray>())
            }
            Scalar::RegexpExtract => {
                let regex =
                    Regex::with_groups(constant_text(&call.args[1])?, Flavor::Search).map_err(to_error)?;
                Arc::new(texts.map(|text| regex.extract(text?)).collect::<StringArray>())
            }
            Scalar::Logql => {
                return Err(to_error(
                    "logql() must be a condition on the table logs, joined to others by AND",
                ));
            }
        };
        Ok(ColumnarValue::Array(result))
    }
}

pub(crate) fn to_seconds(durations: &ArrayRef) -> Result<ArrayRef> {
    let nanos = cast(&cast(durations, &DataType::Duration(TimeUnit::Nanosecond))?, &DataType::Int64)?;
    Ok(Arc::new(nanos.as_primitive::<Int64Type>().unary::<_, Float64Type>(|nanos| nanos as f64 / 1e9)))
}

fn sort_key(text: &str) -> Vec<u8> {
    let Some(number) = parse_number(text) else { return [&[1], text.as_bytes()].concat() };
    // The bits of positive numbers ascend with their values, and those of negative ones descend.
    let bits = if number < 0.0 { !number.to_bits() } else { number.to_bits() | 1 << 63 };
    [&[0][..], &bits.to_be_bytes(), text.as_bytes()].concat()
}

/// The member of an object, or the element of an array. Numbers keep their digits.
fn json_member(text: &str, key: &str) -> Option<String> {
    let (open, mut rest) =
        text.trim_start().split_at_checked(1).filter(|(open, _)| matches!(*open, "{" | "["))?;
    for index in 0_usize.. {
        let mut is_wanted = key.parse() == Ok(index);
        if open == "{" {
            is_wanted = split_value(&mut rest)?.0.as_str() == Some(key);
            rest = rest.trim_start().strip_prefix(':')?;
        }
        match split_value(&mut rest)? {
            (Value::String(text), _) if is_wanted => return Some(text),
            (value, written) if is_wanted && !value.is_null() => return Some(written.to_owned()),
            _ => rest = rest.trim_start().strip_prefix(',')?,
        }
    }
    None
}

/// Takes a JSON value from the start of a text. Also returns it as it is written.
fn split_value<'t>(rest: &mut &'t str) -> Option<(Value, &'t str)> {
    let mut values = serde_json::Deserializer::from_str(rest).into_iter();
    let value = values.next()?.ok()?;
    let (written, behind) = rest.split_at(values.byte_offset());
    *rest = behind;
    Some((value, written.trim_start()))
}

fn constant_text(value: &ColumnarValue) -> Result<&str> {
    let text = if let ColumnarValue::Scalar(scalar) = value { scalar.try_as_str().flatten() } else { None };
    text.ok_or_else(|| to_error("a regular expression must be a constant text"))
}

fn to_error(text: impl ToString) -> DataFusionError {
    DataFusionError::Execution(text.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_keep_their_text() {
        let members = [
            (r#"{"0":1, "a": 1.10}"#, "a"),
            (r#"[null, "\n" ,12345678901234567890123]"#, "2"),
            (r#"["\n"]"#, "0"),
            ("[1]", "1"),
        ];
        let members = members.map(|(text, key)| json_member(text, key));
        assert_eq!(
            members.each_ref().map(Option::as_deref),
            [Some("1.10"), Some("12345678901234567890123"), Some("\n"), None]
        );
    }

    #[test]
    fn numbers_sort_by_value_and_before_texts() {
        let sorted = [
            "-1e3",
            "-2",
            "-0",
            "0",
            "0.5",
            "9",
            "10",
            "9007199254740992",
            "9007199254740993",
            "",
            "10a",
            "NaN",
            "a",
        ];
        assert!(sorted.map(sort_key).is_sorted_by(|left, right| left < right));
    }
}
