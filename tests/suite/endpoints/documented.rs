//! The server must serve exactly the declared routes.

use larch_routes::operations::{OPENAPI, SHUTDOWN};
use larch_routes::pushes::{GRPC_PUSH, LOKI_PUSH, Push, PushedEntry, PushedStream};
use larch_routes::{LabelSet, Nanos, all_routes};

use super::*;

const METHODS: [&str; 4] = ["GET", "POST", "PUT", "DELETE"];

/// A process does not start with a route that is not declared, so only this direction needs a test.
#[test]
fn declared_routes_exist() {
    let server = TestServer::start(SETTINGS);
    for path in all_routes().flat_map(|route| route.paths()).filter(|path| *path != GRPC_PUSH.path) {
        for method in METHODS {
            let mut on_path = all_routes().filter(|route| route.paths().any(|other| other == path));
            let is_served = on_path.any(|route| route.methods.iter().any(|declared| declared == method));
            if is_served && path == SHUTDOWN.path {
                continue;
            }
            let answer = server.larch.request(
                method,
                &path.replace("{name}", "app"),
                &[("x-scope-orgid", "acme")],
                "",
            );
            let is_refused = answer.status == 405;
            let is_unknown = answer.status == 404 && answer.body.starts_with("404 page");
            assert!(!is_unknown && is_refused != is_served, "{method} {path}: {answer:?}");
        }
    }
    let document: serde_json::Value =
        serde_json::from_str(&server.larch.get(OPENAPI.path).body).expect("JSON");
    assert!(document["paths"][LOKI_PUSH.path]["post"].is_object());

    // The decoder of pushes does not use the declared type.
    let labels = LabelSet::from([("app".to_owned(), "shop".to_owned())]);
    let time = Nanos(larch_tests::now());
    let values =
        [LabelSet::new(), labels.clone()].map(|metadata| PushedEntry(time, "paid".to_owned(), metadata));
    let push =
        serde_json::json!(Push { streams: vec![PushedStream { stream: labels, values: values.into() }] });
    let headers = [("x-scope-orgid", "acme"), ("content-type", "application/json")];
    assert_eq!(server.larch.request("POST", LOKI_PUSH.path, &headers, &push.to_string()).status, 204);
    server.larch.stop();
}
