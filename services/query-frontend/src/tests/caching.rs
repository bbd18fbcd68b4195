//! Tests cached and shared results.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::{join, join_all};
use larch_proto::{Piece, QueryStatistics, ResultPart, ResultSummary};
use larch_rpc::CallError;
use larch_types::ErrorKind;
use serde_json::json;

use super::answers::entries;
use super::harness::{Reply, TestFrontend, TestOptions, done, settle, with_default_frontend, with_frontend};

const RANGE: &str = "/loki/api/v1/query_range";
const LOGS: &str = r#"{app="x"}"#;

pub(super) fn with_cache(test: impl AsyncFnOnce(TestFrontend)) {
    let mut options = TestOptions::default();
    options.config.query_range.cache_results = true;
    with_frontend(options, test);
}

/// A worker that reports this version of the stored data.
pub(super) fn stored(number: Arc<AtomicU32>) -> impl Fn(&Piece) -> Reply + Send + Sync + 'static {
    move |piece: &Piece| {
        let key = u128::from(number.load(Ordering::Relaxed));
        let cache_key = (piece.is_cacheable && key > 0).then_some(key);
        if cache_key.is_some() && piece.cached_key == cache_key {
            return Reply::Parts(vec![ResultPart::Done(Box::new(ResultSummary {
                cache_key,
                unchanged: true,
                ..ResultSummary::default()
            }))]);
        }
        let statistics = QueryStatistics { rows: 7, ..QueryStatistics::default() };
        let line = format!("line {key}");
        let done =
            ResultPart::Done(Box::new(ResultSummary { cache_key, statistics, ..ResultSummary::default() }));
        Reply::Parts(vec![entries(&[(100, &line)]), done])
    }
}

async fn ask(frontend: &TestFrontend, headers: &[(&str, &str)]) -> (String, i64, i64) {
    let parameters = [("query", LOGS), ("start", "0"), ("end", "200")];
    let answer = frontend.get_as("acme", RANGE, &parameters, headers).await.json();
    let line = answer["data"]["result"][0]["values"][0][1].as_str().expect("a line").to_owned();
    let stats = &answer["data"]["stats"];
    let number = |value: &serde_json::Value| value.as_i64().expect("a number");
    (
        line,
        number(&stats["summary"]["totalLinesProcessed"]),
        number(&stats["cache"]["result"]["entriesFound"]),
    )
}

#[test]
fn reuses_results_while_the_data_is_unchanged() {
    with_cache(async |frontend| {
        let segments = Arc::new(AtomicU32::new(0));
        let worker = frontend.worker(1, 1, stored(Arc::clone(&segments)));
        let kept = |worker: &super::harness::Worker| worker.pieces().last().expect("a piece").cached_key;
        // An ingester still holds rows.
        assert_eq!(ask(&frontend, &[]).await, ("line 0".to_owned(), 7, 0));
        assert_eq!(ask(&frontend, &[]).await, ("line 0".to_owned(), 7, 0));
        assert_eq!(kept(&worker), None);
        segments.store(1, Ordering::Relaxed);
        assert_eq!(ask(&frontend, &[]).await, ("line 1".to_owned(), 7, 0));
        assert_eq!(ask(&frontend, &[]).await, ("line 1".to_owned(), 0, 1), "nothing is read for it");
        assert_eq!(kept(&worker), Some(1));
        // Late rows arrived.
        segments.store(2, Ordering::Relaxed);
        assert_eq!(ask(&frontend, &[]).await, ("line 2".to_owned(), 7, 0));
        assert_eq!(ask(&frontend, &[]).await, ("line 2".to_owned(), 0, 1));
        assert_eq!(ask(&frontend, &[("cache-control", "no-cache")]).await, ("line 2".to_owned(), 7, 0));
        assert_eq!((kept(&worker), worker.pieces().last().expect("a piece").is_cacheable), (None, false));
        let hits = frontend
            .metric("larch_query_frontend_results_cache_requests_total{type=\"limited\",result=\"hit\"}");
        assert!(hits[0].ends_with(" 2"), "{hits:?}");
    });
}

#[test]
fn does_not_cache_recent_results() {
    with_cache(async |frontend| {
        let worker = frontend.worker(1, 1, stored(Arc::new(AtomicU32::new(1))));
        frontend.get(RANGE, &[("query", LOGS)]).await;
        assert!(!worker.pieces()[0].is_cacheable);
        let clock = [("query", r#"{app="x"} | line_format "{{ now }}""#), ("start", "0"), ("end", "200")];
        frontend.get(RANGE, &clock).await;
        assert!(!worker.pieces()[1].is_cacheable);
        let answer =
            frontend.get_as("other", RANGE, &[("query", LOGS), ("start", "0"), ("end", "200")], &[]).await;
        assert_eq!(answer.status, 200);
        assert_eq!(worker.pieces()[2].cached_key, None, "every tenant has its own");
    });
}

#[test]
fn rejects_a_confirmation_without_a_cached_result() {
    with_cache(async |frontend| {
        frontend.worker(1, 1, |_| {
            Reply::Parts(vec![ResultPart::Done(Box::new(ResultSummary {
                unchanged: true,
                ..ResultSummary::default()
            }))])
        });
        let answer = frontend.get(RANGE, &[("query", LOGS), ("start", "0"), ("end", "200")]).await;
        assert_eq!(answer.status, 500);
    });
}

#[test]
fn identical_queries_share_a_result() {
    with_default_frontend(async |frontend| {
        let asking = join_all((0..5).map(|number| {
            let tenant = if number == 4 { "other" } else { "acme" };
            frontend.get_as(tenant, RANGE, &[("query", LOGS), ("start", "0"), ("end", "200")], &[])
        }));
        let helping = async {
            settle().await;
            frontend.worker(1, 1, |_| Reply::Parts(vec![entries(&[(100, "line")]), done()]))
        };
        let (answers, worker) = join(asking, helping).await;
        for answer in answers {
            let lines = &answer.json()["data"]["result"][0]["values"];
            assert_eq!(*lines, json!([["100000000000", "line"]]));
        }
        assert_eq!(worker.pieces().len(), 2, "one for each tenant");
    });
}

#[test]
fn a_disconnected_client_does_not_affect_others() {
    with_default_frontend(async |frontend| {
        let ask = || frontend.get_as("acme", RANGE, &[("query", LOGS), ("start", "0"), ("end", "200")], &[]);
        let first = tokio::time::timeout(Duration::from_millis(10), ask());
        let helping = async {
            tokio::time::sleep(Duration::from_millis(20)).await;
            frontend.worker(1, 1, |_| Reply::Parts(vec![entries(&[(100, "line")]), done()]))
        };
        let (first, (second, worker)) = join(first, join(ask(), helping)).await;
        assert!(first.is_err());
        assert_eq!((second.status, worker.pieces().len()), (200, 1));
    });
}

/// Only the query that started the piece gets its error; the others run it themselves.
#[test]
fn errors_are_not_shared() {
    with_default_frontend(async |frontend| {
        let ask = || frontend.get_as("acme", RANGE, &[("query", LOGS), ("start", "0"), ("end", "200")], &[]);
        let tries = AtomicU32::new(0);
        let helping = async {
            settle().await;
            frontend.worker(1, 1, move |_| match tries.fetch_add(1, Ordering::Relaxed) {
                0 => Reply::Failure(CallError::new(ErrorKind::Internal, "broken")),
                _ => Reply::Parts(vec![done()]),
            })
        };
        let (answers, _) = join(join(ask(), ask()), helping).await;
        assert_eq!((answers.0.status, answers.1.status), (500, 200));
    });
}
