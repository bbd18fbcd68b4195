//! Reads the keys of a stage. Every error has the line and the path of its key.

use std::cell::RefCell;

use larch_config::{Node, Problem, switch};
use larch_types::{ByteSize, Span, quoted};

use crate::pattern::Pattern;

/// A place in the configuration. A key without a value counts as missing.
#[derive(Debug, Clone)]
pub(crate) struct Keys<'a> {
    node: &'a Node,
    path: String,
    warnings: &'a RefCell<Vec<Problem>>,
}

impl<'a> Keys<'a> {
    pub(crate) fn new(node: &'a Node, path: String, warnings: &'a RefCell<Vec<Problem>>) -> Self {
        Self { node, path, warnings }
    }

    pub(crate) fn problem(&self, text: impl Into<String>) -> Problem {
        Problem::new(self.node.origin().clone(), self.path.clone(), text)
    }

    pub(crate) fn problem_at(&self, key: &str, text: impl Into<String>) -> Problem {
        self.get(key).as_ref().unwrap_or(self).problem(text)
    }

    /// Checks that this is a mapping, and warns of other keys. Promtail ignores them, so many working files have one.
    pub(crate) fn allow(&self, known: &[&str]) -> Result<(), Problem> {
        for (key, unknown) in self.entries()?.into_iter().filter(|(key, _)| !known.contains(key)) {
            // Promtail obeys keys in any case. Without one, a stage such as `drop` would match more lines.
            if let Some(meant) = known.iter().find(|name| name.eq_ignore_ascii_case(key)) {
                return Err(unknown.problem(format!("unknown key; write it as `{meant}`")));
            }
            self.warnings.borrow_mut().push(unknown.problem(match known {
                [] => "unknown key, which is ignored; this stage has none".to_owned(),
                _ => format!("unknown key, which is ignored; use one of {}", known.join(", ")),
            }));
        }
        Ok(())
    }

    pub(crate) fn get(&self, key: &str) -> Option<Self> {
        self.node.child(key).filter(|node| !node.is_null()).map(|node| self.below(key, node))
    }

    pub(crate) fn require(&self, key: &str) -> Result<Self, Problem> {
        self.get(key).ok_or_else(|| self.problem(format!("`{key}` is missing")))
    }

    pub(crate) fn entries(&self) -> Result<Vec<(&'a str, Self)>, Problem> {
        if !self.node.is_mapping() && !self.node.is_null() {
            return Err(self.expected("a mapping of keys"));
        }
        Ok(self.node.entries().map(|(key, node)| (key, self.below(key, node))).collect())
    }

    pub(crate) fn elements(&self) -> Result<Vec<Self>, Problem> {
        if self.node.is_mapping() || self.node.text().is_some() {
            return Err(self.expected("a list"));
        }
        let elements = self.node.elements().iter().enumerate();
        Ok(elements.map(|(index, node)| self.below(&index.to_string(), node)).collect())
    }

    /// The value as text. It is empty if there is no value.
    pub(crate) fn as_text(&self) -> Result<&'a str, Problem> {
        if self.node.is_null() { Ok("") } else { self.node.text().ok_or_else(|| self.expected("text")) }
    }

    /// A list of texts, or a single one.
    pub(crate) fn as_texts(&self) -> Result<Vec<String>, Problem> {
        match self.node.text() {
            Some(text) => Ok(vec![text.to_owned()]),
            None => self.elements()?.iter().map(|element| element.as_text().map(str::to_owned)).collect(),
        }
    }

    pub(crate) fn as_number(&self) -> Result<f64, Problem> {
        self.parsed("a number", |text| text.parse().ok().filter(|number: &f64| number.is_finite()))
    }

    pub(crate) fn as_pattern(&self) -> Result<Pattern, Problem> {
        Pattern::new(self.as_text()?).map_err(|error| self.problem(error))
    }

    /// A mapping of names to sources, which is not empty. A name without a source is its own source.
    pub(crate) fn as_sources(&self) -> Result<Vec<(String, String)>, Problem> {
        let mut pairs = Vec::new();
        for (name, source) in self.entries()? {
            let source = Some(source.as_text()?).filter(|source| !source.is_empty()).unwrap_or(name);
            pairs.push((name.to_owned(), source.to_owned()));
        }
        if pairs.is_empty() { Err(self.problem("this needs at least one name")) } else { Ok(pairs) }
    }

    /// `None` also for empty text.
    pub(crate) fn text(&self, key: &str) -> Result<Option<String>, Problem> {
        let text = self.get(key).map(|value| value.as_text()).transpose()?;
        Ok(text.filter(|text| !text.is_empty()).map(str::to_owned))
    }

    pub(crate) fn required_text(&self, key: &str) -> Result<String, Problem> {
        self.text(key)?.ok_or_else(|| self.problem(format!("`{key}` is missing")))
    }

    pub(crate) fn texts(&self, key: &str) -> Result<Vec<String>, Problem> {
        self.get(key).map_or(Ok(Vec::new()), |value| value.as_texts())
    }

    /// One of the words, in any case. The first is the default.
    pub(crate) fn choice(&self, key: &str, words: &[&'static str]) -> Result<&'static str, Problem> {
        let find = |text: &str| words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
        Ok(self.optional(key, &format!("one of {}", words.join(", ")), find)?.unwrap_or(words[0]))
    }

    pub(crate) fn switch(&self, key: &str) -> Result<Option<bool>, Problem> {
        self.optional(key, "true or false", switch)
    }

    pub(crate) fn count(&self, key: &str) -> Result<Option<u32>, Problem> {
        self.optional(key, "a whole number", |text| text.parse().ok())
    }

    pub(crate) fn span(&self, key: &str) -> Result<Option<Span>, Problem> {
        self.optional(key, "a duration such as 3s", |text| {
            text.parse().ok().filter(|span| *span > Span::ZERO)
        })
    }

    pub(crate) fn size(&self, key: &str) -> Result<Option<usize>, Problem> {
        self.optional(key, "a size such as 8KB", |text| {
            usize::try_from(text.parse::<ByteSize>().ok()?.as_u64()).ok()
        })
    }

    pub(crate) fn check_label_name(&self, name: &str) -> Result<(), Problem> {
        let is_valid = name.starts_with(|c: char| !c.is_ascii_digit())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        if is_valid {
            return Ok(());
        }
        Err(self.problem(format!("{} is not a valid name; use letters, digits and _", quoted(name))))
    }

    fn optional<T>(
        &self,
        key: &str,
        wanted: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Problem> {
        self.get(key).map(|value| value.parsed(wanted, parse)).transpose()
    }

    fn parsed<T>(&self, wanted: &str, parse: impl Fn(&str) -> Option<T>) -> Result<T, Problem> {
        self.node.text().and_then(parse).ok_or_else(|| self.expected(wanted))
    }

    fn expected(&self, wanted: &str) -> Problem {
        self.problem(format!("expected {wanted}, found {}", self.node.describe()))
    }

    fn below(&self, key: &str, node: &'a Node) -> Self {
        Self { node, path: format!("{}.{key}", self.path), warnings: self.warnings }
    }
}
