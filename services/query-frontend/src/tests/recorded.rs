//! Replays recorded Loki requests that need no rows, and compares status and text.

use serde_json::Value;

use super::harness::{nothing, with_default_frontend};

const CASES: &str = include_str!("../../../../tests/conformance/cases.jsonl");

/// Removes the list of expected tokens, which may differ.
fn without_expectations(error: &str) -> &str {
    error.trim_end().split(", expecting ").next().unwrap_or(error)
}

/// Returns how a response differs from the recorded one. Results are compared by type only, because there are
/// no rows.
fn difference(case: &Value, status: u16, text: &str) -> Option<String> {
    let want = &case["expect"];
    if want["status"] != status {
        return Some(format!("status {status}, wanted {}: {text}", want["status"]));
    }
    if status >= 400 {
        let body = &want["body"];
        let wanted = match body {
            Value::String(wanted) => wanted.clone(),
            // For JSON errors the keys must match too.
            body => body.to_string(),
        };
        let same = without_expectations(text) == without_expectations(&wanted);
        return (!same).then(|| format!("{text:?}, wanted {wanted:?}"));
    }
    let found: Value = match serde_json::from_str(text) {
        Ok(found) => found,
        Err(error) => return Some(format!("{error}: {text}")),
    };
    let data = &found["data"];
    let wanted = &want["body"]["data"];
    let agrees = if wanted.is_string() { data == wanted } else { data["resultType"] == wanted["resultType"] };
    (!agrees).then(|| format!("{data}, wanted {wanted}"))
}

#[test]
fn parse_errors_and_formatted_queries() {
    with_default_frontend(async |frontend| {
        frontend.worker(1, 1, nothing);
        let mut differences = Vec::new();
        let mut count = 0;
        for line in CASES.lines() {
            let case: Value = serde_json::from_str(line).expect(line);
            let feature = case["feature"].as_str().expect("a feature");
            if !["parse-error", "format_query"].contains(&feature) {
                continue;
            }
            count += 1;
            let parameters = case["params"].as_object().expect("parameters");
            let parameters: Vec<(&str, &str)> = parameters
                .iter()
                .map(|(name, value)| (name.as_str(), value.as_str().expect("one value")))
                .collect();
            let path = case["path"].as_str().expect("a path");
            let tenant = case["tenant"].as_str();
            let answer = frontend.get_as(tenant.expect("a tenant"), path, &parameters, &[]).await;
            if let Some(difference) = difference(&case, answer.status, answer.text()) {
                differences.push(format!("{}: {difference}", case["id"]));
            }
        }
        assert!(differences.is_empty(), "{} of {count}\n{}", differences.len(), differences.join("\n"));
        assert!(count >= 65, "only {count} cases were found");
    });
}
