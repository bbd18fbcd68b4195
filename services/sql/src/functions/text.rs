//! Functions that search in texts.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, BinaryArray, BooleanArray, Int64Array};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use larch_logql::{Flavor, Regex};
use larch_values::Value;
use serde_json::Value as Json;

use super::values::Values;

pub(super) fn lengths(values: &Values) -> ArrayRef {
    let length = |value: Value<'_>| match value {
        Value::Json(array) if array.starts_with('[') => {
            Some(serde_json::from_str::<Vec<Json>>(array).ok()?.len() as i64)
        }
        other => Some(other.to_text().chars().count() as i64),
    };
    Arc::new(values.iter().map(|value| length(value?)).collect::<Int64Array>())
}

pub(super) fn json_get(texts: &Values, keys: &Values) -> ArrayRef {
    let members =
        texts.iter().zip(keys.iter()).map(|(text, key)| json_member(&text?.to_text(), &key?.to_text()));
    Arc::new(members.collect::<BinaryArray>())
}

pub(super) fn regexp_like(texts: &Values, regex: &Values) -> Result<ArrayRef> {
    let regex =
        Regex::new(constant_text(regex)?, Flavor::Search).map_err(|error| exec_datafusion_err!("{error}"))?;
    let matches = texts.iter().map(|text| Some(regex.is_match(text?.to_text().as_bytes())));
    Ok(Arc::new(matches.collect::<BooleanArray>()))
}

pub(super) fn regexp_extract(texts: &Values, regex: &Values) -> Result<ArrayRef> {
    let regex = Regex::with_groups(constant_text(regex)?, Flavor::Search)
        .map_err(|error| exec_datafusion_err!("{error}"))?;
    let matches = texts.iter().map(|text| Some(Value::Untyped(regex.extract(&text?.to_text())?).to_bytes()));
    Ok(Arc::new(matches.collect::<BinaryArray>()))
}

fn constant_text(values: &Values) -> Result<&str> {
    match values.get(0) {
        Some(Value::Text(text)) if values.is_constant() => Ok(text),
        _ => exec_err!("a regular expression must be a constant text"),
    }
}

/// The member of an object, or the element of an array. It is encoded, and numbers keep their digits.
fn json_member(text: &str, key: &str) -> Option<Vec<u8>> {
    let (open, mut rest) =
        text.trim_start().split_at_checked(1).filter(|(open, _)| matches!(*open, "{" | "["))?;
    for index in 0_usize.. {
        let mut is_wanted = key.parse() == Ok(index);
        if open == "{" {
            is_wanted = split_value(&mut rest)?.0.as_str() == Some(key);
            rest = rest.trim_start().strip_prefix(':')?;
        }
        match split_value(&mut rest)? {
            (Json::String(text), _) if is_wanted => return Some(Value::Text(&text).to_bytes()),
            (value, written) if is_wanted && !value.is_null() => {
                return Some(Value::Json(written).to_bytes());
            }
            _ => rest = rest.trim_start().strip_prefix(',')?,
        }
    }
    None
}

/// Takes a JSON value from the start of a text. Also returns it as it is written.
fn split_value<'t>(rest: &mut &'t str) -> Option<(Json, &'t str)> {
    let mut values = serde_json::Deserializer::from_str(rest).into_iter();
    let value = values.next()?.ok()?;
    let (written, behind) = rest.split_at(values.byte_offset());
    *rest = behind;
    Some((value, written.trim_start()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_keep_their_text() {
        for (text, key, expected) in [
            (r#"{"0":1, "a": 1.10}"#, "a", Some(Value::Json("1.10"))),
            (r#"[null, "\n" ,12345678901234567890123]"#, "2", Some(Value::Json("12345678901234567890123"))),
            (r#"["\n"]"#, "0", Some(Value::Text("\n"))),
            ("[1]", "1", None),
        ] {
            assert_eq!(json_member(text, key), expected.map(Value::to_bytes), "{key} of {text}");
        }
    }
}
