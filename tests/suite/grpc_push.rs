//! Pushes over gRPC.

use std::net::SocketAddr;

use bytes::Bytes;
use larch_testkit::http::with_query;
use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{binary, call_grpc, now, push_request, time_marks_resolved};
use larch_types::Span;
use serde_json::{Value, json};
use tonic::{Code, Status};

const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}
# However full the disk of the test is.
ingester: {wal: {disk_full_threshold: 0}}
limits_config: {max_line_size: 20}
";

fn push(address: SocketAddr, tenant: Option<&str>, body: &str) -> Result<Bytes, Status> {
    let body: Value = serde_json::from_str(&time_marks_resolved(body, now())).expect("JSON");
    call_grpc(address, "/logproto.Pusher/Push", tenant, &push_request(&body))
}

#[test]
fn the_pusher_of_grpc() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut larch = ServerProcess::start(with_config(binary("larch"), folder.path(), SETTINGS));
    let line = larch.wait_for_line("serving gRPC");
    let address = line.split(' ').find_map(|field| field.strip_prefix("address=")).expect("an address");
    larch.get_until("/ready", |answer| answer.status == 200);
    let address = address.parse().expect("an address");
    let good = r#"{"streams":[{"labels":"{app=\"a\"}","entries":[["@-60","hello",{"trace":"1"}]]}]}"#;
    assert_eq!(push(address, Some("acme"), good).expect("taken"), Bytes::new());
    let refused = push(address, None, good).expect_err("no tenant");
    assert_eq!((refused.code(), refused.message()), (Code::Unauthenticated, "no org id"));
    let partly = r#"{"streams":[{"labels":"{app=\"a\"}","entries":[["@-50","a line of more than 20"],["@-40","fits"]]}]}"#;
    let refused = push(address, Some("acme"), partly).expect_err("a line is too long");
    let text = "max entry size '20' bytes exceeded for stream '{app=\"a\", service_name=\"a\"}' while \
                    adding an entry with length '22' bytes";
    assert_eq!((refused.code(), refused.message()), (Code::InvalidArgument, text));
    // Over gRPC, invalid labels only reject their stream.
    let unreadable = r#"{"streams":[{"labels":"{app=","entries":[["@-50","x"]]},{"labels":"{app=\"a\"}","entries":[["@-30","beside"]]}]}"#;
    let refused = push(address, Some("acme"), unreadable).expect_err("labels that cannot be read");
    let text = "error parsing labels '{app=' with error: 1:6: parse error: unexpected end of input inside \
                    braces";
    assert_eq!((refused.code(), refused.message()), (Code::InvalidArgument, text));
    let start = now().minus(Span::from_hours(1)).nanos().to_string();
    let query = [("query", "{app=\"a\"}"), ("direction", "forward"), ("start", &start)];
    let path = with_query("/loki/api/v1/query_range", query);
    let found = larch.request("GET", &path, &[("X-Scope-OrgID", "acme")], "");
    let found: Value = serde_json::from_str(&found.body).expect("JSON");
    let rows = |stream: &Value| -> Vec<Value> {
        stream["values"].as_array().expect("rows").iter().map(|row| row[1].clone()).collect()
    };
    let mut lines: Vec<Value> =
        found["data"]["result"].as_array().expect("a result").iter().flat_map(rows).collect();
    lines.sort_by_key(ToString::to_string);
    assert_eq!(lines, [json!("beside"), json!("fits"), json!("hello")]);
    let scrape = larch.get("/metrics").body;
    let counted = scrape.lines().any(|line| {
        line.starts_with("loki_discarded_samples_total{") && line.contains("reason=\"invalid_labels\"")
    });
    assert!(counted, "{scrape}");
    let timed = "route=\"/logproto.Pusher/Push\"";
    assert!(
        scrape
            .lines()
            .any(|line| line.starts_with("loki_request_duration_seconds_count") && line.contains(timed))
    );
    larch.stop();
}
