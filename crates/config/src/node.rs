//! Parsed settings: text, lists and mappings, each with its origin.

use figment::value::{Dict, Tag, Value as Typed};

use crate::Origin;

#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    pub(crate) value: Value,
    pub(crate) origin: Origin,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Value {
    Null,
    /// The text as written. The type of the setting decides how it is parsed.
    Scalar(String),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Entry {
    pub(crate) key: String,
    pub(crate) origin: Origin,
    pub(crate) node: Node,
}

impl Node {
    pub fn empty_map(origin: Origin) -> Self {
        Self { value: Value::Map(Vec::new()), origin }
    }

    pub fn scalar(text: impl Into<String>, origin: Origin) -> Self {
        Self { value: Value::Scalar(text.into()), origin }
    }

    /// The same value with another origin.
    pub fn with_origin(self, origin: Origin) -> Self {
        Self { origin, ..self }
    }

    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    pub fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub fn is_mapping(&self) -> bool {
        matches!(self.value, Value::Map(_))
    }

    /// The text of a scalar.
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Scalar(text) => Some(text),
            _ => None,
        }
    }

    /// The child under a key of a mapping.
    pub fn child(&self, key: &str) -> Option<&Node> {
        self.entry(key).map(|entry| &entry.node)
    }

    /// The value at a dotted path.
    pub fn below(&self, path: &str) -> Option<&Node> {
        let keys: Vec<&str> = path.split('.').collect();
        self.find(&keys).map(|(_, node)| node)
    }

    /// The children of a mapping with their keys, in the order of the text.
    pub fn entries(&self) -> impl Iterator<Item = (&str, &Node)> {
        let entries = match &self.value {
            Value::Map(entries) => entries.as_slice(),
            _ => &[],
        };
        entries.iter().map(|entry| (entry.key.as_str(), &entry.node))
    }

    /// The elements of a list.
    pub fn elements(&self) -> &[Node] {
        match &self.value {
            Value::List(elements) => elements,
            _ => &[],
        }
    }

    /// Removes the value at a dotted path and returns it with the origin of its key.
    pub fn take_below(&mut self, path: &str) -> Option<Node> {
        let keys: Vec<&str> = path.split('.').collect();
        self.take(&keys).map(|entry| Node { origin: entry.origin, ..entry.node })
    }

    /// The value for error messages: `"text"`, `a list`, `a mapping` or `nothing`.
    pub fn describe(&self) -> String {
        match &self.value {
            Value::Scalar(text) => larch_types::quoted(text),
            _ => self.kind().to_owned(),
        }
    }

    /// Like [`Node::describe`], without the text. Text in the place of a block often contains the block's credentials.
    pub fn kind(&self) -> &'static str {
        match &self.value {
            Value::Null => "nothing",
            Value::Scalar(_) => "text",
            Value::List(_) => "a list",
            Value::Map(_) => "a mapping",
        }
    }

    fn entry(&self, key: &str) -> Option<&Entry> {
        match &self.value {
            Value::Map(entries) => entries.iter().find(|entry| entry.key == key),
            _ => None,
        }
    }

    /// The value at a path of keys and list indexes, with the origin of its key.
    pub(crate) fn find<K: AsRef<str>>(&self, path: &[K]) -> Option<(&Origin, &Node)> {
        let mut found = (&self.origin, self);
        for key in path {
            found = match &found.1.value {
                Value::List(elements) => {
                    let element = elements.get(key.as_ref().parse::<usize>().ok()?)?;
                    (&element.origin, element)
                }
                _ => found.1.entry(key.as_ref()).map(|entry| (&entry.origin, &entry.node))?,
            };
        }
        Some(found)
    }

    /// Sets the value at a path and creates missing mappings. Replaces an existing value.
    pub(crate) fn put(&mut self, path: &[&str], node: Node) {
        let Some((first, rest)) = path.split_first() else {
            *self = node;
            return;
        };
        if !self.is_mapping() {
            self.value = Value::Map(Vec::new());
        }
        let Value::Map(entries) = &mut self.value else { return };
        let index = entries.iter().position(|entry| entry.key == *first).unwrap_or_else(|| {
            let key = (*first).to_owned();
            let origin = node.origin.clone();
            entries.push(Entry { key, node: Node::empty_map(origin.clone()), origin });
            entries.len() - 1
        });
        entries[index].node.put(rest, node);
    }

    /// Removes the value at a path, and all mappings that become empty.
    pub(crate) fn take(&mut self, path: &[&str]) -> Option<Entry> {
        let (first, rest) = path.split_first()?;
        let Value::Map(entries) = &mut self.value else { return None };
        let index = entries.iter().position(|entry| entry.key == *first)?;
        if rest.is_empty() {
            return Some(entries.remove(index));
        }
        let taken = entries[index].node.take(rest)?;
        if matches!(&entries[index].node.value, Value::Map(below) if below.is_empty()) {
            entries.remove(index);
        }
        Some(taken)
    }

    /// Converts the mapping for figment. Keys without a value keep their defaults, as in Go.
    pub(crate) fn to_dict(&self) -> Dict {
        let entries = self.entries().filter(|(_, node)| !node.is_null());
        entries.map(|(key, node)| (key.to_owned(), node.to_typed())).collect()
    }

    fn to_typed(&self) -> Typed {
        match &self.value {
            Value::Null => Typed::from(""),
            Value::Scalar(text) => Typed::from(text.as_str()),
            Value::List(elements) => {
                Typed::Array(Tag::Default, elements.iter().map(Self::to_typed).collect())
            }
            Value::Map(_) => Typed::Dict(Tag::Default, self.to_dict()),
        }
    }

    /// Converts a merged value, which has lost its origin.
    pub(crate) fn from_typed(value: Typed) -> Self {
        let value = match value {
            Typed::Dict(_, fields) => Value::Map(fields.into_iter().map(Entry::merged).collect()),
            Typed::Array(_, elements) => Value::List(elements.into_iter().map(Self::from_typed).collect()),
            other => Value::Scalar(other.into_string().unwrap_or_default()),
        };
        Self { value, origin: Origin::Default }
    }

    /// Converts all scalars to text.
    #[cfg(test)]
    pub(crate) fn to_json(&self) -> serde_json::Value {
        match &self.value {
            Value::Null => serde_json::Value::Null,
            Value::Scalar(text) => text.as_str().into(),
            Value::List(elements) => elements.iter().map(Self::to_json).collect(),
            Value::Map(_) => self.entries().map(|(key, node)| (key.to_owned(), node.to_json())).collect(),
        }
    }
}

impl Entry {
    fn merged((key, value): (String, Typed)) -> Self {
        Self { key, origin: Origin::Default, node: Node::from_typed(value) }
    }
}

/// Reads a boolean in any of the accepted forms.
pub fn switch(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "t" | "y" | "1" => Some(true),
        "false" | "no" | "off" | "f" | "n" | "0" => Some(false),
        _ => None,
    }
}
