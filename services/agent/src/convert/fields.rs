//! Copies the attributes of a block to the keys of a setting, and notes those that it cannot copy.

use std::cell::RefCell;
use std::collections::BTreeSet;

use larch_types::ByteSize;
use serde_json::{Value as Json, json};

use super::syntax::{Attribute, Block, Expr};

pub(super) type Map = serde_json::Map<String, Json>;

/// Blocks that several components have, with their attributes.
const SHARED_BLOCKS: [(&str, &str); 5] = [
    ("basic_auth", "username password password_file"),
    ("authorization", "type credentials credentials_file"),
    ("oauth2", "client_id client_secret client_secret_file scopes token_url endpoint_params"),
    ("tls_config", "ca_file cert_file key_file server_name insecure_skip_verify"),
    ("decompression", "enabled format initial_delay"),
];

/// Everything that is not translated, by line.
#[derive(Debug, Default)]
pub(super) struct Notes {
    omissions: RefCell<BTreeSet<(usize, String)>>,
    /// Parts that are translated, but behave differently.
    pub(super) remarks: RefCell<BTreeSet<&'static str>>,
}

impl Notes {
    pub(super) fn add(&self, line: usize, text: impl Into<String>) {
        self.omissions.borrow_mut().insert((line, text.into()));
    }

    pub(super) fn into_sorted(self) -> impl Iterator<Item = (usize, String)> {
        self.omissions.into_inner().into_iter()
    }

    /// `known` lists attributes and blocks, with spaces between them. `a` is copied, `a:b` is copied to the key `b`, and
    /// `a:` is left to the caller or has no meaning here.
    pub(super) fn copy(&self, block: &Block, known: &str) -> Map {
        let key_of = |name: &str, line: usize| {
            let mut pairs = known.split_whitespace().map(|word| word.split_once(':').unwrap_or((word, word)));
            let key = pairs.find(|(from, _)| *from == name).map(|(_, key)| key);
            if key.is_none() {
                self.add(line, format!("`{name}` of {} has no equivalent", block.name));
            }
            key.filter(|key| !key.is_empty())
        };
        let mut map = Map::new();
        for attribute in &block.attributes {
            if let Some(key) = key_of(&attribute.name, attribute.line) {
                map.extend(self.value(attribute).map(|value| (key.to_owned(), value)));
            }
        }
        for inner in &block.blocks {
            if let Some(key) = key_of(&inner.name, inner.line) {
                let shared = SHARED_BLOCKS.iter().find(|(name, _)| *name == inner.name);
                map.insert(key.to_owned(), self.copy(inner, shared.map_or("", |(_, known)| *known)).into());
            }
        }
        map
    }

    /// Copies each inner block of this name.
    pub(super) fn copy_all(&self, block: &Block, name: &str, known: &str) -> Vec<Json> {
        block.blocks_named(name).map(|inner| self.copy(inner, known).into()).collect()
    }

    pub(super) fn value(&self, attribute: &Attribute) -> Option<Json> {
        let value = evaluate(&attribute.value);
        if value.is_none() {
            let name = &attribute.name;
            self.add(
                attribute.line,
                format!("`{name}` is computed; write its value, or ${{VARIABLE}}, into the result"),
            );
        }
        value
    }
}

/// A variable of the environment becomes `${NAME}`, which the agent expands.
pub(super) fn evaluate(expression: &Expr) -> Option<Json> {
    Some(match expression {
        Expr::Literal(value) => value.clone(),
        Expr::List(items) => Json::Array(items.iter().map(evaluate).collect::<Option<_>>()?),
        Expr::Object(members) => {
            let members = members.iter().map(|(key, value)| Some((key.clone(), evaluate(value)?)));
            Json::Object(members.collect::<Option<_>>()?)
        }
        Expr::Sum(terms) => terms.iter().map(text_of).collect::<Option<String>>()?.into(),
        Expr::Reference(name) if name == "constants.hostname" => "${HOSTNAME}".into(),
        Expr::Call(function, arguments) => match (function.as_str(), arguments.as_slice()) {
            ("sys.env" | "env", [name]) => format!("${{{}}}", text_of(name)?).into(),
            ("coalesce", alternatives) => coalesce(alternatives)?,
            _ => return None,
        },
        Expr::Reference(_) | Expr::Other => return None,
    })
}

/// The first value that is not empty. `coalesce(sys.env("A"), sys.env("B"), "c")` becomes `${A:-${B:-c}}`.
fn coalesce(alternatives: &[Expr]) -> Option<Json> {
    let (first, others) = alternatives.split_first()?;
    let value = evaluate(first)?;
    let variable = value.as_str().and_then(|text| text.strip_prefix("${")?.strip_suffix('}'));
    match variable.filter(|name| !name.contains(['$', ':'])) {
        _ if others.is_empty() => Some(value),
        // This one is never empty.
        Some("HOSTNAME") => Some(value),
        Some(name) => {
            let default = match coalesce(others)? {
                Json::String(text) => text,
                Json::Number(number) => number.to_string(),
                _ => return None,
            };
            let is_one_variable = default.starts_with("${") && !default.trim_end_matches('}').contains('}');
            (is_one_variable || !default.contains('}')).then(|| format!("${{{name}:-{default}}}").into())
        }
        None if [json!(null), json!(""), json!(0), json!(false), json!([]), json!({})].contains(&value) => {
            coalesce(others)
        }
        None => Some(value),
    }
}

fn text_of(expression: &Expr) -> Option<String> {
    evaluate(expression)?.as_str().map(str::to_owned)
}

/// Alloy writes sizes such as `1MiB` where Promtail has a number of bytes.
pub(super) fn size_to_number(map: &mut Map, key: &str) {
    if let Some(size) = map.get(key).and_then(Json::as_str).and_then(|text| text.parse::<ByteSize>().ok()) {
        map.insert(key.to_owned(), size.as_u64().into());
    }
}

/// Leaves out an empty list or mapping.
pub(super) fn insert_filled(map: &mut Map, key: &str, value: impl Into<Json>) {
    match value.into() {
        Json::Array(items) if items.is_empty() => {}
        Json::Object(members) if members.is_empty() => {}
        value => drop(map.insert(key.to_owned(), value)),
    }
}
