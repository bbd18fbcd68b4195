//! Pushes that try to take more than their share of memory, time and metrics.

use std::collections::BTreeMap;

use axum::body::Body;
use bytes::Bytes;
use futures_util::future::{join, join_all};
use futures_util::{StreamExt, stream};
use http::Request;
use larch_decode::wire::{pair, request_of, text};
use larch_limits::{LabelRules, LimitsSettings, PolicyLimits, PriorityStream};
use larch_types::{ByteSize, ErrorKind, Span};
use opentelemetry_proto::tonic::common::v1::InstrumentationScope;
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use prost::Message;
use serde_json::{Map, Value, json};
use tower::ServiceExt;

use super::harness::{Answer, JSON, OTLP, PROTOBUF, TestDistributor, TestOptions, V1, with_distributor};
use crate::settings::DistributorSettings;

const OTHER: (&str, &str) = ("x-scope-orgid", "u");

/// A push of streams with these labels, each with the same empty rows.
fn body(distributor: &TestDistributor, labels: impl IntoIterator<Item = Value>, rows: usize) -> String {
    let values = vec![json!([distributor.now().nanos().to_string(), ""]); rows];
    let streams: Vec<Value> =
        labels.into_iter().map(|labels| json!({"stream": labels, "values": values})).collect();
    json!({"streams": streams}).to_string()
}

fn with_limits(limits: LimitsSettings) -> TestOptions {
    TestOptions { limits, ..TestOptions::default() }
}

#[track_caller]
fn assert_refused(answer: &Answer, status: u16, text: &str) {
    assert!(answer.status == status && answer.text.contains(text), "{} {:.300}", answer.status, answer.text);
}

#[test]
fn the_header_chooses_only_configured_policies() {
    let mapping = |name: &str| {
        let streams = vec![PriorityStream { selector: format!(r#"{{app="{name}"}}"#), priority: 1 }];
        BTreeMap::from([(name.to_owned(), streams)])
    };
    let limits = LimitsSettings {
        policy_stream_mapping: mapping("mapped"),
        policy_override_limits: BTreeMap::from([("limited".to_owned(), PolicyLimits::default())]),
        policy_enforced_labels: BTreeMap::from(["*", "labelled"].map(|name| (name.to_owned(), Vec::new()))),
        ..Default::default()
    };
    let settings =
        DistributorSettings { default_policy_stream_mappings: mapping("default"), ..Default::default() };
    with_distributor(TestOptions { settings, ..with_limits(limits) }, async |distributor| {
        let known = ["default", "limited", "labelled"].map(|name| (name, name));
        for (header, want) in known.into_iter().chain([("invented", "mapped"), ("*", "mapped")]) {
            let headers = [JSON, ("x-loki-ingestion-policy", header)];
            distributor.push(V1, &headers, body(&distributor, [json!({"app": "mapped"})], 1)).await;
            assert_eq!(distributor.kept().pop().unwrap().streams[0].policy, want);
        }
        assert_eq!(distributor.scraped("loki_distributor_lines_received_total").len(), 4);
    });
}

#[test]
fn internal_labels_escape_no_limit() {
    let limits = LimitsSettings { enforced_labels: vec!["app".into()], ..Default::default() };
    with_distributor(with_limits(limits), async |distributor| {
        let many: Map<String, Value> = (0..15).map(|number| (format!("l{number}"), json!("v"))).collect();
        for internal in ["__pattern__", "__aggregated_metric__"] {
            for (mut labels, text) in [
                (json!({"app": "x".repeat(2049)}), "has label value too long"),
                (json!({"x".repeat(1025): "v"}), "has label name too long"),
                (Value::Object(many.clone()), "has 16 label names"),
                (json!({}), "missing required labels 'app'"),
            ] {
                labels[internal] = json!("x");
                assert_refused(&distributor.push_json(&body(&distributor, [labels], 1)).await, 400, text);
            }
        }
        assert!(distributor.kept().is_empty());
    });
}

#[test]
fn labels_are_not_parsed_without_end() {
    with_distributor(TestOptions::default(), async |distributor| {
        let pairs: Value = (0..1001).map(|number| (format!("l{number}"), "v")).collect();
        let text = format!("{{{}", r#"a="b","#.repeat(1001));
        for stream in [json!({"stream": pairs}), json!({"labels": text})] {
            let answer = distributor.push_json(&json!({"streams": [stream]}).to_string()).await;
            assert_refused(&answer, 400, "more than 1000 labels");
        }
    });
}

#[test]
fn user_agents_leave_series_for_other_tenants() {
    with_distributor(TestOptions::default(), async |distributor| {
        let row = body(&distributor, [json!({"app": "a"})], 1);
        for number in 0..100 {
            distributor.push(V1, &[JSON, ("user-agent", &format!("agent/{number}"))], row.clone()).await;
        }
        distributor.push(V1, &[JSON, OTHER, ("user-agent", "new")], row).await;
        let series = |labels: &str| distributor.scraped(&format!("loki_distributor_lag_ms_total{{{labels}"));
        assert_eq!(series(r#"tenant="t""#).len(), 33);
        assert_eq!(series(r#"tenant="t",userAgent="(others)""#).len(), 1);
        assert_eq!(series(r#"tenant="u",userAgent="new""#).len(), 1);
    });
}

#[test]
fn usage_labels_leave_series_for_other_tenants() {
    let names: Vec<String> = (0..10).map(|number| format!("l{number}")).collect();
    let limits = LimitsSettings { usage_labels: names.clone(), ..Default::default() };
    with_distributor(with_limits(limits), async move |distributor| {
        let labels = |number: u32| names.iter().map(|name| (name.clone(), format!("v{number}"))).collect();
        distributor.push_json(&body(&distributor, (0..1001).map(labels), 1)).await;
        distributor.push(V1, &[JSON, OTHER], body(&distributor, [labels(0)], 1)).await;
        assert_eq!(
            distributor.scraped(r#"larch_usage_lines_total{tenant="u",label="l9",value="v0""#).len(),
            1
        );
    });
}

#[test]
fn attributes_of_a_resource_count_for_each_record() {
    with_distributor(TestOptions::default(), async |distributor| {
        let resource = vec![pair("large", text(&"x".repeat(60_000)))];
        let request =
            request_of(resource, InstrumentationScope::default(), vec![LogRecord::default(); 3_000]);
        let answer = distributor.push(OTLP, &[PROTOBUF], request.encode_to_vec()).await;
        assert_refused(&answer, 413, "labels and metadata");
    });
}

#[test]
fn a_level_in_the_labels_counts_for_each_row() {
    with_distributor(TestOptions::default(), async |distributor| {
        let push = body(&distributor, [json!({"level": "x".repeat(2_000)})], 70_000);
        assert_refused(&distributor.push_json(&push).await, 413, "labels and metadata");
    });
}

#[test]
fn denied_labels_count_for_each_row() {
    let names: Vec<String> = (0..50).map(|number| format!("l{number}")).collect();
    let labels: Value = names.iter().map(|name| (name.clone(), "v")).collect();
    let label_rules = LabelRules { denied: names, ..Default::default() };
    with_distributor(
        with_limits(LimitsSettings { label_rules, ..Default::default() }),
        async |distributor| {
            let answer = distributor.push_json(&body(&distributor, [labels], 45_000)).await;
            assert_refused(&answer, 413, "streams, entries and pairs of metadata");
        },
    );
}

#[test]
fn repeated_problems_are_not_formatted_without_end() {
    with_distributor(TestOptions::default(), async |distributor| {
        let labels: Value = (0..15).map(|number| (format!("l{number}"), "v".repeat(2_000))).collect();
        let push = json!({"streams": [{"stream": labels, "values": vec![["1", ""]; 1_000]}]});
        assert_refused(&distributor.push_json(&push.to_string()).await, 400, " more errors");
    });
}

#[test]
fn empty_lines_and_their_labels_count_for_the_rate() {
    let kib = 1.0 / 1024.0;
    let limits =
        LimitsSettings { ingestion_rate_mb: kib, ingestion_burst_size_mb: kib, ..Default::default() };
    with_distributor(with_limits(limits), async |distributor| {
        let large = vec![json!({"a": "x".repeat(2_000)}); 10];
        for push in [body(&distributor, [json!({"a": "b"})], 200), body(&distributor, large, 1)] {
            assert_refused(&distributor.push_json(&push).await, 429, "ingestion rate limit exceeded");
        }
    });
}

/// Sends three pushes of one tenant and one of another at the same time, and returns their statuses.
async fn compete(distributor: &TestDistributor, push: &str) -> Vec<u16> {
    let tenants = ["t", "t", "t", "u"].map(|tenant| [JSON, ("x-scope-orgid", tenant)]);
    let answers =
        join_all(tenants.iter().map(|headers| distributor.push(V1, headers, push.to_owned()))).await;
    answers.into_iter().map(|answer| answer.status).collect()
}

#[test]
fn a_tenant_leaves_room_for_the_pushes_of_others() {
    for settings in [
        DistributorSettings { max_inflight_bytes: ByteSize::bytes(3_500), ..Default::default() },
        DistributorSettings { max_inflight_pushes: 3, ..Default::default() },
    ] {
        let limits = LimitsSettings { simulated_push_latency: Span::from_secs(1), ..Default::default() };
        with_distributor(TestOptions { settings, ..with_limits(limits) }, async |distributor| {
            let push = body(&distributor, [json!({"a": "x".repeat(1_000)})], 1);
            assert_eq!(compete(&distributor, &push).await, [204, 503, 503, 204]);
        });
    }
}

#[test]
fn unfinished_grpc_messages_are_counted_and_time_out() {
    with_distributor(TestOptions::default(), async |distributor| {
        let begun = Bytes::from([&[0, 0, 1, 0, 0][..], &[0; 995]].concat());
        let frames = stream::iter([Ok::<_, std::io::Error>(begun)]).chain(stream::pending());
        let request = Request::post("/logproto.Pusher/Push")
            .header("content-type", "application/grpc")
            .header("x-scope-orgid", "t");
        let call = distributor.router.clone().oneshot(request.body(Body::from_stream(frames)).unwrap());
        let look = async {
            distributor.world.env.sleep(Span::from_secs(1).to_std()).await;
            let held = distributor.scraped("larch_distributor_inflight_bytes");
            assert_eq!(held, ["larch_distributor_inflight_bytes 1000"]);
        };
        let (response, ()) = join(call, look).await;
        assert_eq!(
            response.unwrap().headers()["grpc-status"],
            ErrorKind::Timeout.grpc().to_string().as_str()
        );
    });
}
