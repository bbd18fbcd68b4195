//! Tenants, methods and paths of requests.

use super::*;

const READS: [&str; 20] = [
    "/loki/api/v1/query_range",
    "/loki/api/v1/query",
    "/loki/api/v1/labels",
    "/loki/api/v1/label",
    "/loki/api/v1/label/app/values",
    "/loki/api/v1/series",
    "/loki/api/v1/index/stats",
    "/loki/api/v1/index/volume",
    "/loki/api/v1/index/volume_range",
    "/loki/api/v1/index/shards",
    "/loki/api/v1/detected_labels",
    "/loki/api/v1/detected_fields",
    "/loki/api/v1/detected_field/x/values",
    "/larch/api/v1/fields",
    "/larch/api/v1/rows",
    "/larch/api/v1/context",
    "/api/prom/query",
    "/api/prom/label",
    "/api/prom/label/app/values",
    "/api/prom/series",
];

/// A read that succeeds only with its engine.
const SQL: &str = "/larch/api/v1/sql";

const NOT_FOUND: Case<'_> =
    Case { status: 404, content_type: TEXT, body: Body::Is("404 page not found\n"), ..GET };

#[test]
fn tenants() {
    let server = TestServer::start(SETTINGS);
    for path in READS.into_iter().chain([SQL]) {
        let by = |headers: &'static [(&'static str, &'static str)], status: u16, text: &'static str| Case {
            headers,
            status,
            ..bad(path, text)
        };
        server.check(&[
            by(&[], 401, "no org id\n"),
            by(&[("x-scope-orgid", "")], 401, "no org id\n"),
            by(&[("x-scope-orgid", "a|b")], 400, "multiple org IDs present"),
            by(&[("x-scope-orgid", "a/b")], 400, "tenant ID 'a/b' contains unsupported character '/'"),
            by(&[("x-scope-orgid", "..")], 400, "tenant ID is '.' or '..'"),
        ]);
    }
    let names = "{\"status\":\"success\",\"data\":[\"app\",\"env\",\"service_name\"]}\n";
    for tenant in ["acme", "acme|acme", "acme:team=7"] {
        let headers = [("x-scope-orgid", tenant), ("authorization", "Bearer nobody-looks-at-it")];
        server.check(&[Case { headers: &headers, ..ok("/loki/api/v1/labels", names) }]);
    }
    let other = [("x-scope-orgid", "other")];
    server.check(&[Case { headers: &other, ..ok("/loki/api/v1/labels", "{\"status\":\"success\"}\n") }]);
    server.larch.stop();
}

#[test]
fn methods() {
    let server = TestServer::start(SETTINGS);
    for path in READS.into_iter().chain([SQL]) {
        for method in ["PUT", "DELETE", "HEAD"] {
            server.check(&[Case {
                method,
                status: 405,
                content_type: "",
                body: Body::Is(""),
                target: path,
                ..GET
            }]);
        }
    }
    for (path, allowed) in
        [(READS[0], "GET, POST"), ("/loki/api/v1/drilldown-limits", "GET"), ("/loki/api/v1/push", "POST")]
    {
        let answer = server.larch.request("PATCH", path, &[], "");
        assert_eq!((answer.status, answer.header("allow")), (405, Some(allowed)), "{path}");
    }
    let cursor = "ARQZHiMoLTI3PEFGS1BVWl9kaW5zeH2Ch4yRlpugpaqvtLm-w8jN0tfc4ebr8PX6_9aM";
    let form =
        &format!(r#"query={{app="shop"}}&match[]={{app="shop"}}&targetBytesPerShard=1MB&cursor={cursor}"#);
    for path in READS {
        server.check(&[Case { method: "POST", form, target: path, ..GET }]);
    }
    server.check(&[
        Case { target: "/loki/api/v1/nothing", ..NOT_FOUND },
        Case { target: "/loki/api/v1/labels/", ..NOT_FOUND },
        Case { target: "//loki/api/v1//labels?x=1", status: 301, content_type: "", ..GET },
    ]);
    server.larch.stop();
}

#[test]
fn sql_without_its_engine_names_the_command_that_builds_it() {
    // The default place is beside the server, where a developer may have built the engine.
    let server = TestServer::start(&format!("{SETTINGS}sql: {{binary: ./missing/larch-sql}}\n"));
    let answer = server.ask(&Case { target: &format!("{SQL}?query=SELECT 1"), ..GET });
    assert_eq!((answer.status, answer.header("content-type")), (501, Some(TEXT)), "{answer:?}");
    assert!(
        answer.body.contains("cargo install --locked --path services/sql --features engine"),
        "{answer:?}"
    );
    assert!(answer.body.contains("cargo build --release -p larch-sql --features engine"), "{answer:?}");
    server.larch.stop();
}

#[test]
fn compresses_responses_on_request() {
    let server = TestServer::start(SETTINGS);
    let target = larch_testkit::http::with_query("/loki/api/v1/query_range", [("query", r#"{app="shop"}"#)]);
    for (accepts, packed) in
        [("gzip", true), ("deflate, gzip;q=0.5", true), ("br, zstd", false), ("gzip;q=0", false)]
    {
        let headers = [("x-scope-orgid", "acme"), ("accept-encoding", accepts)];
        let answer = server.larch.request("GET", &target, &headers, "");
        assert_eq!(answer.header("vary"), Some("Accept-Encoding"));
        assert_eq!(answer.header("content-encoding"), packed.then_some("gzip"), "{accepts}");
        if packed {
            assert!(larch_tests::gunzip(&answer.bytes).starts_with(b"{\"status\":\"success\""));
        }
    }
    let small = server.larch.request(
        "GET",
        "/loki/api/v1/labels",
        &[("x-scope-orgid", "acme"), ("accept-encoding", "gzip")],
        "",
    );
    assert_eq!((small.header("vary"), small.header("content-encoding")), (Some("Accept-Encoding"), None));
    server.larch.stop();
}
