//! Reads the rule files of a user, and collects their problems instead of stopping at the first.
//!
//! A file is one of the ruler, or one of lokitool: that may name its `namespace`, and hold several documents.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_config::{Node, Origin, parse_yaml};
use larch_logql::{Expr, check_stages, parse};
use larch_types::{Timestamp, quoted};

use crate::budget::RuleBudget;
use crate::group::{Rule, RuleGroup, RuleNamespaces};
use crate::program::GroupProgram;
use crate::read::{
    GROUP_KEYS, InvalidRules, RULE_KEYS, UnknownKeys, check_keys, list, problem, read_rule,
    read_without_rules, text, unknown_keys,
};
use crate::trial::evaluate;

/// A tenant has at most 1,000 groups by default, and so no more namespaces.
const MAX_DOCUMENTS: usize = 10_000;

/// The groups of several files. They are complete and valid only if there are no problems.
#[derive(Debug, Default)]
pub struct RuleFiles {
    /// A namespace with `groups: []` is here too.
    pub namespaces: RuleNamespaces,
    pub problems: Vec<InvalidRules>,
    /// By namespace and name of the group.
    origins: BTreeMap<(String, String), Origin>,
}

impl RuleFiles {
    /// `namespace` is for a file that names none.
    pub fn add(&mut self, name: &str, namespace: &str, text: &str) {
        let whole_file = Node::empty_map(Origin::WholeFile(name.into()));
        let documents = split_documents(text);
        if documents.len() > MAX_DOCUMENTS {
            self.problems.push(problem(&whole_file, format!("more than {MAX_DOCUMENTS} documents")));
            return;
        }
        let mut is_empty = true;
        for (lines_before, document) in documents {
            let added = match parse_yaml(name, &("\n".repeat(lines_before) + &document)) {
                Ok(root) if root.is_mapping() && root.entries().next().is_none() => continue,
                Ok(root) => self.add_document(&root, namespace),
                Err(error) => Err(error.into()),
            };
            self.problems.extend(added.err());
            is_empty = false;
        }
        // A truncated file must not look like the wish to remove all groups.
        if is_empty {
            self.problems
                .push(problem(&whole_file, "the file is empty; write `groups: []` if it has no rules"));
        }
    }

    fn add_document(&mut self, root: &Node, default_namespace: &str) -> Result<(), InvalidRules> {
        self.check_keys(root, &["namespace", "groups"])?;
        let named = text(root, "namespace")?;
        let namespace = if named.is_empty() { default_namespace } else { &named };
        if root.child("groups").is_none_or(Node::is_null) {
            return Err(problem(root, "groups is missing; write `groups: []` if there are no rules"));
        }
        self.namespaces.entry(namespace.to_owned()).or_default();
        for node in list(root, "groups")? {
            let added = self.add_group(node, namespace);
            self.problems.extend(added.err());
        }
        Ok(())
    }

    fn add_group(&mut self, node: &Node, namespace: &str) -> Result<(), InvalidRules> {
        let known_problems = self.problems.len();
        self.check_keys(node, &GROUP_KEYS)?;
        let mut group = self.read_head(node, namespace).unwrap_or_else(|error| {
            self.problems.push(error);
            RuleGroup::default()
        });
        for rule in list(node, "rules")? {
            match self.read_rule(rule) {
                Ok(rule) => group.rules.push(rule),
                Err(error) => self.problems.push(error),
            }
        }
        if self.problems.len() == known_problems {
            // The templates in the labels of the group, and its size, are not checked yet.
            let group = compile(node, group)?.group;
            self.namespaces.entry(namespace.to_owned()).or_default().push(group);
        }
        Ok(())
    }

    fn read_head(&mut self, node: &Node, namespace: &str) -> Result<RuleGroup, InvalidRules> {
        let group = read_without_rules(node)?;
        if group.name.is_empty() {
            return Err(problem(node, "the group has no name"));
        }
        let key = (namespace.to_owned(), group.name.clone());
        if let Some(first) = self.origins.insert(key, node.origin().clone()) {
            let name = quoted(&group.name);
            let namespace = quoted(namespace);
            return Err(problem(
                node,
                format!("namespace {namespace} already has a group {name}, at {first}"),
            ));
        }
        compile(node, group.clone())?;
        Ok(group)
    }

    fn read_rule(&mut self, node: &Node) -> Result<Rule, InvalidRules> {
        self.check_keys(node, &RULE_KEYS)?;
        let rule = read_rule(node)?;
        let mut rest = rule.clone();
        if let Some(expr) = node.child("expr").filter(|_| !rule.expr.is_empty()) {
            self.problems
                .extend(check_expr(&rule.expr).err().map(|error| problem(expr, format!("expr: {error}"))));
            // An invalid expression would hide other problems of the rule.
            rest.expr = "vector(1)".to_owned();
        }
        compile(node, RuleGroup { name: "one rule".to_owned(), rules: vec![rest], ..RuleGroup::default() })?;
        Ok(rule)
    }

    /// Fails only if the node is no mapping.
    fn check_keys(&mut self, node: &Node, known: &[&str]) -> Result<(), InvalidRules> {
        self.problems.extend(unknown_keys(node, known));
        check_keys(node, known, UnknownKeys::Ignored)
    }
}

/// Each document, with the number of lines before it.
fn split_documents(text: &str) -> Vec<(usize, String)> {
    let mut documents = Vec::new();
    let mut current = (0, String::new());
    for (index, line) in text.split_inclusive('\n').enumerate() {
        if line.trim_end() == "---" {
            documents.push(std::mem::replace(&mut current, (index + 1, String::new())));
        } else {
            current.1.push_str(line);
        }
    }
    documents.push(current);
    documents
}

fn compile(node: &Node, group: RuleGroup) -> Result<GroupProgram, InvalidRules> {
    GroupProgram::new(Arc::new(group), &mut RuleBudget::default()).map_err(|error| problem(node, error))
}

/// Also finds what a ruler accepts but never evaluates, such as an invalid regex in a filter.
fn check_expr(text: &str) -> Result<(), Box<dyn std::error::Error>> {
    let expr = parse(text)?;
    check_stages(&expr)?;
    let Expr::Metric(metric) = expr else {
        return Err(
            format!("this is a log query; use a metric query such as count_over_time({expr} [5m])").into()
        );
    };
    evaluate(&metric, &[], Timestamp::EPOCH)?;
    Ok(())
}
