//! Features beyond Loki: label rules, discovered fields, usage.

use axum::body::Body;
use http::Request;
use larch_limits::{DeniedAction, GenericFields, LabelRules, LimitsSettings};
use larch_proto::{Failure, RefusalReason};
use larch_role::{Amount, UsageItem};
use larch_types::ErrorKind;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::harness::{Answer, JSON, TestDistributor, TestOptions, V1, with_distributor};

/// Takes the counts of the tenant `t` from the meter, one line for each.
fn usage(distributor: &TestDistributor) -> Vec<String> {
    let mut lines = Vec::new();
    for (item, Amount { bytes, count }) in
        &distributor.usage.take()[&distributor.now().day()].tenants()["t"].items
    {
        let name = match item {
            UsageItem::Stored { service, .. } => format!("stored {service}"),
            UsageItem::Dropped { service, reason, .. } => format!("{reason} {service}"),
            UsageItem::Labelled { label, value } => format!("{label}={value}"),
            UsageItem::Scanned { .. } => panic!("a push scans nothing"),
        };
        lines.push(format!("{name}: {count} lines, {bytes} bytes"));
    }
    lines
}

fn push_body(distributor: &TestDistributor, streams: &[(&str, &str)]) -> String {
    let now = distributor.now().nanos();
    let stream = |(labels, line): &(&str, &str)| json!({ "stream": serde_json::from_str::<Value>(labels).unwrap(), "values": [[now.to_string(), line]] });
    json!({ "streams": streams.iter().map(stream).collect::<Vec<_>>() }).to_string()
}

#[test]
fn adds_discovered_fields() {
    let limits = LimitsSettings {
        discover_generic_fields: GenericFields {
            fields: [("trace".to_owned(), vec!["traceID".to_owned(), "ctx.trace".to_owned()])].into(),
        },
        ..LimitsSettings::default()
    };
    with_distributor(TestOptions { limits: limits.clone(), ..TestOptions::default() }, async |distributor| {
        let body = push_body(
            &distributor,
            &[
                (r#"{"app":"a"}"#, r#"{"ctx":{"trace":"json"}}"#),
                (r#"{"app":"a"}"#, "traceID=logfmt level=warn"),
                (r#"{"app":"a","traceID":"label"}"#, "x"),
                (r#"{"app":"a"}"#, "none"),
            ],
        );
        assert_eq!(distributor.push_json(&body).await.status, 204);
        assert_eq!(
            distributor.rows(),
            [
                r#"{app="a", service_name="a"} {"ctx":{"trace":"json"}} trace=json [trace]"#,
                r#"{app="a", service_name="a"} traceID=logfmt level=warn trace=logfmt [warn]"#,
                r#"{app="a", service_name="a", traceID="label"} x trace=label [unknown]"#,
                r#"{app="a", service_name="a"} none [unknown]"#,
            ]
        );
    });
    let without = LimitsSettings { allow_structured_metadata: false, ..limits };
    with_distributor(TestOptions { limits: without, ..TestOptions::default() }, async |distributor| {
        let body = push_body(&distributor, &[(r#"{"app":"a"}"#, "traceID=x")]);
        assert_eq!(distributor.push_json(&body).await.status, 204);
        assert_eq!(distributor.rows(), [r#"{app="a", service_name="a"} traceID=x"#]);
    });
}

#[test]
fn normalizes_labels() {
    let rules = LabelRules {
        normalize_names: true,
        lowercase_names: true,
        rename: [("app_kubernetes_io_name".to_owned(), "app".to_owned())].into(),
        denied: vec!["pod".to_owned()],
        max_values_of: [("req".to_owned(), 1)].into(),
        ..LabelRules::default()
    };
    let with = |rules: LabelRules| LimitsSettings { label_rules: rules, ..LimitsSettings::default() };
    with_distributor(
        TestOptions { limits: with(rules.clone()), ..TestOptions::default() },
        async |distributor| {
            let body = push_body(
                &distributor,
                &[
                    (r#"{"app.kubernetes.io/name":"a","POD":"p-1","req":"1"}"#, "first"),
                    (r#"{"App":"a","pod":"p-2","req":"2"}"#, "second"),
                ],
            );
            assert_eq!(distributor.push_json(&body).await, Answer { status: 204, text: String::new() });
            assert_eq!(
                distributor.rows(),
                [
                    r#"{app="a", req="1", service_name="a"} first pod=p-1 [unknown]"#,
                    r#"{app="a", service_name="a"} second pod=p-2 req=2 [unknown]"#,
                ]
            );
            let denied = distributor.scraped("larch_distributor_denied_labels_total");
            assert_eq!(denied, [r#"larch_distributor_denied_labels_total{tenant="t"} 3"#]);
        },
    );
    let refusing = LabelRules { denied_action: DeniedAction::Refuse, ..rules };
    with_distributor(TestOptions { limits: with(refusing), ..TestOptions::default() }, async |distributor| {
        let body =
            push_body(&distributor, &[(r#"{"app":"a","pod":"p"}"#, "bad"), (r#"{"app":"a"}"#, "good")]);
        let text = "stream '{app=\"a\", pod=\"p\", service_name=\"a\"}' has the label 'pod', which is denied by \
                    limits_config.label_rules\n";
        assert_eq!(distributor.push_json(&body).await, Answer { status: 400, text: text.to_owned() });
        assert_eq!(distributor.rows(), [r#"{app="a", service_name="a"} good [unknown]"#]);
        let discarded = distributor.scraped("loki_discarded_samples_total{reason=\"denied_label\"");
        assert_eq!(discarded.len(), 1);
    });
}

#[test]
fn counts_rejections_of_ingesters_once() {
    for (reason, label) in
        [(RefusalReason::StreamLimit, "stream_limit"), (RefusalReason::StreamRate, "per_stream_rate_limit")]
    {
        let wanted = TestOptions::default();
        with_distributor(wanted, async |distributor| {
            for ingester in &distributor.ingesters {
                let refusal = |labels: &str| {
                    let failure = || Failure { kind: ErrorKind::TooMany, text: "too much".to_owned() };
                    labels.contains("app=\"b\"").then(failure)
                };
                *ingester.refuse.lock() = Some(Box::new(refusal));
                *ingester.reason.lock() = Some(reason);
            }
            let body = push_body(&distributor, &[(r#"{"app":"a"}"#, "12345"), (r#"{"app":"b"}"#, "1234567")]);
            assert_eq!(distributor.push_json(&body).await.status, 429);
            let labels = r#"tenant="t",retention_hours="0",policy="",format="loki""#;
            for (name, count) in [("samples", 1), ("bytes", 7)] {
                let metric = format!("loki_discarded_{name}_total");
                let want = format!("{metric}{{reason=\"{label}\",{labels}}} {count}");
                assert_eq!(distributor.scraped(&metric), [want]);
            }
            let refused = format!("{label} b: 1 lines, 7 bytes");
            assert_eq!(usage(&distributor), ["stored a: 1 lines, 5 bytes", &refused]);
        });
    }
}

#[test]
fn counts_usage_once_for_three_copies() {
    let limits = LimitsSettings { usage_labels: vec!["team".to_owned()], ..LimitsSettings::default() };
    let options =
        TestOptions { limits, ingesters: Some(3), replication_factor: Some(3), ..TestOptions::default() };
    with_distributor(options, async |distributor| {
        let body = push_body(&distributor, &[(r#"{"team":"red"}"#, "12345"), (r#"{"app":"b"}"#, "1234567")]);
        assert_eq!(distributor.push_json(&body).await.status, 204);
        let old = body.replace(&distributor.now().nanos().to_string(), "1");
        assert_eq!(distributor.push_json(&old).await.status, 400);
        assert_eq!(
            usage(&distributor),
            [
                "stored b: 1 lines, 7 bytes",
                "stored unknown_service: 1 lines, 5 bytes",
                "greater_than_max_sample_age b: 1 lines, 7 bytes",
                "greater_than_max_sample_age unknown_service: 1 lines, 5 bytes",
                "team=: 1 lines, 7 bytes",
                "team=red: 1 lines, 5 bytes",
            ]
        );
    });
}

#[test]
fn counts_usage_of_pushes_above_the_rate_but_not_of_failed_ones() {
    let limits = LimitsSettings { ingestion_burst_size_mb: 0.001, ..LimitsSettings::default() };
    with_distributor(TestOptions { limits, ..TestOptions::default() }, async |distributor| {
        let large = push_body(&distributor, &[(r#"{"app":"a"}"#, &"x".repeat(2000))]);
        assert_eq!(distributor.push_json(&large).await.status, 429);
        let failure = |_: &str| Some(Failure { kind: ErrorKind::Unavailable, text: "no disk".to_owned() });
        *distributor.ingesters[0].refuse.lock() = Some(Box::new(failure));
        let small = push_body(&distributor, &[(r#"{"app":"b"}"#, "x")]);
        assert_eq!(distributor.push_json(&small).await.status, 503);
        assert_eq!(usage(&distributor), ["rate_limited a: 1 lines, 2000 bytes"]);
    });
}

#[test]
fn counts_usage_of_a_client_that_hangs_up() {
    with_distributor(TestOptions::default(), async |distributor| {
        let body = push_body(&distributor, &[(r#"{"app":"a"}"#, "12345")]);
        assert!(futures_util::FutureExt::now_or_never(distributor.push_json(&body)).is_none());
        assert_eq!(usage(&distributor), ["client_disconnected a: 1 lines, 5 bytes"]);
    });
}

#[test]
fn sets_retry_after() {
    let limits = LimitsSettings { ingestion_rate_mb: 0.0001, ..LimitsSettings::default() };
    with_distributor(TestOptions { limits, ..TestOptions::default() }, async |distributor| {
        let retry_after = async |line: &str| {
            let body = push_body(&distributor, &[(r#"{"app":"a"}"#, line)]);
            let request = Request::post(V1).header(JSON.0, JSON.1).header("x-scope-orgid", "t");
            let response =
                distributor.router.clone().oneshot(request.body(Body::from(body)).unwrap()).await.unwrap();
            let seconds = response.headers().get("retry-after").map(|text| text.to_str().unwrap().to_owned());
            (response.status().as_u16(), seconds)
        };
        // Use up the burst first, with lines below the size limit.
        for _ in 0..24 {
            assert_eq!(retry_after(&"x".repeat(262_144)).await, (204, None));
        }
        assert_eq!(retry_after("x").await, (429, Some("1".to_owned())));
        assert_eq!(retry_after(&"x".repeat(1000)).await, (429, Some("10".to_owned())));
        assert_eq!(retry_after(&"x".repeat(100_000)).await, (429, Some("60".to_owned())));
    });
}

#[test]
fn sends_write_shards_to_ingesters() {
    with_distributor(TestOptions::default(), async |distributor| {
        let lines: Vec<Value> =
            (0..50).map(|_| json!([distributor.now().nanos().to_string(), "x".repeat(20_000)])).collect();
        let body = json!({ "streams": [{ "stream": { "app": "a" }, "values": lines }] }).to_string();
        for _ in 0..4 {
            assert_eq!(distributor.push_json(&body).await.status, 204);
            distributor.world.env.sleep(std::time::Duration::from_millis(500)).await;
        }
        let shards: Vec<u32> =
            distributor.kept().iter().map(|request| request.streams[0].write_shards).collect();
        // Two MB per second and a push of one MB are two or three times 1536 KB.
        assert_eq!(shards, [1, 1, 2, 2]);
        assert_eq!(distributor.scraped("loki_stream_sharding_count"), ["loki_stream_sharding_count 2"]);
    });
}
