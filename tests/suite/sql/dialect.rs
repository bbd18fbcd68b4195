//! Statements in which a name, a join or an odd value could silently change the answer.

use larch_tests::now;
use serde_json::{Value, json};

use super::Server;

/// `a` has the requests r1 and r2, of which `b` knows r1 at the same time. `c` has a line from a clock that is ahead.
fn start() -> Server {
    let server = Server::start("");
    let time = now().nanos() - 1_000_000_000;
    let stream = |app: &str, lines: &[(i64, &str)]| {
        let values: Vec<Value> =
            lines.iter().map(|(at, line)| json!([(time + at).to_string(), line])).collect();
        json!({"stream": {"app": app}, "values": values})
    };
    let first = r#"{"id":"r1","n":-4,"ok":true,"top":1,"size":9,"labels":{"team":"x"},"ids":[12345678901234567890123]}"#;
    let streams = [
        stream("a", &[(0, first), (1, r#"{"id":"r2","n":9,"size":10}"#)]),
        stream("b", &[(0, "id=r1 error=late")]),
        stream("c", &[(300_000_000_000, "id=r3")]),
    ];
    server.push("acme", &streams);
    server
}

#[test]
fn values_of_different_types_meet() {
    let server = start();
    let gap = "FROM (SELECT timestamp - (timestamp - 2s) AS d FROM logs WHERE ok)";
    for (statement, expected) in [
        (
            format!("SELECT d, d::float, d::int, round(d), d / 4, 1 / d {gap}"),
            json!([2.0, 2.0, 2, 2.0, 0.5, 0.5]),
        ),
        (
            format!("SELECT d > 1, d > 3, d > 1s, d > '3s', d / d {gap}"),
            json!([true, false, true, false, 1.0]),
        ),
        (
            format!("SELECT max(d) > 1s, avg(d) > 3, percentile(d, 95), median(d) {gap}"),
            json!([true, false, 2.0, 2.0]),
        ),
        ("SELECT count(*) FROM logs WHERE id IN ('r2', 7) AND n IN (9, 'none')".to_owned(), json!([1])),
        ("SELECT count(*) FROM logs WHERE n NOT IN (9, 'none') AND id NOT IN ('r2')".to_owned(), json!([1])),
        (
            "SELECT count(*) FROM logs WHERE timestamp > now() - '1h' AND ok IN (true, false)".to_owned(),
            json!([1]),
        ),
        ("SELECT count(*) FROM logs WHERE NOT coalesce(ok, false)".to_owned(), json!([2])),
        ("SELECT count(*) FROM logs WHERE ok IS NOT DISTINCT FROM true".to_owned(), json!([1])),
        (
            "SELECT interval, from_unixtime(size) FROM logs WHERE ok".to_owned(),
            json!([null, "1970-01-01T00:00:09Z"]),
        ),
        (format!("SELECT coalesce(d, 0), greatest(d, 0), number(d) > 1 {gap}"), json!([2.0, 2.0, true])),
        ("SELECT count(*) FROM logs WHERE id IS NOT DISTINCT FROM false".to_owned(), json!([0])),
        ("SELECT count(*) FROM logs WHERE '' = '' OR n::float > ''".to_owned(), json!([3])),
        ("SELECT now() + INTERVAL -1 DAY < now() - 1h / 2.0, 1s < 1m".to_owned(), json!([true, true])),
        (
            "SELECT '2026-03-04 09:00' AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo'".to_owned(),
            json!(["2026-03-04T18:00:00Z"]),
        ),
    ] {
        assert_eq!(json!(server.table("acme", &statement).rows), json!([expected]), "{statement}");
    }
}

#[test]
fn habits_from_elsewhere_get_a_cure() {
    let server = start();
    for (statement, expected) in [
        ("SELECT n FROM logs EXCEPT ALL SELECT '9'", "leave out ALL"),
        ("SELECT n FROM logs INTERSECT ALL SELECT '9'", "leave out ALL"),
        ("SELECT n FROM logs WHERE x-request-id = 'r1'", "double quotes"),
        ("SELECT row_number() FROM logs", "line 1, column 8: row_number needs OVER"),
        ("SELECT n FROM logs WHERE timestamp > 1798336800", "from_unixtime"),
        ("SELECT n FROM logs WHERE timestamp > now() - 3600", "such as 1h"),
        ("SELECT n FROM logs WHERE size > 500ms", "has no unit"),
        ("SELECT avg(size) > 500ms FROM logs", "has no unit"),
        ("SELECT n FROM logs WHERE id SIMILAR TO 'r.'", "use LIKE"),
        ("SELECT time(5) FROM logs", "such as 5m"),
        ("SELECT n FROM logs WHERE id =~ 'r'", "line 1, column 29: =~ is LogQL"),
        ("SELECT n FROM logs WHERE ok && ok", "use AND"),
        ("SELECT regexp_replace(id, '(', '') FROM logs", "unclosed group"),
        ("SELECT percentile(n, 0.95) FROM logs", "such as 95"),
    ] {
        let answer = server.ask("acme", statement, &[]);
        assert!(answer.status == 400 && answer.body.contains(expected), "{statement}: {answer:?}");
    }
}

#[test]
fn answers_exactly_or_refuses() {
    let server = start();
    let other = "(SELECT id, timestamp AS t, error AS e FROM logs WHERE app = 'b') b";
    for (statement, expected) in [
        (format!("SELECT id, e FROM logs JOIN {other} USING (id) WHERE app = 'a'"), json!([["r1", "late"]])),
        (
            format!(r#"SELECT e FROM logs JOIN {other} ON timestamp = t WHERE logql('{{app="a"}}')"#),
            json!([["late"]]),
        ),
        ("SELECT ids->0, top FROM logs WHERE ok".to_owned(), json!([["12345678901234567890123", "1"]])),
        (
            "SELECT sqrt(n), ln(n - 9) FROM logs WHERE has(n) ORDER BY n".to_owned(),
            json!([[null, null], [3.0, null]]),
        ),
        (
            "SELECT 2 AS k, count(*) FROM logs WHERE ok IS NOT TRUE GROUP BY k ORDER BY k".to_owned(),
            json!([[2, 2]]),
        ),
        (
            "SELECT -1 AS k, max((id::text)), max(id || '!') FROM logs GROUP BY k".to_owned(),
            json!([[-1, "r2", "r2!"]]),
        ),
        (
            "SELECT t::timestamp AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo', '2026-03-04 09:00' AT TIME ZONE 'Asia/Tokyo',
                    '2026-03-04T09:00:00+09:00'::timestamptz AT TIME ZONE 'Asia/Tokyo'
             FROM (SELECT '2026-03-04T20:00:00Z' AS t)".to_owned(),
            json!([["2026-03-05T05:00:00Z", "2026-03-04T00:00:00Z", "2026-03-04T09:00:00Z"]]),
        ),
        ("SELECT id FROM logs WHERE app = 'c' AND timestamp < now() + 1h".to_owned(), json!([["r3"]])),
        (
            "SELECT regexp_extract(id, '\\d') AS d, count(*) FROM logs GROUP BY d ORDER BY d".to_owned(),
            json!([["1", 2], ["2", 1]]),
        ),
        ("SELECT DISTINCT ON (app) app, n * 2 FROM logs WHERE has(n) ORDER BY app, size DESC".to_owned(), json!([["a", 18]])),
        ("SELECT max(upper(id)), max(json_get(line, 'n')), count(labels.team) FROM logs WHERE line REGEXP 'r.'".to_owned(), json!([["R2", 9, 1]])),
        (
            "SELECT t AT TIME ZONE 'Asia/Tokyo', date_trunc('day', t AT TIME ZONE 'Asia/Tokyo') AT TIME ZONE 'Asia/Tokyo',
                    '2026-03-04 09:00:00'::timestamp AT TIME ZONE 'Asia/Tokyo'
             FROM (SELECT '2026-03-04T20:00:00Z'::timestamp AS t)".to_owned(),
            json!([["2026-03-05T05:00:00Z", "2026-03-04T15:00:00Z", "2026-03-04T00:00:00Z"]]),
        ),
    ] {
        assert_eq!(json!(server.table("acme", &statement).rows), expected, "{statement}");
    }
    let long = "x".repeat(100 << 10);
    for (statement, expected) in [
        (format!("SELECT id FROM logs LEFT JOIN {other} USING (id)"), "needs ON"),
        (format!("SELECT e FROM logs JOIN {other} ON id = b.id"), "id is ambiguous"),
        ("SELECT percentile(DISTINCT n, 50) FROM logs".to_owned(), "takes no DISTINCT"),
        ("SELECT id FROM logs TABLESAMPLE (1 PERCENT)".to_owned(), "FROM takes only"),
        ("SELECT message::json->>'n' FROM logs".to_owned(), "use json_get"),
        ("SELECT DISTINCT ON (1) app, id FROM logs".to_owned(), "not positions"),
        ("SELECT 2 ^ 3".to_owned(), "use power"),
        ("SELECT id FROM logs WHERE n > ALL (SELECT size FROM logs)".to_owned(), "ANY and ALL"),
        ("SELECT to_char(timestamp, 'YYYY') FROM logs".to_owned(), "strftime"),
        ("SELECT label($long) FROM logs".to_owned(), "too long"),
    ] {
        let answer = server.ask("acme", &statement, &[("$long", &long)]);
        assert!(answer.status == 400 && answer.body.contains(expected), "{statement}: {answer:?}");
    }
}
