//! Delete requests through the API of a running server: hidden at once, listed, and shown again when cancelled.

use larch_testkit::http::with_query;
use larch_testkit::process::ServerProcess;
use larch_tests::{binary, lines_in, now, push_rows, push_streams};
use serde_json::{Value, json};

const DELETE: &str = "/loki/api/v1/delete";

/// Number of lines that a log query and a metric query find.
fn lines(larch: &ServerProcess) -> (usize, Option<String>) {
    let path = with_query("/loki/api/v1/query_range", [("query", r#"{app="shop"}"#), ("limit", "1000")]);
    let found = lines_in(&larch.get(&path)).len();
    let path = with_query("/loki/api/v1/query", [("query", r#"sum(count_over_time({app="shop"}[1h]))"#)]);
    let answer: Value = serde_json::from_str(&larch.get(&path).body).expect("JSON");
    (found, answer["data"]["result"][0]["value"][1].as_str().map(str::to_owned))
}

/// Puts a report next to each request below the folder.
fn write_reports(folder: &std::path::Path, report: &str) {
    for path in std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path()) {
        if path.is_dir() {
            write_reports(&path, report);
        } else if path.ends_with("request") {
            std::fs::write(path.with_file_name("report"), report).expect("write a report");
        }
    }
}

fn start_server(folder: &std::path::Path) -> ServerProcess {
    let mut command = binary("larch");
    command.current_dir(folder).env_clear();
    command.args(["-server.http-listen-port=0", "-ingester.wal.disk-full-threshold=0"]);
    command.args(["-compactor.retention-enabled=true", "-compactor.delete-request-cancel-period=24h"]);
    ServerProcess::start_ready(command)
}

/// Checks the users that the fields list, and the number of their lines in fields and patterns.
#[track_caller]
fn check_fields_and_patterns(larch: &ServerProcess, users: &[&str], rows_each: u64) {
    let get = |path: &str| -> Value {
        let body = larch.get(&with_query(path, [("query", r#"{app="shop"}"#), ("field", "user")])).body;
        serde_json::from_str(&body).expect(&body)
    };
    let fields = get("/larch/api/v1/fields");
    let rows = rows_each * users.len() as u64;
    let values: Vec<Value> = users.iter().map(|user| json!({"value": user, "rows": rows_each})).collect();
    assert_eq!(fields["data"]["rows"], rows, "{fields}");
    assert_eq!(fields["data"]["fields"][0]["values"], json!(values), "{fields}");
    let mut found = Vec::new();
    for pattern in get("/loki/api/v1/patterns")["data"].as_array().expect("patterns") {
        let samples = pattern["samples"].as_array().expect("samples");
        let rows: u64 = samples.iter().filter_map(|sample| sample[1].as_u64()).sum();
        found.push((pattern["pattern"].clone(), rows));
    }
    let want = |user: &&str| (json!(format!("<_>order was paid by {user}<_>")), rows_each);
    assert_eq!(found, users.iter().map(want).collect::<Vec<_>>());
}

#[test]
fn deleted_lines_have_no_fields_and_no_patterns() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start_server(folder.path());
    let time = now().nanos() - 60_000_000_000;
    let push = |from: i64| {
        let mut values = Vec::new();
        for n in from..from + 80 {
            let user = if n % 2 == 0 { "ann" } else { "bob" };
            let line = json!({"msg": format!("order was paid by {user}"), "user": user});
            values.push(json!([(time + n).to_string(), line.to_string()]));
        }
        let streams = [json!({"stream": {"app": "shop"}, "values": values})];
        push_streams(&larch, None, &streams);
    };
    // Half of the lines are stored, the others are in memory.
    push(0);
    assert_eq!(larch.request("POST", "/flush/tenant", &[], "").status, 204);
    push(80);
    check_fields_and_patterns(&larch, &["ann", "bob"], 80);

    let query = r#"{app="shop"} |= "bob""#;
    let start = (time / 1_000_000_000 - 1).to_string();
    let created = larch.request("POST", &with_query(DELETE, [("query", query), ("start", &start)]), &[], "");
    assert_eq!(created.status, 204, "{}", created.body);
    check_fields_and_patterns(&larch, &["ann"], 80);
    larch.stop();
}

#[test]
fn deleted_lines_are_hidden_at_once_and_come_back() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start_server(folder.path());
    let time = now().nanos() - 60_000_000_000;
    let push = |from: i64| {
        let rows = (from..from + 20).map(|n| (time + n, format!("order of user-{}", n % 4)));
        push_rows(&larch, None, &json!({"app": "shop"}), rows);
    };
    // Half of the lines are stored, the others are in memory.
    push(0);
    assert_eq!(larch.request("POST", "/flush/tenant", &[], "").status, 204);
    push(20);
    assert_eq!(lines(&larch), (40, Some("40".to_owned())));

    let start = (time / 1_000_000_000 - 1).to_string();
    let query = r#"{app="shop"} |= "user-3""#;
    let created = larch.request("POST", &with_query(DELETE, [("query", query), ("start", &start)]), &[], "");
    assert_eq!(created.status, 204, "{}", created.body);
    let id = created.header("x-delete-request-id").expect("an id").to_owned();
    assert_eq!(lines(&larch), (30, Some("30".to_owned())));
    push(40);
    assert_eq!(lines(&larch), (45, Some("45".to_owned())), "new lines of the time range match, too");

    let listed: Value = serde_json::from_str(&larch.get(DELETE).body).expect("JSON");
    assert_eq!((&listed[0]["request_id"], &listed[0]["status"]), (&json!(id), &json!("received")));
    assert_eq!(
        (&listed[0]["query"], &listed[0]["start_time"]),
        (&json!(query), &json!(time / 1_000_000_000 - 1))
    );
    let cancel = |id: &str| larch.request("DELETE", &with_query(DELETE, [("request_id", id)]), &[], "");
    let unknown = cancel("00000000");
    assert_eq!(
        (unknown.status, unknown.body.as_str()),
        (404, "could not find delete request with given id\n")
    );
    assert_eq!(cancel(&id).status, 204);
    assert_eq!(lines(&larch), (60, Some("60".to_owned())));
    assert_eq!(larch.get(DELETE).body, "[]");

    // Processing takes days, so the test writes the report.
    let created = larch.request("POST", &with_query(DELETE, [("query", query), ("start", &start)]), &[], "");
    let id = created.header("x-delete-request-id").expect("an id");
    let report = r#"{"version":1,"segments_rewritten":0,"rows_removed":0,"finished_ns":1,"checksum":""}"#;
    write_reports(folder.path(), report);
    for (force, status) in [("", 400), ("true", 400), ("processed", 204)] {
        let answer =
            larch.request("DELETE", &with_query(DELETE, [("request_id", id), ("force", force)]), &[], "");
        assert_eq!(answer.status, status, "force={force}: {}", answer.body);
    }
    assert_eq!(lines(&larch).0, 60);
    larch.stop();
}
