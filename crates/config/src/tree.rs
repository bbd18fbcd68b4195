//! All sources of settings. Flags override environment variables, which override the file, which overrides derived
//! settings.

use std::sync::Arc;

use figment::value::Dict;

use crate::node::Value;
use crate::schema::{KeyKind, KeyLookup};
use crate::typed::merge;
use crate::{Environment, Node, Origin, Problem, Problems, Schema, parse_yaml, without_value};

/// The sources to read.
#[derive(Debug)]
pub struct Input<'a> {
    /// The parsed file, if there is one.
    pub file: Option<Node>,
    pub environment: &'a Environment,
    /// Settings from the command line, in the order given.
    pub flags: &'a [(String, String)],
    /// Flags whose names differ from their path.
    pub irregular_flags: &'a [(&'a str, &'a str)],
}

/// Untyped settings of all sources, and the warnings about them.
#[derive(Debug)]
pub struct Tree {
    /// One mapping for each source. The first one that has a setting wins.
    layers: [Node; 4],
    warnings: Vec<Problem>,
}

const FLAGS: usize = 0;
const ENVIRONMENT: usize = 1;
const FILE: usize = 2;
const DERIVED: usize = 3;

impl Tree {
    pub fn merge(schema: &Schema, input: Input<'_>) -> Result<Self, Problems> {
        let mut layers = [(); 4].map(|()| Node::empty_map(Origin::Default));
        if let Some(file) = input.file {
            if !file.is_mapping() {
                let text = format!("expected a mapping of keys, found {}", file.kind());
                return Err(Problem::new(file.origin, "", text).into());
            }
            layers[FILE] = file;
        }
        let mut problems = Vec::new();
        for (variable, path, value) in input.environment.settings() {
            let origin = Origin::Environment(variable.into());
            if let Err(problem) = set(&mut layers[ENVIRONMENT], schema, &path, value, origin, "setting") {
                problems.push(problem);
            }
        }
        for (flag, value) in input.flags {
            let irregular = input.irregular_flags.iter().find(|(name, _)| name == flag);
            let path = irregular.map_or(flag.as_str(), |(_, path)| path);
            let origin = Origin::Flag(without_value(flag).into());
            if let Err(problem) = set(&mut layers[FLAGS], schema, path, value, origin, "flag") {
                problems.push(problem);
            }
        }
        if problems.is_empty() { Ok(Self { layers, warnings: Vec::new() }) } else { Err(Problems(problems)) }
    }

    /// All settings, merged by figment.
    pub(crate) fn merged(&self) -> Dict {
        merge(self.layers.iter().map(Node::to_dict))
    }

    /// The value of a setting in the first source that has it. For a whole block, use [`Tree::block`], which
    /// merges all sources.
    pub fn get(&self, path: &str) -> Option<&Node> {
        let keys: Vec<&str> = path.split('.').collect();
        let found = self.layers.iter().filter_map(|layer| layer.find(&keys));
        found.map(|(_, node)| node).find(|node| !node.is_null())
    }

    /// A whole block, merged from all sources. The origins of its values are lost.
    pub fn block(&self, name: &str) -> Node {
        self.merged().remove(name).map_or_else(|| Node::empty_map(Origin::Default), Node::from_typed)
    }

    /// A block as each source has it, in the order of precedence.
    pub(crate) fn sources(&self, block: &str) -> Vec<&Node> {
        self.layers.iter().filter_map(|layer| layer.child(block)).collect()
    }

    /// The origins of a key and of its value, from the first source that has the key.
    pub(crate) fn origins<K: AsRef<str>>(&self, path: &[K]) -> Option<(&Origin, &Node)> {
        self.layers.iter().find_map(|layer| layer.find(path))
    }

    /// Keys without a value, as dotted paths with their origin.
    pub(crate) fn empty_keys(&self, block: &str) -> Vec<(String, &Origin)> {
        let mut keys = Vec::new();
        for node in self.sources(block) {
            collect_empty(node, block, &mut keys);
        }
        keys
    }

    /// The keys at the top of all sources, with their origins.
    pub(crate) fn top_keys(&self) -> impl Iterator<Item = (&str, &Origin)> {
        let entries = self.layers.iter().flat_map(|layer| match &layer.value {
            Value::Map(entries) => entries.as_slice(),
            _ => &[],
        });
        entries.map(|entry| (entry.key.as_str(), &entry.origin))
    }

    /// Whether a source sets this path or a path below it.
    pub fn is_set(&self, path: &str) -> bool {
        self.get(path).is_some()
    }

    /// Removes a key from all sources and returns its effective value.
    pub fn take(&mut self, path: &str) -> Option<Node> {
        let mut taken = None;
        for layer in &mut self.layers {
            let node = layer.take_below(path);
            taken = taken.or(node);
        }
        taken
    }

    /// Sets a path unless a source has set it. Returns whether it was set. If a source has text where the path
    /// needs a mapping, the text stays, so that the error names the right origin.
    pub fn put_if_absent(&mut self, path: &str, node: Node) -> bool {
        let keys: Vec<&str> = path.split('.').collect();
        for layer in &self.layers {
            for length in 1..=keys.len() {
                let found = layer.find(&keys[..length]).map(|(_, node)| node);
                let is_above = length < keys.len();
                let leaves_room = |found: &Node| found.is_null() || (is_above && found.is_mapping());
                if !found.is_none_or(leaves_room) {
                    return false;
                }
            }
        }
        self.layers[DERIVED].put(&keys, node);
        true
    }

    /// Derives a setting from another key, unless a source has set it.
    pub fn derive(&mut self, path: &str, value: &str, from: &str) -> bool {
        self.put_if_absent(path, Node::scalar(value, Origin::Derived(Arc::from(from))))
    }

    pub fn warn(&mut self, warning: Problem) {
        self.warnings.push(warning);
    }

    pub fn warnings(&self) -> &[Problem] {
        &self.warnings
    }
}

fn collect_empty<'n>(node: &'n Node, path: &str, keys: &mut Vec<(String, &'n Origin)>) {
    let Value::Map(entries) = &node.value else { return };
    for entry in entries {
        let path = format!("{path}.{}", entry.key);
        if entry.node.is_null() {
            keys.push((path, &entry.origin));
        } else {
            collect_empty(&entry.node, &path, keys);
        }
    }
}

/// Sets one variable or flag. `what` is its kind in errors.
fn set(
    layer: &mut Node,
    schema: &Schema,
    path: &str,
    text: &str,
    origin: Origin,
    what: &str,
) -> Result<(), Problem> {
    let (path, known) = match schema.resolve(path) {
        KeyLookup::Known { path, known } => (path, known),
        KeyLookup::Unknown { nearest } => {
            let hint = nearest.map(|path| format!("; the nearest valid one is {path}")).unwrap_or_default();
            return Err(Problem::new(origin, "", format!("unknown {what}{hint}")));
        }
    };
    let keys: Vec<&str> = path.split('.').collect();
    let mut node = node_from_text(text, &origin)?;
    // The flag of a list may be given several times.
    if known == KeyKind::List
        && let Some((_, before)) = layer.find(&keys)
        && let (Some(before), Some(text)) = (before.text().filter(|text| !text.is_empty()), node.text())
    {
        node = Node::scalar(format!("{before},{text}"), origin);
    }
    layer.put(&keys, node);
    Ok(())
}

/// Text in braces or brackets is YAML, so that variables and flags can hold lists and mappings.
fn node_from_text(text: &str, origin: &Origin) -> Result<Node, Problem> {
    if !text.starts_with(['{', '[']) {
        return Ok(Node::scalar(text, origin.clone()));
    }
    match parse_yaml("value", text) {
        Ok(mut node) => {
            set_origin(&mut node, origin);
            Ok(node)
        }
        Err(problem) => Err(Problem { origin: origin.clone(), ..problem }),
    }
}

fn set_origin(node: &mut Node, origin: &Origin) {
    node.origin = origin.clone();
    match &mut node.value {
        Value::List(elements) => elements.iter_mut().for_each(|element| set_origin(element, origin)),
        Value::Map(entries) => {
            for entry in entries {
                entry.origin = origin.clone();
                set_origin(&mut entry.node, origin);
            }
        }
        Value::Null | Value::Scalar(_) => {}
    }
}
