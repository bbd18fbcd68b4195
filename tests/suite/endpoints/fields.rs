//! Fields and their top values.

use larch_tests::{flush_all, push_streams};

use super::*;

const PATH: &str = "/larch/api/v1/fields";

/// Parameters, the numbers of rows, and the fields.
const ANSWERS: [(&str, &str, &str); 6] = [
    (r#"query={app="none"}"#, r#""rows":0"#, ""),
    (
        r#"query={app=~".+"}&field=app&field=user_id&field=trace_id&limit=1"#,
        r#""rows":5"#,
        r#"{"name":"app","type":"string","sources":["stream"],"rows":5,"cardinality":2,"maxError":0,"values":[{"value":"shop","rows":3}]},{"name":"trace_id","type":"string","sources":["metadata"],"rows":1,"cardinality":1,"maxError":0,"values":[{"value":"abc","rows":1}]},{"name":"user_id","type":"int","sources":["json"],"jsonPath":["user","id"],"rows":1,"cardinality":1,"maxError":0,"values":[{"value":"7","rows":1}]}"#,
    ),
    (
        r#"query={app="shop"} != "5ms" | logfmt | order > 18&field=took"#,
        r#""rows":1"#,
        r#"{"name":"took","type":"duration","sources":["logfmt"],"rows":1,"cardinality":1,"maxError":0,"values":[{"value":"7ms","rows":1}]}"#,
    ),
    (
        r#"query={app="shop"} | detected_level="error"&field=order"#,
        r#""rows":1"#,
        r#"{"name":"order","type":"int","sources":["logfmt"],"rows":1,"cardinality":1,"maxError":0,"values":[{"value":"18","rows":1}]}"#,
    ),
    (
        r#"query={app="shop"}&field_limit=1"#,
        r#""rows":3"#,
        r#"{"name":"app","type":"string","sources":["stream"],"rows":3,"cardinality":1,"maxError":0,"values":[{"value":"shop","rows":3}]}"#,
    ),
    (
        r#"query={app=~".+"}&field=env&start=@-540&baseline_start=@-600&baseline_end=@-540"#,
        r#""rows":4,"baselineRows":1"#,
        r#"{"name":"env","type":"string","sources":["stream"],"rows":4,"cardinality":2,"maxError":0,"baselineRows":1,"baselineMaxError":0,"values":[{"value":"dev","rows":2,"baselineRows":0},{"value":"prod","rows":2,"baselineRows":1}]}"#,
    ),
];

#[track_caller]
fn check_answers(server: &TestServer) {
    for (parameters, rows, fields) in ANSWERS {
        let data = format!(r#"{{"incomplete":false,{rows},"fields":[{fields}],"stats":{{}}}}"#);
        let body = format!("{{\"status\":\"success\",\"data\":{data}}}\n");
        server.check(&[ok(&format!("{PATH}?{parameters}"), &body)]);
    }
}

#[test]
fn counts_fresh_rows_stored_rows_and_copies_alike() {
    let server = TestServer::start(SETTINGS);
    check_answers(&server);
    flush_all(&server.larch);
    check_answers(&server);
    let copies = time_marks_resolved(&streams().to_string(), server.now);
    let copies: Vec<Value> = serde_json::from_str(&copies).expect(&copies);
    push_streams(&server.larch, Some("acme"), &copies);
    check_answers(&server);
    server.larch.stop();
}

#[test]
fn refuses_bad_parameters() {
    let server = TestServer::start(SETTINGS);
    let baseline = "a baseline needs baseline_start and a later baseline_end";
    let names: Vec<String> = (0..1001).map(|number| format!("field={number}")).collect();
    let names = names.join("&");
    for (parameters, text) in [
        ("limit=0", "limit must be a number from 1 to 100"),
        ("limit=101", "limit must be a number from 1 to 100"),
        ("field_limit=x", "field_limit must be a number from 1 to 1000"),
        (names.as_str(), "field has more than 1000 names"),
        ("start=2&end=1", "end timestamp must not be before or equal to start time"),
        ("baseline_start=1", baseline),
        ("baseline_start=2&baseline_end=2", baseline),
        (
            "baseline_start=1&baseline_end=x",
            r#"could not parse 'baseline_end' parameter: strconv.ParseInt: parsing "x": invalid syntax"#,
        ),
    ] {
        server.check(&[bad(&format!(r#"{PATH}?query={{app="shop"}}&{parameters}"#), text)]);
    }
    for parameters in [
        "query=",
        r#"query=rate({app="shop"}[1m])"#,
        r#"query={app="shop"} |~ "(""#,
        // Longer than `max_query_length`.
        r#"query={app="shop"}&baseline_start=1&baseline_end=@-60"#,
    ] {
        server.check(&[Case { body: Body::Any, ..bad(&format!("{PATH}?{parameters}"), "") }]);
    }
    server.larch.stop();
}
