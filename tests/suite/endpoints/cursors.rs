//! Pages of rows, and the neighbours of a row.

use larch_tests::{flush_all, json_stream, push_streams};

use super::*;

const ROWS: &str = "/larch/api/v1/rows";
const CONTEXT: &str = "/larch/api/v1/context";

impl TestServer {
    /// Sends one push. Times are seconds from now.
    fn push_lines(&self, tenant: &str, app: &str, lines: &[(i64, String)]) {
        let rows = lines.iter().map(|(second, line)| (self.now.nanos() + second * 1_000_000_000, line));
        push_streams(&self.larch, Some(tenant), &[json_stream(&json!({"app": app}), rows)]);
    }

    fn data(&self, tenant: &str, target: &str) -> Value {
        let answer = self.ask(&Case { target, headers: &[("x-scope-orgid", tenant)], ..GET });
        assert_eq!(answer.status, 200, "{target}: {}", answer.body);
        serde_json::from_str::<Value>(&answer.body).expect("JSON")["data"].take()
    }

    /// The rows of all pages after the cursor.
    fn read_pages(&self, tenant: &str, parameters: &str, cursor: &str) -> Vec<Value> {
        let mut rows = Vec::new();
        let mut cursor = cursor.to_owned();
        loop {
            let page = self.data(tenant, &format!("{ROWS}?{parameters}&cursor={cursor}"));
            rows.extend_from_slice(list(&page["rows"]));
            let Some(next) = page["next"].as_str() else { return rows };
            assert_ne!(next, cursor);
            cursor = next.to_owned();
        }
    }
}

fn list(rows: &Value) -> &[Value] {
    rows.as_array().expect("a list")
}

fn texts<'a>(rows: &'a [Value], key: &str) -> Vec<&'a str> {
    rows.iter().map(|row| row[key].as_str().expect(key)).collect()
}

fn numbered(second: i64, numbers: std::ops::Range<usize>) -> Vec<(i64, String)> {
    numbers.map(|number| (second, format!("line {number}"))).collect()
}

#[test]
fn a_page_lists_streams_and_rows() {
    let server = TestServer::start(SETTINGS);
    let target = format!(
        r#"{ROWS}?query={{app=~".+"}} | regexp "took=(?P<took>.*)"&start=@-480&direction=forward&limit=2"#
    );
    let page = server.data("acme", &target);
    let cursors = texts(list(&page["rows"]), "cursor");
    let streams = r#"[{"app":"shop","env":"prod","service_name":"shop"},{"app":"pay","env":"dev","service_name":"pay"}]"#;
    let first = r#"{"stream":0,"time":"@-480","line":"level=info order=19 took=7ms","metadata":{"detected_level":"info"},"parsed":{"took":"7ms"}"#;
    let second = r#"{"stream":1,"time":"@-300","line":"{\"user\":{\"id\":7},\"ok\":true,\"size\":\"12MB\"}","metadata":{"detected_level":"unknown","trace_id":"abc"}"#;
    let one = cursors[0];
    let two = cursors[1];
    let rows = format!(r#"[{first},"cursor":"{one}"}},{second},"cursor":"{two}"}}]"#);
    let body = |data: &str| format!("{{\"status\":\"success\",\"data\":{{{data},\"stats\":{{}}}}}}\n");
    server.check(&[
        ok(&target, &body(&format!(r#""streams":{streams},"rows":{rows},"next":"{two}""#))),
        ok(&format!(r#"{ROWS}?query={{app="none"}}"#), &body(r#""streams":[],"rows":[]"#)),
        ok(
            &format!(r#"{CONTEXT}?query={{app="none"}}&cursor={one}"#),
            &body(r#""streams":[],"before":[],"after":[]"#),
        ),
    ]);
    server.larch.stop();
}

#[test]
fn pages_through_one_timestamp_across_retries_flushes_and_restarts() {
    let mut server = TestServer::start(SETTINGS);
    let lines = numbered(-60, 0..20_000);
    lines.chunks(7000).for_each(|push| server.push_lines("acme", "burst", push));
    // The limit is lowered to 5000.
    let parameters = r#"query={app="burst"}&start=@-600&limit=100000"#;
    let mut rows = Vec::new();
    let mut cursor = String::new();
    for number in 0..4 {
        let page = server.data("acme", &format!("{ROWS}?{parameters}&direction=forward&cursor={cursor}"));
        rows.extend_from_slice(list(&page["rows"]));
        cursor = page["next"].as_str().expect("a cursor").to_owned();
        match number {
            0 => flush_all(&server.larch),
            // A retry of rows on both sides of the cursor.
            1 => server.push_lines("acme", "burst", &lines[9000..11_000]),
            2 => {
                server.larch.stop();
                server.larch =
                    ServerProcess::start(with_config(binary("larch"), server._folder.path(), SETTINGS));
                server.larch.get_until("/ready", |answer| answer.status == 200);
            }
            _ => assert!(
                server.read_pages("acme", &format!("{parameters}&direction=forward"), &cursor).is_empty()
            ),
        }
    }
    assert!(texts(&rows, "line").into_iter().eq(lines.iter().map(|(_, line)| line.as_str())));
    let mut earlier = server.read_pages("acme", parameters, texts(&rows, "cursor")[9500]);
    earlier.reverse();
    assert!(earlier == rows[..9500]);
    server.larch.stop();
}

#[test]
fn splits_shards_and_tenants_keep_the_order() {
    let server = TestServer::start(&format!(
        "{SETTINGS}querier: {{multi_tenant_queries_enabled: true}}
limits_config: {{split_queries_by_interval: 1m, tsdb_max_bytes_per_shard: 100B}}"
    ));
    for (tenant, app) in
        ["a", "b"].into_iter().flat_map(|tenant| ["w", "x", "y", "z"].map(|app| (tenant, app)))
    {
        let lines = [-200, -130, -129].into_iter().flat_map(|second| {
            (0..3).map(move |number| (second, format!("line {tenant} {app} {second} {number}")))
        });
        server.push_lines(tenant, app, &lines.collect::<Vec<_>>());
    }
    flush_all(&server.larch);
    let selector = r#"query={app=~".+"}"#;
    let all = server.read_pages("a|b", &format!("{selector}&direction=forward"), "");
    assert_eq!(all.len(), 72);
    let filtered = format!(r#"{selector} |= "line"&start=@-240&end=@-100&limit=7"#);
    let summary = &server.data("a|b", &format!("{ROWS}?{filtered}"))["stats"]["summary"];
    assert!(summary["shards"].as_u64() > Some(1), "{summary}");
    let forward = server.read_pages("a|b", &format!("{filtered}&direction=forward"), "");
    let mut backward = server.read_pages("a|b", &filtered, "");
    backward.reverse();
    assert_eq!(texts(&forward, "cursor"), texts(&all, "cursor"));
    assert_eq!(texts(&backward, "cursor"), texts(&all, "cursor"));

    // The other tenant has a stream with the same labels.
    let row = all.iter().find(|row| row["line"] == "line b x -130 0").expect("the row");
    let cursor = row["cursor"].as_str().expect("a cursor");
    let context = server.data("a|b", &format!("{CONTEXT}?{selector}&cursor={cursor}&before=2&after=3"));
    assert_eq!(texts(list(&context["before"]), "line"), ["line b x -200 1", "line b x -200 2"]);
    assert_eq!(
        texts(list(&context["after"]), "line"),
        ["line b x -130 1", "line b x -130 2", "line b x -129 0"]
    );
    server.larch.stop();
}

#[test]
fn context_has_the_neighbours_in_the_stream() {
    let server = TestServer::start(&format!(
        "{SETTINGS}limits_config: {{max_query_length: 2h, max_entries_limit_per_query: 12}}"
    ));
    let mut lines = [numbered(-9000, 0..1), numbered(-4000, 1..3), numbered(-60, 3..30)].concat();
    server.push_lines("acme", "own", &lines);
    server.push_lines("acme", "other", &numbered(-61, 100..200));
    let lines: Vec<String> = lines.drain(..).map(|(_, line)| line).collect();
    let found = server.data("acme", &format!(r#"{ROWS}?query={{app="own"}} |= "line 5" | line_format "x""#));
    let cursor = texts(list(&found["rows"]), "cursor")[0];
    let read =
        |more: &str| server.data("acme", &format!(r#"{CONTEXT}?query={{app=~".+"}}&cursor={cursor}&{more}"#));
    for is_flushed in [false, true] {
        // The first line is further away than `max_query_length`.
        for (more, before, after) in
            [("", 1..5, 6..16), ("before=1&after=99", 4..5, 6..18), ("before=0&after=0", 5..5, 6..6)]
        {
            let context = read(more);
            assert_eq!(texts(list(&context["before"]), "line"), lines[before], "{more} {is_flushed}");
            assert_eq!(texts(list(&context["after"]), "line"), lines[after], "{more} {is_flushed}");
            assert_eq!(
                (&context["row"]["line"], &context["row"]["cursor"]),
                (&json!("line 5"), &json!(cursor))
            );
            assert_eq!(context["streams"], json!([{"app": "own", "service_name": "own"}]));
            let summary = &context["stats"]["summary"];
            assert!(summary["totalLinesProcessed"].as_u64() < Some(100), "other streams are read: {summary}");
        }
        assert_eq!(
            texts(list(&read("streams=all&before=3")["before"]), "line"),
            ["line 199", "line 3", "line 4"]
        );
        flush_all(&server.larch);
    }
    server.larch.stop();
}

#[test]
fn a_page_that_exceeds_the_memory_limit_is_shortened() {
    let server = TestServer::start(&format!("{SETTINGS}querier: {{engine: {{max_memory: 64KB}}}}"));
    let lines: Vec<(i64, String)> = (-200..0).map(|second| (second, format!("{second:>1000}"))).collect();
    server.push_lines("acme", "long", &lines);
    let parameters = r#"query={app="long"}&limit=300&direction=forward"#;
    assert!(list(&server.data("acme", &format!("{ROWS}?{parameters}"))["rows"]).len() < lines.len());
    let rows = server.read_pages("acme", parameters, "");
    assert!(texts(&rows, "line").into_iter().eq(lines.iter().map(|(_, line)| line.as_str())));
    server.larch.stop();
}

#[test]
fn refuses_bad_parameters() {
    let server = TestServer::start(SETTINGS);
    let query = r#"query={app="shop"}"#;
    let page = server.data("acme", &format!("{ROWS}?{query}&limit=1"));
    let cursor = page["next"].as_str().expect("a cursor");
    let damaged = "cursor is damaged or from another version of Larch; pass it exactly as /larch/api/v1/rows returned it";
    for (path, parameters, text) in [
        (ROWS, format!("cursor={}", &cursor[1..]), damaged),
        (ROWS, "limit=0".to_owned(), "limit must be a positive value"),
        (ROWS, "direction=up".to_owned(), "invalid direction 'up'"),
        (CONTEXT, "cursor=é".to_owned(), damaged),
        (CONTEXT, "before=1".to_owned(), "cursor is missing; pass that of a row from /larch/api/v1/rows"),
        (CONTEXT, format!("cursor={cursor}&before=-1"), "before must be a number from 0 to 4294967295"),
        (CONTEXT, format!("cursor={cursor}&streams=some"), "streams must be own or all"),
    ] {
        server.check(&[bad(&format!("{path}?{query}&{parameters}"), text)]);
    }
    for target in [
        format!(r#"{ROWS}?query=rate({{app="shop"}}[1m])"#),
        format!(r#"{ROWS}?{query} |~ "(""#),
        // Longer than `max_query_length`.
        format!("{ROWS}?{query}&start=1"),
        format!(r#"{CONTEXT}?{query} |= "a"&cursor={cursor}"#),
    ] {
        server.check(&[Case { body: Body::Any, ..bad(&target, "") }]);
    }
    server.larch.stop();
}
