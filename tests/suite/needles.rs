//! Searches for ids and addresses read few rows, before and after a flush.

use larch_testkit::http::with_query;
use larch_testkit::process::ServerProcess;
use larch_tests::{binary, now, push_streams};
use serde_json::{Value, json};

/// Each service has more than 128 KiB, so it gets a chunk of its own.
const SERVICES: u64 = 16;
const ROWS: u64 = 800;

/// Filters that only row 500 of service 7 passes.
const FILTERS: [&str; 5] = [
    r#"| trace_id="0000000000000007abcdef0000000500""#,
    r#"|= "00000007-aaaa-4bbb-8ccc-000000000500""#,
    r#"| json | request_id="00000007-aaaa-4bbb-8ccc-000000000500""#,
    r#"|= "10.7.2.100""#,
    r#"| json | user_email="ann.smith7x500@example.org""#,
];

fn stream(service: u64, start: i64) -> Value {
    let mut values = Vec::new();
    for row in 0..ROWS {
        let line = json!({
            "request_id": format!("{service:08}-aaaa-4bbb-8ccc-{row:012}"),
            "client": format!("10.{service}.{}.{}", row / 200, row % 200),
            "user": {"email": format!("ann.smith{service}x{row}@example.org")},
            "msg": "request finished\nafter the usual checks",
        });
        let metadata = json!({"trace_id": format!("{service:016}abcdef{row:010}")});
        values.push(json!([(start + row as i64).to_string(), line.to_string(), metadata]));
    }
    json!({"stream": {"cluster": "prod", "service_name": format!("shop-{service}")}, "values": values})
}

/// Sums a number over all pieces.
fn sum(data: &Value, group: &str, name: &str) -> u64 {
    let pieces = data["explain"]["pieces"].as_array().expect("pieces");
    pieces.iter().map(|piece| piece[group][name].as_u64().expect("a figure")).sum()
}

#[track_caller]
fn check(larch: &ServerProcess) {
    for filter in FILTERS {
        let logs = format!(r#"{{cluster="prod"}} {filter}"#);
        let count = format!("sum(count_over_time({logs} [1h]))");
        for (path, query) in [("/loki/api/v1/query_range", logs), ("/loki/api/v1/query", count)] {
            let answer = larch.get(&with_query(path, [("query", query.as_str()), ("explain", "true")]));
            assert_eq!(answer.status, 200, "{}", answer.body);
            let answer: Value = serde_json::from_str(&answer.body).expect("JSON");
            let data = &answer["data"];
            assert_eq!(sum(data, "rows", "after_filters"), 1, "{query}: {data}");
            // Each lookup has a chance of 1 in 64 to find a wrong chunk.
            assert!(sum(data, "read", "chunks") <= 3, "{query}: {data}");
            assert!(sum(data, "rows", "looked_at") <= 4 * ROWS, "{query}: {data}");
        }
    }
}

#[test]
fn ids_and_addresses_are_found_in_few_chunks() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = binary("larch");
    command.current_dir(folder.path()).env_clear();
    command.args(["-server.http-listen-port=0", "-ingester.wal.disk-full-threshold=0"]);
    let larch = ServerProcess::start_ready(command);
    let start = now().nanos() - 10_000_000_000;
    for service in 0..SERVICES {
        push_streams(&larch, None, &[stream(service, start)]);
    }
    check(&larch);
    assert_eq!(larch.request("POST", "/flush/tenant", &[], "").status, 204);
    check(&larch);
    larch.stop();
}
