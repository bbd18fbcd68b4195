//! Pushes of writers whose grants have selectors.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use http::Request;
use larch_api::{Authority, Denial, SharedAuthority};
use larch_decode::wire::{pair, request_of, text};
use larch_logql::parse_any_selector;
use larch_proto::{AccessPolicy, Selector};
use larch_types::{ErrorKind, TenantId};
use opentelemetry_proto::tonic::common::v1::InstrumentationScope;
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use prost::Message;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::grpc::{call, message, stream};
use super::harness::{JSON, OTLP, PROTOBUF, TestDistributor, TestOptions, V1, with_distributor};
use super::snappy_block;

const REFUSAL: &str = "is outside the selectors that the credential may write";

struct Writer(&'static str);

impl Authority for Writer {
    fn policy(&self, _: &TenantId) -> Result<AccessPolicy, Denial> {
        Ok(AccessPolicy::AnyOf(vec![Selector { matchers: parse_any_selector(self.0).unwrap() }]))
    }

    fn recheck(&self) -> Result<(), Denial> {
        Ok(())
    }

    fn charge(&self, _: u64) -> Result<(), Denial> {
        Ok(())
    }
}

fn with_writer(options: TestOptions, selector: &'static str, test: impl AsyncFnOnce(TestDistributor)) {
    with_distributor(options, |mut distributor| {
        distributor.router =
            distributor.router.layer(Extension(Arc::new(Writer(selector)) as SharedAuthority));
        test(distributor)
    });
}

fn body(distributor: &TestDistributor, streams: &[Value]) -> String {
    let values = json!([[distributor.now().nanos().to_string(), "line"]]);
    let streams = streams.iter().map(|labels| json!({"stream": labels, "values": values}));
    json!({"streams": Vec::from_iter(streams)}).to_string()
}

fn stored_labels(distributor: &TestDistributor) -> Vec<String> {
    distributor.kept().into_iter().flat_map(|request| request.streams).map(|stream| stream.labels).collect()
}

#[test]
fn each_encoding_stores_only_granted_streams() {
    with_writer(TestOptions::default(), r#"{service_name=~"shop-[a-z]+"}"#, async |distributor| {
        let now = distributor.now().nanos();
        for (app, status, code) in [("shop-cart", 204, 0), ("pay", 403, ErrorKind::Forbidden.grpc())] {
            let protobuf = message(vec![stream(&format!("{{app={app:?}}}"), &[(now, b"line")])]);
            let record =
                LogRecord { time_unix_nano: now as u64, body: Some(text("line")), ..LogRecord::default() };
            let otlp = request_of(
                vec![pair("service.name", text(app))],
                InstrumentationScope::default(),
                vec![record],
            );
            for answer in [
                distributor.push_json(&body(&distributor, &[json!({"app": app})])).await,
                distributor.push(V1, &[PROTOBUF], snappy_block(&protobuf)).await,
                distributor.push(OTLP, &[PROTOBUF], otlp.encode_to_vec()).await,
            ] {
                assert_eq!(
                    (answer.status, answer.text.contains(REFUSAL)),
                    (status, status == 403),
                    "{answer:?}"
                );
            }
            assert_eq!(call(&distributor, Some("t"), &protobuf).await.0, code);
        }
        let stored = stored_labels(&distributor);
        assert!(stored.len() == 4 && stored.iter().all(|labels| labels.contains("shop-cart")), "{stored:?}");
    });
}

#[test]
fn the_final_labels_count() {
    let mut options = TestOptions::default();
    options.limits.label_rules.rename.insert("stage".to_owned(), "env".to_owned());
    with_writer(options, r#"{env!="prod"}"#, async |distributor| {
        for labels in [
            json!({"stage": "prod"}),
            json!({"app": "alert-history"}),
            json!({"__pattern__": "shop"}),
            json!({"__aggregated_metric__": "shop"}),
        ] {
            let answer = distributor.push_json(&body(&distributor, &[labels, json!({"stage": "dev"})])).await;
            assert_eq!((answer.status, answer.text.matches(REFUSAL).count()), (403, 1), "{answer:?}");
            assert!(answer.text.trim_end().ends_with("; refused lines: 1"), "{answer:?}");
        }
        assert_eq!(stored_labels(&distributor), [r#"{env="dev", service_name="unknown_service"}"#; 4]);
    });
}

#[test]
fn headers_and_imports_need_all_streams() {
    with_writer(TestOptions::default(), r#"{env="dev"}"#, async |distributor| {
        let body = body(&distributor, &[json!({"env": "dev"})]);
        for name in ["X-Loki-Ingestion-Policy", "X-Loki-Backfill-Shard"] {
            let answer = distributor.push(V1, &[JSON, (name, "1")], body.clone()).await;
            assert!(answer.status == 403 && answer.text.contains(name), "{answer:?}");
        }
        let answer = distributor.push("/larch/api/v1/import", &[PROTOBUF], "").await;
        assert!(answer.status == 403 && answer.text.contains("without selectors"), "{answer:?}");
        let request = Request::get("/larch/api/v1/import").header("x-scope-orgid", "t");
        let answer = distributor.router.clone().oneshot(request.body(Body::empty()).unwrap()).await;
        assert_eq!(answer.unwrap().status(), 403);
        assert!(distributor.kept().is_empty());
    });
}
