//! Parameters, formats and errors of the endpoint, large results, and a cluster.

use larch_testkit::http::{HttpResponse, with_query};
use larch_tests::{flush_all, node, now, push_streams};
use larch_types::{Span, Timestamp};
use serde_json::{Value, json};

use super::{SQL, Server, Table, ask, check_error, start_cluster};

const SECOND: i64 = 1_000_000_000;
const ACME: [(&str, &str); 1] = [("x-scope-orgid", "acme")];

const NO_RATE_LIMITS: &str = "limits_config: {ingestion_rate_mb: 1000, ingestion_burst_size_mb: 1000,
  per_stream_rate_limit: 1GB, per_stream_rate_limit_burst: 1GB}";

/// Starts a server with two rows. Returns the time of the first; the second is a minute later.
fn start_with_rows() -> (Server, Timestamp) {
    let server = Server::start("");
    let first = Timestamp::from_millis((now().millis() / 1000 - 600) * 1000 + 125);
    let lines = [
        json!({"request_id": "r-41", "took_ms": 81.5, "note": "a, \"b\"\nç"}),
        json!({"request_id": "r-42", "details": {"address": "192.0.2.9"}}),
    ];
    let value = |number: usize| {
        json!([(first.nanos() + number as i64 * 60 * SECOND).to_string(), lines[number].to_string()])
    };
    server.push("acme", &[json!({"stream": {"app": "shop"}, "values": [value(0), value(1)]})]);
    (server, first)
}

#[test]
fn each_format_has_all_types() {
    let (server, first) = start_with_rows();
    let second = first.plus(Span::from_nanos(60 * SECOND));
    let statement =
        "SELECT timestamp, note, took_ms::float AS ms, length(request_id) AS size, has(note) AS noted
                     FROM logs ORDER BY timestamp";
    let answer = |format: &str, content_type: &str| {
        let answer = server.ask("acme", statement, &[("format", format)]);
        assert_eq!(answer.status, 200, "{answer:?}");
        assert!(answer.header("content-type").is_some_and(|got| got.contains(content_type)), "{answer:?}");
        assert!(answer.header("x-larch-time-range").is_some(), "{answer:?}");
        answer
    };

    let body = answer("json", "application/json");
    let table = Table::of(statement, &body);
    assert_eq!(table.names, ["timestamp", "note", "ms", "size", "noted"]);
    assert_eq!(table.types, ["timestamp", "text", "float", "integer", "boolean"]);
    let rows = json!([
        [first.to_string(), "a, \"b\"\nç", 81.5, 4, true],
        [second.to_string(), null, null, 4, false]
    ]);
    assert_eq!(json!(table.rows), rows);
    let body: Value = serde_json::from_str(&body.body).unwrap();
    assert!(body["status"] == "success" && body.get("warnings").is_none(), "{body}");
    assert!(body["data"]["stats"]["summary"]["execTime"].as_f64() > Some(0.0), "{body}");
    let by_get = server.larch.request("GET", &with_query(SQL, [("query", statement)]), &ACME, "");
    assert_eq!(Table::of(statement, &by_get), table);

    let lines = answer("jsonl", "json").body;
    let objects = table.rows.iter().map(|row| Value::from_iter(table.names.iter().zip(row.clone())));
    let parsed = lines.lines().map(|line| serde_json::from_str::<Value>(line).expect(line));
    assert_eq!(Vec::from_iter(parsed), Vec::from_iter(objects));
    assert_eq!(
        answer("csv", "text/csv").body.replace("\r\n", "\n"),
        format!(
            "timestamp,note,ms,size,noted\n{first},\"a, \"\"b\"\"\nç\",81.5,4,true\n{second},,,4,false\n"
        )
    );
    // `cargo xtask duckdb` reads these two with other programs.
    let arrow = answer("arrow", "arrow").bytes;
    let parquet = answer("parquet", "parquet").bytes;
    assert!(arrow.starts_with(&[255; 4]) && arrow.ends_with(&[255, 255, 255, 255, 0, 0, 0, 0]), "{arrow:?}");
    assert!(parquet.starts_with(b"PAR1") && parquet.ends_with(b"PAR1"), "{parquet:?}");

    assert_eq!(
        server.ask("nobody", "SELECT app, line FROM logs", &[("format", "csv")]).body.trim(),
        "app,line"
    );
    assert_eq!(server.table("nobody", "SELECT app, line FROM logs").names, ["app", "line"]);
    check_error(&server.ask("acme", statement, &[("format", "xml")]), 400, "parquet");
    server.larch.stop();
}

fn range_of(answer: &HttpResponse) -> (Timestamp, Timestamp) {
    let header = answer.header("x-larch-time-range").unwrap_or_else(|| panic!("no range: {answer:?}"));
    let (start, end) = header.split_once('/').expect(header);
    (start.parse().expect(header), end.parse().expect(header))
}

#[test]
fn parameters_narrow_the_range_and_fill_in_values() {
    let (server, first) = start_with_rows();
    let ids = |condition: &str, parameters: &[(&str, &str)]| {
        let statement = format!("SELECT request_id FROM logs WHERE {condition} ORDER BY timestamp");
        let answer = server.ask("acme", &statement, parameters);
        (json!(Table::of(&statement, &answer).rows.concat()), range_of(&answer))
    };
    let [early, between, late] = [-30, 30, 90].map(|seconds| first.plus(Span::from_nanos(seconds * SECOND)));
    let start = early.to_string();
    let end = late.to_string();
    let both = [("start", start.as_str()), ("end", &end)];

    let (found, (from, to)) = ids("true", &[]);
    assert_eq!((found, to.since(from).nanos() / (3600 * SECOND)), (json!(["r-41", "r-42"]), 721));
    assert_eq!(ids("true", &both), (json!(["r-41", "r-42"]), (early, late)));
    assert_eq!(ids("timestamp > now() - 1d", &both), (json!(["r-41", "r-42"]), (early, late)));
    assert_eq!(ids(&format!("timestamp >= '{between}'"), &both), (json!(["r-42"]), (between, late)));
    assert_eq!(ids(&format!("timestamp < '{between}'"), &both), (json!(["r-41"]), (early, between)));
    assert_eq!(ids("true", &[("since", "1m"), ("end", &end)]).0, json!(["r-42"]));
    assert_eq!(ids(&format!("timestamp = '{first}'"), &[]).0, json!(["r-41"]));
    assert_eq!(ids(&format!("timestamp > '{first}'"), &[]).0, json!(["r-42"]));

    assert_eq!(ids("request_id = $id", &[("$id", "r-42")]).0, json!(["r-42"]));
    assert_eq!(ids("took_ms > $least AND note <> '$least'", &[("$least", "9")]).0, json!(["r-41"]));
    assert_eq!(ids("timestamp >= $from", &[("$from", &between.to_string())]).0, json!(["r-42"]));
    check_error(&server.ask("acme", "SELECT line FROM logs WHERE request_id = $id", &[]), 400, "$id");
    check_error(&server.ask("acme", "SELECT 1", &[("start", "soon")]), 400, "start");
    check_error(&server.ask("acme", "SELECT 1", &[("pushdown", "maybe")]), 400, "pushdown");
    check_error(&server.larch.request("GET", SQL, &ACME, ""), 400, "query");
}

#[test]
fn a_mistake_gets_its_place_and_an_unknown_name_the_nearest_field() {
    let (server, _) = start_with_rows();
    for (statement, beginning) in [
        ("SELECT cout(*) FROM logs", "line 1, column 8: unknown function cout; did you mean count?"),
        ("SELECT line\nFROM lgos", "line 2, column 6: "),
        ("# ç\nSELECT 'ç', 5m,\n  details->>'ç', cout(*) FROM logs", "line 3, column 18: "),
        ("SELECT line FROM logs WHERE (app = 'shop' ORDER BY line", "line 1, column 43: "),
        ("SELECT line FROM logs WHERE app = 'shop", "line 1, column 35: "),
        ("SELECT line FROM logs WHERE line ~ '('", "line 1, column "),
        ("SELECT line FROM logs WHERE logql('{app=')", "line 1, column "),
        ("SELECT line, count(*) FROM logs GROUP BY app", "line 1, column 8: "),
        ("SELECT percentile(took_ms, 101) FROM logs", "line 1, column "),
    ] {
        let answer = server.ask("acme", statement, &[]);
        assert!(answer.status == 400 && answer.body.starts_with(beginning), "{statement}: {answer:?}");
        assert_eq!(answer.header("content-type"), Some("text/plain; charset=utf-8"));
    }
    for rows_are in ["fresh", "stored"] {
        for (statement, name, nearest) in [
            ("SELECT avg(tookms) FROM logs", "tookms", "took_ms"),
            ("SELECT line FROM logs WHERE requestid = 'r-41'", "requestid", "request_id"),
            ("SELECT details.adress FROM logs", "details.adress", "details.address"),
        ] {
            let warnings = server.table("acme", statement).warnings;
            let is_helpful =
                warnings.len() == 1 && warnings[0].contains(name) && warnings[0].contains(nearest);
            assert!(is_helpful, "{statement} on {rows_are} rows: {warnings:?}");
        }
        let table = server.table("acme", "SELECT line FROM logs WHERE request_id = 'r-99'");
        assert!(table.rows.is_empty() && table.warnings.is_empty(), "{rows_are}: {table:?}");
        server.flush();
    }
}

fn numbered(start: i64, numbers: impl Iterator<Item = i64>, line: impl Fn(i64) -> String) -> Value {
    let value = |number: i64| json!([(start + number * 1000).to_string(), line(number)]);
    json!({"stream": {"app": "shop"}, "values": Vec::from_iter(numbers.map(value))})
}

#[test]
fn only_json_is_limited_to_ten_thousand_rows() {
    let server = Server::start("");
    server.push("acme", &[numbered(now().nanos() - SECOND, 0..10_001, |number| format!("n={number}"))]);
    assert_eq!(server.table("acme", "SELECT n FROM logs WHERE n > 0").rows.len(), 10_000);
    check_error(&server.ask("acme", "SELECT n FROM logs", &[]), 400, "LIMIT");
    let answer = server.ask("acme", "SELECT n FROM logs ORDER BY timestamp", &[("format", "csv")]);
    assert!(answer.body.lines().skip(1).eq((0..10_001).map(|number| number.to_string())));
}

/// A querier returns at most 32 MB at once. Each line is returned in nine columns, which keeps the push small.
#[test]
fn a_large_scan_returns_each_row_once() {
    const ROWS: i64 = 400;
    const PADDING: usize = 10_000;
    let server = Server::start(NO_RATE_LIMITS);
    let start = now().nanos() - SECOND;
    let line =
        |number| json!({"a": {"b": {"c": {"d": format!("{number:03}{}", "x".repeat(PADDING))}}}}).to_string();
    server.push("acme", &[numbered(start, (0..ROWS).step_by(2), line)]);
    server.flush();
    server.push("acme", &[numbered(start, (1..ROWS).step_by(2), line)]);
    let columns = "line, message, a, a.b, a.b.c, field('a'), field('a.b'), field('a.b.c'), a.b.c.d";
    let select =
        format!("SELECT left(a.b.c.d, 3), octet_length(concat({columns})) > {} FROM logs", 9 * PADDING);
    // Each split of the range costs an attempt.
    let during = |nanos: i64| {
        let [first, last] = [start, start + nanos].map(Timestamp::from_nanos);
        format!("{select} WHERE timestamp BETWEEN '{first}' AND '{last}'")
    };
    let spread = during(ROWS * 1000);
    let burst = during(0);
    let mut wanted = Vec::from_iter((0..ROWS).map(|number| vec![json!(format!("{number:03}")), json!(true)]));
    let mut unsorted = server.table("acme", &spread).rows;
    unsorted.sort_by_key(|row| row[0].to_string());
    assert_eq!(unsorted, wanted);
    wanted.reverse();
    assert_eq!(server.table("acme", &format!("{spread} ORDER BY timestamp DESC")).rows, wanted);

    // These rows cannot be split by time. Their error also shows that the others were too large for one piece.
    let values = Vec::from_iter((0..ROWS).map(|number| json!([start.to_string(), line(number)])));
    server.push("burst", &[json!({"stream": {"app": "shop"}, "values": values})]);
    check_error(&server.ask("burst", &burst, &[]), 400, "a single timestamp");
}

#[test]
fn each_process_of_a_cluster_answers() {
    let nodes = [
        node("distributor", "larch-distributor", "a"),
        node("ingester", "larch-ingester", "a"),
        node("querier-1", "larch-querier", "a"),
        node("querier-2", "larch-querier", "a"),
        node("frontend", "larch-query-frontend", "a"),
        node("gateway", "larch-index-gateway", "a"),
    ];
    let cluster = start_cluster(&nodes, "auth_enabled: true");
    let start = now().nanos() - SECOND;
    let push = |numbers| {
        let stream = numbered(start, numbers, |number| format!("n={number} parity={}", number % 2));
        push_streams(cluster.node("distributor"), Some("acme"), &[stream]);
    };
    push(0..50);
    flush_all(cluster.node("ingester"));
    push(50..100);
    let statement =
        "SELECT parity, count(*) AS lines, sum(n)::int AS total FROM logs GROUP BY parity ORDER BY parity";
    for name in ["frontend", "distributor", "querier-1"] {
        let answer = ask(cluster.node(name), &ACME, statement, &[]);
        assert_eq!(
            json!(Table::of(statement, &answer).rows),
            json!([["0", 50, 2450], ["1", 50, 2500]]),
            "{name}"
        );
        range_of(&answer);
    }
    let answer =
        ask(cluster.node("ingester"), &ACME, "SELECT n FROM logs ORDER BY timestamp", &[("format", "csv")]);
    assert!(answer.body.lines().skip(1).eq((0..100).map(|number| number.to_string())), "{answer:?}");
    check_error(&ask(cluster.node("distributor"), &ACME, "SELECT cout(*)", &[]), 400, "line 1, column 8");
}
