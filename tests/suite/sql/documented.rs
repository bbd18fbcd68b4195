//! The statements, functions and rules of docs/sql.md.

use std::collections::BTreeSet;

use larch_tests::now;
use regex::Regex;
use serde_json::{Value, json};

use super::Server;
use super::compare::{check_none, is_same, rows_of};

const PAGE: &str = include_str!("../../../docs/sql.md");

/// Expressions over the row with `n = 1`, and their values as JSON.
const SCALARS: [(&str, &str); 78] = [
    ("abs(-n)", "1"),
    ("ceil(details.took_ms)", "1082"),
    ("exp(n - 1)", "1"),
    ("floor(details.took_ms)", "1081"),
    ("ln(n)", "0"),
    ("log10(n * 100)", "2"),
    ("log2(n * 8)", "3"),
    ("number(route)", "null"),
    ("power(n + 1, 3)", "8"),
    ("round(details.took_ms / 1000, 2)", "1.08"),
    ("sqrt(n * 9)", "3"),
    ("trunc(details.took_ms)", "1081"),
    ("concat(request_id, '/', n)", r#""r-41/1""#),
    ("concat_ws('/', request_id, n)", r#""r-41/1""#),
    ("contains(route, 'sign')", "true"),
    ("ends_with(route, '-in')", "true"),
    ("left(route, 4)", r#""POST""#),
    ("length(city)", "4"),
    ("lower(level)", r#""warning""#),
    ("ltrim(request_id, 'r-')", r#""41""#),
    ("octet_length(city)", "5"),
    (r"regexp_extract(request_id, 'r-(\d+)')", r#""41""#),
    (r"regexp_extract(request_id, '-\d')", r#""-4""#),
    ("regexp_like(route, '^POST')", "true"),
    (r"regexp_replace(request_id, '\d+', 'N')", r#""r-N""#),
    ("replace(route, 'POST', 'GET')", r#""GET /sign-in""#),
    ("right(route, 2)", r#""in""#),
    ("rtrim(request_id, '1')", r#""r-4""#),
    ("split_part(route, ' ', 2)", r#""/sign-in""#),
    ("starts_with(route, 'GET')", "false"),
    ("strpos(route, '/')", "6"),
    ("substr(route, 7, 4)", r#""sign""#),
    ("trim(concat(' ', n, ' '))", r#""1""#),
    ("upper(request_id)", r#""R-41""#),
    ("current_date() <= now()", "true"),
    ("date_bin(1h, to_timestamp(field('timestamp')))", r#""2026-03-04T05:00:00Z""#),
    ("date_part('hour', to_timestamp(field('timestamp')))", "5"),
    ("EXTRACT(minute FROM to_timestamp(field('timestamp')))", "6"),
    ("date_trunc('day', to_timestamp(field('timestamp')))", r#""2026-03-04T00:00:00Z""#),
    ("from_unixtime(n::int)", r#""1970-01-01T00:00:01Z""#),
    ("time(5m) = date_bin(INTERVAL '5 minutes', timestamp)", "true"),
    ("to_char(to_timestamp(field('timestamp')), '%H:%M')", r#""05:06""#),
    ("to_unixtime(to_timestamp('1970-01-01T00:01:00Z'))", "60"),
    ("(timestamp + 1h30m + 500ms) - timestamp", "5400.5"),
    ("coalesce(exception, route)", r#""POST /sign-in""#),
    ("greatest(n::float, 3)", "3"),
    ("least(n::float, 3)", "1"),
    ("has(exception)", "false"),
    ("json_get(details, 'address')", r#""192.0.2.9""#),
    ("json_get(labels, 'job')", r#""label""#),
    ("json_get(metadata, 'job')", r#""metadata""#),
    ("nullif(n, '1')", "null"),
    ("job", r#""label""#),
    ("label('job')", r#""label""#),
    ("meta('job')", r#""metadata""#),
    ("field('job')", r#""field""#),
    ("pod", r#""metadata""#),
    ("k8s.pod", r#""web-1""#),
    ("http.status", r#""500""#),
    (r#""x-request-id""#, r#""x-1""#),
    ("Route", "null"),
    ("frames", r#""[{\"file\":\"a.py\"}]""#),
    ("frames->0->>'file'", r#""a.py""#),
    ("user_id = '9007199254740992'", "false"),
    ("sensitive = 'true' AND sensitive = true AND sensitive", "true"),
    ("route::int", "null"),
    ("route > 5", "null"),
    ("CAST(details.took_ms AS float)", "1081.5"),
    ("n::int / 2", "0.5"),
    ("n::int / 0", "null"),
    ("message LIKE '%REFUSED'", "true"),
    ("message ~ 'sign'", "false"),
    ("message ~* 'sign'", "true"),
    ("message !~ 'sign' /* a comment */", "true"),
    ("@Timestamp = timestamp AND @t = timestamp", "true"),
    ("concat(@l, @Level)", r#""WARNINGWARNING""#),
    ("@m = message AND @Message = message", "true"),
    ("coalesce(@x, @Exception)", "null"),
];

/// Over the values 1, 2, 3 and 10 of `n`.
const AGGREGATES: [(&str, &str); 21] = [
    ("approx_distinct(n)", "4"),
    ("avg(n)", "4"),
    ("bool_and(n > 1)", "false"),
    ("bool_or(n > 1)", "true"),
    ("count(n)", "4"),
    ("first_value(n ORDER BY timestamp)", r#""1""#),
    ("last_value(n ORDER BY timestamp)", r#""10""#),
    ("max(n)", "10"),
    ("max(n::text)", r#""3""#),
    ("max(route)", r#""POST /sign-in""#),
    ("median(n)", "2.5"),
    ("min(n)", "1"),
    ("percentile(n, 0)", "1"),
    ("percentile(n, 50)", "3"),
    ("percentile(n, 100)", "10"),
    ("stddev(n)", "4.08248290463863"),
    ("stddev_pop(n)", "3.5355339059327378"),
    ("string_agg(n, ',' ORDER BY timestamp)", r#""1,2,3,10""#),
    ("sum(n)", "16"),
    ("var(n)", "16.666666666666668"),
    ("var_pop(n)", "12.5"),
];

/// In the row with `n = 10`.
const WINDOWS: [(&str, &str); 10] = [
    ("cume_dist() OVER (ORDER BY n)", "1"),
    ("dense_rank() OVER (ORDER BY n)", "4"),
    ("lag(n) OVER (ORDER BY n)", r#""3""#),
    ("lead(n) OVER (ORDER BY n DESC)", r#""3""#),
    ("nth_value(n, 2) OVER (ORDER BY n)", r#""2""#),
    ("ntile(2) OVER (ORDER BY n)", "2"),
    ("percent_rank() OVER (ORDER BY n)", "1"),
    ("rank() OVER (ORDER BY n)", "4"),
    ("row_number() OVER (ORDER BY n)", "4"),
    ("sum(n) OVER (ORDER BY n)", "16"),
];

const LOGQL: &str = r#"logql('{service_name="accounts"} |= "refused"')"#;

/// Each example of the page finds something in these rows.
fn start_with_rows() -> Server {
    let server = Server::start("");
    let start = now().nanos() - 1_000_000_000;
    let value =
        |n: i64, line: &Value, metadata: Value| json!([(start + n).to_string(), line.to_string(), metadata]);
    let sign_in = |n: i64| {
        let line = json!({
            "timestamp": "2026-03-04T05:06:07.890Z", "level": "WARNING", "message": "Sign-in refused",
            "request_id": "r-41", "route": "POST /sign-in", "details": {"address": "192.0.2.9", "took_ms": 1081.5},
            "n": n, "city": "Köln", "job": "field", "pod": "field", "http.status": 500, "x-request-id": "x-1",
            "frames": [{"file": "a.py"}], "user_id": 9_007_199_254_740_993_u64, "sensitive": true,
        });
        value(n, &line, json!({"job": "metadata", "pod": "metadata", "k8s_pod": "web-1"}))
    };
    let failed =
        json!({"level": "ERROR", "message": "Card refused", "request_id": "r-41", "route": "POST /pay"});
    let fault = json!({"level": "error", "message": "failed", "flowId": "f-19", "faultKind": "Timeout"});
    let faults = Vec::from_iter((0..30).map(|n| value(n, &fault, json!({}))));
    let streams = [
        json!({"stream": {"service_name": "accounts", "job": "label"}, "values": ([1, 2, 3, 10].map(sign_in))}),
        json!({"stream": {"service_name": "billing"}, "values": [value(20, &failed, json!({}))]}),
        json!({"stream": {"service_name": "api"}, "values": faults}),
    ];
    server.push("acme", &streams);
    server
}

#[test]
fn each_example_finds_rows() {
    let server = start_with_rows();
    let blocks = PAGE.split("```sql\n").skip(1).filter_map(|rest| rest.split("```").next());
    let statements: Vec<&str> = blocks
        .flat_map(|block| block.split_inclusive(";\n"))
        .filter(|text| !text.trim().is_empty())
        .collect();
    assert!(statements.len() > 10, "{statements:?}");
    let mut problems = Vec::new();
    for statement in statements {
        let answer = server.ask("acme", statement, &[]);
        if answer.status != 200 || answer.body.contains(r#""rows":[]"#) {
            problems.push(format!("{statement}    {} {}", answer.status, answer.body));
        }
    }
    check_none(&problems);
}

#[test]
fn each_function_gives_its_value() {
    let server = start_with_rows();
    let mut problems = Vec::new();
    let lists = [(&SCALARS[..], "AND n = 1"), (&AGGREGATES, ""), (&WINDOWS, "ORDER BY n DESC")];
    for (cases, rest) in lists {
        let columns = cases.iter().enumerate().map(|(number, (call, _))| format!("{call} AS c{number}"));
        let statement =
            format!("SELECT {} FROM logs WHERE {LOGQL} {rest}", Vec::from_iter(columns).join(",\n"));
        let rows = rows_of(&server.table("acme", &statement));
        for ((call, wanted), got) in cases.iter().zip(&rows[0]) {
            if !is_same(got, &serde_json::from_str(wanted).expect(wanted)) {
                problems.push(format!("{call} is {got}, not {wanted}"));
            }
        }
    }
    check_none(&problems);
}

#[test]
fn each_documented_function_has_a_case() {
    let names = |pattern: &str, text: &str| -> BTreeSet<String> {
        Regex::new(pattern).expect("a pattern").captures_iter(text).map(|found| found[1].to_owned()).collect()
    };
    let table = PAGE.split("| kind | functions |").nth(1).and_then(|rest| rest.split("\n\n").next());
    let documented = names(r"`(\w+)`", table.expect("the table of functions"));
    let calls: Vec<&str> = SCALARS.iter().chain(&AGGREGATES).chain(&WINDOWS).map(|case| case.0).collect();
    assert_eq!(documented, names(r"\b([a-z]\w+)\(", &format!("{} {LOGQL}", calls.join(" "))));
}

#[test]
fn numbers_are_sorted_before_texts_and_null_is_last() {
    let server = Server::start("");
    let start = now().nanos() - 1_000_000_000;
    let lines = ["status=b", "status=10", "other=1", "status=9", "status=-1.5", "status=a"];
    let values =
        Vec::from_iter(lines.iter().zip(start..).map(|(line, time)| json!([time.to_string(), line])));
    server.push("acme", &[json!({"stream": {"app": "shop"}, "values": values})]);
    let sorted = |direction: &str| {
        json!(
            server
                .table("acme", &format!("SELECT status FROM logs ORDER BY status {direction}"))
                .rows
                .concat()
        )
    };
    assert_eq!(sorted("ASC"), json!(["-1.5", "9", "10", "a", "b", null]));
    assert_eq!(sorted("DESC"), json!(["b", "a", "10", "9", "-1.5", null]));
}
