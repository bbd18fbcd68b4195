//! `explain=true` reports how a query ran, in the API and on the command line.

use larch_testkit::http::with_query;
use larch_testkit::process::ServerProcess;
use larch_tests::{binary, now, push_rows};
use serde_json::{Value, json};

const LINES: &str = r#"{app="shop"} |= "order""#;
const NOWHERE: &str = r#"{app="shop"} |= "zzqqxx-not-there""#;
const COUNT: &str = r#"sum(count_over_time({app="shop"} |= "order" [5m]))"#;

fn json_of(text: &str) -> Value {
    serde_json::from_str(text).expect(text)
}

/// Returns the pieces of a query, without estimates.
#[track_caller]
fn pieces(explain: &Value) -> Vec<Value> {
    let pieces = explain["pieces"].as_array().expect("pieces");
    pieces.iter().filter(|piece| piece["question"] != "estimate").cloned().collect()
}

#[track_caller]
fn explained(larch: &ServerProcess, query: &str) -> (Value, Vec<Value>) {
    let answer = larch.get(&with_query("/loki/api/v1/query_range", [("query", query), ("explain", "true")]));
    assert_eq!(answer.status, 200, "{}", answer.body);
    let data = json_of(&answer.body)["data"].clone();
    let pieces = pieces(&data["explain"]);
    (data, pieces)
}

/// Sums a number over all pieces.
fn sum(pieces: &[Value], group: &str, name: &str) -> u64 {
    let figure = |piece: &Value| piece[group][name].as_u64().expect("a figure");
    pieces.iter().map(figure).sum()
}

fn larchctl(arguments: &[&str]) -> (bool, String, String) {
    let output = binary("larchctl").args(arguments).output().expect("it runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.success(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn queries_are_explained_and_asked_from_the_command_line() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = binary("larch");
    command.current_dir(folder.path()).env_clear();
    command.args(["-server.http-listen-port=0", "-ingester.wal.disk-full-threshold=0"]);
    let larch = ServerProcess::start_ready(command);
    let time = now().nanos() - 1_000_000_000;
    let rows = (0..20).map(|n| (time + n, format!("order {n} accepted")));
    push_rows(&larch, None, &json!({"app": "shop"}), rows);

    // The ingester has the rows.
    let (data, of_rows) = explained(&larch, LINES);
    assert_eq!(data["result"][0]["values"].as_array().map(Vec::len), Some(20));
    assert!(of_rows.iter().all(|piece| piece["path"] == "columns"), "{of_rows:?}");
    assert_eq!((sum(&of_rows, "ingesters", "rows"), sum(&of_rows, "plan", "planned")), (20, 0));
    assert!(sum(&of_rows, "ingesters", "asked") > 0);

    // The rows are stored.
    assert_eq!(larch.request("POST", "/flush/tenant", &[], "").status, 204);
    let (_, stored) = explained(&larch, LINES);
    assert_eq!((sum(&stored, "ingesters", "rows"), sum(&stored, "rows", "after_filters")), (0, 20));
    assert_eq!((sum(&stored, "plan", "planned"), sum(&stored, "read", "chunks")), (1, 1));
    assert!(sum(&stored, "read", "pages") >= 2 && sum(&stored, "read", "bytes") > 0);
    let (_, nowhere) = explained(&larch, NOWHERE);
    assert_eq!((sum(&nowhere, "plan", "skipped_by_filters"), sum(&nowhere, "plan", "planned")), (1, 0));
    let (_, others) = explained(&larch, r#"{app="nobody"}"#);
    assert_eq!((sum(&others, "plan", "segments"), sum(&others, "plan", "planned")), (0, 0), "by its labels");
    let (_, counted) = explained(&larch, COUNT);
    assert!(counted.iter().all(|piece| piece["path"] == "columns"), "{counted:?}");
    let why = counted[0]["why_not_faster"].to_string();
    assert!(why.contains("histograms: the query needs more than"), "{why}");

    // Without `explain`, the response has no explanation.
    let plain = larch.get(&with_query("/loki/api/v1/query_range", [("query", LINES)]));
    assert!(json_of(&plain.body)["data"].get("explain").is_none());

    let address = larch.address().to_string();
    let (is_good, text, _) = larchctl(&["explain", "--addr", &address, NOWHERE, "-o", "jsonl"]);
    assert!(is_good);
    assert_eq!(
        sum(
            &pieces(&json!({"pieces": Vec::from_iter(text.lines().map(json_of))})),
            "plan",
            "skipped_by_filters"
        ),
        1
    );
    assert_eq!(larchctl(&["query", "--addr", &address, "--instant", COUNT, "-o", "raw"]).1, "20\n");
    let (is_good, text, errors) = larchctl(&["check", "--addr", &address, "--tenant", "shop"]);
    assert!(is_good && text.ends_with("accepted a line and returned it\n"), "{text} {errors}");
    larch.stop();
}
