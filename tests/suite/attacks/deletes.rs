//! Delete requests and selectors that take much time or memory.

use std::io::{ErrorKind, Write};
use std::time::Duration;

use larch_testkit::http::{DEADLINE, HttpResponse, open, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{now, push_rows, push_streams};
use serde_json::{Value, json};

use super::{withstand, withstand_with};

const DELETE: &str = "/loki/api/v1/delete";
const RANGE: &str = "/loki/api/v1/query_range";
const LARGE: [(&str, &str); 1] = [("x-scope-orgid", "large")];

/// Takes a tenth of a second for each line, and stays below the limit of steps.
const SLOW: &str = r#"{app="a"} | line_format "{{range 990000}}{{end}}" |= "zz""#;

/// Pushes the lines `n=0`, `n=1` and so on, with times of a minute ago.
fn push_numbered(larch: &ServerProcess, tenant: &str, app: &str, lines: i64) {
    let first = now().nanos() - 60_000_000_000;
    push_rows(larch, Some(tenant), &json!({"app": app}), (0..lines).map(|n| (first + n, format!("n={n}"))));
}

/// Pushes 1,500 streams, and returns a selector that is slow for them. Its regex has too many states for a table, in both
/// directions. A delete request has memory for ten of them.
fn push_streams_for_a_slow_selector(larch: &ServerProcess, time: i64, regexes: usize) -> String {
    let bits = |n: u128| format!("{:0128b}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835));
    let value = |stream: u128| (1..=15).map(|part| bits(stream * 15 + part)).collect::<String>();
    let row = [time.to_string(), "line".to_owned()];
    let streams: Vec<Value> =
        (0..1500).map(|n| json!({"stream": {"bits": value(n)}, "values": [row]})).collect();
    push_streams(larch, Some("large"), &streams);
    format!("{{{}}}", vec![r#"bits=~"[01]*0[01]{900}1[01]*""#; regexes].join(","))
}

fn flush(larch: &ServerProcess, tenant: &str) {
    assert_eq!(larch.request("POST", "/flush/tenant", &[("x-scope-orgid", tenant)], "").status, 204);
}

fn delete(larch: &ServerProcess, tenant: &str, query: &str) -> HttpResponse {
    let start = (now().nanos() / 1_000_000_000 - 3600).to_string();
    larch.request(
        "POST",
        &with_query(DELETE, [("query", query), ("start", &start)]),
        &[("x-scope-orgid", tenant)],
        "",
    )
}

fn wait_for_removal(larch: &ServerProcess, tenant: &str) {
    let line = format!("\nloki_compactor_deleted_lines{{user=\"{tenant}\"}} 1\n");
    larch.get_until("/metrics", |metrics| metrics.body.contains(&line));
}

/// Sends queries, disconnects when they run, and waits until they have stopped.
fn abandon(larch: &ServerProcess, path: &str, query: &str, count: usize) {
    let before = larch.cpu_time();
    let mut clients = Vec::new();
    for number in 0..count {
        let target = with_query(path, [("query", query), ("limit", &(100 + number).to_string())]);
        let mut connection = open(larch.address(), DEADLINE).expect("a connection");
        let request = format!("GET {target} HTTP/1.1\r\nhost: x\r\nx-scope-orgid: large\r\n\r\n");
        connection.write_all(request.as_bytes()).expect("send a query");
        clients.push(connection);
    }
    larch.get_until("/ready", |_| larch.cpu_time() >= before + Duration::from_secs(1));
    for client in clients {
        client.set_nonblocking(true).expect("stop waiting for an answer");
        let answer = client.peek(&mut [0]).map_err(|error| error.kind());
        assert_eq!(answer, Err(ErrorKind::WouldBlock), "{path} was answered before its client left");
    }
    larch.wait_until_idle();
}

#[test]
fn slow_filter_in_the_compactor() {
    withstand("slow filter in the compactor", None, |larch, _| {
        push_numbered(larch, "large", "a", 5_000);
        flush(larch, "large");
        assert_eq!(delete(larch, "large", SLOW).status, 204);
        larch.wait_for_line("Started processing delete request");
        // Requests of another tenant go on, and so do cheap ones of the same tenant.
        push_numbered(larch, "other", "a", 2);
        flush(larch, "other");
        for tenant in ["other", "large"] {
            assert_eq!(delete(larch, tenant, r#"{app="a"} |~ "^n=1$""#).status, 204);
        }
        wait_for_removal(larch, "other");
        wait_for_removal(larch, "large");
        let listed: Value =
            serde_json::from_str(&larch.request("GET", DELETE, &LARGE, "").body).expect("JSON");
        let problem = "applying delete requests to segments took more than 10s; use cheaper filters";
        assert_eq!((&listed[0]["problem"], &listed[0]["status"]), (&json!(problem), &json!("0% Complete")));
        assert_eq!(listed[1]["problem"], Value::Null);
        larch.get_until("/compactor/status", |status| status.body.contains(problem));
    });
}

#[test]
fn slow_selector_for_another_time() {
    withstand("slow selector for another time", None, |larch, _| {
        let time = now().nanos();
        let query = push_streams_for_a_slow_selector(larch, time, 10);
        let path =
            with_query(DELETE, [("query", query.as_str()), ("start", "1000000000"), ("end", "1000003600")]);
        assert_eq!(larch.request("POST", &path, &LARGE, "").status, 204);
        for n in 0..10 {
            push_rows(larch, Some("large"), &json!({"app": "a"}), [(time, n.to_string())]);
            flush(larch, "large");
        }
        larch.wait_for_line("segments=10");
    });
}

/// The selector matches no stream, so the search for a matching one runs out of time.
#[test]
fn slow_selector_in_the_compactor() {
    withstand("slow selector in the compactor", None, |larch, _| {
        let query = push_streams_for_a_slow_selector(larch, now().nanos() - 60_000_000_000, 10);
        flush(larch, "large");
        assert_eq!(delete(larch, "large", &query.replace(r#""}"#, r#"",app="none"}"#)).status, 204);
        larch.request_until(DELETE, &LARGE, |listed| listed.body.contains("use cheaper filters"));
    });
}

/// Each request takes about a second, which the slow lane allows.
#[test]
fn requests_that_are_only_slow_together() {
    withstand("requests that are only slow together", None, |larch, _| {
        for n in 0..16 {
            let query = SLOW.replace("{{end}}", "{{end}}{{__line__}}").replace("zz", &format!("n={}", 9 + n));
            assert_eq!(delete(larch, "large", &query).status, 204);
        }
        push_numbered(larch, "large", "a", 10);
        flush(larch, "large");
        wait_for_removal(larch, "large");
        let listed = larch.request("GET", DELETE, &LARGE, "").body;
        assert!(!listed.contains("problem"), "{listed}");
    });
}

/// Clients disconnect while the ingester, the index gateway and the querier apply a slow filter for them.
#[test]
fn abandoned_queries_under_a_slow_filter() {
    let settings = "compactor: {retention_enabled: true, delete_request_cancel_period: 24h}";
    withstand_with("abandoned queries under a slow filter", settings, None, |larch, scale| {
        push_numbered(larch, "large", "stored", 5_000);
        flush(larch, "large");
        push_numbered(larch, "large", "recent", 5_000);
        assert_eq!(
            delete(larch, "large", &SLOW.replace(r#"app="a""#, r#"app=~".+""#).replace("|=", "!=")).status,
            204
        );
        for (path, app) in [(RANGE, "stored"), ("/loki/api/v1/labels", "stored"), (RANGE, "recent")] {
            abandon(larch, path, &format!(r#"{{app="{app}"}}"#), scale.pick(4, 40));
        }
    });
}

#[test]
fn large_regexes_in_delete_requests() {
    withstand("large regexes in delete requests", None, |larch, scale| {
        push_numbered(larch, "large", "b", 10);
        let invalid = delete(larch, "large", r#"{app="a"} |~ "(""#);
        assert!(invalid.status == 400 && invalid.body.contains("missing closing )"), "{invalid:?}");
        let mut refused = 0;
        for number in 0..scale.pick(10, 100) {
            let answer = delete(larch, "large", &format!("{{app=~`\\pL{{100}}{number}|a`}}"));
            let is_refused = answer.status == 400 && answer.body.contains("would need too much memory");
            assert!(answer.status == 204 || is_refused, "{answer:?}");
            refused += usize::from(is_refused);
        }
        assert_eq!(scale.pick(10, 100) - refused, 6);
        assert_eq!(delete(larch, "large", r#"{app="b"} |= "n=3""#).status, 204, "a plain one still fits");
        for _ in 0..scale.pick(5, 200) {
            let answer = larch.request("GET", &with_query(RANGE, [("query", r#"{app="b"}"#)]), &LARGE, "");
            assert!(answer.body.contains("n=2") && !answer.body.contains("n=3"), "{answer:?}");
        }
    });
}

/// The ingester applies the selector first, then the index gateway.
#[test]
fn abandoned_queries_with_a_slow_selector() {
    withstand("abandoned queries with a slow selector", None, |larch, scale| {
        let query = push_streams_for_a_slow_selector(larch, now().nanos(), 50);
        abandon(larch, RANGE, &query, scale.pick(4, 40));
        flush(larch, "large");
        abandon(larch, RANGE, &query, scale.pick(4, 40));
    });
}

#[test]
fn a_broken_request_fails_only_queries_of_its_streams() {
    withstand_with("broken", "compactor: {retention_enabled: true}", None, |larch, _| {
        push_numbered(larch, "large", "api", 5);
        push_numbered(larch, "large", "batch", 1);
        let broken =
            r#"{app="batch"} | logfmt | line_format `{{ repeat (int (print 999999 .n)) "x" }}` |= "xx""#;
        assert_eq!(delete(larch, "large", broken).status, 204);
        let ask = |query: &str| larch.request("GET", &with_query(RANGE, [("query", query)]), &LARGE, "");
        for _ in ["fresh", "stored"] {
            assert_eq!(ask(r#"{app=~"bat.*"}"#).status, 400);
            let others = ask(r#"{app=~"ap.*"}"#);
            assert!(others.status == 200 && others.body.contains("n=4"), "{others:?}");
            flush(larch, "large");
        }
    });
}
