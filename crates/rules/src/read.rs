//! Reads groups of rules from YAML, of which JSON is a part.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_config::{Node, Problem, parse_yaml};
use larch_types::Span;

use crate::group::{Rule, RuleGroup, RuleNamespaces};

/// The text is not a group or file of rules. The message names the line.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidRules(String);

impl From<Problem> for InvalidRules {
    fn from(problem: Problem) -> Self {
        Self(problem.to_string())
    }
}

/// How to treat unknown keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnknownKeys {
    Refused,
    /// Clients of the API may be newer than this version.
    Ignored,
}

/// Reads a rule file: `groups:` with a list. Unknown keys are errors.
pub fn read_file(name: &str, text: &str) -> Result<Vec<RuleGroup>, InvalidRules> {
    let root = parse_yaml(name, text)?;
    check_keys(&root, &["groups"], UnknownKeys::Refused)?;
    let groups = root.child("groups").map(Node::elements).unwrap_or_default();
    groups.iter().map(|group| read_node(group, UnknownKeys::Refused)).collect()
}

/// Reads a single group. Unknown keys are ignored.
pub fn read_group(text: &str) -> Result<RuleGroup, InvalidRules> {
    let root = parse_yaml("rule group", text)?;
    if root.child("name").is_none() && root.child("rules").is_none() {
        return Err(problem(&root, "has neither a name nor rules"));
    }
    read_node(&root, UnknownKeys::Ignored)
}

/// Reads the API's list of groups by namespace. Unknown keys are ignored.
pub fn read_namespaces(text: &str) -> Result<RuleNamespaces, InvalidRules> {
    let root = parse_yaml("list of rules", text)?;
    check_keys(&root, &[], UnknownKeys::Ignored)?;
    let mut namespaces = RuleNamespaces::new();
    for (namespace, _) in root.entries() {
        for group in list(&root, namespace)? {
            let group = read_node(group, UnknownKeys::Ignored)?;
            namespaces.entry(namespace.to_owned()).or_default().push(Arc::new(group));
        }
    }
    Ok(namespaces)
}

pub(crate) const GROUP_KEYS: [&str; 7] =
    ["name", "interval", "query_offset", "limit", "rules", "labels", "source_tenants"];
pub(crate) const RULE_KEYS: [&str; 8] =
    ["record", "alert", "expr", "sql", "for", "keep_firing_for", "labels", "annotations"];

fn read_node(node: &Node, unknown: UnknownKeys) -> Result<RuleGroup, InvalidRules> {
    check_keys(node, &GROUP_KEYS, unknown)?;
    let mut group = read_without_rules(node)?;
    for rule in list(node, "rules")? {
        check_keys(rule, &RULE_KEYS, unknown)?;
        group.rules.push(read_rule(rule)?);
    }
    Ok(group)
}

pub(crate) fn read_without_rules(node: &Node) -> Result<RuleGroup, InvalidRules> {
    let mut group = RuleGroup {
        name: text(node, "name")?,
        interval: span(node, "interval")?,
        query_offset: span(node, "query_offset")?,
        limit: number(node, "limit")?,
        rules: Vec::new(),
        labels: texts(node, "labels")?,
        source_tenants: Vec::new(),
    };
    for tenant in list(node, "source_tenants")? {
        let id = tenant.text().unwrap_or_default().parse();
        group.source_tenants.push(id.map_err(|error: larch_types::InvalidTenant| problem(tenant, error))?);
    }
    Ok(group)
}

pub(crate) fn read_rule(node: &Node) -> Result<Rule, InvalidRules> {
    Ok(Rule {
        record: text(node, "record")?,
        alert: text(node, "alert")?,
        expr: text(node, "expr")?,
        sql: text(node, "sql")?,
        hold: span(node, "for")?,
        keep_firing_for: span(node, "keep_firing_for")?,
        labels: texts(node, "labels")?,
        annotations: texts(node, "annotations")?,
    })
}

pub(crate) fn problem(node: &Node, text: impl ToString) -> InvalidRules {
    Problem::new(node.origin().clone(), "", text.to_string()).into()
}

pub(crate) fn check_keys(node: &Node, known: &[&str], unknown: UnknownKeys) -> Result<(), InvalidRules> {
    if !node.is_mapping() {
        return Err(problem(node, format!("expected a mapping, found {}", node.describe())));
    }
    if unknown == UnknownKeys::Refused
        && let Some(problem) = unknown_keys(node, known).next()
    {
        return Err(problem);
    }
    Ok(())
}

pub(crate) fn unknown_keys(node: &Node, known: &[&str]) -> impl Iterator<Item = InvalidRules> {
    let mut copy = None;
    node.entries().filter(|(key, _)| !known.contains(key)).map(move |(key, value)| {
        // A taken value has the line of its key. That of a list or mapping is the next one.
        let taken = copy.get_or_insert_with(|| node.clone()).take_below(key);
        problem(taken.as_ref().unwrap_or(value), format!("unknown key {key}; known are {}", known.join(", ")))
    })
}

pub(crate) fn list<'n>(node: &'n Node, key: &str) -> Result<&'n [Node], InvalidRules> {
    match node.child(key) {
        None => Ok(&[]),
        Some(child) if child.is_mapping() || child.text().is_some() => {
            Err(problem(child, format!("{key} must be a list, not {}", child.describe())))
        }
        Some(child) => Ok(child.elements()),
    }
}

pub(crate) fn text(node: &Node, key: &str) -> Result<String, InvalidRules> {
    match node.child(key) {
        None => Ok(String::new()),
        Some(child) => scalar(child, key),
    }
}

pub(crate) fn scalar(node: &Node, key: &str) -> Result<String, InvalidRules> {
    if node.is_null() {
        return Ok(String::new());
    }
    let text =
        node.text().ok_or_else(|| problem(node, format!("{key} must be a text, not {}", node.describe())));
    text.map(str::to_owned)
}

pub(crate) fn texts(node: &Node, key: &str) -> Result<BTreeMap<String, String>, InvalidRules> {
    let Some(child) = node.child(key).filter(|child| !child.is_null()) else { return Ok(BTreeMap::new()) };
    if !child.is_mapping() {
        return Err(problem(child, format!("{key} must be a mapping, not {}", child.describe())));
    }
    child.entries().map(|(name, value)| Ok((name.to_owned(), scalar(value, name)?))).collect()
}

pub(crate) fn span(node: &Node, key: &str) -> Result<Span, InvalidRules> {
    match text(node, key)?.as_str() {
        "" => Ok(Span::ZERO),
        text => {
            let at = node.child(key).unwrap_or(node);
            Span::parse_prometheus(text).map_err(|error| problem(at, format!("{key}: {error}")))
        }
    }
}

pub(crate) fn number(node: &Node, key: &str) -> Result<u64, InvalidRules> {
    match text(node, key)?.as_str() {
        "" => Ok(0),
        text => {
            let at = node.child(key).unwrap_or(node);
            text.parse().map_err(|_| problem(at, format!("{key} must be a whole number, not {text}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::write::write_group;

    const FILE: &str = r#"
groups:
  - name: shop
    interval: 30s
    query_offset: 1m
    limit: 10
    labels: {team: shop}
    source_tenants: [a, b]
    rules:
      - alert: Errors
        expr: |
          sum(rate({app="shop"} |= "error" [5m])) > 1
        for: 10m
        keep_firing_for: 5m
        labels: {severity: page, tier: 1}
        annotations:
          summary: "{{ $value }} errors: too many"
      - record: shop:errors
        expr: sum(rate({app="shop"} |= "error" [5m]))
"#;

    #[test]
    fn a_file_keeps_everything() {
        let groups = read_file("shop.yaml", FILE).unwrap();
        let [group] = groups.as_slice() else { panic!("{groups:?}") };
        assert_eq!(
            (group.interval, group.query_offset, group.limit),
            (Span::from_secs(30), Span::from_mins(1), 10)
        );
        assert_eq!(group.rules[0].labels["tier"], "1");
        assert_eq!(group.rules[0].expr, "sum(rate({app=\"shop\"} |= \"error\" [5m])) > 1\n");
        assert_eq!(group.rules[0].keep_firing_for, Span::from_mins(5));
        assert_eq!(group.source_tenants.len(), 2);
        assert_eq!(read_group(&write_group(group)).as_ref(), Ok(group));
    }

    #[test]
    fn errors_name_the_line() {
        for (text, want) in [
            (
                "groups:\n  - name: a\n    intervall: 1m",
                "f:3: unknown key intervall; known are name, interval, \
              query_offset, limit, rules, labels, source_tenants",
            ),
            ("groups:\n  - name: a\n    interval: x", "f:3: interval: not a valid duration string: \"x\""),
            ("groups:\n  - name: a\n    limit: -1", "f:3: limit must be a whole number, not -1"),
            ("groups:\n  - name: a\n    rules: {}", "f:3: rules must be a list, not a mapping"),
            ("groups:\n  - 5", "f:2: expected a mapping, found \"5\""),
            ("groups: [{name: a, rules: [{alert: [x]}]}]", "f:1: alert must be a text, not a list"),
        ] {
            assert_eq!(read_file("f", text).unwrap_err().to_string(), want);
        }
    }

    #[test]
    fn the_api_ignores_unknown_keys_and_takes_json() {
        let group =
            read_group(r#"{"name":"a","later":1,"rules":[{"alert":"A","expr":"x","new":2}]}"#).unwrap();
        assert_eq!((group.name.as_str(), group.rules[0].alert.as_str()), ("a", "A"));
        assert!(read_group("hello").is_err());
        assert!(read_group("").is_err());
    }
}
