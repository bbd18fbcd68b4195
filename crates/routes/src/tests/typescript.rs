//! Generates the types of the web interface. They are only types, so they add nothing to its bundle.

use serde_json::Value;

use super::openapi::parameter_schema;
use super::{UPDATE, is_required, items, members, operation_of};
use crate::{Parameter, ParameterKind, Place, Route, all_routes};

pub(super) fn types(document: &Value) -> String {
    let mut text =
        format!("// The bodies of the API's responses. Generated from crates/routes by `{UPDATE}`.\n");
    for (name, schema) in members(&document["components"]["schemas"]) {
        text.push('\n');
        if let Some(description) = schema["description"].as_str() {
            text.push_str(&format!("/** {} */\n", description.replace('\n', " ")));
        }
        text.push_str(&format!("export type {name} = {};\n", type_of(schema, &str::to_owned)));
    }
    text
}

pub(super) fn routes(document: &Value) -> String {
    let mut text = format!(
        "// The routes of the API, by method and path. Generated from crates/routes by `{UPDATE}`.\n\n\
         import type * as api from \"./types\";\n\nexport interface Routes {{\n"
    );
    for route in all_routes() {
        let operation = operation_of(document, route);
        if operation.is_null() {
            continue;
        }
        let body = json_type(&operation["requestBody"]);
        let response = json_type(&operation["responses"][route.status.to_string()]);
        text.push_str(&format!(
            "  \"{} {}\": {{ parameters: {}; body: {body}; response: {response} }};\n",
            route.methods[0],
            route.path,
            parameters(route)
        ));
    }
    text + "}\n"
}

fn json_type(message: &Value) -> String {
    match &message["content"]["application/json"]["schema"] {
        Value::Null => "never".to_owned(),
        schema => type_of(schema, &|name| format!("api.{name}")),
    }
}

fn parameters(route: &Route) -> String {
    let is_named = |one: &&Parameter| one.place != Place::Header && one.kind != ParameterKind::Family;
    let mut named = Vec::new();
    for parameter in route.parameters.iter().filter(is_named) {
        let kind = type_of(&parameter_schema(parameter), &str::to_owned);
        named.push(member(parameter.name, parameter.is_required, &kind));
    }
    if named.is_empty() { "Record<string, never>".to_owned() } else { format!("{{ {} }}", named.join("; ")) }
}

fn member(name: &str, is_required: bool, kind: &str) -> String {
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    let name = if is_plain { name.to_owned() } else { format!("{name:?}") };
    format!("{name}{}: {kind}", if is_required { "" } else { "?" })
}

/// The type of a schema. `refer` writes the name of another schema.
pub(super) fn type_of(schema: &Value, refer: &dyn Fn(&str) -> String) -> String {
    let all = |list: &[Value]| Vec::from_iter(list.iter().map(|schema| type_of(schema, refer)));
    if let Some(target) = schema["$ref"].as_str() {
        return refer(target.rsplit('/').next().unwrap());
    }
    if let Some(constant) = schema.get("const") {
        return constant.to_string();
    }
    if let Some(words) = schema["enum"].as_array() {
        return Vec::from_iter(words.iter().map(Value::to_string)).join(" | ");
    }
    if let Some(parts) = schema["allOf"].as_array() {
        return all(parts).join(" & ");
    }
    if let Some(choices) = schema["oneOf"].as_array().or(schema["anyOf"].as_array()) {
        let union = all(choices).join(" | ");
        return match schema.get("properties") {
            Some(_) => format!("{} & ({union})", object(schema, refer)),
            None => union,
        };
    }
    match &schema["type"] {
        Value::String(kind) => of_kind(kind, schema, refer),
        Value::Array(kinds) => {
            Vec::from_iter(kinds.iter().map(|kind| of_kind(kind.as_str().unwrap(), schema, refer)))
                .join(" | ")
        }
        _ => "unknown".to_owned(),
    }
}

fn of_kind(kind: &str, schema: &Value, refer: &dyn Fn(&str) -> String) -> String {
    match kind {
        "integer" => "number".to_owned(),
        "object" => object(schema, refer),
        "array" if schema.get("prefixItems").is_some() => {
            let mut parts = Vec::new();
            for (index, item) in items(&schema["prefixItems"]).iter().enumerate() {
                let is_optional = schema["minItems"].as_u64().is_some_and(|min| index as u64 >= min);
                parts.push(type_of(item, refer) + if is_optional { "?" } else { "" });
            }
            format!("[{}]", parts.join(", "))
        }
        "array" => match type_of(&schema["items"], refer) {
            union if union.contains(" | ") && !union.ends_with("[]") => format!("({union})[]"),
            item => format!("{item}[]"),
        },
        other => other.to_owned(),
    }
}

fn object(schema: &Value, refer: &dyn Fn(&str) -> String) -> String {
    if schema.get("properties").is_none() {
        return format!("Record<string, {}>", type_of(&schema["additionalProperties"], refer));
    }
    let mut all = Vec::new();
    for (name, property) in members(&schema["properties"]) {
        all.push(member(name, is_required(schema, name), &type_of(property, refer)));
    }
    format!("{{ {} }}", all.join("; "))
}
