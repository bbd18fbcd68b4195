//! Reads recorded cases and the lists of those that are expected to differ.

use std::collections::BTreeSet;

use serde_json::Value;

/// Parses one JSON case per line.
pub fn read_cases(lines: &str) -> Vec<Value> {
    lines.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

/// Returns a string that every case must have.
pub fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().expect(key)
}

/// Returns the ids in the first column of a Markdown table.
pub(crate) fn ids_in_table(markdown: &str) -> BTreeSet<String> {
    let id = |line: &str| Some(line.strip_prefix("| `")?.split_once('`')?.0.to_owned());
    markdown.lines().filter_map(id).collect()
}

/// Returns the ids of a list with one id per line. Each group of ids starts with its reason after `#`.
pub fn ids_listed(list: &str) -> BTreeSet<String> {
    let mut ids = BTreeSet::new();
    let mut has_reason = false;
    for line in list.lines() {
        if line.is_empty() {
            has_reason = false;
        } else if line.starts_with('#') {
            has_reason = true;
        } else {
            assert!(has_reason, "{line} is listed without a reason");
            assert!(ids.insert(line.to_owned()), "{line} is listed twice");
        }
    }
    ids
}

/// Fails unless exactly the listed cases differ. The list may only get shorter.
#[track_caller]
pub fn check_against_list(what: &str, outcomes: &[(String, Option<String>)], listed: &BTreeSet<String>) {
    let mut problems = Vec::new();
    let mut unmet = listed.clone();
    for (id, difference) in outcomes {
        let is_listed = unmet.remove(id);
        match difference {
            Some(difference) if !is_listed => problems.push(format!("{id} {difference}")),
            None if is_listed => problems.push(format!("{id} agrees: take it off its list")),
            _ => {}
        }
    }
    problems.extend(unmet.iter().map(|id| format!("{id} is listed, and there is no such case")));
    let count = problems.len();
    let all = outcomes.len();
    assert!(problems.is_empty(), "{what}: {count} of {all} cases:\n{}", problems.join("\n"));
}
