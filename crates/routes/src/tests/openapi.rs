//! Generates the OpenAPI document.

use std::collections::BTreeMap;

use http::{Method, StatusCode};
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

use super::{is_required, items, members};
use crate::content::{ANY_ERROR, TEXT};
use crate::{
    Content, Count, Effect, Need, Parameter, ParameterKind, Place, Protocol, Route, SECTIONS, Served,
};

/// The server, the guard or the forwarder can give these on any route, as plain text.
pub(super) const COMMON_ERRORS: [u16; 10] = [400, 401, 403, 408, 413, 429, 431, 500, 503, 504];

/// The default of `block_ingestion_status_code`.
const BLOCKED: u16 = 260;

struct Generators {
    responses: SchemaGenerator,
    /// A type can have other required members in a request than in a response, so these schemas get no names.
    requests: SchemaGenerator,
}

pub(super) fn document() -> Value {
    let settings =
        SchemaSettings::draft2020_12().with(|all| all.definitions_path = "/components/schemas".into());
    let mut generators = Generators {
        responses: settings.clone().for_serialize().into_generator(),
        requests: settings.for_deserialize().with(|all| all.inline_subschemas = true).into_generator(),
    };
    let mut paths = json!({});
    for section in SECTIONS {
        for route in section.routes.iter().filter(|route| route.protocol != Protocol::Grpc) {
            for (alias, path) in route.paths().enumerate() {
                for method in route.methods {
                    let mut operation = operation(route, path, method, &mut generators);
                    operation["operationId"] = operation_id(route, alias, method).into();
                    operation["tags"] = json!([section.title]);
                    paths[path][method.as_str().to_lowercase()] = operation;
                }
            }
        }
    }
    let mut schemas = generators.responses.take_definitions(false);
    schemas.sort_keys();
    schemas.values_mut().for_each(tighten);
    let tenant = json!({
        "name": "X-Scope-OrgID",
        "in": "header",
        "description": "The tenant. It is needed with `auth_enabled`, and for a credential with several tenants.",
        "schema": {"type": "string"},
    });
    json!({
        "openapi": "3.1.0",
        "info": {"title": "Larch", "version": "1", "description": "The HTTP API of Larch, a log database that speaks the APIs of Grafana Loki."},
        // Relative to the document, so that it holds with any path prefix.
        "servers": [{"url": "../../.."}],
        "security": [{}, {"bearer": []}, {"basic": []}],
        "paths": paths,
        "components": {
            "securitySchemes": {
                "bearer": {"type": "http", "scheme": "bearer", "description": "A key, or a token of the provider."},
                "basic": {"type": "http", "scheme": "basic", "description": "A user's password, or a key."},
            },
            "parameters": {"Tenant": tenant},
            "responses": {"Error": response("An error.", &[TEXT], &mut generators.responses)},
            "schemas": schemas,
        },
    })
}

/// One line for each operation and schema: a diff names what has changed, and the server stays small.
pub(super) fn to_text(document: &Value) -> String {
    fn write(value: &Value, depth: usize) -> String {
        if depth == 3 || members(value).all(|(_, member)| !member.is_object()) {
            return value.to_string();
        }
        let indent = " ".repeat(depth);
        let line = |(name, member)| format!("{indent} {}: {}", json!(name), write(member, depth + 1));
        format!("{{\n{}\n{indent}}}", Vec::from_iter(members(value).map(line)).join(",\n"))
    }
    write(document, 0) + "\n"
}

/// `labels`, `labels_post`, `labels_2`, `labels_2_post`
fn operation_id(route: &Route, alias: usize, method: &Method) -> String {
    let mut id = route.name.to_owned();
    if alias > 0 {
        id.push_str(&format!("_{}", alias + 1));
    }
    if route.methods.first() != Some(method) {
        id.push_str(&format!("_{}", method.as_str().to_lowercase()));
    }
    id
}

fn operation(route: &Route, path: &str, method: &Method, generators: &mut Generators) -> Value {
    let body = if method == Method::GET { &[] } else { route.body };
    let has_form = body.iter().any(|content| matches!(content, Content::Form));
    let mut parameters = Vec::new();
    if matches!(route.need, Need::Tenant(_) | Need::WholeTenant(_)) {
        parameters.push(json!({"$ref": "#/components/parameters/Tenant"}));
    }
    for parameter in route.parameters {
        let place = match parameter.place {
            Place::Path if path.contains(&format!("{{{}}}", parameter.name)) => "path",
            Place::Query if !has_form => "query",
            Place::Header => "header",
            Place::Path | Place::Query => continue,
        };
        parameters.push(json!({
            "name": parameter.name,
            "in": place,
            "description": parameter.description,
            "required": parameter.is_required,
            "schema": parameter_schema(parameter),
        }));
    }
    let mut operation = json!({"summary": route.description, "parameters": parameters});
    if has_form {
        let form = json!({"application/x-www-form-urlencoded": {"schema": form_schema(route)}});
        operation["requestBody"] = json!({"content": form});
    } else if !body.is_empty() {
        operation["requestBody"] =
            json!({"required": true, "content": media(body, &mut generators.requests)});
    }
    operation["responses"] = responses(route, &mut generators.responses);
    if route.need == Need::Nothing {
        operation["security"] = json!([]);
    }
    operation
}

pub(super) fn parameter_schema(parameter: &Parameter) -> Value {
    let mut schema = match parameter.kind {
        ParameterKind::Text => json!({"type": "string"}),
        ParameterKind::Boolean => json!({"type": "boolean"}),
        ParameterKind::Choice(words) => json!({"type": "string", "enum": words}),
        ParameterKind::Count(Count { default, min, max }) => {
            json!({"type": "integer", "default": default, "minimum": min, "maximum": max})
        }
        ParameterKind::Family => json!({"type": "object", "additionalProperties": {"type": "string"}}),
    };
    if !parameter.example.is_empty() {
        schema["examples"] = json!([parameter.example]);
    }
    if parameter.is_repeatable { json!({"type": "array", "items": schema}) } else { schema }
}

fn form_schema(route: &Route) -> Value {
    let mut form = json!({"type": "object", "properties": {}});
    let mut required = Vec::new();
    for parameter in route.parameters.iter().filter(|parameter| parameter.place == Place::Query) {
        if parameter.kind == ParameterKind::Family {
            form["additionalProperties"] = json!({"type": "string", "description": parameter.description});
            continue;
        }
        form["properties"][parameter.name] = parameter_schema(parameter);
        form["properties"][parameter.name]["description"] = parameter.description.into();
        required.extend(parameter.is_required.then_some(parameter.name));
    }
    form["required"] = json!(required);
    form
}

fn responses(route: &Route, generator: &mut SchemaGenerator) -> Value {
    let mut contents = BTreeMap::from(COMMON_ERRORS.map(|status| (status, vec![TEXT])));
    if matches!(route.served, Served::OnlyBy(_)) {
        contents.insert(404, vec![TEXT]);
    }
    if route.effect == Effect::Push {
        contents.insert(BLOCKED, vec![TEXT]);
    }
    contents.entry(route.status).or_default().extend(route.json.map(Content::Json));
    for reply in route.replies.iter().filter(|reply| reply.status != ANY_ERROR) {
        contents.entry(reply.status).or_default().push(reply.content);
    }
    for reply in route.replies.iter().filter(|reply| reply.status == ANY_ERROR) {
        contents.range_mut(BLOCKED..).for_each(|(_, all)| all.push(reply.content));
    }
    let mut responses = Map::new();
    for (status, all) in contents {
        let described = if status >= 400 && matches!(all[..], [Content::Text("text/plain")]) {
            json!({"$ref": "#/components/responses/Error"})
        } else if status == BLOCKED {
            response(
                "The limits block this push. `block_ingestion_status_code` can name another status.",
                &all,
                generator,
            )
        } else {
            response(StatusCode::from_u16(status).unwrap().canonical_reason().unwrap(), &all, generator)
        };
        responses.insert(status.to_string(), described);
    }
    responses.into()
}

fn response(description: &str, contents: &[Content], generator: &mut SchemaGenerator) -> Value {
    let content = media(contents, generator);
    if content.is_empty() {
        return json!({"description": description});
    }
    json!({"description": description, "content": content})
}

fn media(contents: &[Content], generator: &mut SchemaGenerator) -> Map<String, Value> {
    let mut media = Map::new();
    for content in contents {
        let (name, schema) = match *content {
            Content::Empty | Content::Form => continue,
            Content::Json(schema) => ("application/json", (schema.generate)(generator)),
            Content::Text(name) => (name, json_schema!({"type": "string"})),
            Content::Binary(name) => (name, json_schema!({"type": "string", "format": "binary"})),
        };
        media.insert(name.to_owned(), json!({"schema": schema}));
    }
    media
}

/// A response leaves an optional member out, and never sends null for it. Defaults only serve our own client.
fn tighten(schema: &mut Value) {
    let mut transform = RecursiveTransform(|schema: &mut schemars::Schema| {
        schema.remove("default");
        let whole = schema.as_value().clone();
        let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
        for (_, member) in properties.into_iter().flatten().filter(|(name, _)| !is_required(&whole, name)) {
            remove_null(member);
        }
    });
    schemars::transform::Transform::transform(&mut transform, schema.try_into().unwrap());
}

fn remove_null(member: &mut Value) {
    if let [kind, null] = items(&member["type"])
        && null == "null"
    {
        member["type"] = kind.clone();
    }
    if let [named, null] = items(&member["anyOf"])
        && null["type"] == "null"
    {
        member["$ref"] = named["$ref"].clone();
        member.as_object_mut().unwrap().shift_remove("anyOf");
    }
}
