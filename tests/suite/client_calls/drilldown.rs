//! The Logs Drilldown app: service list, labels, fields and patterns.

use larch_tests::{json_stream, now};
use larch_types::Timestamp;
use serde_json::json;

use super::{SETTINGS, TestServer, before};

const HEADERS: [(&str, &str); 2] =
    [("X-Query-Tags", "Source=grafana-lokiexplore-app"), ("Accept-Encoding", "gzip")];

const API: &str = "/loki/api/v1";

/// Formats a time like the app: ISO 8601 with milliseconds.
fn iso(nanos: i64) -> String {
    let text = Timestamp::from_secs(nanos.div_euclid(1_000_000_000)).to_string();
    let millis = nanos.rem_euclid(1_000_000_000) / 1_000_000;
    text.replace('Z', &format!(".{millis:03}Z"))
}

/// Pushes a hundred lines of two services over ten minutes, half of them as JSON.
fn with_rows(settings: &str) -> (TestServer, String, String) {
    let server = TestServer::start(settings, &HEADERS);
    let now = now();
    let rows = |line: &dyn Fn(i64) -> String| -> Vec<(i64, String)> {
        (0..100).map(|n| (before(now, 600 - n * 6), line(n))).collect()
    };
    let text = rows(&|n| format!("order {n} accepted level=info took={n}ms"));
    let object =
        rows(&|n| json!({"msg": format!("paid {n} in full"), "status": 200, "user": {"id": n}}).to_string());
    server.push(&[
        json_stream(&json!({"app": "shop", "pod": "shop-1"}), text),
        json_stream(&json!({"app": "pay", "pod": "pay-1"}), object),
    ]);
    (server, iso(before(now, 3600)), iso(before(now, 0)))
}

#[test]
fn first_screen() {
    let (server, start, end) = with_rows(SETTINGS);
    let limits = server.json(&format!("{API}/drilldown-limits"), &[]);
    assert_eq!(limits["pattern_ingester_enabled"], true);
    assert!(limits["version"].as_str().is_some_and(|version| version.starts_with("3.")), "{limits}");
    for (key, want) in [
        ("retention_period", json!("0s")),
        ("max_query_length", json!("30d1h")),
        ("max_query_lookback", json!("0s")),
        ("volume_enabled", json!(true)),
    ] {
        assert_eq!(limits["limits"][key], want, "{key}");
    }
    let labels =
        server.json(&format!("{API}/detected_labels"), &[("start", &start), ("end", &end), ("query", "")]);
    let want = json!([
        {"label": "app", "cardinality": 2},
        {"label": "pod", "cardinality": 2},
        {"label": "service_name", "cardinality": 2},
    ]);
    assert_eq!(labels, json!({"detectedLabels": want}));
    let volume = server.json(
        &format!("{API}/index/volume"),
        &[
            ("query", r#"{service_name=~`.+`}"#),
            ("start", &start),
            ("end", &end),
            ("limit", "5000"),
            ("targetLabels", "service_name"),
        ],
    );
    assert_eq!(volume["data"]["resultType"], "vector");
    let mut bytes = Vec::new();
    for one in volume["data"]["result"].as_array().expect("services") {
        let value: u64 = one["value"][1].as_str().and_then(|n| n.parse().ok()).expect("a whole number");
        bytes.push((one["metric"].clone(), value));
    }
    assert_eq!(bytes[0].0, json!({"service_name": "pay"}), "the largest first");
    assert_eq!(bytes[1].0, json!({"service_name": "shop"}));
    assert!(bytes[0].1 > bytes[1].1 && bytes[1].1 > 3000, "{bytes:?}");
    server.stop();
}

#[test]
fn fields_of_a_service() {
    let (server, start, end) = with_rows(SETTINGS);
    let query = r#"{service_name="pay"} | json | logfmt | drop __error__, __error_details__"#;
    let range = [("query", query), ("start", &start), ("end", &end)];
    let with = |more: &[(&'static str, &'static str)]| [&range[..], more].concat();
    let found =
        server.json(&format!("{API}/detected_fields"), &with(&[("limit", "1000"), ("line_limit", "1000")]));
    let want = json!([
        {"label": "detected_level", "type": "string", "cardinality": 1, "parsers": null},
        {"label": "msg", "type": "string", "cardinality": 100, "parsers": ["json"], "jsonPath": ["msg"]},
        {"label": "status", "type": "int", "cardinality": 1, "parsers": ["json"], "jsonPath": ["status"]},
        {"label": "user_id", "type": "int", "cardinality": 100, "parsers": ["json"], "jsonPath": ["user", "id"]},
    ]);
    assert_eq!(found, json!({"fields": want, "limit": 1000}));
    let values = server.json(&format!("{API}/detected_field/status/values"), &with(&[("limit", "1000")]));
    assert_eq!(values, json!({"values": ["200"], "limit": 1000}));
    let panel = server.result(
        &format!("{API}/query_range"),
        &[
            ("query", r#"sum by (pod) (count_over_time({service_name=~"pay|shop"} | drop __error__ [1h]))"#),
            ("start", &start),
            ("end", &end),
            ("step", "3600000ms"),
        ],
    );
    assert_eq!(panel.as_array().map(Vec::len), Some(2), "{panel}");
    server.stop();
}

#[test]
fn patterns_of_a_service() {
    let (server, start, end) = with_rows(SETTINGS);
    for (service, want) in
        [("shop", "order <_> accepted level=info took=<_>"), ("pay", "<_>paid <_> in full<_>")]
    {
        let query = format!("{{service_name=\"{service}\"}}");
        let parameters = [("query", query.as_str()), ("start", &start), ("end", &end), ("step", "10s")];
        let body = server.json(&format!("{API}/patterns"), &parameters);
        assert_eq!(body["status"], "success");
        assert_eq!(body["data"].as_array().map(Vec::len), Some(1), "{body}");
        let pattern = &body["data"][0];
        assert_eq!(pattern["pattern"], want);
        assert_eq!(pattern["level"], if service == "shop" { "info" } else { "unknown" });
        let samples = pattern["samples"].as_array().expect("samples");
        assert_eq!(samples.iter().filter_map(|sample| sample[1].as_u64()).sum::<u64>(), 100);
        assert!(samples.len() >= 60, "a row each six seconds: {pattern}");
        assert!(samples.iter().all(|sample| sample[0].as_i64().is_some_and(|time| time % 10 == 0)));
        // The pattern must match the lines that it was mined from.
        let filter = format!("{query} |> {want:?}");
        let count = format!("sum(count_over_time({filter}[1h]))");
        let found = server.result(&format!("{API}/query"), &[("query", &count), ("time", &end)]);
        assert_eq!(found[0]["value"][1], "100", "{found}");
    }
    let nobody = [("query", r#"{service_name="nobody"}"#), ("start", &start), ("end", &end)];
    assert_eq!(server.json(&format!("{API}/patterns"), &nobody), json!({"status": "success", "data": []}));
    server.stop();
}

#[test]
fn too_many_series_are_shown_in_part_with_a_warning() {
    let (server, start, end) = with_rows(&format!("{SETTINGS}\nlimits_config: {{max_query_series: 3}}\n"));
    let query = r#"sum by (took) (count_over_time({service_name="shop"} | logfmt [1h]))"#;
    let parameters = [("query", query), ("start", &start), ("end", &end), ("step", "3600000ms")];
    let answer = server.json(&format!("{API}/query_range"), &parameters);
    let text = "maximum number of series (3) reached for a single query; returning partial results";
    assert_eq!(answer["warnings"], json!([text]));
    assert_eq!(answer["data"]["result"].as_array().map(Vec::len), Some(3));
    server.stop();
}
