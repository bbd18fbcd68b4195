//! Reads the typed blocks of the configuration and collects every problem with them.

use std::fs::File;

use figment::value::{Dict, Value as Typed};
use larch_types::Section;
use larch_types::nearest;
use serde_json::Value as Json;

use crate::mask::{mask_urls, may_be_secret, without_value};
use crate::overlay::remove_replaced;
use crate::schema::KeyLookup;
use crate::section::AnySection;
use crate::typed::{Refusal, UnknownKey, merge, read};
use crate::{IgnoredKeys, Node, Origin, Problem, Problems, Schema, Tree};

/// Reads one block after another and collects their problems.
#[derive(Debug)]
pub struct Reader<'s> {
    schema: &'s Schema,
    tree: &'s Tree,
    settings: Dict,
    /// Names of the blocks that the process uses.
    used: Vec<String>,
    problems: Vec<Problem>,
    effective: Effective,
}

/// The settings that a program runs with, for display. Credentials are masked.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Effective {
    pub settings: serde_json::Map<String, Json>,
    pub defaults: serde_json::Map<String, Json>,
}

impl<'s> Reader<'s> {
    pub fn new(schema: &'s Schema, tree: &'s Tree) -> Self {
        let mut problems = Vec::new();
        for (key, origin) in tree.top_keys().filter(|(key, _)| !schema.has_top(key)) {
            let near = nearest(key, schema.top_names());
            problems.push(Problem::new(origin.clone(), without_value(key), unknown_key(key, near, schema)));
        }
        Self {
            schema,
            tree,
            settings: tree.merged(),
            used: Vec::new(),
            problems,
            effective: Effective::default(),
        }
    }

    /// Returns the block with this name. If the block is invalid, returns its default, and [`Reader::finish`]
    /// returns the problem. The empty name means the settings at the top of the file.
    pub fn section<S: Section>(&mut self, name: &str) -> S {
        let mut section = S::default();
        self.read(name, &mut section);
        self.check(name, &section);
        section
    }

    /// Checks the block of a role that does not run in this process: only its keys and types. The process that
    /// uses the block checks its values and files.
    pub fn unchecked_section<S: Section>(&mut self, name: &str) -> S {
        let mut section = S::default();
        self.read(name, &mut section);
        section
    }

    /// Whether [`Reader::section`] has read this block.
    pub fn uses(&self, block: &str) -> bool {
        self.used.iter().any(|name| name == block)
    }

    /// Reports an invalid value. `key` is its dotted path below the block.
    pub fn refuse(&mut self, block: &str, key: &str, text: String) {
        let path = if block.is_empty() { key.to_owned() } else { format!("{block}.{key}") };
        let keys: Vec<&str> = path.split('.').collect();
        self.problems.push(Problem::new(self.origin(&keys), path, text));
    }

    /// Warnings about the keys without effect in the blocks that the process uses.
    pub fn warnings(&self) -> Vec<Problem> {
        let mut warnings = Vec::new();
        for name in &self.used {
            warnings.extend(self.schema.ignored().in_block(name).warnings(name, &self.tree.sources(name)));
        }
        warnings
    }

    /// The settings for display, or all problems in the order of the sections. A mistake that other settings were
    /// derived from is reported only once.
    pub fn finish(mut self) -> Result<Effective, Problems> {
        for problem in &mut self.problems {
            move_to_untyped_source(problem, self.schema, self.tree);
        }
        let is_own = |problem: &Problem| !matches!(problem.origin, Origin::Derived(_));
        if self.problems.iter().any(is_own) {
            self.problems.retain(is_own);
        }
        if self.problems.is_empty() { Ok(self.effective) } else { Err(Problems(self.problems)) }
    }

    /// Replaces the defaults in `section` by the block.
    fn read(&mut self, name: &str, section: &mut dyn AnySection) {
        let defaults = section.to_json();
        if let Err(problem) = self.deserialize(name, section, &defaults) {
            self.problems.push(problem);
        }
        self.remember(name, section.to_json(), defaults);
    }

    fn deserialize(
        &mut self,
        name: &str,
        section: &mut dyn AnySection,
        defaults: &Json,
    ) -> Result<(), Problem> {
        let tree = self.tree;
        let schema = self.schema;
        let full = |path: &[String]| -> Vec<String> {
            let block = (!name.is_empty()).then(|| name.to_owned());
            block.into_iter().chain(path.iter().cloned()).collect()
        };
        let settings = match (name, self.settings.get(name)) {
            ("", _) => self.top_level(defaults),
            (_, Some(Typed::Dict(_, settings))) => settings.clone(),
            (_, None) => return Ok(()),
            // A variable can contain an empty text.
            (_, Some(Typed::String(_, text))) if text.is_empty() => return Ok(()),
            (_, Some(_)) => {
                let found = tree.get(name).map(Node::kind).unwrap_or_default();
                let text = format!("expected a mapping of keys, found {found}");
                return Err(Problem::new(self.origin(&[name]), name, text));
            }
        };
        let mut unknown = Vec::new();
        let result = read(section, settings, &schema.ignored().in_block(name), &mut unknown);
        for key in unknown {
            let path = full(&key.path);
            let origin = tree.origins(&path).map_or(Origin::Default, |(origin, _)| origin.clone());
            self.problems.push(key.problem(origin, &path, Some(schema)));
        }
        // figment never sees keys without a value, so they are checked here.
        for (path, origin) in tree.empty_keys(name) {
            if let KeyLookup::Unknown { nearest } = schema.resolve(&path) {
                let (above, key) = path.rsplit_once('.').unwrap_or_default();
                let near = nearest.as_deref().and_then(|near| near.strip_prefix(above)?.strip_prefix('.'));
                let text = unknown_key(key, near.filter(|near| !near.contains('.')), schema);
                self.problems.push(Problem::new(origin.clone(), without_value(&path), text));
            }
        }
        result.map_err(|Refusal { path, text }| {
            let path = full(&path);
            Problem::new(self.origin(&path), path.join("."), text)
        })
    }

    /// Selects the top-level keys that belong to the section with these defaults. The others are blocks.
    fn top_level(&self, defaults: &Json) -> Dict {
        let mut settings = self.settings.clone();
        settings.retain(|key, _| defaults.get(key).is_some());
        settings
    }

    fn check(&mut self, name: &str, section: &dyn AnySection) {
        self.used.push(name.to_owned());
        if let Some(invalid) = section.invalid_setting() {
            self.refuse(name, &invalid.key, invalid.reason);
        }
        for file in section.named_files() {
            if let Err(error) = File::open(&file.path) {
                let is_hidden = may_be_secret(&file.key, &file.path);
                let path = if is_hidden { "the file".into() } else { file.path.to_string_lossy() };
                self.refuse(name, &file.key, format!("cannot read {path}: {error}"));
            }
        }
    }

    /// The origin of a value, or of the nearest block around it that a source has set.
    fn origin<K: AsRef<str>>(&self, path: &[K]) -> Origin {
        for length in (1..=path.len()).rev() {
            if let Some((_, node)) = self.tree.origins(&path[..length]) {
                return node.origin().clone();
            }
        }
        Origin::Default
    }

    fn remember(&mut self, name: &str, mut settings: Json, defaults: Json) {
        mask_urls(&mut settings);
        match (name, settings, defaults) {
            ("", Json::Object(settings), Json::Object(defaults)) => {
                self.effective.settings.extend(settings);
                self.effective.defaults.extend(defaults);
            }
            (name, settings, defaults) => {
                self.effective.settings.insert(name.to_owned(), settings);
                self.effective.defaults.insert(name.to_owned(), defaults);
            }
        }
    }
}

impl UnknownKey {
    fn problem(&self, origin: Origin, path: &[String], schema: Option<&Schema>) -> Problem {
        let key = self.path.last().map(String::as_str).unwrap_or_default();
        let near = nearest(key, self.valid.iter().copied());
        let text = match schema {
            Some(schema) => unknown_key(key, near, schema),
            None => near.map_or("unknown key".to_owned(), |near| {
                format!("unknown key; the nearest valid key is {near}")
            }),
        };
        Problem::new(origin, without_value(&path.join(".")), text)
    }
}

/// A key without a field is checked only as the setting that it is copied to. The problem must name what the user wrote.
fn move_to_untyped_source(problem: &mut Problem, schema: &Schema, tree: &Tree) {
    let Some(Origin::Derived(source)) = tree.get(&problem.path).map(Node::origin) else { return };
    let source = source.to_string();
    if schema.ignored().0.iter().any(|key| key.full_path() == source)
        && let Some(node) = tree.get(&source)
    {
        problem.origin = node.origin().clone();
        problem.path = source;
    }
}

fn unknown_key(key: &str, near: Option<&str>, schema: &Schema) -> String {
    match (near, schema.elsewhere(key)) {
        (Some(near), _) => format!("unknown key; the nearest valid key is {near}"),
        (None, Some(path)) => format!("unknown key; a key of this name exists as {path}"),
        (None, None) => "unknown key".to_owned(),
    }
}

/// Merges `given` into `base`, such as the limits of one tenant into the default limits. Unknown keys are skipped
/// and returned as problems. `ignored` has the keys of this block, and `path` is the name of the settings in messages.
pub fn read_over<S: Section>(
    base: &Node,
    given: &Node,
    ignored: &IgnoredKeys,
    path: &str,
) -> Result<(S, Vec<Problem>), Problem> {
    let mut section = S::default();
    let unknown = read_any_over(&mut section, base, given, ignored, path)?;
    Ok((section, unknown))
}

fn read_any_over(
    section: &mut dyn AnySection,
    base: &Node,
    given: &Node,
    ignored: &IgnoredKeys,
    path: &str,
) -> Result<Vec<Problem>, Problem> {
    if !given.is_mapping() && !given.is_null() {
        let text = format!("expected a mapping of keys, found {}", given.kind());
        return Err(Problem::new(given.origin().clone(), path, text));
    }
    let mut below = base.to_dict();
    remove_replaced(&mut below, given, &section.to_json());
    let settings = merge([given.to_dict(), below]);
    let find = |keys: &[String]| given.find(keys).or_else(|| base.find(keys));
    let full = |keys: &[String]| -> Vec<String> { [path.to_owned()].iter().chain(keys).cloned().collect() };
    let mut unknown = Vec::new();
    let result = read(section, settings, ignored, &mut unknown);
    let mut problems = Vec::new();
    for key in unknown {
        let origin = find(&key.path).map_or(given.origin(), |(origin, _)| origin);
        problems.push(key.problem(origin.clone(), &full(&key.path), None));
    }
    match result {
        Ok(()) => Ok(problems),
        Err(Refusal { path, text }) => {
            let origin = find(&path).map_or(given.origin(), |(_, node)| node.origin());
            Err(Problem::new(origin.clone(), full(&path).join("."), text))
        }
    }
}
