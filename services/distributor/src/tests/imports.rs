//! Imports of history: what they skip of a push, and their own limits.

use axum::body::Body;
use http::Request;
use http_body_util::BodyExt;
use larch_limits::LimitsSettings;
use larch_types::{Span, Timestamp};
use prost::Message;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::harness::{JSON, PROTOBUF, TestDistributor, TestOptions, V1, with_distributor};
use super::wire::{WireEntry, WirePair, WirePush, WireStream, WireTime, snappy_block};

const IMPORT: &str = "/larch/api/v1/import";
const APP: &str = r#"{app="a"}"#;

/// Limits in their JSON form, with imports on unless they say otherwise.
fn options(mut limits: Value) -> TestOptions {
    limits.as_object_mut().unwrap().entry("import_rate_mb").or_insert(json!(1));
    let limits: LimitsSettings = serde_json::from_value(limits).unwrap();
    TestOptions { limits, ..TestOptions::default() }
}

fn entry(time: Timestamp, line: &str, metadata: &[(&str, &str)]) -> WireEntry {
    let pair = |(name, value): &(&str, &str)| WirePair { name: (*name).into(), value: (*value).into() };
    WireEntry {
        timestamp: Some(WireTime::from_nanos(time.nanos())),
        line: line.into(),
        metadata: metadata.iter().map(pair).collect(),
        parsed: Vec::new(),
    }
}

fn body(labels: &str, entries: Vec<WireEntry>) -> Vec<u8> {
    let streams = vec![WireStream { labels: labels.into(), entries, hash: 0 }];
    snappy_block(&WirePush { streams, format: String::new() }.encode_to_vec())
}

fn days_ago(distributor: &TestDistributor, days: i64) -> Timestamp {
    distributor.now().minus(Span::from_days(days))
}

#[test]
fn imports_are_off_by_default() {
    with_distributor(TestOptions::default(), async |distributor| {
        let body = body(APP, vec![entry(distributor.now(), "x", &[])]);
        let answer = distributor.push(IMPORT, &[PROTOBUF], body).await;
        let text = "imports are off for tenant t: set its limit import_rate_mb, for example to 50\n";
        assert_eq!((answer.status, answer.text.as_str()), (403, text));
        assert_eq!(distributor.rows(), [""; 0]);
    });
}

#[test]
fn rows_are_stored_as_they_are() {
    let limits = json!({
        "increment_duplicate_timestamp": true,
        "enforced_labels": ["team"],
        "label_rules": {"rename": {"app": "name"}, "denied": ["pod"]},
        "discover_generic_fields": {"fields": {"trace": ["id"]}},
        "max_structured_metadata_entries_count": 1,
    });
    with_distributor(options(limits), async |distributor| {
        let old = days_ago(&distributor, 400);
        let entries = vec![
            entry(old, "id=7 level=error", &[("detected_level", "Notice"), ("user", "ann")]),
            entry(old, "level=warn", &[]),
        ];
        let headers = [PROTOBUF, ("x-loki-backfill-shard", "1")];
        let answer = distributor.push(IMPORT, &headers, body(r#"{pod="p", app="a"}"#, entries)).await;
        assert_eq!(answer.status, 204, "{}", answer.text);
        assert_eq!(
            distributor.rows(),
            [
                r#"{app="a", pod="p"} id=7 level=error user=ann [Notice]"#,
                r#"{app="a", pod="p"} level=warn [warn]"#
            ]
        );
        let request = &distributor.kept()[0];
        assert!(request.is_import);
        assert!(request.streams[0].entries.iter().all(|entry| entry.timestamp == old));
    });
}

#[test]
fn rows_are_refused_instead_of_changed_or_dropped() {
    let retention = json!([{"selector": APP, "period": "2d"}]);
    for (limits, status, text) in [
        (
            json!({"max_line_size": "3B", "max_line_size_truncate": true}),
            400,
            "max entry size '3' bytes exceeded",
        ),
        (json!({"retention_period": "2d"}), 400, "which its retention would delete at once"),
        (json!({"retention_stream": retention}), 400, "which its retention would delete at once"),
        (
            json!({"block_ingestion_until": "2200-01-01T00:00:00Z", "block_ingestion_status_code": 200}),
            403,
            "ingestion blocked for user 't'",
        ),
    ] {
        with_distributor(TestOptions { has_retention: true, ..options(limits) }, async |distributor| {
            let body = body(APP, vec![entry(days_ago(&distributor, 3), "a line", &[])]);
            let answer = distributor.push(IMPORT, &[PROTOBUF], body).await;
            assert!(answer.status == status && answer.text.contains(text), "{answer:?}");
            assert_eq!(distributor.rows(), [""; 0]);
        });
    }
}

#[test]
fn only_protobuf_is_accepted() {
    with_distributor(options(json!({})), async |distributor| {
        let answer = distributor.push(IMPORT, &[JSON], "{}").await;
        assert!(answer.status == 400 && answer.text.starts_with("an import must be protobuf"), "{answer:?}");
    });
}

#[test]
fn imports_and_pushes_have_separate_rates() {
    let limits = json!({"ingestion_rate_mb": 1, "ingestion_burst_size_mb": 1});
    with_distributor(options(limits), async |distributor| {
        let lines = |count| body(APP, vec![entry(distributor.now(), &"x".repeat(100_000), &[]); count]);
        for (path, count, status, text) in [
            (IMPORT, 10, 204, ""),
            (IMPORT, 10, 429, "import rate limit exceeded for tenant t (limit: 1048576 bytes/sec)"),
            (V1, 10, 204, ""),
            (IMPORT, 11, 413, "the import has 1100000 bytes, and at most 1048576 are allowed at once"),
        ] {
            let answer = distributor.push(path, &[PROTOBUF], lines(count)).await;
            assert!(answer.status == status && answer.text.starts_with(text), "{path} {count}: {answer:?}");
        }
        assert_eq!(distributor.scraped(r#"loki_discarded_samples_total{reason="rate_limited""#), [""; 0]);
    });
}

#[test]
fn an_imported_level_counts_against_the_rate() {
    with_distributor(options(json!({"ingestion_burst_size_mb": 1})), async |distributor| {
        let level = "x".repeat(250);
        let entries = vec![entry(distributor.now(), "", &[("detected_level", level.as_str())]); 5000];
        let answer = distributor.push(IMPORT, &[PROTOBUF], body(APP, entries)).await;
        assert!(
            answer.status == 413 && answer.text.starts_with("the import has 1250000 bytes"),
            "{answer:?}"
        );
    });
}

#[test]
fn shows_only_a_retention_that_has_an_effect() {
    for (has_retention, period) in [(true, "2d"), (false, "0s")] {
        let options = TestOptions { has_retention, ..options(json!({"retention_period": "2d"})) };
        with_distributor(options, async |distributor| {
            let request = Request::get(IMPORT).header("x-scope-orgid", "t").body(Body::empty()).unwrap();
            let response = distributor.router.clone().oneshot(request).await.unwrap();
            let body = response.into_body().collect().await.unwrap().to_bytes();
            let want = json!({
                "tenant": "t",
                "import_rate_mb": 1.0,
                "max_query_lookback": "0s",
                "retention_period": period,
                "retention_stream": [],
            });
            assert_eq!(serde_json::from_slice::<Value>(&body).unwrap(), want);
        });
    }
}
