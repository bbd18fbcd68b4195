//! Generates `docs/api-reference.md`.

use serde_json::Value;

use super::openapi::{COMMON_ERRORS, parameter_schema};
use super::typescript::type_of;
use super::{UPDATE, is_required, members, operation_of};
use crate::{Need, Parameter, ParameterKind, Place, Protocol, Route, SECTIONS, Served, Service};

pub(super) fn page(document: &Value) -> String {
    let errors = COMMON_ERRORS.map(|status| status.to_string()).join(", ");
    let mut page = format!(
        "# API reference\n\n<!-- Generated from crates/routes by `{UPDATE}`. -->\n\n\
         All routes of a `larch` process. [api.md](api.md) explains their behaviour and limits. A running server has the same\n\
         as an OpenAPI document at `/larch/api/v1/openapi.json`.\n\n\
         Roles count only with [access control](security.md). Any route can fail with plain text and one of these statuses:\n\
         {errors}. A name with `?` is optional.\n"
    );
    for section in SECTIONS {
        page.push_str(&format!("\n## {}\n", section.title));
        for route in section.routes {
            page.push_str(&describe_route(route, operation_of(document, route)));
        }
    }
    page.push_str("\n## Types\n");
    for (name, schema) in members(&document["components"]["schemas"]) {
        page.push_str(&describe_type(name, schema));
    }
    page
}

fn describe_route(route: &Route, operation: &Value) -> String {
    let methods = Vec::from_iter(route.methods.iter().map(http::Method::as_str)).join(", ");
    let title = match route.protocol {
        Protocol::Grpc => format!("gRPC {}", route.path),
        Protocol::Http | Protocol::Websocket => format!("{methods} {}", route.path),
    };
    let mut text = format!("\n### `{}`\n\n{}\n\n", title.trim(), route.description);
    if !route.aliases.is_empty() {
        text.push_str(&format!("- Also at `{}`.\n", route.aliases.join("`, `")));
    }
    text.push_str(&format!("- {} {}\n", describe_need(route.need), describe_served(route.served)));
    if let Some(body) = operation.get("requestBody") {
        text.push_str(&format!("- Takes {}.\n", describe_content(body)));
    }
    for (status, response) in members(&operation["responses"]) {
        if !COMMON_ERRORS.contains(&status.parse().unwrap()) {
            text.push_str(&format!("- Returns {status} with {}.\n", describe_content(response)));
        }
    }
    if !route.parameters.is_empty() {
        text.push_str("\n| parameter | type | meaning |\n|---|---|---|\n");
        text.extend(route.parameters.iter().map(describe_parameter));
    }
    text
}

fn describe_need(need: Need) -> String {
    match need {
        Need::Nothing => "Needs no credential.".to_owned(),
        Need::Credential => "Needs any credential.".to_owned(),
        Need::Tenant(role) => format!("Needs the role `{role}` for the tenant."),
        Need::WholeTenant(role) => format!("Needs the role `{role}` for the tenant, without selectors."),
        Need::Cluster(role) => format!("Needs the role `{role}`."),
    }
}

fn describe_served(served: Served) -> String {
    let name = |service| match service {
        Service::Distributor => "distributors",
        Service::Ingester => "ingesters",
        Service::QueryFrontend => "query-frontends",
        Service::Querier => "queriers",
        Service::Ruler => "rulers",
        Service::Compactor => "compactors",
    };
    match served {
        Served::ByAll => "Every process answers it.".to_owned(),
        Served::By(service) => format!("Other processes forward it to {}.", name(service)),
        Served::OnlyBy(service) => format!("Only {} answer it.", name(service)),
    }
}

fn describe_content(message: &Value) -> String {
    if message.get("$ref").is_some() {
        return "`text/plain`".to_owned();
    }
    let mut forms = Vec::new();
    for (media_type, content) in members(&message["content"]) {
        forms.push(match media_type.as_str() {
            "application/json" => format!("JSON: {}", linked_type(&content["schema"])),
            other => format!("`{other}`"),
        });
    }
    if forms.is_empty() { "no body".to_owned() } else { forms.join(", or ") }
}

fn describe_parameter(parameter: &Parameter) -> String {
    let mut meaning = parameter.description.to_owned();
    if let ParameterKind::Count(count) = parameter.kind {
        let max =
            if count.max == u32::MAX { String::new() } else { format!(", and the maximum {}", count.max) };
        meaning.push_str(&format!(" The default is {}{max}.", count.default));
    }
    if parameter.place == Place::Header {
        meaning.insert_str(0, "A header. ");
    }
    row(parameter.name, parameter.is_required, &parameter_schema(parameter), &meaning)
}

fn describe_type(name: &str, schema: &Value) -> String {
    let mut text = format!("\n### {name}\n\n");
    if let Some(description) = schema["description"].as_str() {
        text.push_str(&format!("{description}\n\n"));
    }
    if schema.get("properties").is_none() || schema.get("oneOf").is_some() {
        return text + &linked_type(schema) + "\n";
    }
    text.push_str("| member | type | meaning |\n|---|---|---|\n");
    for (member, property) in members(&schema["properties"]) {
        let meaning = property["description"].as_str().unwrap_or_default();
        text.push_str(&row(member, is_required(schema, member), property, meaning));
    }
    text
}

fn row(name: &str, is_required: bool, schema: &Value, meaning: &str) -> String {
    let mark = if is_required { "" } else { "?" };
    format!("| `{name}`{mark} | {} | {} |\n", linked_type(schema), meaning.replace('\n', " "))
}

/// The type in the notation of TypeScript, escaped for Markdown.
fn linked_type(schema: &Value) -> String {
    let text = type_of(schema, &|name| format!("[{name}](#{})", name.to_lowercase()));
    text.replace('|', "\\|").replace('<', "\\<")
}
