//! The stage `json`.
//!
//! Plain paths such as `request.method` are read with LogQL's scanner. Other JMESPath expressions need a tree of the line.

use jmespath::ast::Ast;
use jmespath::{Expression, Variable};
use larch_config::Problem;
use larch_logql::stage::{JsonFault, JsonValue, Members, ValueKind, unescape_json};

use crate::counters::{Count, Counters};
use crate::entry::Entry;
use crate::fields::Fields;
use crate::keys::Keys;
use crate::pattern::searchable;
use crate::stage::{Flow, Scratch, Stage, Work};

#[derive(Debug)]
pub(crate) struct Json {
    source: Option<String>,
    names: Vec<String>,
    paths: PathNode,
    expressions: Vec<(String, Expression<'static>)>,
    /// Set if lines that are no JSON object are dropped.
    malformed: Option<Count>,
}

/// The plain paths, as a tree.
#[derive(Debug, Default)]
struct PathNode {
    key: String,
    /// The names that get this member's value.
    names: Vec<String>,
    below: Vec<PathNode>,
}

impl Json {
    pub(crate) fn new(keys: &Keys<'_>, counters: &Counters) -> Result<Self, Problem> {
        keys.allow(&["expressions", "source", "drop_malformed"])?;
        let mut stage = Self {
            source: keys.text("source")?,
            names: Vec::new(),
            paths: PathNode::default(),
            expressions: Vec::new(),
            malformed: (keys.switch("drop_malformed")? == Some(true))
                .then(|| counters.drops("malformed_json")),
        };
        let written = keys.require("expressions")?;
        for (name, text) in written.as_sources()? {
            stage.names.push(name.clone());
            let mut path = Vec::new();
            match jmespath::compile(&text) {
                Ok(expression) if !collect_path(expression.as_ast(), &mut path) => {
                    stage.expressions.push((name, expression));
                }
                Ok(_) => stage.paths.insert(&path, name),
                // A name such as `trace-id` stands for itself.
                Err(_) if text == name => stage.paths.insert(&[text], name),
                Err(error) => {
                    let cure = r#"put a key with special characters into double quotes: '"trace-id"'"#;
                    return Err(
                        written.problem_at(&name, format!("invalid JMESPath: {}; {cure}", error.reason))
                    );
                }
            }
        }
        Ok(stage)
    }

    /// Writes the values to `scratch.fields`. `None` if the text is no JSON object.
    fn extract(&self, text: &[u8], scratch: &mut Scratch) -> Option<()> {
        if !text.trim_ascii_end().ends_with(b"}") {
            return None;
        }
        for name in &self.names {
            scratch.fields.remove(name);
        }
        self.paths.scan(text, scratch).ok()?;
        if !self.expressions.is_empty() {
            let tree = Variable::from_json(&searchable(text)).ok()?;
            for (name, expression) in &self.expressions {
                if let Ok(found) = expression.search(&tree) {
                    set_variable(&mut scratch.fields, name, &found);
                }
            }
        }
        Some(())
    }
}

impl Stage for Json {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let Some(text) = entry.input(self.source.as_deref()) else { return Flow::Next };
        if self.extract(text, work.scratch).is_some() {
            entry.extracted.extend(&work.scratch.fields);
        } else if let Some(malformed) = &self.malformed {
            malformed.increment();
            return Flow::Dropped;
        }
        Flow::Next
    }
}

impl PathNode {
    fn insert(&mut self, path: &[String], name: String) {
        let Some((key, rest)) = path.split_first() else { return self.names.push(name) };
        let index = self.below.iter().position(|member| member.key == *key).unwrap_or_else(|| {
            self.below.push(Self { key: key.clone(), ..Self::default() });
            self.below.len() - 1
        });
        self.below[index].insert(rest, name);
    }

    fn scan(&self, object: &[u8], scratch: &mut Scratch) -> Result<(), JsonFault> {
        let mut members = Members::new(object)?;
        while let Some((mut key, is_escaped)) = members.key()? {
            let value = members.value()?;
            if is_escaped {
                key = unescaped(key, &mut scratch.text)?;
            }
            if let Some(member) = self.below.iter().find(|member| member.key.as_bytes() == key) {
                member.take(value, scratch)?;
            }
            members.advance()?;
        }
        Ok(())
    }

    fn take(&self, value: JsonValue<'_>, scratch: &mut Scratch) -> Result<(), JsonFault> {
        for name in &self.names {
            match value.kind {
                ValueKind::Null => {}
                ValueKind::String => scratch.fields.set(name, unescaped(value.text, &mut scratch.text)?),
                ValueKind::Number => set_number(&mut scratch.fields, name, value.text),
                _ => scratch.fields.set(name, value.text),
            }
        }
        if value.kind == ValueKind::Object && !self.below.is_empty() {
            self.scan(value.text, scratch)?;
        }
        Ok(())
    }
}

fn unescaped<'a>(inside: &[u8], buffer: &'a mut Vec<u8>) -> Result<&'a [u8], JsonFault> {
    buffer.clear();
    if unescape_json(buffer, inside) { Ok(buffer) } else { Err(JsonFault::Escape) }
}

/// Returns false if the expression is more than keys and dots.
fn collect_path(ast: &Ast, path: &mut Vec<String>) -> bool {
    match ast {
        Ast::Field { name, .. } => {
            path.push(name.clone());
            true
        }
        Ast::Subexpr { lhs, rhs, .. } => collect_path(lhs, path) && collect_path(rhs, path),
        _ => false,
    }
}

fn set_variable(fields: &mut Fields, name: &str, value: &Variable) {
    match value {
        Variable::Null => {}
        Variable::String(text) => fields.set(name, text.as_bytes()),
        Variable::Number(number) => set_number(fields, name, number.to_string().as_bytes()),
        other => fields.set(name, other.to_string().as_bytes()),
    }
}

/// Promtail prints numbers without an exponent or trailing zeros. Unlike its floats, this keeps all digits of an id or a time.
fn set_number(fields: &mut Fields, name: &str, mut text: &[u8]) {
    if text.iter().any(|byte| matches!(byte, b'e' | b'E')) {
        if let Some(number) = searchable(text).parse().ok().filter(|number: &f64| number.is_finite()) {
            return fields.set(name, number.to_string().as_bytes());
        }
    } else if text.contains(&b'.') {
        while let [head @ .., b'0'] = text {
            text = head;
        }
        text = text.strip_suffix(b".").unwrap_or(text);
    }
    fields.set(name, text);
}
