//! Checks the declarations, and the files that are generated from them.

mod openapi;
mod reference;
mod typescript;

use std::collections::BTreeSet;
use std::path::Path;

use expect_test::expect_file;
use http::Method;
use serde_json::Value;

use crate::{Effect, Need, Place, Protocol, Route, all_routes, find};

const UPDATE: &str = "UPDATE_EXPECT=1 cargo test -p larch-routes";

fn check_file(path: &str, want: &str) {
    expect_file![Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)].assert_eq(want);
}

#[test]
fn the_openapi_document_is_current() {
    check_file("crates/admin/openapi.json", &openapi::to_text(&openapi::document()));
}

#[test]
fn the_types_of_the_web_interface_are_current() {
    let document = openapi::document();
    check_file("ui/src/api/types.ts", &typescript::types(&document));
    check_file("ui/src/api/routes.ts", &typescript::routes(&document));
}

#[test]
fn the_reference_is_current() {
    check_file("docs/api-reference.md", &reference::page(&openapi::document()));
}

#[test]
fn each_route_is_declared_once_and_completely() {
    let mut names = BTreeSet::new();
    for route in all_routes() {
        let name = route.name;
        assert!(names.insert(name) && !name.is_empty() && !route.description.is_empty(), "{name}");
        let has_success =
            route.json.is_some() || route.replies.iter().any(|reply| reply.status == route.status);
        assert!(has_success || route.protocol == Protocol::Grpc, "{name} has no reply for its status");
        for path in route.paths() {
            for method in route.methods {
                let sharing = all_routes().filter(|other| other.paths().any(|other| other == path));
                assert_eq!(
                    sharing.filter(|other| other.methods.contains(method)).count(),
                    1,
                    "{method} {path}"
                );
            }
            let segments = route.parameters.iter().filter(|parameter| parameter.place == Place::Path);
            let declared = segments.filter(|parameter| path.contains(&format!("{{{}}}", parameter.name)));
            assert_eq!(declared.count(), path.matches('{').count(), "the parameters in {path}");
        }
    }
}

#[test]
fn an_unknown_method_never_passes_as_a_read() {
    let patch = |path| find(path, &Method::PATCH).unwrap();
    assert_eq!(patch("/ingester/prepare_shutdown").effect, Effect::Operation);
    assert_eq!(patch("/loki/api/v1/delete").effect, Effect::Change);
    assert_eq!(patch("/larch/api/v1/login").need, Need::Credential);
    assert!(find("/unknown", &Method::GET).is_none());
}

/// The members of an object, or none.
fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

/// The items of a list, or none.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// The operation of a route's first path and method. Null if the document has none.
fn operation_of<'a>(document: &'a Value, route: &Route) -> &'a Value {
    let method = route.methods.first().map(|method| method.as_str().to_lowercase());
    &document["paths"][route.path][method.unwrap_or_default()]
}

fn is_required(schema: &Value, member: &str) -> bool {
    items(&schema["required"]).iter().any(|name| name == member)
}
