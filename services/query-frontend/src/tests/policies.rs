//! Tests label policies and budgets of callers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use axum::body::Body;
use futures_util::future::join_all;
use http::Request;
use larch_api::{Authority, Denial, SharedAuthority};
use larch_logql::parse_selector;
use larch_proto::{AccessPolicy, Estimate, Piece, QueryStatistics, ResultPart, Selector};
use larch_role::{Amount, UsageItem};
use larch_rpc::CallError;
use larch_types::{ByteSize, ErrorKind, TenantId};
use serde_json::{Value, json};

use super::caching::{stored, with_cache};
use super::harness::{
    Answer, Reply, TestFrontend, TestOptions, done_with, encoded, nothing, with_default_frontend,
    with_frontend,
};

const RANGE: &str = "/loki/api/v1/query_range";
const LOGS: &str = r#"{app="x"}"#;
const RATE: &str = r#"rate({app="x"}[1m])"#;

/// Sees the streams with this value of `env` in the tenant `acme`, and all streams otherwise.
struct Caller {
    env: Option<&'static str>,
    budget: u64,
    scanned: AtomicU64,
}

impl Authority for Caller {
    fn policy(&self, tenant: &TenantId) -> Result<AccessPolicy, Denial> {
        let Some(env) = self.env.filter(|_| tenant.as_str() == "acme") else {
            return Ok(AccessPolicy::Unrestricted);
        };
        Ok(AccessPolicy::AnyOf(vec![Selector {
            matchers: parse_selector(&format!("{{env={env:?}}}")).unwrap(),
        }]))
    }

    fn recheck(&self) -> Result<(), Denial> {
        Ok(())
    }

    fn charge(&self, bytes: u64) -> Result<(), Denial> {
        let scanned = self.scanned.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if scanned < self.budget { Ok(()) } else { Err(Denial::new(ErrorKind::TooMany, "used up")) }
    }
}

fn caller(env: Option<&'static str>) -> Arc<Caller> {
    Arc::new(Caller { env, budget: u64::MAX, scanned: AtomicU64::new(0) })
}

async fn ask_as(frontend: &TestFrontend, caller: &Arc<Caller>, tenants: &str, target: &str) -> Answer {
    let request = Request::get(target).header("x-scope-orgid", tenants);
    let request = request.extension(Arc::clone(caller) as SharedAuthority);
    frontend.ask(request.body(Body::empty()).unwrap()).await
}

/// A request for the first `seconds` of 1970.
fn target(path: &str, query: &str, seconds: u32) -> String {
    let end = seconds.to_string();
    let parameters =
        [("query", query), ("match[]", query), ("start", "0"), ("end", &end), ("explain", "true")];
    format!("{path}?{}", encoded(&parameters))
}

/// The tenants of a piece, each with the first matcher of its policy.
fn policies_of(piece: &Piece) -> String {
    let shown = piece.tenants.iter().map(|one| match one.policy.selectors() {
        None => one.tenant.to_string(),
        Some([]) => format!("{}:nothing", one.tenant),
        Some([first, ..]) => format!("{}:{}", one.tenant, first.matchers[0]),
    });
    shown.collect::<Vec<_>>().join(" ")
}

fn scanning(_: &Piece) -> Reply {
    let cost =
        QueryStatistics { line_bytes: 90, metadata_bytes: 10, chunks_planned: 7, ..Default::default() };
    let stats = ResultPart::Stats(Estimate { streams: 1, chunks: 7, rows: 2, bytes: 3 });
    Reply::Parts(vec![stats, done_with(cost, &[])])
}

#[test]
fn all_pieces_have_the_policy_of_each_tenant() {
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 1, nothing);
        let dev = caller(Some("dev"));
        let loki = "query_range labels label/app/values series index/stats index/shards index/volume \
                    index/volume_range patterns detected_labels detected_fields detected_field/a/values";
        let paths = loki.split(' ').map(|path| format!("/loki/api/v1/{path}"));
        let others = ["/larch/api/v1/fields", "/larch/api/v1/rows", "/api/prom/query"].map(str::to_owned);
        let mut targets = Vec::from_iter(paths.chain(others).map(|path| target(&path, LOGS, 200)));
        targets.push(target(RANGE, RATE, 200));
        for target in targets {
            let answer =
                ask_as(&frontend, &dev, "acme|other", &format!("{target}targetBytesPerShard=1GB")).await;
            assert_eq!(answer.status, 200, "{target}: {}", answer.text());
            let pieces = worker.seen(|seen| std::mem::take(&mut seen.pieces));
            assert!(!pieces.is_empty(), "{target}");
            assert!(pieces.iter().all(|piece| policies_of(piece) == r#"acme:env="dev" other"#), "{target}");
        }
        for (chosen, want) in [("acme", r#"acme:env="dev" other:nothing"#), ("other", "other acme:nothing")] {
            let query = format!(r#"{{app="x", __tenant_id__="{chosen}"}}"#);
            ask_as(&frontend, &dev, "acme|other", &target(RANGE, &query, 200)).await;
            assert_eq!(policies_of(worker.pieces().last().unwrap()), want);
        }
    });
}

#[test]
fn only_equal_policies_share_runs_and_cached_results() {
    with_cache(async |frontend| {
        let worker = frontend.worker(1, 4, stored(Arc::new(AtomicU32::new(1))));
        let target = target(RANGE, LOGS, 200);
        let callers = [None, Some("dev"), Some("test")].map(caller);
        join_all(callers.iter().map(|caller| ask_as(&frontend, caller, "acme", &target))).await;
        let mut seen = Vec::from_iter(worker.pieces().iter().map(policies_of));
        seen.sort();
        assert_eq!(seen, ["acme", r#"acme:env="dev""#, r#"acme:env="test""#]);

        for (env, cached_key) in [("prod", None), ("dev", Some(1))] {
            ask_as(&frontend, &caller(Some(env)), "acme", &target).await;
            assert_eq!(worker.pieces().last().unwrap().cached_key, cached_key, "{env}");
        }
    });
}

/// The names of all numbers above 0.
fn figures(value: &Value, name: &str) -> Vec<String> {
    match value {
        Value::Object(members) => members.iter().flat_map(|(name, value)| figures(value, name)).collect(),
        _ if value.as_f64().is_some_and(|number| number > 0.0) => vec![name.to_owned()],
        _ => Vec::new(),
    }
}

#[test]
fn restricted_callers_see_no_scans_but_pay_for_them() {
    with_default_frontend(async |frontend| {
        frontend.worker(1, 1, scanning);
        let all = caller(None);
        let dev = caller(Some("dev"));
        let reads =
            [(RANGE, LOGS), (RANGE, RATE), ("/larch/api/v1/rows", LOGS), ("/larch/api/v1/fields", LOGS)];
        for (path, query) in reads {
            let target = target(path, query, 200);
            let data = ask_as(&frontend, &all, "acme", &target).await.json()["data"].take();
            assert!(figures(&data["stats"], "").contains(&"totalChunks".to_owned()), "{data}");
            assert!(data["explain"]["pieces"][0]["plan"].is_object(), "{data}");

            let data = ask_as(&frontend, &dev, "acme", &target).await.json()["data"].take();
            assert!(figures(&data["stats"], "").iter().all(|name| name.ends_with("Time")), "{data}");
            let piece = data["explain"]["pieces"][0].as_object().unwrap();
            assert_eq!(Vec::from_iter(piece.keys().filter(|name| piece[*name].is_object())), ["nanoseconds"]);
        }
        assert!(dev.scanned.load(Ordering::Relaxed) >= 400);
        assert_eq!(dev.scanned.load(Ordering::Relaxed), all.scanned.load(Ordering::Relaxed));

        let counts = ask_as(&frontend, &dev, "acme", &target("/loki/api/v1/index/stats", LOGS, 200)).await;
        assert_eq!(counts.json(), json!({"streams": 1, "chunks": 0, "entries": 2, "bytes": 3}));
    });
}

#[test]
fn errors_quote_no_sizes_to_restricted_callers() {
    let mut options = TestOptions::default();
    options.limits.max_query_bytes_read = ByteSize::gib(1);
    with_frontend(options, async |frontend| {
        let text = "query too large to execute on a single querier: (query: 2.0 GiB, limit: 1.0 GiB)";
        frontend.worker(1, 1, move |_: &Piece| Reply::Failure(CallError::new(ErrorKind::Invalid, text)));
        frontend.estimate.store(2 << 30, Ordering::Relaxed);
        for query in [LOGS, RATE] {
            for env in [None, Some("dev")] {
                let answer = ask_as(&frontend, &caller(env), "acme", &target(RANGE, query, 200)).await;
                assert_eq!(
                    (answer.status, answer.text().contains("GiB")),
                    (400, env.is_none()),
                    "{}",
                    answer.text()
                );
            }
        }
    });
}

#[test]
fn an_estimate_does_not_confirm_a_word() {
    with_default_frontend(async |frontend| {
        frontend.worker(1, 1, nothing);
        // Estimates with different needles have their own pieces.
        for (env, want) in [(None, 2), (Some("dev"), 1)] {
            let mut estimates = 0;
            for word in ["a-guessed-word", "another-word"] {
                let target = target(RANGE, &format!("{LOGS} |= {word:?}"), 200);
                estimates +=
                    ask_as(&frontend, &caller(env), "acme", &target).await.text().matches("estimate").count();
            }
            assert_eq!(estimates, want, "{env:?}");
        }
    });
}

#[test]
fn a_budget_stops_a_query_between_pieces() {
    let mut options = TestOptions::default();
    options.config.query_range.cache_results = true;
    options.limits.max_query_parallelism = 1;
    with_frontend(options, async |frontend| {
        let worker = frontend.worker(1, 1, scanning);
        // A piece covers an hour or more, and scans 100 bytes.
        for (query, seconds, budget, status, pieces) in
            [(LOGS, 36_000, 150, 429, 2), (RATE, 36_000, 150, 429, 2), (LOGS, 200, 50, 200, 1)]
        {
            let caller = Arc::new(Caller { env: Some("dev"), budget, scanned: AtomicU64::new(0) });
            let answer = ask_as(&frontend, &caller, "acme", &target(RANGE, query, seconds)).await;
            assert_eq!((answer.status, answer.header("retry-after")), (status, ""), "{}", answer.text());
            assert_eq!(worker.seen(|seen| std::mem::take(&mut seen.pieces)).len(), pieces, "{query}");
            assert_eq!(caller.scanned.load(Ordering::Relaxed), 100 * pieces as u64);
        }
    });
}

#[test]
fn a_failed_query_pays_for_its_finished_pieces() {
    with_default_frontend(async |frontend| {
        let answered = AtomicU32::new(0);
        frontend.worker(1, 1, move |piece: &Piece| match answered.fetch_add(1, Ordering::Relaxed) {
            0 => scanning(piece),
            _ => Reply::Failure(CallError::new(ErrorKind::Invalid, "broken")),
        });
        let caller = caller(None);
        assert_eq!(ask_as(&frontend, &caller, "acme", &target(RANGE, LOGS, 36_000)).await.status, 400);
        assert_eq!(caller.scanned.load(Ordering::Relaxed), 100);
    });
}

#[test]
fn usage_has_the_bytes_of_the_budget() {
    with_default_frontend(async |frontend| {
        let _worker = frontend.worker(1, 1, scanning);
        let one = r#"{service_name="cart"}"#;
        let shared = "(queries of several tenants)";
        for (tenants, query, want) in [
            ("acme", one, vec![("acme", "cart", one)]),
            ("acme", LOGS, vec![("acme", "", LOGS)]),
            ("acme|other", one, vec![("acme", "cart", shared), ("other", "cart", shared)]),
            ("acme|other", r#"{app="x", __tenant_id__="other"}"#, vec![("other", "", shared)]),
        ] {
            let payer = caller(None);
            assert_eq!(ask_as(&frontend, &payer, tenants, &target(RANGE, query, 200)).await.status, 200);
            let bytes = payer.scanned.load(Ordering::Relaxed) / want.len() as u64;
            let day = frontend.host.usage.take().pop_first().unwrap().1;
            assert!(bytes > 0 && day.tenants().len() == want.len(), "{query}: {day:?}");
            for (tenant, service, text) in want {
                let usage = &day.tenants()[tenant];
                let item = UsageItem::Scanned { service: service.to_owned(), key: String::new() };
                assert_eq!(usage.items[&item], Amount { bytes, count: 1 }, "{query}");
                let listed =
                    Vec::from_iter(usage.queries.iter().map(|(name, cost)| (&*name.text, cost.bytes)));
                assert_eq!(listed, [(text, bytes)]);
            }
        }
    });
}
