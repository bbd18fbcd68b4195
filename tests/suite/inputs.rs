//! The habits of the clients of Elasticsearch, Seq and OTLP: calls before the first record, large batches, equal records.

use larch_testkit::http::{HttpResponse, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{PUSH, now, start_larch};
use serde_json::{Value, json};

const SETTINGS: &str = "
common: {path_prefix: ./data}
ingester: {wal: {disk_full_threshold: 0}}
runtime_config: {file: overrides.yaml}
limits_config: {ingestion_burst_size_mb: 0.001, per_stream_rate_limit_burst: 8KB}
";
const BULK: &str = "/elasticsearch/logs/_bulk";

struct Server {
    larch: ServerProcess,
    _folder: tempfile::TempDir,
}

impl Server {
    fn start(overrides: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("overrides.yaml"), overrides).expect("write the overrides");
        let larch = start_larch(folder.path(), SETTINGS);
        Self { larch, _folder: folder }
    }

    fn call(&self, tenant: &str, method: &str, path: &str, body: &str) -> HttpResponse {
        // Without a `User-Agent`, Larch would take the client for rsyslog.
        let headers =
            [("x-scope-orgid", tenant), ("content-type", "application/json"), ("user-agent", "test")];
        self.larch.request(method, path, &headers, body)
    }

    fn count(&self, tenant: &str) -> String {
        let query = r#"sum(count_over_time({service_name=~".+"}[1h]))"#;
        let answer = self.call(tenant, "GET", &with_query("/loki/api/v1/query", [("query", query)]), "");
        let answer: Value = serde_json::from_str(&answer.body).expect(&answer.body);
        answer["data"]["result"][0]["value"][1].as_str().unwrap_or("0").to_owned()
    }
}

/// The path and body of each input for one record with a text of this length.
fn requests(bytes: usize) -> [(&'static str, String); 4] {
    let text = "x".repeat(bytes);
    let record = json!({"@t": now().to_string(), "@m": text});
    let otlp = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"stringValue": text}}]}]}]});
    [
        (BULK, format!("{{\"index\":{{}}}}\n{record}\n")),
        ("/ingest/clef", record.to_string()),
        ("/larch/api/v1/lines?app=a", record.to_string()),
        ("/otlp/v1/logs", otlp.to_string()),
    ]
}

#[test]
fn harmless_calls_of_elasticsearch_succeed() {
    let server = Server::start("overrides: {}");
    for (method, path, status, text) in [
        ("HEAD", "_index_template/template_logs", 200, ""),
        ("PUT", "_index_template/logs", 200, "\"acknowledged\":true"),
        ("PUT", "_component_template/logs", 200, "\"acknowledged\":true"),
        ("HEAD", "_template/logs", 200, ""),
        ("PUT", "_data_stream/logs", 200, "\"acknowledged\":true"),
        ("HEAD", "logs", 200, ""),
        ("PUT", "logs", 200, "\"acknowledged\":true"),
        ("POST", "_refresh", 200, "\"failed\":0"),
        ("POST", "logs/_refresh", 200, "\"failed\":0"),
        ("GET", "_license", 200, "\"status\":\"active\""),
        ("GET", "_xpack", 200, "\"ilm\":{\"available\":false"),
        // A success would promise something.
        ("GET", "_search", 400, "only stores documents"),
        ("PUT", "_ilm/policy/logs", 400, "only stores documents"),
        ("PUT", "_ingest/pipeline/logs", 400, "only stores documents"),
    ] {
        let answer = server.call("u", method, &format!("/elasticsearch/{path}"), "");
        assert!(answer.status == status && answer.body.contains(text), "{method} {path}: {answer:?}");
        assert_eq!(answer.header("x-elastic-product"), Some("Elasticsearch"), "{path}");
    }
    assert_eq!(server.count("u"), "0");
}

#[test]
fn an_action_may_have_further_members() {
    let server = Server::start("overrides: {}");
    let answer = server.call("u", "POST", BULK, "{\"index\":{\"_index\":\"a\"},\"attempts\":0}\n{}\n");
    assert_eq!(answer.status, 200, "{answer:?}");
    assert_eq!(server.count("u"), "1");
}

#[test]
fn a_request_above_the_burst_passes_or_is_refused_for_good() {
    // This tenant earns 100 bytes a second.
    let server = Server::start("overrides: {slow: {ingestion_rate_mb: 0.0001}}");
    for (tenant, (path, body)) in ["a", "b", "c", "d"].into_iter().zip(requests(2_000)) {
        let answer = server.call(tenant, "POST", path, &body);
        assert!(answer.status < 300, "{path}: {answer:?}");
        assert_eq!(server.count(tenant), "1");
    }
    for (tenant, cure) in [("fast", "per_stream_rate_limit_burst"), ("slow", "ingestion_burst_size_mb")] {
        for (path, body) in requests(10_000) {
            let answer = server.call(tenant, "POST", path, &body);
            assert!(answer.status == 413 && answer.body.contains(cure), "{path}: {answer:?}");
        }
    }
    let stream = json!({"stream": {"app": "a"}, "values": [[now().nanos().to_string(), "x".repeat(2_000)]]});
    assert_eq!(server.call("slow", "POST", PUSH, &json!({"streams": [stream]}).to_string()).status, 429);

    // Refusals have cost nothing, and the rate must earn the excess of an accepted request.
    let [(path, large), ..] = requests(7_000);
    assert_eq!(server.call("slow", "POST", path, &large).status, 200);
    assert_eq!(server.call("slow", "POST", path, "{\"index\":{}}\n{}").status, 429);
}

#[test]
fn a_tenant_can_keep_equal_records_of_different_requests() {
    let room = "ingestion_burst_size_mb: 6, per_stream_rate_limit_burst: 6MB";
    let server = Server::start(&format!(
        "overrides: {{usual: {{{room}}}, keeping: {{{room}, keep_equal_records: true}}}}"
    ));
    let record = json!({"@t": now().to_string(), "@m": "paid"});
    let bulk = format!("{{\"index\":{{}}}}\n{record}\n").repeat(500);
    let with_id = format!("{{\"index\":{{\"_id\":\"7\"}}}}\n{record}\n");
    for (tenant, count) in [("usual", "502"), ("keeping", "2005")] {
        for _ in 0..4 {
            for (path, body) in [(BULK, &bulk), (BULK, &with_id), ("/ingest/clef", &record.to_string())] {
                assert!(server.call(tenant, "POST", path, body).status < 300);
            }
        }
        assert_eq!(server.count(tenant), count, "{tenant}");
    }
}

#[test]
fn a_request_that_is_too_large_counts_with_all_its_lines() {
    let server = Server::start("overrides: {}");
    let [(path, record), ..] = requests(4_000);
    assert_eq!(server.call("u", "POST", path, &record.repeat(3)).status, 413);
    let metrics = server.larch.get("/metrics").body;
    let discarded = |name: &str| -> f64 {
        let lines =
            metrics.lines().filter(|line| line.contains(name) && line.contains("request_body_too_large"));
        lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
    };
    assert_eq!(discarded("loki_discarded_samples_total{"), 3.0);
    assert!(discarded("loki_discarded_bytes_total{") >= 12_000.0);
}

#[test]
fn a_push_that_names_a_pipeline_is_stored_with_a_warning() {
    let server = Server::start("overrides: {}");
    let answer = server.call("u", "POST", &format!("{BULK}?pipeline=scrub"), "{\"index\":{}}\n{}\n");
    assert!(answer.header("warning").is_some_and(|text| text.contains("do not run")), "{answer:?}");
    assert_eq!(server.count("u"), "1");
}

#[test]
fn keeping_equal_records_shadows_no_field() {
    let server = Server::start("overrides: {u: {keep_equal_records: true}}");
    let record = json!({"@t": now().to_string(), "push_id": 7});
    assert_eq!(server.call("u", "POST", BULK, &format!("{{\"index\":{{}}}}\n{record}\n")).status, 200);
    let query = r#"{service_name=~".+"} | json | push_id="7" | larch_push!="""#;
    let answer = server.call("u", "GET", &with_query("/loki/api/v1/query_range", [("query", query)]), "");
    assert!(answer.body.contains("larch_push"), "{answer:?}");
}
