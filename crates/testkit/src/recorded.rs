//! Compares responses with those recorded from Loki. A case is a line of `tests/conformance/cases.jsonl`.
//!
//! The comparison ignores differences that clients cannot rely on:
//!
//! - `stats` are ignored, and lists are compared as sets.
//! - Streams are matched by their labels; their rows must have the same order.
//! - Numbers must agree to nine digits, because Loki adds floats in another order.
//! - Error texts must be equal, except for the parts that vary between Loki's own runs.

use std::collections::BTreeMap;

use serde_json::Value;

/// Relative and absolute tolerance of numbers.
const RELATIVE: f64 = 1e-9;
const ABSOLUTE: f64 = 1e-12;

/// Maximum length of values in messages.
const EXCERPT: usize = 300;

/// Compares a response with a case. Returns a description of the first difference. `body` is the parsed JSON,
/// or the text if it is not JSON.
pub fn difference(case: &Value, status: u16, body: &Value) -> Option<String> {
    let want = &case["expect"];
    let wanted = &want["body"];
    if want["status"].as_u64() != Some(u64::from(status)) {
        return Some(format!("status {status}, wanted {}: {}", want["status"], shown(body)));
    }
    if status >= 400 {
        return error_difference(&error_text(body), &error_text(wanted));
    }
    if !body.is_object() {
        return Some(format!("not an object: {}", shown(body)));
    }
    let data = &body["data"];
    let wanted_data = &wanted["data"];
    if wanted_data.get("resultType").is_some() {
        return data_difference(case, data, wanted_data);
    }
    if wanted_data.is_array() {
        return set_difference(data, wanted_data);
    }
    if wanted.get("values").is_some() || feature(case) == "field-values" {
        return set_difference(&body["values"], &wanted["values"]);
    }
    for name in ["detectedLabels", "fields"] {
        if wanted.get(name).is_some() {
            return set_difference(&with_sorted_parsers(&body[name]), &with_sorted_parsers(&wanted[name]));
        }
    }
    (body != wanted).then(|| format!("{}, wanted {}", shown(body), shown(wanted)))
}

/// Compares two error texts, except for the tokens that a syntax error expected and the labels of a failed
/// series.
pub fn error_difference(found: &str, wanted: &str) -> Option<String> {
    let found = found.trim();
    let wanted = wanted.trim();
    let is_same = stable_prefix(found) == stable_prefix(wanted);
    (!is_same).then(|| format!("{}, wanted {}", excerpt(found.to_owned()), excerpt(wanted.to_owned())))
}

/// Compares the `data` of two query responses.
pub fn data_difference(case: &Value, found: &Value, wanted: &Value) -> Option<String> {
    for key in ["resultType", "encodingFlags"] {
        if found.get(key) != wanted.get(key) {
            return Some(format!("{key} {:?}, wanted {:?}", found.get(key), wanted.get(key)));
        }
    }
    let kind = wanted["resultType"].as_str().unwrap_or_default();
    let results = &found["result"];
    let wanted_results = &wanted["result"];
    if kind == "scalar" {
        let is_same = same_number(&results[1], &wanted_results[1]);
        return (!is_same).then(|| format!("{}, wanted {}", shown(results), shown(wanted_results)));
    }
    let label = if kind == "streams" { "stream" } else { "metric" };
    let (Some(results), Some(wanted_results)) = (results.as_array(), wanted_results.as_array()) else {
        return Some(format!("not a list: {}", shown(results)));
    };
    let wanted_names = names(wanted_results, label);
    let names = names(results, label);
    let wanted_by_name = by_name(&wanted_names, wanted_results);
    let by_name = by_name(&names, results);
    if by_name.len() != results.len() {
        return Some("duplicate series".to_owned());
    }
    if let Some(missing) = wanted_by_name.keys().find(|name| !by_name.contains_key(**name)) {
        return Some(format!("{missing} is missing, of {} only {}", wanted_by_name.len(), by_name.len()));
    }
    if let Some(extra) = by_name.keys().find(|name| !wanted_by_name.contains_key(**name)) {
        return Some(format!("unexpected series {extra}"));
    }
    let is_ordered = feature(case) == "index-volume" || query(case).contains("sort");
    if is_ordered && names != wanted_names {
        return Some(format!(
            "order {}, wanted {}",
            excerpt(names.join(" ")),
            excerpt(wanted_names.join(" "))
        ));
    }
    for (name, wanted) in &wanted_by_name {
        if let Some(difference) = series_difference(case, kind, by_name[name], wanted) {
            return Some(format!("{name}: {difference}"));
        }
    }
    None
}

fn series_difference(case: &Value, kind: &str, found: &Value, wanted: &Value) -> Option<String> {
    // Volumes are estimates, so they may differ.
    if feature(case) == "index-volume" {
        return None;
    }
    if kind == "vector" {
        let found = &found["value"];
        let wanted = &wanted["value"];
        return (!same_point(found, wanted)).then(|| format!("{found}, wanted {wanted}"));
    }
    let list = |value: &Value| value["values"].as_array().cloned().unwrap_or_default();
    let mut found = list(found);
    let mut wanted = list(wanted);
    // The query merges several streams, so rows with equal times have no defined order.
    if feature(case) == "ties" && query(case).contains("keep") {
        found.sort_by_key(ToString::to_string);
        wanted.sort_by_key(ToString::to_string);
    }
    let same = match kind {
        _ if feature(case) == "volume-range" => |a: &Value, b: &Value| same_time(&a[0], &b[0]),
        "streams" => |a: &Value, b: &Value| a == b,
        _ => same_point,
    };
    for index in 0..found.len().max(wanted.len()) {
        match (found.get(index), wanted.get(index)) {
            (Some(found), Some(wanted)) if same(found, wanted) => {}
            (one, other) => {
                let shown = |value: Option<&Value>| value.map_or("nothing".to_owned(), shown);
                let counts = format!("{} of {}", found.len(), wanted.len());
                return Some(format!("{counts}, no. {index}: {}, wanted {}", shown(one), shown(other)));
            }
        }
    }
    None
}

fn feature(case: &Value) -> &str {
    case["feature"].as_str().unwrap_or_default()
}

fn query(case: &Value) -> &str {
    case["params"]["query"].as_str().unwrap_or_default()
}

fn same_point(left: &Value, right: &Value) -> bool {
    same_time(&left[0], &right[0]) && same_number(&left[1], &right[1])
}

fn same_time(left: &Value, right: &Value) -> bool {
    left == right || left.as_f64().is_some_and(|time| Some(time) == right.as_f64())
}

fn same_number(left: &Value, right: &Value) -> bool {
    if left == right {
        return true;
    }
    let parse = |value: &Value| value.as_str().and_then(|text| text.parse::<f64>().ok());
    let (Some(left), Some(right)) = (parse(left), parse(right)) else { return false };
    if left.is_finite() && right.is_finite() {
        return (left - right).abs() <= ABSOLUTE.max(RELATIVE * left.abs().max(right.abs()));
    }
    left == right || (left.is_nan() && right.is_nan())
}

/// Labels of each series as text.
fn names(series: &[Value], label: &str) -> Vec<String> {
    series.iter().map(|series| sorted(&series[label]).to_string()).collect()
}

fn by_name<'a>(names: &'a [String], series: &'a [Value]) -> BTreeMap<&'a str, &'a Value> {
    names.iter().map(String::as_str).zip(series).collect()
}

/// Compares two lists without regard to order. A missing list is empty.
fn set_difference(found: &Value, wanted: &Value) -> Option<String> {
    let items = |list: &Value| {
        let mut items: Vec<String> =
            list.as_array().into_iter().flatten().map(|item| sorted(item).to_string()).collect();
        items.sort_unstable();
        items
    };
    if !(found.is_array() || found.is_null()) {
        return Some(format!("not a list: {}", shown(found)));
    }
    let found = items(found);
    let wanted = items(wanted);
    let only = |here: &[String], there: &[String]| -> Vec<String> {
        here.iter().filter(|item| !there.contains(item)).cloned().collect()
    };
    let extra = only(&found, &wanted);
    let missing = only(&wanted, &found);
    (found != wanted).then(|| {
        let counts = format!("{} of {}", found.len(), wanted.len());
        let extra = excerpt(extra.join(" "));
        let missing = excerpt(missing.join(" "));
        format!("{counts}, unexpected [{extra}], missing [{missing}]")
    })
}

/// Sorts the `parsers` of each field and adds an empty list where they are missing.
fn with_sorted_parsers(fields: &Value) -> Value {
    let mut fields = fields.clone();
    for field in fields.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        let mut parsers = field.get("parsers").and_then(Value::as_array).cloned().unwrap_or_default();
        parsers.sort_by_key(ToString::to_string);
        field.insert("parsers".to_owned(), parsers.into());
    }
    fields
}

/// The value with sorted object keys.
fn sorted(value: &Value) -> Value {
    match value {
        Value::Object(object) => {
            let ordered: BTreeMap<&String, &Value> = object.iter().collect();
            ordered.into_iter().map(|(key, value)| (key.clone(), sorted(value))).collect()
        }
        Value::Array(list) => list.iter().map(sorted).collect(),
        other => other.clone(),
    }
}

fn error_text(body: &Value) -> String {
    match body {
        Value::String(text) => text.clone(),
        other => sorted(other).to_string(),
    }
}

/// Error text up to its variable part: after "unexpected X" in a syntax error, or after "for series: ".
fn stable_prefix(error: &str) -> &str {
    for marker in ["syntax error: unexpected ", "pipeline error: '"] {
        let Some(at) = error.find(marker) else { continue };
        let rest = &error[at + marker.len()..];
        let kept = match marker.starts_with("syntax") {
            true => Some(unexpected_token(rest)),
            false => rest.find("' for series: ").map(|end| end + "' for series: ".len()),
        };
        if let Some(kept) = kept {
            return &error[..at + marker.len() + kept];
        }
    }
    error
}

/// Length of the unexpected token. A comma or quote after the token does not belong to it, but the first
/// character always does: the token can be a comma.
fn unexpected_token(rest: &str) -> usize {
    for (at, _) in rest.char_indices().skip(1) {
        let tail = rest[at..].strip_prefix(',').unwrap_or(&rest[at..]);
        if tail.is_empty() || tail.starts_with(|c: char| c.is_whitespace() || c == '"') {
            return at;
        }
    }
    rest.len()
}

fn shown(value: &Value) -> String {
    excerpt(value.to_string())
}

fn excerpt(text: String) -> String {
    match text.char_indices().nth(EXCERPT) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests;
