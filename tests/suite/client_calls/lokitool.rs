//! lokitool with a server that has no rules API. Responses are the same as from Loki with rules disabled.

use super::{SETTINGS, TestServer};

const HEADERS: [(&str, &str); 2] = [("User-Agent", "lokitool/3.7.0"), ("X-Scope-OrgID", "fake")];

const GROUP: &str = "name: checkout\nrules:\n  - record: a:b\n    expr: sum(rate({app=\"x\"}[1m]))\n";

/// Requests of each command. A command stops after its last request, if the previous ones return 404.
#[test]
fn without_rules_nothing_is_found() {
    let off = format!("{SETTINGS}ruler: {{enable_api: false}}\n");
    let server = TestServer::start(&off, &HEADERS);
    for base in ["/loki/api/v1/rules", "/api/prom/rules"] {
        for (method, path, body) in [
            ("GET", String::new(), ""),
            ("GET", "/shop".to_owned(), ""),
            ("GET", "/shop/checkout".to_owned(), ""),
            ("GET", "/a%2Fb/check%20out".to_owned(), ""),
            ("POST", "/shop".to_owned(), GROUP),
            ("DELETE", "/shop/checkout".to_owned(), ""),
            ("DELETE", "/shop".to_owned(), ""),
        ] {
            let answer = server.larch.request(method, &format!("{base}{path}"), &server.headers, body);
            // lokitool interprets a 404 as "no rules" and prints the first line of any other error.
            assert_eq!(
                (answer.status, &*answer.body),
                (404, "404 page not found\n"),
                "{method} {base}{path}"
            );
            assert_eq!(answer.header("content-type"), Some("text/plain; charset=utf-8"));
        }
    }
    for path in ["/prometheus/api/v1/rules", "/prometheus/api/v1/alerts", "/api/v1/alerts"] {
        assert_eq!(server.get(path, &[]).status, 404, "{path}");
    }
    server.stop();
}
