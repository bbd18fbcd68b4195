//! The whole miner with a simulated clock.

use futures_util::StreamExt;
use larch_engine::{DeletedRows, HiddenRows};
use larch_limits::OperationalSettings;
use larch_proto::{Failure, StreamOutcome};
use larch_telemetry::Namespace;
use larch_testkit::sim::{World, run};
use larch_types::{ErrorKind, MatchOp, NodeId};

use super::*;
use crate::selection::{VisibleSelection, compile_selection};
use crate::testing::{Line, push, selection};

const APP: &str = "{app=\"a\"}";
const SECOND: i64 = 1_000_000_000;

struct Fixture {
    patterns: Arc<Patterns>,
    scope: Scope,
    world: World,
    registry: Registry,
}

impl Fixture {
    fn start(world: World, limits: LimitsSettings) -> Self {
        let registry = Registry::new("loki".parse::<Namespace>().unwrap());
        let limits = TenantLimits::new(limits, OperationalSettings::default());
        let settings = PatternIngesterSettings { enabled: true, ..PatternIngesterSettings::default() };
        let patterns = Patterns::new(settings, true, world.env.clone(), limits, &registry);
        let scope = Scope::default();
        patterns.start(&scope);
        Self { patterns, scope, world, registry }
    }

    fn now(&self) -> i64 {
        self.world.env.clock.now().nanos()
    }

    fn push(&self, tenant: &str, lines: &[Line<'_>], outcome: StreamOutcome) {
        let request = push(1, lines);
        let outcomes = vec![outcome; request.streams.len()];
        let response = AppendResponse { node: NodeId::from_u128(1), outcomes };
        self.patterns.offer(&tenant.parse().unwrap(), PushLines::new(&request), &response);
    }

    /// Waits until all lines are mined.
    async fn settle(&self) {
        self.world.env.sleep(Duration::from_secs(3)).await;
    }

    /// Each pattern as `stream level text [(start, rows)]`.
    async fn read(&self, tenant: &str, matchers: &[(&str, MatchOp, &str)], step: i64) -> Vec<String> {
        self.read_without(HiddenRows::default(), tenant, matchers, step).await
    }

    async fn read_without(
        &self,
        hidden: HiddenRows,
        tenant: &str,
        matchers: &[(&str, MatchOp, &str)],
        step: i64,
    ) -> Vec<String> {
        let chosen =
            VisibleSelection::new(compile_selection(&selection(matchers, 0, i64::MAX)).unwrap(), hidden);
        let tenant = tenant.parse().unwrap();
        let mut body = self.patterns.read(&tenant, chosen, Span::from_secs(step)).await;
        let mut all = Vec::new();
        while let Some(batch) = body.next().await {
            let batch = batch.unwrap();
            for pattern in batch.patterns {
                let stream = &batch.streams[pattern.stream as usize];
                let level = &batch.levels[pattern.level.unwrap() as usize];
                let samples: Vec<(i64, u64)> = pattern
                    .samples
                    .iter()
                    .map(|sample| (sample.start.nanos() / SECOND, sample.rows))
                    .collect();
                all.push(format!("{stream} {level} {} {samples:?}", pattern.text));
            }
        }
        all.sort();
        all
    }

    fn metric(&self, line: &str) -> bool {
        self.registry.encode(larch_telemetry::Format::from_accept(None)).lines().any(|shown| shown == line)
    }
}

fn accepted() -> StreamOutcome {
    StreamOutcome::default()
}

#[test]
fn rows_are_counted_by_stream_level_and_step() {
    run(1, async |world| {
        let fixture = Fixture::start(world, LimitsSettings::default());
        let second = fixture.now() / SECOND / 60 * 60 - 600;
        let at = |offset: i64| (second + offset) * SECOND;
        fixture.push(
            "acme",
            &[(APP, at(1), "order 1 was taken"), (APP, at(2), "order 2 was taken")],
            accepted(),
        );
        fixture.push(
            "acme",
            &[(APP, at(31), "order 3 was taken"), (APP, at(61), "error 3 seen again")],
            accepted(),
        );
        fixture.push("acme", &[("{app=\"b\"}", at(1), "order 4 was taken")], accepted());
        fixture.push("other", &[(APP, at(1), "a secret of 5")], accepted());
        fixture.settle().await;
        let app = &[("app", MatchOp::Equal, "a")];
        let want = [
            format!("{APP} error error 3 seen again [({}, 1)]", second + 60),
            format!("{APP} info order <_> was taken [({second}, 2), ({}, 1)]", second + 30),
        ];
        assert_eq!(fixture.read("acme", app, 1).await, want);
        let want = [
            format!("{APP} error error 3 seen again [({}, 1)]", second + 60),
            format!("{APP} info order <_> was taken [({second}, 3)]"),
        ];
        assert_eq!(fixture.read("acme", app, 60).await, want);
        assert_eq!(fixture.read("acme", &[], 60).await.len(), 3);
        assert_eq!(fixture.read("other", &[], 60).await.len(), 1);
        assert!(fixture.read("nobody", &[], 60).await.is_empty());
        fixture.scope.close(Duration::from_secs(1)).await.unwrap();
    });
}

#[test]
fn only_accepted_new_lines_are_counted() {
    run(2, async |world| {
        let fixture = Fixture::start(world, LimitsSettings::default());
        let (now, long) = (fixture.now(), "x ".repeat(2000));
        let failure = Failure { kind: ErrorKind::TooMany, text: String::new() };
        fixture.push(
            "acme",
            &[(APP, now, "refused 1 row today")],
            StreamOutcome { refusal: Some(failure), ..accepted() },
        );
        let known = StreamOutcome { duplicate_rows: 1, ..accepted() };
        fixture.push("acme", &[(APP, now, "sent 1 row before"), (APP, now, "sent 2 rows now")], known);
        fixture.push(
            "acme",
            &[(APP, now, &long), (APP, 0, "from 1970 on here"), (APP, now, "one")],
            accepted(),
        );
        fixture.settle().await;
        let found = fixture.read("acme", &[], 10).await;
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("sent 2 rows now"), "{found:?}");
        for reason in ["line_too_long", "out_of_time_range", "too_few_tokens"] {
            let labels = format!("{{tenant=\"acme\",reason=\"{reason}\"}}");
            let line = format!("loki_pattern_ingester_patterns_dropped_total{labels} 1");
            assert!(fixture.metric(&line), "{line}");
        }
        assert!(fixture.metric("loki_pattern_ingester_patterns_active 1"));
        fixture.scope.close(Duration::from_secs(1)).await.unwrap();
    });
}

#[test]
fn old_patterns_are_removed() {
    run(3, async |world| {
        let fixture = Fixture::start(world, LimitsSettings::default());
        fixture.push("acme", &[(APP, fixture.now(), "order 1 was taken")], accepted());
        fixture.settle().await;
        assert_eq!(fixture.patterns.size().patterns, 1);
        // Counts are removed by the hour.
        fixture.world.env.sleep(Duration::from_hours(4) + Duration::from_mins(3)).await;
        assert_eq!(fixture.patterns.size(), PatternSize::default());
        assert!(fixture.patterns.tenants.lock().is_empty());
        fixture.scope.close(Duration::from_secs(1)).await.unwrap();
    });
}

#[test]
fn tenants_configure_the_fields_of_json_lines() {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let limits = LimitsSettings {
        pattern_ingester_tokenizable_json_fields_append: names(&["event"]),
        pattern_ingester_tokenizable_json_fields_delete: names(&["msg", "log"]),
        ..LimitsSettings::default()
    };
    assert_eq!(tokenizable_fields(&limits), ["message", "msg_", "_msg", "content", "event"]);
    run(4, async |world| {
        let fixture = Fixture::start(world, limits);
        let line = r#"{"msg":"not this","event":"order 1 was taken"}"#;
        fixture.push("acme", &[(APP, fixture.now(), line)], accepted());
        fixture.settle().await;
        let found = fixture.read("acme", &[], 10).await;
        assert!(found[0].contains(" <_>order 1 was taken<_> "), "{found:?}");
        fixture.scope.close(Duration::from_secs(1)).await.unwrap();
    });
}

#[test]
fn patterns_of_deleted_and_expired_rows_are_not_returned() {
    run(1, async |world| {
        let fixture = Fixture::start(world, LimitsSettings::default());
        let now = Timestamp::from_nanos(fixture.now());
        let ago = |minutes| now.minus(Span::from_mins(minutes));
        let lines = [
            (90, "ann has left us"),
            (30, "the card of bob is lost"),
            (5, "all is well that ends well here"),
        ];
        fixture.push("acme", &lines.map(|(minutes, line)| (APP, ago(minutes).nanos(), line)), accepted());
        fixture.settle().await;
        let app = &[("app", MatchOp::Equal, "a")];
        assert_eq!(fixture.read("acme", app, 60).await.len(), 3);
        let limits = LimitsSettings { retention_period: Span::from_hours(1), ..LimitsSettings::default() };
        let id = larch_types::DeleteRequestId::from_u128(1);
        let delete = DeletedRows::new(id, r#"{app="a"} |= "lost""#, (ago(40), ago(20))).unwrap();
        let hidden = HiddenRows::new(larch_limits::Retention::new(&limits).ok(), now, vec![delete]);
        let found = fixture.read_without(hidden, "acme", app, 60).await;
        assert!(matches!(&found[..], [only] if only.contains("all is well")), "{found:?}");
    });
}

#[test]
fn a_tenant_leaves_memory_for_the_patterns_of_others() {
    run(1, async |world| {
        let fixture = Fixture::start(world, LimitsSettings::default());
        let free = 100_000;
        fixture.patterns.bytes.store((MAX_BYTES - free) as isize, Ordering::Relaxed);
        let (now, text) = (fixture.now(), "the order was accepted today");
        for number in 0..100 {
            let labels = format!("{{app=\"{number:01000}\"}}");
            fixture.push("hostile", &[(&labels, now, text)], StreamOutcome::default());
        }
        fixture.settle().await;
        fixture.push("other", &[(APP, now, text)], StreamOutcome::default());
        fixture.settle().await;
        assert!(!fixture.patterns.tenants.lock()[&"other".parse().unwrap()].try_lock().unwrap().is_empty());
    });
}
