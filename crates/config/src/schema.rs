//! The known configuration keys, derived from the serialized defaults of all sections and from the ignored keys.

use std::collections::BTreeMap;

use larch_types::Section;
use larch_types::nearest;
use serde_json::Value as Json;

use crate::ignored::IgnoredKey;
use crate::section::AnySection;
use crate::{FlagKind, IgnoredKeys};

/// All blocks that a program reads or ignores.
#[derive(Debug, Default)]
pub struct Schema {
    root: BTreeMap<String, KeyKind>,
    ignored: IgnoredKeys,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum KeyKind {
    Section(BTreeMap<String, KeyKind>),
    /// A mapping with user-defined keys.
    Free,
    /// A setting that another program reads from the same file.
    Foreign,
    /// An ignored key, or a key below one.
    Ignored,
    /// A boolean. Its flag needs no value.
    Switch,
    List,
    Value,
}

/// The meaning of a dotted path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum KeyLookup {
    Known { path: String, known: KeyKind },
    Unknown { nearest: Option<String> },
}

impl Schema {
    /// Declares a block and its type. The empty name means the settings at the top of the file.
    pub fn block<S: Section>(&mut self, name: &str) {
        self.add_block(name, &S::default().to_json());
    }

    fn add_block(&mut self, name: &str, defaults: &Json) {
        let fields = fields_from(defaults);
        if name.is_empty() {
            self.root.extend(fields);
        } else {
            self.root.insert(name.to_owned(), KeyKind::Section(fields));
        }
    }

    /// Declares a block of another program. It is accepted and ignored.
    pub fn foreign(&mut self, name: &str) {
        self.root.entry(name.to_owned()).or_insert(KeyKind::Foreign);
    }

    /// Declares the ignored keys, after all blocks. Keys in the blocks of other programs are left out.
    pub fn ignore(&mut self, mut keys: IgnoredKeys) {
        keys.0.retain(|key| self.root.get(key.block) != Some(&KeyKind::Foreign));
        // Old (renamed or obsolete) keys stay out of `root`, so that no message suggests them.
        for key in keys.0.iter().filter(|key| !key.is_old()) {
            add_ignored(&mut self.root, &key.full_path());
        }
        self.ignored = keys;
    }

    /// Gives an ignored key the kind of the setting that it is copied to, so that their flags work alike.
    pub fn copy_kind(&mut self, key: &str, target: &str) {
        let Some(kind) = kind_at(&mut self.root, target).cloned() else { return };
        if let Some(own) = kind_at(&mut self.root, key) {
            *own = kind;
        }
    }

    pub fn ignored(&self) -> &IgnoredKeys {
        &self.ignored
    }

    pub(crate) fn top_names(&self) -> impl Iterator<Item = &str> {
        self.root.keys().map(String::as_str)
    }

    pub(crate) fn has_top(&self, name: &str) -> bool {
        self.root.contains_key(name)
    }

    /// Whether the flag of the setting needs a value.
    pub fn flag_kind(&self, path: &str) -> FlagKind {
        match self.resolve(path) {
            KeyLookup::Known { known: KeyKind::Switch, .. } => FlagKind::Switch,
            KeyLookup::Known { known: KeyKind::Ignored, path } => {
                if self.ignored.is_switch(&path) {
                    FlagKind::Switch
                } else if is_credential(&path) {
                    FlagKind::Value
                } else {
                    FlagKind::Untyped
                }
            }
            KeyLookup::Known { .. } => FlagKind::Value,
            KeyLookup::Unknown { .. } => FlagKind::Unknown,
        }
    }

    /// Resolves a dotted path; `-` equals `_`.
    pub(crate) fn resolve(&self, path: &str) -> KeyLookup {
        let path = path.replace('-', "_");
        let mut old_paths = self.ignored.0.iter().filter(|key| key.is_old()).map(IgnoredKey::full_path);
        if old_paths.any(|old| path == old || path.starts_with(&format!("{old}."))) {
            return KeyLookup::Known { path, known: KeyKind::Ignored };
        }
        let mut names = path.split('.');
        let mut found = names.next().and_then(|first| self.root.get(first));
        for name in names {
            found = match found {
                Some(KeyKind::Section(fields)) => fields.get(name),
                Some(KeyKind::Free | KeyKind::Foreign) => Some(&KeyKind::Foreign),
                Some(KeyKind::Ignored) => found,
                _ => None,
            };
        }
        match found {
            Some(known) => KeyLookup::Known { known: known.clone(), path },
            None => {
                let paths = self.paths();
                let nearest = nearest(&path, paths.iter().map(String::as_str)).map(str::to_owned);
                KeyLookup::Unknown { nearest }
            }
        }
    }

    /// Finds where a misplaced key may belong: the first path in alphabetical order that ends with it.
    pub(crate) fn elsewhere(&self, name: &str) -> Option<String> {
        self.paths().into_iter().find(|path| path.rsplit('.').next() == Some(name))
    }

    fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        collect_paths("", &self.root, &mut paths);
        paths
    }
}

/// A credential may begin with `-`, and an error would then show it as a flag. `use_federated_token` is a switch.
fn is_credential(path: &str) -> bool {
    let name = path.rsplit('.').next().unwrap_or_default();
    !name.starts_with("use_")
        && matches!(name.rsplit('_').next(), Some("password" | "secret" | "token" | "key"))
}

fn fields_from(defaults: &Json) -> BTreeMap<String, KeyKind> {
    let mut fields = BTreeMap::new();
    for (name, value) in defaults.as_object().into_iter().flatten() {
        let kind = match value {
            Json::Object(below) if below.is_empty() => KeyKind::Free,
            Json::Object(_) => KeyKind::Section(fields_from(value)),
            Json::Array(_) => KeyKind::List,
            Json::Bool(_) => KeyKind::Switch,
            _ => KeyKind::Value,
        };
        fields.insert(name.clone(), kind);
    }
    fields
}

/// Adds an ignored key and the blocks around it. The keys in lists and user-defined mappings are not part of a schema.
fn add_ignored(fields: &mut BTreeMap<String, KeyKind>, path: &str) {
    let Some((block, rest)) = path.split_once('.') else {
        fields.entry(path.to_owned()).or_insert(KeyKind::Ignored);
        return;
    };
    if let KeyKind::Section(below) =
        fields.entry(block.to_owned()).or_insert(KeyKind::Section(BTreeMap::new()))
    {
        add_ignored(below, rest);
    }
}

fn kind_at<'f>(fields: &'f mut BTreeMap<String, KeyKind>, path: &str) -> Option<&'f mut KeyKind> {
    let Some((block, rest)) = path.split_once('.') else { return fields.get_mut(path) };
    match fields.get_mut(block)? {
        KeyKind::Section(below) => kind_at(below, rest),
        _ => None,
    }
}

fn collect_paths(prefix: &str, fields: &BTreeMap<String, KeyKind>, out: &mut Vec<String>) {
    for (name, known) in fields {
        let path = if prefix.is_empty() { name.clone() } else { format!("{prefix}.{name}") };
        if let KeyKind::Section(below) = known {
            collect_paths(&path, below, out);
        }
        out.push(path);
    }
}
