//! Validates groups of rules. The texts are Loki's, because its clients show them.

use std::collections::BTreeSet;

use larch_logql::parse;
use larch_types::quoted;

use crate::budget::{OverBudget, RuleBudget};
use crate::group::{Rule, RuleGroup};
use crate::templates::{Text, parse_steps};

/// Names are repeated in errors, logs and alerts.
const MAX_NAME_BYTES: usize = 1 << 10;

/// Query-frontends refuse longer statements.
const MAX_STATEMENT_BYTES: usize = 64 << 10;

/// Nobody reads more, and each error may quote a long text.
const MAX_ERRORS: usize = 20;

/// Parsing an expression takes a step for this many bytes.
pub(crate) const EXPR_BYTES_PER_STEP: usize = 4;

/// Returns the first errors of the groups of one file or namespace, at most one for each rule.
pub(crate) fn check(groups: &[RuleGroup], budget: &mut RuleBudget<'_>) -> Result<Vec<String>, OverBudget> {
    let mut errors = Vec::new();
    let mut names = BTreeSet::new();
    for (index, group) in groups.iter().enumerate() {
        let mut all_names = group.rules.iter().map(Rule::name).chain([group.name.as_str()]);
        if all_names.any(|name| name.len() > MAX_NAME_BYTES) {
            errors.push(format!("group {index}: a name is longer than {MAX_NAME_BYTES} bytes"));
            continue;
        }
        if group.name.is_empty() {
            errors.push(format!("group {index}: Groupname must not be empty"));
        }
        if !names.insert(&group.name) {
            errors.push(format!("groupname: {} is repeated in the same file", quoted(&group.name)));
        }
        if let Some(name) = group.labels.keys().find(|name| !is_label_name(name)) {
            errors.push(format!("invalid label name: {name}"));
        }
        if let Some(rule) = group.rules.iter().find(|rule| rule.record.is_empty()) {
            errors.extend(template_error(rule, group.labels.values(), budget)?);
        }
        for rule in &group.rules {
            if errors.len() >= MAX_ERRORS {
                break;
            }
            budget.steps(rule.expr.len() / EXPR_BYTES_PER_STEP)?;
            if let Err(error) = check_rule(rule, &group.name) {
                errors.push(error);
            } else if rule.record.is_empty() {
                errors.extend(template_error(
                    rule,
                    rule.labels.values().chain(rule.annotations.values()),
                    budget,
                )?);
            }
        }
    }
    Ok(errors)
}

fn template_error<'t>(
    rule: &Rule,
    texts: impl Iterator<Item = &'t String>,
    budget: &mut RuleBudget<'_>,
) -> Result<Option<String>, OverBudget> {
    for text in texts {
        budget.steps(parse_steps(text))?;
        if let Err(error) = Text::parse(&rule.alert, text) {
            return Ok(Some(error));
        }
    }
    Ok(None)
}

fn check_rule(rule: &Rule, group: &str) -> Result<(), String> {
    let is_recording = !rule.record.is_empty();
    if is_recording && !rule.alert.is_empty() {
        return Err("only one of 'record' and 'alert' must be set".to_owned());
    }
    if !is_recording && rule.alert.is_empty() {
        return Err("one of 'record' or 'alert' must be set".to_owned());
    }
    check_query(rule, group)?;
    if is_recording {
        check_recording(rule)?;
    }
    if let Some(name) = rule.labels.keys().find(|name| !is_label_name(name)) {
        return Err(format!("invalid label name: {name}"));
    }
    if let Some(name) = rule.annotations.keys().find(|name| !is_name(name, false)) {
        return Err(format!("invalid annotation name: {name}"));
    }
    Ok(())
}

/// Only the engine of a query-frontend can parse a statement.
fn check_query(rule: &Rule, group: &str) -> Result<(), String> {
    let kind = if rule.record.is_empty() { "alert" } else { "record" };
    let place = || format!("{kind} '{}' in group '{group}'", rule.name());
    match (rule.expr.as_str(), rule.sql.as_str()) {
        ("", "") => Err("field 'expr' must be set in rule".to_owned()),
        (expr, "") => parse(expr)
            .map(drop)
            .map_err(|error| format!("could not parse expression for {}: {error}", place())),
        ("", sql) if sql.len() > MAX_STATEMENT_BYTES => {
            Err(format!("the sql of {} is longer than {MAX_STATEMENT_BYTES} bytes", place()))
        }
        ("", _) => Ok(()),
        _ => Err("only one of 'expr' and 'sql' must be set".to_owned()),
    }
}

fn check_recording(rule: &Rule) -> Result<(), String> {
    if !rule.annotations.is_empty() {
        return Err("invalid field 'annotations' in recording rule".to_owned());
    }
    if !rule.hold.is_zero() {
        return Err("invalid field 'for' in recording rule".to_owned());
    }
    if !rule.keep_firing_for.is_zero() {
        return Err("invalid field 'keep_firing_for' in recording rule".to_owned());
    }
    if !is_name(&rule.record, true) {
        return Err(format!("invalid recording rule name: {}", rule.record));
    }
    Ok(())
}

pub(crate) fn is_label_name(name: &str) -> bool {
    is_name(name, false) && name != "__name__"
}

/// Names of metrics may contain colons.
pub(crate) fn is_name(name: &str, allows_colon: bool) -> bool {
    let is_start = |c: char| c.is_ascii_alphabetic() || c == '_' || (allows_colon && c == ':');
    name.starts_with(is_start) && name.chars().all(|c| is_start(c) || c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read::read_file;

    fn errors(text: &str) -> String {
        check(&read_file("f", text).unwrap(), &mut RuleBudget::default()).unwrap().join(", ")
    }

    #[test]
    fn a_statement_replaces_the_expression() {
        for (rule, want) in [
            ("alert: A, sql: select 1".to_owned(), ""),
            ("record: a, sql: select 1".to_owned(), ""),
            (
                "alert: A, sql: select 1, expr: vector(1)".to_owned(),
                "only one of 'expr' and 'sql' must be set",
            ),
            (
                format!("alert: A, sql: {}", "x".repeat(MAX_STATEMENT_BYTES + 1)),
                "the sql of alert 'A' in group 'g' is longer than 65536 bytes",
            ),
        ] {
            assert_eq!(errors(&format!("groups: [{{name: g, rules: [{{{rule}}}]}}]")), want);
        }
    }

    #[test]
    fn texts_are_those_of_loki() {
        const EXPR: &str = r#"expr: 'sum(rate({a="b"}[1m]))'"#;
        for (rule, want) in [
            (format!("alert: A, {EXPR}"), ""),
            (format!("record: a, alert: b, {EXPR}"), "only one of 'record' and 'alert' must be set"),
            (EXPR.to_owned(), "one of 'record' or 'alert' must be set"),
            ("alert: A".to_owned(), "field 'expr' must be set in rule"),
            (
                format!("record: a, annotations: {{b: c}}, {EXPR}"),
                "invalid field 'annotations' in recording rule",
            ),
            (format!("record: a, for: 1m, {EXPR}"), "invalid field 'for' in recording rule"),
            (format!("record: a-b, {EXPR}"), "invalid recording rule name: a-b"),
            (format!("record: 'a:b', {EXPR}"), ""),
            (format!("alert: A, labels: {{a-b: c}}, {EXPR}"), "invalid label name: a-b"),
            (format!("alert: A, labels: {{__name__: c}}, {EXPR}"), "invalid label name: __name__"),
            (format!("alert: A, annotations: {{1a: c}}, {EXPR}"), "invalid annotation name: 1a"),
            (
                format!("alert: A, annotations: {{a: '{{{{ $x }}}}'}}, {EXPR}"),
                "template: __alert_A:1: undefined variable \"$x\"",
            ),
        ] {
            assert_eq!(errors(&format!("groups: [{{name: g, rules: [{{{rule}}}]}}]")), want, "{rule}");
        }
        let broken = errors("groups: [{name: g, rules: [{alert: A, expr: 'sum('}, {record: r, expr: ')'}]}]");
        assert!(
            broken.contains("could not parse expression for alert 'A' in group 'g': parse error"),
            "{broken}"
        );
        assert!(broken.contains(", could not parse expression for record 'r' in group 'g': "), "{broken}");
        assert_eq!(
            errors("groups: [{name: ''}, {name: a}, {name: a}]"),
            "group 0: Groupname must not be empty, groupname: \"a\" is repeated in the same file"
        );
    }
}
