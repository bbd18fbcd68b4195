//! Values have one order and one equality. `cargo xtask duckdb` compares many more statements with DuckDB.

use larch_tests::now;
use serde_json::{Value, json};

use super::compare::check_none;
use super::{Server, Table, check_error};

const LINES: [&str; 4] = [
    r#"{"order_id":1790000000000005000,"a":10,"b":10.0,"status":503,"ok":true,"route":"/pay","version":"1.10","due":"2026-03-10","created":"2026-03-10T06:00:00Z","ended":"2026-03-10T06:00:02.5Z"}"#,
    r#"{"order_id":1790000000000005001,"a":9,"b":2.50,"status":503.0,"ok":false,"route":"/cart","version":"1.1","due":"2026-03-01","took":1500,"price":"2.50","created":"2026-03-10T07:00:00+01:00"}"#,
    r#"{"order_id":9223372036854775807,"a":2.5,"b":1e1,"status":5.03e2,"ok":true,"version":"1.9","created":"2026-03-10T06:30:00+02:00","took":"-"}"#,
    r#"{"a":-1,"status":404,"route":"/search","created":"0001-01-01T00:00:00Z","took":20}"#,
];

fn start() -> Server {
    let server = Server::start("");
    let times = now().nanos() - 1_000_000_000..;
    let values = Vec::from_iter(LINES.iter().zip(times).map(|(line, time)| json!([time.to_string(), line])));
    let untyped = [json!([now().nanos().to_string(), "x=10 y=10.0 release=1.10 zip=00501"])];
    server.push(
        "acme",
        &[
            json!({"stream": {"app": "shop"}, "values": values}),
            json!({"stream": {"app": "old"}, "values": untyped}),
        ],
    );
    server
}

fn cases() -> Vec<(&'static str, Value)> {
    vec![
        (
            "SELECT min(route), max(route), min(due), max(a), min(a) FROM logs",
            json!([["/cart", "/search", "2026-03-01", 10, -1]]),
        ),
        (
            "SELECT min(created), max(order_id) FROM logs WHERE ok",
            json!([["2026-03-10T06:30:00+02:00", i64::MAX]]),
        ),
        ("SELECT a FROM logs WHERE order_id = 1790000000000005000", json!([["10"]])),
        ("SELECT a FROM logs WHERE order_id IN (1790000000000005001, 99999999999999999999)", json!([["9"]])),
        ("SELECT order_id - 1790000000000005000, order_id % 10 FROM logs WHERE a = 9", json!([[1, 1]])),
        ("SELECT a < b, a <> b, a = b, a <= b FROM logs WHERE a = 10", json!([[false, false, true, true]])),
        ("SELECT x < y, x <> y, release = '1.1' FROM logs WHERE app = 'old'", json!([[false, false, false]])),
        (
            "SELECT count(*) FROM logs WHERE created BETWEEN '2026-03-10 06:00:00' AND '2026-03-10 07:00:00'",
            json!([[2]]),
        ),
        ("SELECT count(*) FROM logs WHERE created = '2026-03-10 06:00'", json!([[2]])),
        ("SELECT count(*), count(DISTINCT created) FROM logs WHERE created < now()", json!([[4, 3]])),
        ("SELECT ended - created, due - '2026-03-01'::date FROM logs WHERE a = 10", json!([[2.5, 9]])),
        ("SELECT sum(ok::int), sum(a::int), count(*) FILTER (WHERE ok = 1) FROM logs", json!([[2, 20, 2]])),
        (
            "SELECT sum(order_id::bigint), sum(order_id) FROM logs",
            json!([["12803372036854785808", "12803372036854785808"]]),
        ),
        ("SELECT status FROM logs WHERE a = 10 UNION SELECT status FROM logs WHERE a = 9", json!([["503"]])),
        ("SELECT status FROM logs WHERE has(a) EXCEPT SELECT 503", json!([["404"]])),
        (
            "SELECT status, count(*) FROM logs WHERE has(a) GROUP BY status ORDER BY 1",
            json!([["404", 1], ["5.03e2", 3]]),
        ),
        ("SELECT count(*) FROM logs WHERE status = '503'", json!([[3]])),
        (
            "SELECT max(took), min(zip), count(*) FILTER (WHERE took > a) FROM logs",
            json!([[1500, "00501", 2]]),
        ),
        ("SELECT count(*) FROM logs WHERE created >= '2026-03' AND created > '2026/3/10 5:00'", json!([[2]])),
        ("SELECT count(*) FROM logs l JOIN logs r ON l.price = r.a", json!([[1]])),
        ("SELECT count(*) FROM logs WHERE y IN (SELECT number(y) FROM logs)", json!([[1]])),
        ("SELECT ALL (a) FROM logs WHERE a = 9", json!([["9"]])),
        (
            "SELECT * FROM (SELECT status, count(*) FROM logs GROUP BY 1) WHERE status = 404",
            json!([["404", 1]]),
        ),
        ("SELECT count(*) FROM logs l JOIN logs r ON l.a = r.b", json!([[3]])),
        ("SELECT count(*) FROM logs WHERE a IN (SELECT max(b) FROM logs)", json!([[1]])),
        (
            "SELECT count(*) FROM logs l WHERE a > (SELECT avg(a) FROM logs r WHERE r.status = l.status)",
            json!([[2]]),
        ),
        (
            "SELECT extract(epoch FROM ended - created), ended - created > 2s, -a, abs(-order_id) FROM logs WHERE a = 10",
            json!([[2.5, true, -10, 1_790_000_000_000_005_000_i64]]),
        ),
        (
            r"SELECT 'C:\Users' LIKE 'c:\u%', 'a%' LIKE 'a\%' ESCAPE '\', 'ab' LIKE 'a\%' ESCAPE '\'",
            json!([[true, true, false]]),
        ),
        (
            "SELECT length(a), length(app), length(json_get('[[1,22]]', '0')), '0x1000'::int, 0x10 FROM logs WHERE a = 10",
            json!([[2, 4, 2, 4096, 16]]),
        ),
        ("SELECT count(*) FROM logs WHERE timestamp BETWEEN '0001-01-01' AND '9999-12-31'", json!([[5]])),
        (
            r"SELECT regexp_replace(route, '/(p)', '$5\1'), to_timestamp(order_id) FROM logs WHERE a = 10",
            json!([["$5pay", null]]),
        ),
        // Texts stay texts, also if they look like numbers.
        (
            "SELECT count(DISTINCT version), max(version), count(*) FILTER (WHERE version = '1.1') FROM logs",
            json!([[3, "1.9", 1]]),
        ),
        ("SELECT t FROM (SELECT a::text AS t FROM logs WHERE a > 5) ORDER BY t", json!([["10"], ["9"]])),
    ]
}

#[test]
fn answers_as_for_typed_columns() {
    let server = start();
    let mut problems = Vec::new();
    for place in ["fresh", "stored"] {
        for (statement, expected) in cases() {
            for pushdown in ["true", "false"] {
                let answer = server.ask("acme", statement, &[("pushdown", pushdown)]);
                if answer.status != 200 || json!(Table::of(statement, &answer).rows) != expected {
                    problems.push(format!(
                        "{place}, pushdown={pushdown}: {statement}\n{expected}\n{}",
                        answer.body
                    ));
                }
            }
        }
        server.flush();
    }
    check_none(&problems);
}

#[test]
fn refuses_or_warns_where_it_has_no_exact_answer() {
    let server = start();
    for (statement, expected) in [
        ("SELECT order_id::bigint + 1 FROM logs", "more than 64 bits"),
        ("SELECT round(order_id) FROM logs", "would lose digits"),
        ("SELECT true UNION ALL SELECT a FROM logs", "cast them to one type"),
        ("SELECT due + 1 FROM logs", "such as 1d"),
        ("SELECT a - b > 1s FROM logs", "has no unit"),
        ("SELECT substr(route, -2) FROM logs", "use right()"),
        ("SELECT exp(a * 100) FROM logs", "JSON cannot hold"),
    ] {
        check_error(&server.ask("acme", statement, &[]), 400, expected);
    }
    for (statement, expected) in [
        ("SELECT version FROM logs ORDER BY version", "sorted as texts"),
        ("SELECT max(version) FROM logs", "sorted as texts"),
        ("SELECT avg(created) FROM logs", "no numbers"),
        (r"SELECT a FROM logs WHERE route LIKE '%\_%'", "add ESCAPE"),
        ("SELECT median(route) FROM logs", "no numbers"),
    ] {
        let warnings = server.table("acme", statement).warnings;
        assert!(matches!(&warnings[..], [only] if only.contains(expected)), "{statement}: {warnings:?}");
    }
    assert_eq!(
        server.table("acme", "SELECT max(number(version)), avg(a), max(route) FROM logs").warnings,
        [""; 0]
    );
    let bounded =
        server.ask("acme", "SELECT count(*) FROM logs WHERE version > $least", &[("$least", "1.100")]);
    assert_eq!(Table::of("a parameter", &bounded).rows, [[1]]);
}

#[test]
fn the_index_finds_other_spellings_of_an_id() {
    let server = Server::start("");
    for (number, spelling) in ["1234500", "1234500.0", "1.2345E6", "1.234500e+06"].into_iter().enumerate() {
        let tenant = format!("tenant-{number}");
        let line = format!(r#"{{"id":{spelling}}}"#);
        server.push(
            &tenant,
            &[json!({"stream": {"app": "shop"}, "values": [[now().nanos().to_string(), line]]})],
        );
        server.flush();
        assert_eq!(server.table(&tenant, "SELECT id FROM logs WHERE id = '1234500'").rows, [[spelling]]);
    }
}

#[test]
fn files_keep_late_digits_and_have_warnings() {
    let server = start();
    // More rows than decide the type of a column, and then a large integer.
    let list = Vec::from_iter((0..120).map(|number| format!("({number})"))).join(", ");
    let statement = format!(
        "WITH t(n) AS (VALUES {list}) SELECT number(CASE WHEN a.n + b.n = 238 THEN 1790000000000005001 ELSE 7 END)
         FROM t a, t b ORDER BY a.n, b.n"
    );
    let ask = |statement: &str, format| server.ask("acme", statement, &[("format", format)]);
    assert!(ask(&statement, "csv").body.ends_with("\n7\n1790000000000005001\n"));
    check_error(&ask(&statement, "parquet"), 400, "but then has 1790000000000005001");
    let sorted = ask("SELECT max(version) FROM logs", "csv");
    assert!(sorted.head.contains("x-larch-warning: note: numbers in quotes"), "{sorted:?}");
}

#[test]
fn queriers_get_filters_on_keys_and_no_number_meets_a_time() {
    let server = start();
    let plan =
        server.table("acme", "EXPLAIN SELECT app, count(*) FROM logs GROUP BY app HAVING app = 'shop'");
    assert!(json!(plan.rows).to_string().contains("keep rows where app is 'shop'"), "{plan:?}");
    let answer = server.ask("acme", "SELECT a FROM logs WHERE timestamp > $from", &[("$from", "1700000000")]);
    check_error(&answer, 400, "from_unixtime");
}
