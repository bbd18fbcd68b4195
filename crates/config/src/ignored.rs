//! Keys that are accepted although no field has their name.
//!
//! They have no types, so their values are neither checked nor shown. A table lists them by block and reason:
//!
//! ```text
//! $pool = {size: 4, timeout: 1s}
//!
//! [server]
//! read as: server.port
//!     listen
//! ignored: there are no pings
//!     pings
//! has no effect: there is one worker
//!     workers = 4
//!     rules.*.workers
//!     pool = $pool
//! accepted: the format has no versions
//!     version
//! ```
//!
//! The four kinds of heading are the variants of [`Handling`]. A key also covers all keys below it. In a key that
//! `has no effect` or is `accepted`, `*` stands for every name of a mapping and every element of a list. A line that
//! begins with `$` names a default for several keys below it.

use larch_types::{ByteSize, Span};

use crate::node::Value;
use crate::{Node, Origin, Problem, parse_yaml, switch};

/// A table of ignored keys.
#[derive(Debug, Clone, Default)]
pub struct IgnoredKeys(pub(crate) Vec<IgnoredKey>);

#[derive(Debug, Clone, Copy)]
pub(crate) struct IgnoredKey {
    /// Empty for the top of the file.
    pub(crate) block: &'static str,
    /// Dotted path below the block.
    path: &'static str,
    /// The value that causes no warning, as YAML.
    default: &'static str,
    pub(crate) handling: Handling,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Handling {
    /// `read as`: an old name of the setting with this full path.
    Renamed(&'static str),
    /// `ignored`: every use causes a warning with this reason.
    Obsolete(&'static str),
    /// `has no effect`: another value than the default causes a warning with this reason, if the process uses the block.
    NoEffect(&'static str),
    /// `accepted`: causes no warning.
    Silent,
}

impl IgnoredKeys {
    /// Parses a table that is part of the program.
    ///
    /// # Panics
    ///
    /// If a line is invalid. Every start of the program, and so every test of it, parses the same text.
    pub fn parse(table: &'static str) -> Self {
        let mut keys = Vec::new();
        let mut named: Vec<(&str, &str)> = Vec::new();
        let mut block = "";
        let mut handling = Handling::Silent;
        for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            if let Some(entry) = line.strip_prefix("    ") {
                let (path, given) = entry.split_once(" = ").unwrap_or((entry, ""));
                let default =
                    named.iter().find(|(name, _)| *name == given).map_or(given, |(_, value)| *value);
                assert!(!default.starts_with('$'), "unknown default in the table of ignored keys: {line}");
                keys.push(IgnoredKey { block, path, default, handling });
            } else if let Some(definition) = line.split_once(" = ").filter(|_| line.starts_with('$')) {
                named.push(definition);
            } else if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
                block = name;
            } else {
                handling = match line.split_once(": ") {
                    Some(("read as", target)) => Handling::Renamed(target),
                    Some(("ignored", reason)) => Handling::Obsolete(reason),
                    Some(("has no effect", reason)) => Handling::NoEffect(reason),
                    Some(("accepted", _)) => Handling::Silent,
                    _ => panic!("invalid line in the table of ignored keys: {line}"),
                };
            }
        }
        Self(keys)
    }

    /// The part of the table for one block.
    pub fn in_block(&self, block: &str) -> Self {
        Self(self.0.iter().filter(|key| key.block == block).copied().collect())
    }

    /// The full paths of the keys that have no effect, with their reasons.
    pub fn without_effect(&self) -> impl Iterator<Item = (String, &'static str)> {
        self.0.iter().filter_map(|key| match key.handling {
            Handling::NoEffect(reason) => Some((key.full_path(), reason)),
            _ => None,
        })
    }

    /// The paths of the renamed and obsolete keys, below their blocks.
    pub fn old_paths(&self) -> impl Iterator<Item = &'static str> {
        self.0.iter().filter(|key| key.is_old()).map(|key| key.path)
    }

    /// A warning for each key without effect that the user has set to another value than its default. `sources`
    /// are values of this table's block, of which the first with a key counts. `name` is the block's name in messages.
    pub fn warnings(&self, name: &str, sources: &[&Node]) -> Vec<Problem> {
        let mut warnings = Vec::new();
        for key in &self.0 {
            let Handling::NoEffect(reason) = key.handling else { continue };
            let pattern: Vec<&str> = key.path.split('.').collect();
            let mut found = Vec::new();
            for source in sources {
                find_all(source, &pattern, name.to_owned(), &mut found);
            }
            for (path, node) in found {
                if let Some(origin) = given_at(node).filter(|_| !key.is_default(node)) {
                    warnings.push(Problem::new(origin.clone(), path, format!("has no effect: {reason}")));
                }
            }
        }
        warnings
    }

    /// Whether the default of this full path is a boolean.
    pub(crate) fn is_switch(&self, path: &str) -> bool {
        self.0.iter().any(|key| {
            let Some(rest) = path.strip_prefix(key.full_path().as_str()) else { return false };
            let Ok(default) = parse_yaml("default", key.default) else { return false };
            let found = match rest.strip_prefix('.') {
                Some(below) => default.below(below),
                None => rest.is_empty().then_some(&default),
            };
            matches!(found.and_then(Node::text), Some("true" | "false"))
        })
    }

    /// Whether this path below the block is an ignored key.
    pub(crate) fn contains(&self, path: &[String]) -> bool {
        self.0.iter().any(|key| key.rest_after(path).is_some_and(|mut rest| rest.next().is_none()))
    }

    /// The names directly below this path that are ignored keys or contain some. Old keys do not count.
    pub(crate) fn names_below(&self, path: &[String]) -> Vec<&'static str> {
        self.0.iter().filter(|key| !key.is_old()).filter_map(|key| key.rest_after(path)?.next()).collect()
    }
}

impl IgnoredKey {
    pub(crate) fn full_path(&self) -> String {
        if self.block.is_empty() { self.path.to_owned() } else { format!("{}.{}", self.block, self.path) }
    }

    /// Old keys are removed before settings are derived and read.
    pub(crate) fn is_old(&self) -> bool {
        matches!(self.handling, Handling::Renamed(_) | Handling::Obsolete(_))
    }

    /// The remaining names of this key, if it begins with `path`.
    fn rest_after(&self, path: &[String]) -> Option<std::str::Split<'static, char>> {
        let mut names = self.path.split('.');
        let begins = path.iter().all(|key| names.next().is_some_and(|name| name == key || name == "*"));
        begins.then_some(names)
    }

    fn is_default(&self, given: &Node) -> bool {
        equals(given, parse_yaml("default", self.default).ok().as_ref())
    }
}

/// Adds the values that match the pattern with their paths, unless `found` has these paths already.
fn find_all<'n>(node: &'n Node, pattern: &[&str], path: String, found: &mut Vec<(String, &'n Node)>) {
    let Some((first, rest)) = pattern.split_first() else {
        if !node.is_null() && found.iter().all(|(known, _)| *known != path) {
            found.push((path, node));
        }
        return;
    };
    for (key, child) in node.entries().filter(|(key, _)| key == first || *first == "*") {
        find_all(child, rest, format!("{path}.{key}"), found);
    }
    for (index, element) in node.elements().iter().enumerate().filter(|_| *first == "*") {
        find_all(element, rest, format!("{path}.{index}"), found);
    }
}

/// Where the user has set a value, or a value of a block. `None` if all values are derived.
fn given_at(node: &Node) -> Option<&Origin> {
    let own = Some(node.origin()).filter(|origin| !matches!(origin, Origin::Derived(_) | Origin::Default));
    if !node.is_mapping() {
        return own;
    }
    let inner = node.entries().find_map(|(_, node)| given_at(node))?;
    own.or(Some(inner))
}

/// Without a default, only an empty value is equal.
fn equals(given: &Node, default: Option<&Node>) -> bool {
    match &given.value {
        Value::Null => true,
        Value::Scalar(text) => means_the_same(text, default.and_then(Node::text).unwrap_or_default()),
        Value::List(elements) => elements.is_empty(),
        Value::Map(_) => {
            given.entries().all(|(key, node)| equals(node, default.and_then(|default| default.child(key))))
        }
    }
}

/// The type is unknown, so this tries each: `60s` is `1m`, and `no` is `false`.
fn means_the_same(left: &str, right: &str) -> bool {
    fn both<T: PartialEq>(left: Option<T>, right: Option<T>) -> bool {
        left.is_some() && left == right
    }
    left == right
        || both(switch(left), switch(right))
        || both(left.parse::<f64>().ok(), right.parse().ok())
        || both(left.parse::<Span>().ok(), right.parse().ok())
        || both(left.parse::<ByteSize>().ok(), right.parse().ok())
}
