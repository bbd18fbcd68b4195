//! Writes groups of rules as YAML, for clients and for storage.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::{Span, TenantId};
use xxhash_rust::xxh3::xxh3_64;

use crate::group::{Rule, RuleGroup, RuleNamespaces};

/// How to write a text with several lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LongTexts {
    /// On one line. Fingerprints depend on this form.
    Quoted,
    /// Below `|`, for people.
    Blocks,
}

/// Writes a mapping from namespace to groups.
pub fn write_namespaces(namespaces: &RuleNamespaces) -> String {
    let mut out = String::new();
    for (namespace, groups) in namespaces {
        out.push_str(&format!("{}:\n", scalar(namespace)));
        for group in groups {
            push_group(&mut out, group, "    - ", "      ", LongTexts::Quoted);
        }
    }
    out
}

/// Writes a single group.
pub fn write_group(group: &RuleGroup) -> String {
    let mut out = String::new();
    push_group(&mut out, group, "", "", LongTexts::Quoted);
    out
}

/// Writes a single group for people: texts keep their lines.
pub fn write_readable_group(group: &RuleGroup) -> String {
    let mut out = String::new();
    push_group(&mut out, group, "", "", LongTexts::Blocks);
    out
}

/// Writes a rule file that names its namespace.
pub fn write_file(namespace: &str, groups: &[Arc<RuleGroup>]) -> String {
    let mut out =
        format!("namespace: {}\ngroups:{}\n", scalar(namespace), if groups.is_empty() { " []" } else { "" });
    for group in groups {
        push_group(&mut out, group, "    - ", "      ", LongTexts::Blocks);
    }
    out
}

/// Identifies a version of a group in all processes.
pub fn fingerprint(tenant: &TenantId, namespace: &str, group: &RuleGroup) -> u64 {
    xxh3_64(format!("{tenant}\n{}\n{}", scalar(namespace), write_group(group)).as_bytes())
}

/// `first` starts the first line, `indent` all others.
fn push_group(out: &mut String, group: &RuleGroup, first: &str, indent: &str, long: LongTexts) {
    out.push_str(&format!("{first}name: {}\n", scalar(&group.name)));
    push_span(out, indent, "interval", group.interval);
    push_span(out, indent, "query_offset", group.query_offset);
    if group.limit > 0 {
        out.push_str(&format!("{indent}limit: {}\n", group.limit));
    }
    if group.rules.is_empty() {
        out.push_str(&format!("{indent}rules: []\n"));
    } else {
        out.push_str(&format!("{indent}rules:\n"));
    }
    for rule in &group.rules {
        push_rule(out, rule, indent, long);
    }
    push_texts(out, indent, "labels", &group.labels, long);
    if !group.source_tenants.is_empty() {
        out.push_str(&format!("{indent}source_tenants:\n"));
        for tenant in &group.source_tenants {
            out.push_str(&format!("{indent}    - {}\n", scalar(tenant.as_str())));
        }
    }
}

fn push_rule(out: &mut String, rule: &Rule, indent: &str, long: LongTexts) {
    let mut first = format!("{indent}    - ");
    let indent = format!("{indent}      ");
    for (key, value) in [("record", &rule.record), ("alert", &rule.alert)] {
        if !value.is_empty() {
            out.push_str(&format!("{first}{key}: {}\n", scalar(value)));
            first.clone_from(&indent);
        }
    }
    if !rule.expr.is_empty() || rule.sql.is_empty() {
        out.push_str(&format!("{first}expr: {}\n", long_text(&rule.expr, &indent, long)));
        first.clone_from(&indent);
    }
    if !rule.sql.is_empty() {
        out.push_str(&format!("{first}sql: {}\n", long_text(&rule.sql, &indent, long)));
    }
    push_span(out, &indent, "for", rule.hold);
    push_span(out, &indent, "keep_firing_for", rule.keep_firing_for);
    push_texts(out, &indent, "labels", &rule.labels, long);
    push_texts(out, &indent, "annotations", &rule.annotations, long);
}

fn push_span(out: &mut String, indent: &str, key: &str, span: Span) {
    if !span.is_zero() {
        out.push_str(&format!("{indent}{key}: {}\n", span.to_prometheus()));
    }
}

fn push_texts(out: &mut String, indent: &str, key: &str, texts: &BTreeMap<String, String>, long: LongTexts) {
    if texts.is_empty() {
        return;
    }
    out.push_str(&format!("{indent}{key}:\n"));
    let indent = format!("{indent}    ");
    for (name, value) in texts {
        out.push_str(&format!("{indent}{}: {}\n", scalar(name), long_text(value, &indent, long)));
    }
}

/// The value of a key with this indentation. A block cannot begin or end with white space, apart from one line feed.
fn long_text(text: &str, indent: &str, long: LongTexts) -> String {
    let body = text.strip_suffix('\n').unwrap_or(text);
    let fits_block =
        !body.is_empty() && body.trim() == body && body.chars().all(|c| c == '\n' || !is_special(c));
    if long == LongTexts::Quoted || !text.contains('\n') || !fits_block {
        return scalar(text);
    }
    let mut block = if body == text { "|-" } else { "|" }.to_owned();
    for line in body.split('\n') {
        block.push('\n');
        if !line.is_empty() {
            block.push_str(&format!("{indent}    {line}"));
        }
    }
    block
}

fn is_special(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}')
}

/// The text as it is where YAML takes it for the same text, otherwise in double quotes.
fn scalar(text: &str) -> String {
    if is_plain(text) { text.to_owned() } else { quoted(text) }
}

fn is_plain(text: &str) -> bool {
    let Some(first) = text.bytes().next() else { return false };
    // Numbers, `true`, `null` and times must stay texts for every reader.
    let is_word = !matches!(
        text.to_ascii_lowercase().as_str(),
        "true" | "false" | "yes" | "no" | "on" | "off" | "y" | "n" | "null"
    );
    (first.is_ascii_alphabetic() || first == b'_' || first == b'(')
        && is_word
        && text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
        && !text.contains(": ")
        && !text.contains(" #")
        && !text.ends_with([':', ' '])
}

fn quoted(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            c if is_special(c) => {
                out.push_str(&format!("\\u{:04x}", u32::from(c)));
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn readable_texts_stay_the_same() {
        for text in
            ["a\n", "a\n  b", "a\n\n \n# b\n---\n", " a\nb", "a\n\n", "a\n ", "\n", "a\n\tb", "a\r\nb"]
        {
            let annotations = BTreeMap::from([("a".to_owned(), text.to_owned())]);
            let rule = Rule { expr: text.to_owned(), annotations, ..Rule::default() };
            let statement = Rule { sql: text.to_owned(), ..Rule::default() };
            let both = Rule { sql: text.to_owned(), ..rule.clone() };
            let group = RuleGroup { rules: vec![rule, statement, both], ..RuleGroup::default() };
            assert_eq!(crate::read::read_group(&write_readable_group(&group)), Ok(group), "{text:?}");
        }
    }

    #[test]
    fn yaml_of_the_api() {
        let labels = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let record = Rule {
            record: "checkout:errors:rate1m".to_owned(),
            expr: r#"sum(rate({app="checkout"} |= "error" [1m]))"#.to_owned(),
            ..Rule::default()
        };
        let alert = Rule {
            alert: "CheckoutErrors".to_owned(),
            expr: r#"sum(rate({app="checkout"} |= "error: x" [5m])) > 1"#.to_owned(),
            hold: Span::from_mins(10),
            keep_firing_for: Span::from_mins(5),
            labels: labels(&[("severity", "page"), ("tier", "1")]),
            annotations: labels(&[("summary", "too many\nerrors")]),
            ..Rule::default()
        };
        let group = RuleGroup {
            name: "checkout".to_owned(),
            interval: Span::from_mins(1),
            rules: vec![record, alert],
            labels: labels(&[("team", "shop")]),
            ..RuleGroup::default()
        };
        let empty = RuleGroup { name: "empty".to_owned(), ..RuleGroup::default() };
        let namespaces = RuleNamespaces::from([("shop".to_owned(), vec![group.into(), empty.into()])]);
        expect![[r#"
            shop:
                - name: checkout
                  interval: 1m
                  rules:
                      - record: checkout:errors:rate1m
                        expr: sum(rate({app="checkout"} |= "error" [1m]))
                      - alert: CheckoutErrors
                        expr: "sum(rate({app=\"checkout\"} |= \"error: x\" [5m])) > 1"
                        for: 10m
                        keep_firing_for: 5m
                        labels:
                            severity: page
                            tier: "1"
                        annotations:
                            summary: "too many\nerrors"
                  labels:
                      team: shop
                - name: empty
                  rules: []
        "#]]
        .assert_eq(&write_namespaces(&namespaces));
    }
}
